gm_library(NAME gm_train FOLDER features/train
  SOURCES deadline.c dry_run.c event_file.c finished.c grad.c grad_write.c
          job_options.c loss_log.c origin.c outdir.c outline.c profile.c resume.c
          reward_call.c reward_folder.c rewards.c states.c train.c train_devices.c train_profile.c training.c
  DEPENDS gm_base gm_trust gm_backend gm_model gm_hw gm_data gm_rollout gm_job gm_segment gm_trainer gm_client gm_call
          gm_device_choice gm_inference)
