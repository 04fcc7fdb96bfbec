gm_library(NAME gm_weights FOLDER weights
  SOURCES merge.c pull.c
  DEPENDS gm_base gm_hub gm_text gm_model gm_train gm_call gm_train_run)
