# The arithmetic and the proofs of segments. Their scheduling is tested in tests/broker and tests/worker.
gm_test(NAME test_segment SOURCES test_segment.c DEPENDS gm_segment)
add_library(gm_segment_kit STATIC kit.c)
target_include_directories(gm_segment_kit PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(gm_segment_kit PUBLIC gm_options gm_segment_engine gm_registry)
gm_test(NAME test_segment_engine SOURCES test_engine.c DEPENDS gm_segment_kit LABELS tsan)
gm_test(NAME test_segment_evidence SOURCES test_evidence.c DEPENDS gm_segment_kit)
gm_test(NAME test_segment_dispute SOURCES test_dispute.c DEPENDS gm_segment_kit)
gm_test(NAME test_segment_checker SOURCES test_checker.c DEPENDS gm_segment_kit gm_broker_server)
