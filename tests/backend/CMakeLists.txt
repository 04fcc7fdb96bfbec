if(GM_SANITIZE) # it multiplies, too
  set_source_files_properties(test_gemm.c PROPERTIES COMPILE_OPTIONS -O1)
endif()
gm_test(NAME test_gemm SOURCES test_gemm.c DEPENDS gm_cpu_gemm LABELS tsan ci)
gm_test(NAME test_pool SOURCES test_pool.c DEPENDS gm_cpu_gemm LABELS tsan)
gm_script_test(NAME test_arm64 SCRIPT arm64.sh LABELS all)
gm_script_test(NAME test_arm64_operations SCRIPT arm64_operations.sh LABELS all)

# What the conformance suite (src/conformance) is tested with, and by.
add_library(gm_backend_kit STATIC kit.c devices.c)
target_link_libraries(gm_backend_kit PUBLIC gm_options gm_test_kit gm_conformance gm_registry)
gm_test(NAME test_conformance SOURCES test_conformance.c conform.c DEPENDS gm_backend_kit LABELS ci)
gm_test(NAME test_conformance_cuda SOURCES test_conformance_cuda.c conform.c DEPENDS gm_backend_kit LABELS all)
# Kernels that a driver compiles have no sanitizer: test_opencl_* run the rest. Of the tensor profiles
# sanitizers see the known answers, at every level.
if(NOT GM_SANITIZE)
  gm_test(NAME test_conformance_tensor SOURCES test_conformance_tensor.c conform.c DEPENDS gm_backend_kit
          LABELS all)
  gm_test(NAME test_conformance_opencl SOURCES test_conformance_opencl.c conform.c DEPENDS gm_backend_kit
          LABELS ci_once opencl)
  gm_script_test(NAME test_conformance_intel_cpu SCRIPT intel_cpu.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
  set_tests_properties(test_conformance_intel_cpu PROPERTIES TIMEOUT 1800) # it compiles for minutes, once
endif()
foreach(name test_conformance test_conformance_tensor test_conformance_cuda test_conformance_opencl)
  if(TARGET ${name})
    gm_long_test(NAME long_${name} COMMAND ${name} ENVIRONMENT GM_CONFORMANCE=full)
    # A driver may compile for minutes. Where a backend has no device every test skips itself.
    set_tests_properties(${name} PROPERTIES TIMEOUT 3600)
    set_tests_properties(${name} long_${name} PROPERTIES SKIP_REGULAR_EXPRESSION "Tested: .*0 .*Pass")
  endif()
endforeach()
gm_test(NAME test_accuracy SOURCES test_accuracy.c DEPENDS gm_backend_kit)
gm_test(NAME test_attention_tiles SOURCES test_attention_tiles.c DEPENDS gm_backend_kit)
gm_test(NAME test_halves SOURCES test_halves.c DEPENDS gm_backend_kit)
gm_test(NAME test_matvec SOURCES test_matvec.c DEPENDS gm_backend_kit)
gm_test(NAME test_quantized SOURCES test_quantized.c DEPENDS gm_backend_kit LABELS ci)
gm_test(NAME test_golden_operations SOURCES test_golden.c DEPENDS gm_backend_kit)
gm_test(NAME test_lower_gpu SOURCES test_lower_gpu.c DEPENDS gm_backend)
gm_test(NAME test_lower_hash SOURCES test_lower_hash.c DEPENDS gm_backend)
gm_test(NAME test_select SOURCES test_select.c DEPENDS gm_backend)
gm_test(NAME test_share SOURCES test_share.c DEPENDS gm_backend)
gm_test(NAME test_selftest SOURCES test_selftest.c devices.c DEPENDS gm_registry gm_backend)
gm_test(NAME test_device SOURCES test_device.c DEPENDS gm_backend_kit)
gm_test(NAME test_fallback SOURCES test_fallback.c DEPENDS gm_registry gm_backend LABELS ci_once opencl)
gm_test(NAME test_large SOURCES test_large.c DEPENDS gm_backend_kit LABELS ci)
gm_test(NAME test_memory_plan SOURCES test_memory_plan.c shapes.c subject.c DEPENDS gm_backend_kit gm_model LABELS ci)
gm_test(NAME test_fusion SOURCES test_fusion.c shapes.c subject.c DEPENDS gm_backend_kit gm_model)
gm_test(NAME test_memory_8b SOURCES test_memory_8b.c shapes.c DEPENDS gm_model LABELS ci_once)
gm_test(NAME test_scratch SOURCES test_scratch.c shapes.c DEPENDS gm_backend gm_job gm_model LABELS ci_once)
if(NOT GM_SANITIZE)
  gm_test(NAME test_host_training SOURCES test_host_training.c DEPENDS gm_backend_kit gm_train LABELS all)
  gm_test(NAME test_attention_masks SOURCES test_attention_masks.c DEPENDS gm_backend_kit gm_cuda gm_opencl
          LABELS all)
  gm_test(NAME test_slices SOURCES test_slices.c DEPENDS gm_backend_kit gm_cuda gm_opencl LABELS ci_once opencl)
  gm_test(NAME test_matvec_groups SOURCES test_matvec_groups.c DEPENDS gm_backend_kit LABELS ci_once opencl)
  gm_test(NAME test_late_merge_devices SOURCES test_late_merge.c DEPENDS gm_backend_kit gm_train LABELS ci_once opencl)
endif()
gm_test(NAME test_late_merge SOURCES test_late_merge.c DEPENDS gm_backend_kit gm_train)
if(TARGET test_late_merge) # the CPU alone, since a driver takes long to build its kernels
  set_property(TEST test_late_merge APPEND PROPERTY ENVIRONMENT OCL_ICD_VENDORS=/dev/null)
endif()
gm_test(NAME test_trace SOURCES test_trace.c DEPENDS gm_backend_kit)
gm_test(NAME test_buffers SOURCES test_buffers.c DEPENDS gm_backend_kit)
if(GM_SANITIZE) # the suite itself runs in test_conformance
  foreach(name test_halves test_memory_plan test_quantized test_trace) # what a driver's kernels compute
    if(TARGET ${name})
      set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT OCL_ICD_VENDORS=/dev/null)
    endif()
  endforeach()
else()
  gm_test(NAME test_suite SOURCES test_suite.c meddler.c DEPENDS gm_backend_kit LABELS ci)
endif()
if(NOT GM_SANITIZE MATCHES "thread") # where the kit brings a main of its own
  gm_program(NAME write_golden_operations SOURCES write_golden_operations.c
    DEPENDS gm_conformance gm_registry)
endif()
