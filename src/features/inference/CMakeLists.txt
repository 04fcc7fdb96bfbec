gm_library(NAME gm_inference FOLDER features/inference
  SOURCES answer_json.c data_choice.c generate.c generate_file.c model.c
  DEPENDS gm_base gm_text gm_model gm_data gm_rollout gm_trainer gm_call gm_device_choice)
