# The host's side of the CUDA backend, on a driver that is not there (fake/): its kernels are the real
# text, compiled as C++. Needs a C++ compiler, and nothing of NVIDIA's.

# Where NVIDIA's headers are, every declaration of ours is held to them: by a test, since what lies on a
# machine must not stop the build. cuda.h comes without cublasLt.h, too.
function(gm_cuda_api_test name file)
  set(folders)
  foreach(header ${ARGN})
    find_path(GM_FOLDER_OF_${header} ${header} HINTS /usr/local/cuda/include /opt/cuda/include)
    mark_as_advanced(GM_FOLDER_OF_${header})
    if(NOT GM_FOLDER_OF_${header})
      return()
    endif()
    list(APPEND folders -idirafter ${GM_FOLDER_OF_${header}})
  endforeach()
  add_test(NAME ${name} COMMAND_EXPAND_LISTS COMMAND ${CMAKE_C_COMPILER} -std=c23 -fsyntax-only ${folders}
    "-I$<JOIN:$<TARGET_PROPERTY:gm_cuda,INTERFACE_INCLUDE_DIRECTORIES>,;-I>"
    ${CMAKE_CURRENT_SOURCE_DIR}/${file})
  gm_test_labels(${name} "")
endfunction()
if(NOT GM_SANITIZE)
  gm_cuda_api_test(cuda_headers compile_api.c cuda.h cublasLt.h)
  gm_cuda_api_test(cuda_headers_nvml compile_nvml.c nvml.h)
endif()

if(GM_SANITIZE MATCHES "thread") # none of these starts a thread
  return()
endif()
gm_test(NAME test_tensor_model SOURCES test_tensor_model.c DEPENDS gm_backend)
gm_test(NAME test_cuda_traffic SOURCES test_traffic.c traffic.c ../common/shapes.c DEPENDS gm_cuda gm_model LABELS ci_once)
gm_program(NAME cuda_launches SOURCES ../../../bench/gpu/launches.c traffic.c
  DEPENDS gm_cuda gm_hw gm_rollout gm_rules)
gm_script_test(NAME cuda_count SCRIPT count.sh ARGS $<TARGET_FILE:cuda_launches> LABELS ci_once)
gm_program(NAME tensor_recorded SOURCES recorded.c DEPENDS gm_kernels)
gm_script_test(NAME cuda_recorded SCRIPT recorded.sh ARGS $<TARGET_FILE:tensor_recorded> LABELS all)

if(NOT GM_SANITIZE)
  add_subdirectory(counting)
endif()

include(CheckLanguage)
check_language(CXX)
if(NOT CMAKE_CXX_COMPILER)
  message(STATUS "No C++ compiler: the CUDA backend is not tested")
  return()
endif()
enable_language(CXX)
add_subdirectory(fake)
if(NOT GM_SANITIZE)
  add_subdirectory(ptx)
endif()

# Every test finds the fake before any real driver.
function(gm_cuda_test)
  cmake_parse_arguments(A "" "NAME" "SOURCES;DEPENDS" ${ARGN})
  set(label ci_once)
  if(A_NAME MATCHES "_(tensor|tensor_attention|contract_.*|attention_masks|answer_rerun)$") # minutes each
    set(label all)
  endif()
  gm_test(NAME ${A_NAME} SOURCES ${A_SOURCES} DEPENDS ${A_DEPENDS} LABELS ${label})
  if(TARGET ${A_NAME})
    add_dependencies(${A_NAME} fake_cuda fake_cublaslt_12 fake_cublaslt_13 fake_nvml)
    set_tests_properties(${A_NAME} PROPERTIES TIMEOUT 3600) # a device made of coroutines is slow
    # Of "every device" these are this one and the processor; OpenCL's have tests of their own.
    set_property(TEST ${A_NAME} APPEND PROPERTY ENVIRONMENT
      "LD_LIBRARY_PATH=${GM_FAKE_CUDA_FOLDER}" OCL_ICD_VENDORS=/dev/null)
  endif()
endfunction()

gm_cuda_test(NAME test_cuda_device SOURCES test_device.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance)
gm_cuda_test(NAME test_cuda_release SOURCES test_release.c image_fake.c DEPENDS gm_cuda gm_device_choice)
gm_cuda_test(NAME test_cuda_load SOURCES ../../features/service/test_load.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance gm_diagnostics)
gm_cuda_test(NAME test_cuda_order SOURCES test_order.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance)
gm_cuda_test(NAME test_cuda_offload SOURCES test_offload.c ../common/offload.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance)
gm_cuda_test(NAME test_cuda_trace SOURCES test_trace.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance)
gm_cuda_test(NAME test_cuda_fast SOURCES test_fast.c ../common/shapes.c image_fake.c kit.c
  DEPENDS gm_cuda gm_registry gm_conformance gm_model)
