gm_library(NAME gm_eval FOLDER eval
  SOURCES baseline.c data.c eval.c examples.c exported.c predictions.c
          files.c labels.c match.c overlap.c paired.c pass.c scorer.c settings.c
          summary.c wording.c
  DEPENDS gm_base gm_kernels gm_trust gm_text gm_core gm_backend gm_model gm_data gm_rollout gm_train gm_call
          gm_device gm_inference gm_train_run)
