gm_library(NAME gm_verify FOLDER features/verify
  SOURCES job_checks.c result.c result_base.c result_inputs.c result_others.c result_replay.c verify.c
          verify_fraud.c verify_job.c verify_papers.c verify_report.c
  DEPENDS gm_base gm_trust gm_hub gm_model gm_hw gm_proof gm_pricing gm_trainer gm_client gm_call gm_device_choice gm_train
          gm_buying gm_diagnostics gm_verify_token)
