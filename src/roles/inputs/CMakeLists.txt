gm_library(NAME gm_inputs FOLDER roles/inputs
  SOURCES data_sets.c market_source.c
  DEPENDS gm_base gm_proof gm_executor gm_transfer)
