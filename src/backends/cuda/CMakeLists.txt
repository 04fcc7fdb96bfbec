# The kernels are compiled ahead where CMake finds nvcc, into fatbins that the binary carries: machine
# code for GM_CUDA_ARCHITECTURES, and PTX of the newest for what comes later. The host code needs no
# toolkit: driver, cuBLASLt and NVML are opened at run time.
set(GM_CUDA AUTO CACHE STRING "compile the CUDA kernels: AUTO (where nvcc is found), ON or OFF")
set_property(CACHE GM_CUDA PROPERTY STRINGS AUTO ON OFF)
set(GM_CUDA_ARCHITECTURES "75;80;86;89;90;100;110;120" CACHE STRING
  "compute capabilities to compile for, without the dot; for one that nvcc does not know, the next older")
option(GM_CUDA_PTX "add PTX for GPUs that are newer than GM_CUDA_ARCHITECTURES" ON)
set(GM_CUDA_FATBIN "" CACHE FILEPATH
  "the kernels as another build of this tree compiled them for the same architectures; empty: compile them")

include(cuda)
gm_nvcc_find()
set(GM_CUDA_CODE)
if(GM_NVCC AND (GM_CUDA STREQUAL "ON" OR (GM_CUDA STREQUAL "AUTO" AND NOT GM_SANITIZE AND NOT GM_FUZZ)))
  gm_cuda_code_choose()
endif()
if(GM_CUDA STREQUAL "ON" AND NOT GM_CUDA_CODE)
  message(FATAL_ERROR "GM_CUDA=ON needs an nvcc that compiles for ${GM_CUDA_ARCHITECTURES}; none was found. "
    "scripts/install-deps --cuda fetches nvcc 13, whose kernels need driver 580.")
endif()

gm_library(NAME gm_cuda FOLDER backends/cuda
  SOURCES aside.c buffer.c cuda.c device.c fast.c fault.c graph.c inventory.c launch.c library.c memory.c
    modules.c offload.c parameters.c prepared.c products.c run.c timeline.c transfer.c ways.c
    api/api.c
    fuse/batch.c fuse/fuse.c fuse/fuse_chain.c fuse/fuse_place.c fuse/fuse_roots.c
  DEPENDS gm_backend gm_kernels)

# gm_cuda_image(): a library of its own, which a test replaces by a file of its own. It needs no more of
# gm_cuda than a header: linked before what calls it, the linker would leave it out.
if(NOT GM_CUDA_CODE)
  add_library(gm_cuda_image STATIC image_none.c)
  target_link_libraries(gm_cuda_image PRIVATE gm_options)
  target_include_directories(gm_cuda_image PRIVATE ${CMAKE_BINARY_DIR}/include/gm_cuda)
  return()
endif()

set(shared ${PROJECT_SOURCE_DIR}/kernels)
file(GLOB portable CONFIGURE_DEPENDS ${shared}/*.cl ${shared}/groups/*.cl)
file(GLOB portable_headers CONFIGURE_DEPENDS ${shared}/dialect.h ${shared}/num/*.h ${shared}/groups/*.h)
file(GLOB own CONFIGURE_DEPENDS kernels/*.cu)
file(GLOB own_headers CONFIGURE_DEPENDS kernels/*.h ${shared}/tensor.h ${shared}/*.def)
set(GM_CUDA_INCLUDES)
foreach(text ${portable})
  cmake_path(RELATIVE_PATH text BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
  string(APPEND GM_CUDA_INCLUDES "#include \"${text}\"\n")
endforeach()
configure_file(kernels.cu.in ${CMAKE_CURRENT_BINARY_DIR}/portable.cu @ONLY)

# A third of the size. Drivers older than such a toolkit's kernels need could not unpack it.
set(compress)
if(GM_CUDA_TOOLKIT VERSION_GREATER_EQUAL 13.0)
  set(compress --compress-mode=size)
endif()

set(warnings)
if(GM_WERROR)
  set(warnings -Werror all-warnings)
endif()

# Each file becomes a fatbin of its own, so that changing a kernel compiles no other.
# -fmad=false: the numeric profile fuses only where fma is written.
function(gm_fatbin source)
  cmake_parse_arguments(A "" "" "OPTIONS;DEPENDS" ${ARGN})
  cmake_path(GET source STEM name)
  set(part ${CMAKE_CURRENT_BINARY_DIR}/${name}.fatbin)
  add_custom_command(OUTPUT ${part}
    COMMAND sh ${PROJECT_SOURCE_DIR}/cmake/compile-cached.sh "${GM_CHECK_CACHE}" ${part}
      ${GM_NVCC} -fatbin ${GM_NVCC_FLAGS} -O3 -fmad=false ${warnings} ${compress} ${A_OPTIONS}
      ${GM_CUDA_CODE} -I ${CMAKE_BINARY_DIR}/include/gm_kernels -I ${CMAKE_BINARY_DIR}/include/gm_cuda
      ${source}
    DEPENDS ${source} ${portable} ${portable_headers} ${A_DEPENDS}
    COMMENT "Compiling the CUDA kernels of ${name}"
    VERBATIM)
  set(parts ${parts} ${part} PARENT_SCOPE)
endfunction()

set(fatbin ${GM_CUDA_FATBIN})
if(NOT fatbin)
  gm_nvcc_flags_read()
  set(parts)
  gm_fatbin(${CMAKE_CURRENT_BINARY_DIR}/portable.cu OPTIONS --threads 2)
  foreach(source ${own})
    gm_fatbin(${source} OPTIONS -DGM_FUNCTIONS_ONLY DEPENDS ${own_headers})
  endforeach()
  set(fatbin ${CMAKE_CURRENT_BINARY_DIR}/kernels.fatbin)
  add_custom_command(OUTPUT ${fatbin} COMMAND ${CMAKE_COMMAND} -E cat ${parts} > ${fatbin} DEPENDS ${parts}
    VERBATIM)
endif()
add_custom_target(gm_cuda_fatbin DEPENDS ${fatbin})
set_source_files_properties(image_fatbin.c PROPERTIES OBJECT_DEPENDS ${fatbin}
  COMPILE_DEFINITIONS "GM_CUDA_FATBIN=\"${fatbin}\";GM_CUDA_TOOLKIT=\"${GM_CUDA_TOOLKIT}\"")
add_library(gm_cuda_image STATIC image_fatbin.c)
add_dependencies(gm_cuda_image gm_cuda_fatbin)
target_link_libraries(gm_cuda_image PRIVATE gm_options)
target_include_directories(gm_cuda_image PRIVATE ${CMAKE_BINARY_DIR}/include/gm_cuda)
