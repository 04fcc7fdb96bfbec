# Fuzzing is a build of its own (clang, instrumented throughout) and holds nothing else.
if(GM_FUZZ)
  add_subdirectory(fuzz)
  get_property(fuzz_targets GLOBAL PROPERTY GM_FUZZ_TARGETS)
  add_custom_target(fuzz DEPENDS ${fuzz_targets})
  return()
endif()

# One folder per layer. gm_test_kit carries tests/gm_test.h: Criterion, or a plain runner under TSan.
add_library(gm_test_kit INTERFACE)
target_include_directories(gm_test_kit INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
if(GM_SANITIZE MATCHES "thread")
  target_compile_definitions(gm_test_kit INTERFACE GM_TEST_PLAIN)
  target_sources(gm_test_kit INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/gm_test_plain.c)
else()
  pkg_check_modules(CRITERION REQUIRED IMPORTED_TARGET criterion)
  target_link_libraries(gm_test_kit INTERFACE PkgConfig::CRITERION)
endif()

foreach(part base kernels trust log hub s3 text settlement core backend proof attacks opencl cuda bench hw pricing model data rollout job segment rules federated wire lend worker broker market contracts api cli library python fuzz e2e guides tree)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
    add_subdirectory(${part})
  endif()
endforeach()
