# Builds with other systems' compilers and libraries. toolchains.sh says how each system is
# imitated.
if(GM_SANITIZE)
  return()
endif()
gm_command_test(NAME toolchain_guard LABELS ci_once
  COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/guard.py ${PROJECT_SOURCE_DIR} ${CMAKE_BINARY_DIR} ${CMAKE_C_COMPILER})
foreach(name older ubuntu newest clang)
  gm_script_test(NAME toolchain_${name} SCRIPT build.sh ARGS ${name} $<TARGET_FILE:gradmill> LABELS all)
  # These run serially, since each builds on all cores. pip and conda need the machine's proxy,
  # which other tests must not see.
  set_tests_properties(toolchain_${name} PROPERTIES RUN_SERIAL ON TIMEOUT 7200
    ENVIRONMENT "XDG_CONFIG_HOME=${CMAKE_BINARY_DIR}/config")
endforeach()
