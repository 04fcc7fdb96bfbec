gm_library(NAME gm_init FOLDER features/init
  SOURCES init.c init_cards.c init_data.c init_draft.c init_fit.c init_shards.c
  DEPENDS gm_base gm_backend gm_model gm_hw gm_data gm_job gm_rules gm_message gm_trainer gm_client gm_call gm_device_choice
          gm_train gm_buying gm_pool)
