gm_library(NAME gm_segment FOLDER segment
  SOURCES query.c segment.c
  DEPENDS gm_base gm_trust gm_core gm_job gm_proof)
