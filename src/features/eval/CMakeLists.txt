gm_library(NAME gm_eval FOLDER features/eval
  SOURCES baseline.c data.c eval.c examples.c exported.c predictions.c
          files.c labels.c match.c overlap.c paired.c pass.c scorer.c settings.c
          summary.c wording.c
  DEPENDS gm_base gm_kernels gm_trust gm_text gm_tensors gm_backend gm_model gm_data gm_rollout gm_trainer gm_call
          gm_device_choice gm_inference gm_train)
