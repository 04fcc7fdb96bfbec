gm_library(NAME gm_derive FOLDER training/derive
  SOURCES derive.c
  DEPENDS gm_base gm_trust gm_hub gm_model gm_data)
