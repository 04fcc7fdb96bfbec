gm_library(NAME gm_rules FOLDER verification/rules
  SOURCES audit.c draw.c fit.c group.c length.c mode.c sizes.c speed.c
  DEPENDS gm_base gm_trust gm_tensors gm_job gm_proof gm_message gm_segment)
