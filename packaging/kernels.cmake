# Writes packaging/kernels.txt, which goes into the BUILD file of a release archive. It lists the
# CUDA kernels included, since they depend on the build machine's toolkit.
get_directory_property(cuda_code DIRECTORY ${PROJECT_SOURCE_DIR}/src/backends/cuda DEFINITION GM_CUDA_CODE)
get_directory_property(cuda_toolkit DIRECTORY ${PROJECT_SOURCE_DIR}/src/backends/cuda DEFINITION GM_CUDA_TOOLKIT)
string(REGEX MATCHALL "code=[a-z]+_[0-9]+a?" cuda_code "${cuda_code}")
list(TRANSFORM cuda_code REPLACE "code=" "")
list(JOIN cuda_code " " cuda_code)
# Find the oldest NVIDIA driver that runs code from this major version of nvcc
# (docs/reference/install.md).
set(driver "of CUDA ${cuda_toolkit}")
if(cuda_toolkit VERSION_LESS 12)
  set(driver 470)
elseif(cuda_toolkit VERSION_LESS 13)
  set(driver 525)
elseif(cuda_toolkit VERSION_LESS 14)
  set(driver 580)
endif()
if(cuda_code)
  set(cuda_code "${cuda_code} (nvcc ${cuda_toolkit}: NVIDIA driver ${driver} or later)")
else()
  set(cuda_code "none (NVIDIA GPUs through OpenCL alone)")
endif()
file(GENERATE OUTPUT ${CMAKE_BINARY_DIR}/packaging/kernels.txt CONTENT "CUDA kernels: ${cuda_code}\n")
