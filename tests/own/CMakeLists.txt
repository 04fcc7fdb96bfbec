# A command changes only its own files (src/foundations/base/own/own.h), however it ends.
gm_test(NAME own_drafts SOURCES test_drafts.c DEPENDS gm_base)
gm_script_test(NAME own_foreign SCRIPT run.sh ARGS foreign.py $<TARGET_FILE:gradmill> LABELS ci asan)
if(NOT GM_SANITIZE) # whose runtime has to be loaded first
  add_library(own_kill MODULE kill.c)
  target_compile_definitions(own_kill PRIVATE _GNU_SOURCE) # RTLD_NEXT
  target_link_libraries(own_kill PRIVATE gm_options ${CMAKE_DL_LIBS})
  gm_script_test(NAME own_killed SCRIPT run.sh ARGS killed.py $<TARGET_FILE:gradmill> $<TARGET_FILE:own_kill> LABELS ci_once)
  add_dependencies(quick own_kill)
endif()
