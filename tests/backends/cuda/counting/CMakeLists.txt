# These tests run whole 8B jobs on a fake CUDA driver that only counts calls (counting.h).
add_library(counting_cuda SHARED driver.c)
set_target_properties(counting_cuda PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME libcuda.so.1 C_VISIBILITY_PRESET default)
target_compile_options(counting_cuda PRIVATE ${GM_WARNINGS})
target_compile_definitions(counting_cuda PRIVATE _POSIX_C_SOURCE=200809L)
target_include_directories(counting_cuda PRIVATE $<TARGET_PROPERTY:gm_cuda,INTERFACE_INCLUDE_DIRECTORIES>)

gm_program(NAME cuda_host_steps SOURCES host_steps.c ../image_fake.c
  DEPENDS gm_segment_engine gm_cuda gm_registry counting_cuda)
foreach(name gm_plan_nearest gm_task_source_tensor gm_exec_run gm_executor_run gm_executor_get gm_executor_put
    memset)
  target_link_options(cuda_host_steps PRIVATE LINKER:--wrap=${name})
endforeach()

set(steady python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/steady.py $<TARGET_FILE:cuda_host_steps>)
gm_command_test(NAME cuda_steady_worst COMMAND ${steady} worst LABELS ci_once)
gm_command_test(NAME cuda_steady_others COMMAND ${steady} others LABELS all)
