gm_library(NAME gm_weights FOLDER features/weights
  SOURCES merge.c pull.c
  DEPENDS gm_base gm_hub gm_text gm_model gm_trainer gm_call gm_train)
