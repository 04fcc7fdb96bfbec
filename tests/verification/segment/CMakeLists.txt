# Tests of how segments of steps are computed and verified. Their scheduling is tested in
# tests/roles/broker and tests/roles/worker.
gm_test(NAME test_segment SOURCES test_segment.c DEPENDS gm_segment)
add_library(gm_segment_kit STATIC kit.c)
target_link_libraries(gm_segment_kit PUBLIC gm_options gm_segment_engine gm_registry)
gm_test(NAME test_segment_engine SOURCES test_engine.c DEPENDS gm_segment_kit LABELS tsan)
gm_test(NAME test_segment_group SOURCES test_group.c DEPENDS gm_segment_kit LABELS tsan)
gm_test(NAME test_segment_evidence SOURCES test_evidence.c DEPENDS gm_segment_kit LABELS ci)
gm_test(NAME test_segment_dispute SOURCES test_dispute.c DEPENDS gm_segment_kit)
gm_test(NAME test_segment_diloco SOURCES test_diloco.c DEPENDS gm_segment_kit)
gm_test(NAME test_segment_checker SOURCES test_checker.c DEPENDS gm_segment_kit gm_broker_server)
if(NOT GM_SANITIZE)
  gm_test(NAME test_segment_sizes SOURCES test_sizes.c DEPENDS gm_segment_kit)
endif()
