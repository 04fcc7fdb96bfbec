
# The same text, compiled as differently as compilers allow: the bits must not notice.
function(test_apply name)
  add_library(test_apply_${name} OBJECT apply.c)
  target_link_libraries(test_apply_${name} PRIVATE gm_options gm_kernels gm_base)
  target_compile_definitions(test_apply_${name} PRIVATE TEST_APPLY=test_apply_${name})
  target_compile_options(test_apply_${name} PRIVATE ${ARGN})
endfunction()

set(avx2)
set(avx512)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set(avx2 -mavx2 -mfma)
  set(avx512 -mavx512f -mavx512vl -mavx512bw -mavx512dq -mfma)
endif()
test_apply(o0 -O0)
test_apply(o3 -O3)
test_apply(avx2 -O3 ${avx2})
test_apply(avx512 -O3 ${avx512})

add_library(test_vectors STATIC vectors.c $<TARGET_OBJECTS:test_apply_o0>
  $<TARGET_OBJECTS:test_apply_o3> $<TARGET_OBJECTS:test_apply_avx2>
  $<TARGET_OBJECTS:test_apply_avx512>)
target_link_libraries(test_vectors PUBLIC gm_options gm_kernels gm_base PkgConfig::SODIUM)

gm_program(NAME write_golden SOURCES write_golden.c DEPENDS test_vectors)

gm_test(NAME kernels_golden SOURCES test_golden.c DEPENDS test_vectors)
if(TARGET kernels_golden)
  target_compile_definitions(kernels_golden PRIVATE
    GM_GOLDEN_DIR="${CMAKE_CURRENT_SOURCE_DIR}/golden")
endif()
gm_test(NAME kernels_tensor_cores SOURCES test_tensor_cores.c DEPENDS gm_kernels gm_backend)
gm_test(NAME kernels_accuracy SOURCES test_accuracy.c DEPENDS gm_kernels)
gm_test(NAME kernels_rules SOURCES test_rules.c DEPENDS gm_kernels)
gm_test(NAME kernels_random SOURCES test_random.c DEPENDS gm_kernels)
gm_test(NAME kernels_binary64 SOURCES test_binary64.c DEPENDS gm_kernels)
gm_test(NAME kernels_hash SOURCES test_hash.c DEPENDS gm_kernels gm_trust)
gm_test(NAME kernels_optimizers SOURCES test_optimizers.c DEPENDS gm_kernels)
foreach(dialect opencl cuda intel amd rocm)
  set(label all)
  if(dialect MATCHES "opencl|cuda")
    set(label ci_once)
  endif()
  gm_script_test(NAME kernels_as_${dialect} SCRIPT test_dialects.sh ARGS ${dialect} LABELS ${label})
  gm_script_test(NAME kernels_as_${dialect}_self_test SCRIPT test_dialects.sh
    ARGS ${dialect} --self-test LABELS ${label})
endforeach()
if(NOT GM_SANITIZE)
  gm_long_test(NAME long_kernels_as_cuda COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/test_dialects.sh cuda
    ENVIRONMENT GM_CONFORMANCE=full)
  set_tests_properties(long_kernels_as_cuda PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} SKIP_RETURN_CODE 77)
endif()
# Compilers for GPUs take minutes for all texts, on a core of their own.
if(TEST kernels_as_cuda)
  set_tests_properties(kernels_as_cuda PROPERTIES TIMEOUT 1800)
endif()
