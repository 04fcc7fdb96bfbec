gm_library(NAME gm_sweep FOLDER features/sweep
  SOURCES compare.c grid.c local.c record.c submit.c sweep.c total.c
  DEPENDS gm_base gm_trust gm_http_server gm_model gm_rollout gm_job gm_trainer gm_client gm_call gm_train gm_buying)
