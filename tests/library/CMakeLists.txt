# These tests use the C library and the Python wheel as their users get them.
gm_script_test(NAME library_symbols SCRIPT symbols.sh ARGS $<TARGET_FILE:gradmill_shared> $<TARGET_FILE_DIR:gradmill>)
gm_script_test(NAME library_old_glibc SCRIPT old_glibc.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME library_examples SCRIPT examples.sh LABELS ci
  ARGS $<TARGET_FILE:gradmill> ${CMAKE_COMMAND} ${CMAKE_BINARY_DIR} ${CMAKE_C_COMPILER} $<TARGET_FILE:gradmill_shared>)
gm_script_test(NAME library_missing_packages SCRIPT missing_packages.sh ARGS ${CMAKE_COMMAND} LABELS ci)
gm_script_test(NAME library_architectures SCRIPT architectures.sh ARGS ${CMAKE_COMMAND} LABELS ci)
foreach(way wheel git)
  gm_script_test(NAME library_pip_${way} SCRIPT pip.sh ARGS $<TARGET_FILE:gradmill> ${way} LABELS all)
  if(TEST library_pip_${way}) # not among a sanitizer's tests
    # pip needs the machine's proxy, which other tests must not see.
    set_tests_properties(library_pip_${way} PROPERTIES ENVIRONMENT "XDG_CONFIG_HOME=${CMAKE_BINARY_DIR}/config")
  endif()
endforeach()
