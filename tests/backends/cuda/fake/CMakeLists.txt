# Shared libraries under the names that the backend opens, in a folder of their own. Not instrumented:
# a block's threads are coroutines, which sanitizers do not follow.
set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib)
set(GM_FAKE_CUDA_FOLDER ${folder} PARENT_SCOPE)
# Jumps between stacks are what fortified ones refuse.
set(warnings ${GM_WARNINGS} -fvisibility=hidden -U_FORTIFY_SOURCE)

file(GLOB texts CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
  ${PROJECT_SOURCE_DIR}/kernels/*.cl ${PROJECT_SOURCE_DIR}/kernels/groups/*.cl)
set(GM_FAKE_INCLUDES "")
file(GLOB own CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/src/backends/cuda/kernels/*.cu)
foreach(text ${texts} ${own})
  string(APPEND GM_FAKE_INCLUDES "#include \"${text}\"\n")
endforeach()
configure_file(kernels.cpp.in ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp @ONLY)

# The folder of the fakes comes first: backends/cuda/kernels/mma.h and wgmma.h are its own.
function(fake_options target)
  target_compile_options(${target} PRIVATE ${warnings} -ffp-contract=off)
  target_compile_definitions(${target} PRIVATE _GNU_SOURCE)
  target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}
    $<TARGET_PROPERTY:gm_cuda,INTERFACE_INCLUDE_DIRECTORIES>)
endfunction()

function(fake_library target file)
  add_library(${target} SHARED ${ARGN})
  set_target_properties(${target} PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME ${file}
    LIBRARY_OUTPUT_DIRECTORY ${folder} RUNTIME_OUTPUT_DIRECTORY ${folder} ARCHIVE_OUTPUT_DIRECTORY ${folder} BUILD_RPATH ${folder})
  fake_options(${target})
endfunction()

set(driver block.c driver.c driver_memory.c driver_work.c memory.c queue.c tensor_cores.c)
# Read as C++, the kernels keep a word of CUDA's that C++ compilers warn of, helpers that no
# kernel uses, and rows of the table that leave fields out.
set(options -O2 -Wno-missing-field-initializers -Wno-unknown-pragmas -Wno-unused-function -fno-math-errno -fno-strict-aliasing)
# Otherwise every fma is a call into libm. The stand-in runs only where it was built.
if("avx2" IN_LIST GM_CPU_LEVELS AND EXISTS /proc/cpuinfo)
  file(STRINGS /proc/cpuinfo has_fma REGEX "^flags.* fma .* avx2 " LIMIT_COUNT 1)
  if(has_fma)
    set(vectors ${GM_AVX2_FLAGS})
  endif()
endif()
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp PROPERTIES COMPILE_OPTIONS "${options};${vectors}")
set_source_files_properties(tensor_cores.c PROPERTIES COMPILE_OPTIONS
  "-O2;-fno-trapping-math;-funroll-loops;-ftree-vectorize;${vectors}")
set(whole ${driver} ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp order_untold.c order_untouched.c)

# The integrated GPU and the sensors of tests/features/service/laptop.sh have their own folder, since other tests need the real OpenCL.
function(fake_laptop file nvml_file)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib-laptop)
  fake_library(fake_laptop ${file} integrated.c integrated_rest.c)
  target_include_directories(fake_laptop PRIVATE ${PROJECT_SOURCE_DIR}/src)
  fake_library(fake_laptop_nvml ${nvml_file} ../../../training/hw/fake_nvml.c)
  target_include_directories(fake_laptop_nvml PRIVATE ${PROJECT_SOURCE_DIR}/src)
  add_dependencies(fake_laptop fake_cuda fake_laptop_nvml)
endfunction()

# The kernels need only headers of the C++ library. Told of that language, CMake would have zig compile all of it.
if(WIN32)
  set_property(SOURCE ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp PROPERTY LANGUAGE C)
  set_property(SOURCE ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp APPEND PROPERTY COMPILE_OPTIONS
    -xc++ -std=c++23 -fno-exceptions -fno-rtti -isystem${GM_WINDOWS_TOOLS}/zig/home/lib/libcxx/include -D_LIBCPP_ABI_VERSION=1
    -D_LIBCPP_ABI_NAMESPACE=__1 -D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_NONE
    -D_LIBCPP_ASSERTION_SEMANTIC_DEFAULT=_LIBCPP_ASSERTION_SEMANTIC_IGNORE)
  fake_library(fake_cuda nvcuda.dll ${whole})
  fake_library(fake_nvml nvml.dll nvml.c)
  fake_laptop(OpenCL.dll nvml.dll)
  return()
endif()

find_package(Threads REQUIRED)
fake_library(fake_cuda libcuda.so.1 ${whole})
target_link_libraries(fake_cuda PRIVATE Threads::Threads)
# A device stops where a vector is read or written beside its place.
target_compile_options(fake_cuda PRIVATE
  $<$<COMPILE_LANGUAGE:CXX>:-fsanitize=alignment$<SEMICOLON>-fno-sanitize-recover=alignment>)
target_link_options(fake_cuda PRIVATE -fsanitize=alignment)
foreach(version 12 13)
  fake_library(fake_cublaslt_${version} libcublasLt.so.${version} lt.c)
  target_link_libraries(fake_cublaslt_${version} PRIVATE fake_cuda)
  target_compile_definitions(fake_cublaslt_${version} PRIVATE FAKE_LT_VERSION="${version}")
endforeach()
fake_library(fake_nvml libnvidia-ml.so.1 nvml.c)
fake_laptop(libOpenCL.so.1 libnvidia-ml.so.1)

# The driver once more, for a program under ThreadSanitizer, which then watches what kernels do.
if(NOT GM_SANITIZE)
  add_library(fake_watched OBJECT ${CMAKE_CURRENT_BINARY_DIR}/kernels.cpp)
  set_target_properties(fake_watched PROPERTIES POSITION_INDEPENDENT_CODE ON)
  fake_options(fake_watched)
  target_compile_options(fake_watched PRIVATE -fsanitize=thread)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib-races)
  fake_library(fake_cuda_races libcuda.so.1 ${driver} order_told.c order_untouched.c)
  target_link_libraries(fake_cuda_races PRIVATE fake_watched Threads::Threads)
  # The same kernels, with a counter of bytes in ThreadSanitizer's place.
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib-touches)
  set(GM_FAKE_TOUCHES_FOLDER ${folder} PARENT_SCOPE)
  fake_library(fake_cuda_touches libcuda.so.1 ${driver} order_untold.c order_touched.c)
  target_link_libraries(fake_cuda_touches PRIVATE fake_watched Threads::Threads)
  target_link_options(fake_cuda_touches PRIVATE LINKER:--wrap=memcpy)
endif()
