# Builds the fake CUDA driver a second time, with a PTX interpreter (ptx.h) instead of its compiled
# kernels. The test compiles the PTX itself, so that the build does not wait for nvcc.
get_target_property(driver fake_cuda SOURCES)
list(FILTER driver EXCLUDE REGEX "kernels[.]cpp$|^(block|tensor_cores|order_.*)[.]c$")
list(TRANSFORM driver PREPEND ../fake/)
set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib)
get_directory_property(warnings DIRECTORY ../fake DEFINITION warnings)
get_directory_property(vectors DIRECTORY ../fake DEFINITION vectors)
set(interpreter access.c arithmetic.c exchange.c grid.c matrix.c)
fake_library(fake_cuda_ptx libcuda.so.1 ${driver} ${interpreter} array.c module.c names.c parse.c tokens.c)
target_link_libraries(fake_cuda_ptx PRIVATE Threads::Threads m)
set(options -O2 -ftree-vectorize -fwrapv -fno-math-errno -fno-trapping-math -fno-strict-aliasing ${vectors})
set_source_files_properties(${interpreter} PROPERTIES COMPILE_OPTIONS "${options}")
set_property(SOURCE access.c grid.c APPEND PROPERTY COMPILE_OPTIONS -O3)

gm_program(NAME cuda_ptx_cases SOURCES cases.c ../image_fake.c
  DEPENDS gm_cuda gm_registry gm_conformance fake_cuda_ptx)
add_dependencies(cuda_ptx_cases fake_cublaslt_13 fake_nvml)
gm_script_test(NAME cuda_ptx SCRIPT test.sh LABELS all
  ARGS ${GM_NVCC} $<TARGET_FILE:cuda_ptx_cases> ${folder}:${GM_FAKE_CUDA_FOLDER} ${CMAKE_CURRENT_BINARY_DIR})
