add_subdirectory(common)
add_subdirectory(cuda) # before the others, so that Ninja starts nvcc early
add_subdirectory(cpu)
add_subdirectory(opencl)

gm_library(NAME gm_registry FOLDER backends SOURCES registry.c DEPENDS gm_backend PRIVATE gm_cpu gm_opencl gm_cuda)
target_link_libraries(gm_registry PRIVATE gm_cuda_image)
