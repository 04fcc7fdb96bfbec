gm_library(NAME gm_worker FOLDER roles/worker
  SOURCES group.c watchdog.c worker.c worker_commit.c worker_deal.c worker_device.c worker_evidence.c worker_lease.c worker_move.c worker_pace.c
    worker_prove.c worker_reply.c worker_segment.c worker_settle.c
  DEPENDS gm_base gm_trust gm_tensors gm_limits gm_job gm_proof gm_segment gm_message gm_rules)
add_subdirectory(server)
