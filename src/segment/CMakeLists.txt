gm_library(NAME gm_segment FOLDER segment
  SOURCES evidence.c evidence_compare.c manifest.c query.c reply.c segment.c
  DEPENDS gm_base gm_trust gm_core gm_job gm_proof)
