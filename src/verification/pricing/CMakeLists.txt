gm_library(NAME gm_pricing FOLDER verification/pricing
  SOURCES cautions.c fine_tuning.c fit.c policy_file.c quote.c ranking.c
  DEPENDS gm_base gm_trust gm_model gm_hw gm_job gm_proof)
