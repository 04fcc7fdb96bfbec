add_library(gm_worker_kit STATIC blobs.c chore.c depot.c frail.c)
target_link_libraries(gm_worker_kit PUBLIC gm_wire_kit gm_worker_server gm_drill gm_registry)

gm_test(NAME test_worker SOURCES test_worker.c test_worker_time.c test_worker_device.c test_worker_turns.c
  test_worker_audit.c test_worker_prove.c test_worker_deal.c test_watchdog.c stage.c
  DEPENDS gm_worker)
gm_test(NAME test_worker_segment SOURCES test_worker_segment.c test_worker_yield.c segment_stage.c stage.c DEPENDS gm_worker)
gm_test(NAME test_worker_earnings SOURCES test_earnings.c DEPENDS gm_lending)
gm_test(NAME test_worker_executor SOURCES test_executor.c DEPENDS gm_worker_kit)
gm_test(NAME test_worker_executor_host SOURCES test_executor_host.c DEPENDS gm_worker_kit)
gm_test(NAME test_worker_executor_trace SOURCES test_executor_trace.c DEPENDS gm_worker_kit)
gm_test(NAME test_worker_executor_answer SOURCES test_executor_answer.c DEPENDS gm_worker_kit gm_proof)
gm_test(NAME test_worker_transfer SOURCES test_transfer.c DEPENDS gm_worker_kit LABELS tsan ci)
gm_test(NAME test_worker_bypass SOURCES test_bypass.c shelf.c DEPENDS gm_worker_kit LABELS tsan)
gm_test(NAME test_worker_frozen SOURCES test_frozen.c DEPENDS gm_worker_kit)
gm_test(NAME test_worker_runner SOURCES test_runner.c DEPENDS gm_worker_kit LABELS tsan)
gm_test(NAME test_worker_runner_slots SOURCES test_runner_slots.c DEPENDS gm_worker_kit LABELS tsan)
gm_test(NAME test_worker_runner_audit SOURCES test_runner_audit.c DEPENDS gm_worker_kit gm_proof LABELS tsan)
