gm_test(NAME test_tlog_assent SOURCES test_assent.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_merkle SOURCES test_merkle.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_note SOURCES test_note.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_leaf SOURCES test_leaf.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_entries SOURCES test_entries.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_replay SOURCES test_replay.c DEPENDS gm_tlog)
gm_test(NAME test_tlog_witness SOURCES test_witness.c DEPENDS gm_tlog)
# This test wraps the system calls that change the disk, so that it can kill the process before any
# of them.
gm_test(NAME test_tlog_writer SOURCES test_writer.c DEPENDS gm_tlog)
if(TARGET test_tlog_writer)
  foreach(call write fsync rename mkdir unlink rmdir)
    target_link_options(test_tlog_writer PRIVATE -Wl,--wrap=${call})
  endforeach()
endif()

# log_sample writes a fake broker's transparency log, which the following tests read.
gm_program(NAME log_sample SOURCES sample.c DEPENDS gm_tlog)
gm_script_test(NAME log_verify SCRIPT verify.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:log_sample> LABELS asan)
gm_script_test(NAME log_ledger_py SCRIPT ledger_py.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:log_sample>)
gm_script_test(NAME log_foreign SCRIPT foreign.sh ARGS $<TARGET_FILE:log_sample> LABELS all)
