add_subdirectory(cuda) # first, so that Ninja starts nvcc early
add_subdirectory(cpu)
add_subdirectory(opencl)

# Built here and not with its folder: the registry is what names the backends.
add_library(gm_registry STATIC ${PROJECT_SOURCE_DIR}/src/backend/registry.c)
target_link_libraries(gm_registry PUBLIC gm_backend PRIVATE gm_options gm_cpu gm_opencl gm_cuda gm_cuda_image)
