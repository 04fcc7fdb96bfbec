gm_library(NAME gm_rollout FOLDER training/rollout
  SOURCES cache_rows.c decode.c decode_device.c decode_program.c episodes.c grpo.c grpo_tasks.c prefix.c
    prompt_rows.c prompt_split.c prompts.c prompts_v1.c reward_history.c schedule.c toolset.c
  DEPENDS gm_base gm_kernels gm_trust gm_text gm_backend gm_model gm_data PkgConfig::JANSSON)
