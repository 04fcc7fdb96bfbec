# What is OpenCL's own; that its devices compute what they promise is tested in tests/backends/common. The
# drivers at hand are not built for ThreadSanitizer, and PoCL's threads are all that it would see.
if(GM_SANITIZE MATCHES "thread")
  return()
endif()

# Where Khronos' headers are, every declaration of ours is held to them.
find_path(GM_OPENCL_HEADERS CL/cl.h)
mark_as_advanced(GM_OPENCL_HEADERS)
if(GM_OPENCL_HEADERS)
  add_library(gm_opencl_api_check OBJECT compile_api.c)
  target_include_directories(gm_opencl_api_check SYSTEM PRIVATE ${GM_OPENCL_HEADERS})
  target_link_libraries(gm_opencl_api_check PRIVATE gm_options gm_opencl)
endif()

add_library(gm_opencl_kit STATIC kit.c)
target_link_libraries(gm_opencl_kit PUBLIC gm_options gm_test_kit gm_opencl gm_registry)
gm_test(NAME test_opencl_cache SOURCES test_cache.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_probe SOURCES test_probe.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_library SOURCES test_library.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_transfer SOURCES test_transfer.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_run SOURCES test_run.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_offload SOURCES test_offload.c ../common/offload.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_faults SOURCES test_faults.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
gm_test(NAME test_opencl_tuning SOURCES test_tuning.c DEPENDS gm_opencl_kit LABELS ci_once opencl)
if(NOT GM_SANITIZE)
  gm_script_test(NAME opencl_largest_buffer SCRIPT largest_buffer.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once opencl)
endif()

if(NOT GM_SANITIZE) # Oclgrind checks the kernels, which no sanitizer sees.
  gm_script_test(NAME opencl_oclgrind SCRIPT oclgrind.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
endif()
