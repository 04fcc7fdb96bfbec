# Fuzzing is a build of its own (clang, instrumented throughout) and holds nothing else.
if(GM_FUZZ)
  add_subdirectory(fuzz)
  get_property(fuzz_targets GLOBAL PROPERTY GM_FUZZ_TARGETS)
  add_custom_target(fuzz DEPENDS ${fuzz_targets})
  return()
endif()

# So is Windows, whose tests run under Wine.
if(WIN32)
  add_subdirectory(windows)
  return()
endif()

# There are hundreds of test programs, and lld links each in a quarter of the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=lld GM_HAS_LLD)
if(GM_HAS_LLD)
  set(CMAKE_LINKER_TYPE LLD)
endif()

# The folders follow those of src/. gm_test_kit carries tests/gm_test.h: Criterion, or a plain runner under TSan.
add_library(gm_test_kit INTERFACE)
target_include_directories(gm_test_kit INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
if(GM_SANITIZE MATCHES "thread")
  target_compile_definitions(gm_test_kit INTERFACE GM_TEST_PLAIN)
  target_sources(gm_test_kit INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/gm_test_plain.c)
else()
  pkg_check_modules(CRITERION REQUIRED IMPORTED_TARGET criterion)
  add_library(gm_test_criterion STATIC gm_test_criterion.c)
  target_link_libraries(gm_test_criterion PUBLIC PkgConfig::CRITERION PRIVATE gm_options)
  target_link_libraries(gm_test_kit INTERFACE gm_test_criterion)
endif()

# A test belongs to its folder's part of `./run check --all`, unless one of its labels names another part.
set(folders_devices foundations/base kernels foundations/tensors backends/common backends/opencl backends/cuda bench
  training/hw)
set(folders_peers foundations/hub foundations/text training/model training/data training/rollout python contracts)
set(folders_market foundations/trust foundations/tlog foundations/s3 foundations/settlement verification/proof
  verification/attacks verification/pricing training/job verification/segment verification/rules roles/federated
  networking/wire roles/limits roles/worker roles/broker roles/market e2e ssh features/service)
set(folders_toolchains toolchains)
set(folders_release api cli own library fuzz guides tree)
foreach(GM_TEST_PART ${GM_TEST_PARTS})
  foreach(folder ${folders_${GM_TEST_PART}})
    add_subdirectory(${folder})
  endforeach()
endforeach()
