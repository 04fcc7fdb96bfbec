gm_library(NAME gm_simulate FOLDER roles/simulate
  SOURCES blobs.c broker.c clients.c event_queue.c evidence.c fake_results.c feeds.c groups.c jobs.c machine.c random.c rounds.c segments.c simulate.c tasks.c workers.c
  DEPENDS gm_base gm_trust gm_tensors gm_data gm_job gm_proof gm_segment gm_message gm_client gm_worker gm_broker gm_broker_server)
