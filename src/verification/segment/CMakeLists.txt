gm_library(NAME gm_segment FOLDER verification/segment
  SOURCES evidence.c evidence_compare.c manifest.c query.c reply.c segment.c
  DEPENDS gm_base gm_trust gm_tensors gm_job gm_proof)
