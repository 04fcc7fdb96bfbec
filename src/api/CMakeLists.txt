gm_library(NAME gm_api FOLDER api
  SOURCES billing.c broker.c hardware.c jobs.c models.c train.c verify.c worker.c
  DEPENDS gm_call gm_device_choice gm_inference gm_train gm_weights gm_eval gm_buying gm_sweep gm_diagnostics gm_verify
          gm_billing gm_pool gm_init gm_lending)
