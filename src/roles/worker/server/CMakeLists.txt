gm_library(NAME gm_worker_server FOLDER roles/worker/server
  SOURCES admit.c answer.c base.c partition.c evidence.c group.c health.c heartbeat.c keep.c lane.c look.c retention.c runner.c segment.c slot.c upload.c work.c
  DEPENDS gm_base gm_trust gm_backend gm_derive gm_job gm_proof gm_drill gm_transfer gm_inputs gm_federated gm_segment
    gm_segment_engine gm_worker
  PRIVATE PkgConfig::SODIUM)