if(NOT GM_SANITIZE) # these look at what the kernels compute, which sanitizers do not see
  gm_cuda_test(NAME test_cuda_tensor SOURCES test_tensor.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_tensor_attention SOURCES test_tensor_attention.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_cached SOURCES test_cached.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_report_runs SOURCES test_report_runs.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_hw)
  gm_cuda_test(NAME test_cuda_fuse SOURCES test_fuse.c ../common/subject.c ../common/shapes.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_model)
  gm_cuda_test(NAME test_cuda_int8 SOURCES test_int8.c ../common/int8_products.c ../common/int8_spec.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_limits SOURCES test_limits.c ../common/subject.c ../common/shapes.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_model)
  gm_cuda_test(NAME test_cuda_touches
    SOURCES test_touches.c traffic.c ../common/subject.c ../common/shapes.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_model)
  if(TARGET test_cuda_touches)
    add_dependencies(test_cuda_touches fake_cuda_touches)
    set_tests_properties(test_cuda_touches PROPERTIES ENVIRONMENT_MODIFICATION
      LD_LIBRARY_PATH=path_list_prepend:${GM_FAKE_TOUCHES_FOLDER})
  endif()
  gm_cuda_test(NAME test_cuda_host_training
    SOURCES ../common/test_host_training.c ../common/devices.c image_fake.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_trainer)
  gm_cuda_test(NAME test_cuda_slices SOURCES ../common/test_slices.c ../common/devices.c image_fake.c
    DEPENDS gm_cuda gm_opencl gm_registry gm_conformance)
  foreach(name matvec_groups late_merge softmax)
    gm_cuda_test(NAME test_cuda_${name} SOURCES ../common/test_${name}.c ../common/devices.c image_fake.c
      DEPENDS gm_cuda gm_registry gm_conformance gm_trainer)
  endforeach()
  gm_cuda_test(NAME test_cuda_attention_masks
    SOURCES ../common/test_attention_masks.c ../common/devices.c image_fake.c
    DEPENDS gm_cuda gm_opencl gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_memory_plan
    SOURCES ../common/test_memory_plan.c ../common/shapes.c ../common/subject.c ../common/devices.c
      image_fake.c
    DEPENDS gm_cuda gm_registry gm_conformance gm_model)
  gm_cuda_test(NAME test_cuda_conformance SOURCES test_conformance.c image_fake.c kit.c
    DEPENDS gm_cuda gm_registry gm_conformance)
  gm_cuda_test(NAME test_cuda_answer_rerun
    SOURCES ../../verification/proof/test_answer_rerun.c ../common/shapes.c image_fake.c
    DEPENDS gm_proof_scene gm_executor gm_model gm_cuda)
endif()
if(GM_BENCH AND NOT GM_SANITIZE)
  gm_script_test(NAME cuda_tuner SCRIPT tuner.sh ARGS $<TARGET_FILE:bench_tune> ${GM_FAKE_CUDA_FOLDER} LABELS all)
endif()
gm_script_test(NAME cuda_shared_memory SCRIPT shared_memory.sh ARGS $<TARGET_FILE:fake_cuda> LABELS ci_once)
# What every backend is held to, on this one.
foreach(name test_buffers test_device)
  gm_cuda_test(NAME test_cuda_contract_${name}
    SOURCES ${PROJECT_SOURCE_DIR}/tests/backends/common/${name}.c image_fake.c DEPENDS gm_backend_kit gm_cuda)
endforeach()
gm_cuda_test(NAME test_cuda_no_kernels
  SOURCES test_no_kernels.c ${PROJECT_SOURCE_DIR}/src/backends/cuda/image_none.c
  DEPENDS gm_cuda gm_registry)
# `gradmill train` on it.
gm_cuda_test(NAME test_cuda_steps
  SOURCES test_steps.c ${PROJECT_SOURCE_DIR}/tests/cli/bench_job.c image_fake.c kit.c
  DEPENDS gm_conformance gm_cuda gm_registry gm_trainer)
if(TARGET test_cuda_steps)
  target_include_directories(test_cuda_steps
    PRIVATE ${PROJECT_SOURCE_DIR}/tests/cli)
endif()

if(TARGET fake_cuda_races)
  add_executable(test_cuda_races test_races.c image_fake.c kit.c ../../gm_test_plain.c)
  target_compile_definitions(test_cuda_races PRIVATE GM_TEST_PLAIN)
  target_include_directories(test_cuda_races PRIVATE ../..)
  target_link_libraries(test_cuda_races PRIVATE gm_options gm_cuda gm_registry gm_conformance)
  target_link_options(test_cuda_races PRIVATE -fsanitize=thread)
  add_dependencies(test_cuda_races fake_cuda_races fake_cublaslt_13 fake_nvml)
  set(arguments $<TARGET_FILE:test_cuda_races> $<TARGET_FILE_DIR:fake_cuda_races>:${GM_FAKE_CUDA_FOLDER})
  gm_script_test(NAME cuda_races SCRIPT races.sh ARGS ${arguments} LABELS all)
  gm_script_test(NAME cuda_races_self_test SCRIPT races.sh ARGS ${arguments} --self-test LABELS all)
endif()
