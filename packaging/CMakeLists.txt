# What stands between the program and the machines it will land on: linked into every program of a
# portable build. Objects rather than an archive: the linker must not choose among them.
add_library(gm_portable OBJECT glibc.c udev.c)
target_include_directories(gm_portable PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(gm_portable PRIVATE gm_options)
target_compile_options(gm_portable PRIVATE -ffunction-sections) # the linker drops what nobody calls

target_sources(gradmill_shared PRIVATE glibc_data.c)
target_link_libraries(gradmill_shared PRIVATE gm_portable)
target_link_options(gradmill_shared PRIVATE
  LINKER:--wrap=stdin,--wrap=stdout,--wrap=stderr,--wrap=program_invocation_name)

# The linker's own list of what went in: packaging/licences takes the licences from it.
set(map ${CMAKE_BINARY_DIR}/packaging/gradmill.map)
target_link_options(gradmill PRIVATE -Wl,-Map=${map})

# For share/doc/gradmill/BUILD: what the archive can do on GPUs depends on what this machine had.
get_directory_property(cuda_code DIRECTORY ${PROJECT_SOURCE_DIR}/src/backends/cuda DEFINITION GM_CUDA_CODE)
get_directory_property(cuda_toolkit DIRECTORY ${PROJECT_SOURCE_DIR}/src/backends/cuda DEFINITION GM_CUDA_TOOLKIT)
string(REGEX MATCHALL "code=[a-z]+_[0-9]+a?" cuda_code "${cuda_code}")
list(TRANSFORM cuda_code REPLACE "code=" "")
list(JOIN cuda_code " " cuda_code)
# NVIDIA's oldest driver for what a major version's compiler makes (docs/reference/install.md).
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

add_custom_target(dist
  COMMAND ${PROJECT_SOURCE_DIR}/packaging/pack $<TARGET_FILE:gradmill> ${map} ${CMAKE_BINARY_DIR}/dist
  DEPENDS gradmill gradmill_shared
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
  VERBATIM)
