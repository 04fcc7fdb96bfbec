gm_library(NAME gm_segment_engine FOLDER verification/segment/engine
  SOURCES engine.c kept_weights.c rerun.c rollouts.c round.c state_copy.c step.c
  DEPENDS gm_base gm_trust gm_job gm_proof gm_segment gm_rules gm_executor gm_drill gm_rollout gm_trainer)
