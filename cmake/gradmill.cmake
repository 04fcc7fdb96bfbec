# Build rules shared by every folder.
#
# gm_library(NAME layer FOLDER path DEPENDS libs... SOURCES files...)   one layer of the tree
# gm_test(NAME name DEPENDS libs... SOURCES files... [LABELS...])       one test program
# gm_script_test(NAME name SCRIPT file [ARGS...] [LABELS...])           one test that is a shell script
# gm_fuzz(NAME name DEPENDS libs... SOURCES files...)                   one target of libFuzzer
# gm_program(NAME name DEPENDS libs... SOURCES files...)                one executable
#
# Layering is enforced by the compiler: every layer is reachable only through an include root of
# its own that holds nothing but a link to its folder, and a target sees the roots of what it links.

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
# Only tests use C++.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON) # the layers go into the shared library, too
if(NOT CMAKE_BUILD_TYPE)
  if(GM_SANITIZE OR GM_FUZZ)
    set(CMAKE_BUILD_TYPE Sanitize CACHE STRING "" FORCE)
  else()
    set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
  endif()
endif()
# Assertions stay on everywhere: they cost nothing beside the kernels, and a broken invariant must
# not go on to sign a result.
# -g1: reports and stacks name lines. Variables, too, would take compilers half as long again;
# CMAKE_BUILD_TYPE=Debug has them.
set(CMAKE_C_FLAGS_RELEASE "-O2 -g1")
set(CMAKE_C_FLAGS_SANITIZE "-O1 -g1")
# ar writes the index itself; ranlib would read every archive a second time.
set(CMAKE_C_ARCHIVE_CREATE "<CMAKE_AR> qcs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_APPEND "<CMAKE_AR> qs <TARGET> <LINK_FLAGS> <OBJECTS>")
set(CMAKE_C_ARCHIVE_FINISH "")

if(GM_PORTABLE)
  include(portable)
endif()
find_package(PkgConfig) # needs.cmake says what is missing
find_package(Threads REQUIRED)

# Every compiler warns of something else, and that must not stop a user's build.
set(GM_WARNINGS -Wall -Wextra $<$<BOOL:${GM_WERROR}>:-Werror>)

add_library(gm_options INTERFACE)
# -ffp-contract=off: the numeric profile fuses only where fma is written.
target_compile_options(gm_options INTERFACE
  ${GM_WARNINGS} -Wpedantic -Wshadow -Wstrict-prototypes -Wmissing-prototypes
  -ffp-contract=off -fno-math-errno -fno-strict-aliasing -fvisibility=hidden -pipe)
target_compile_definitions(gm_options INTERFACE _POSIX_C_SOURCE=200809L _DEFAULT_SOURCE)
target_link_libraries(gm_options INTERFACE Threads::Threads m)
if(GM_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "GM_FUZZ needs clang: set CC=clang-22")
  endif()
  set(GM_SANITIZE "fuzzer-no-link,address,undefined")
endif()
if(GM_SANITIZE)
  # Below -O2 gcc leaves out vzeroupper; on some processors every scalar instruction that follows a
  # kernel then takes a hundred times as long.
  target_compile_options(gm_options INTERFACE $<$<C_COMPILER_ID:GNU>:-fexpensive-optimizations>)
  target_compile_options(gm_options INTERFACE -fsanitize=${GM_SANITIZE} -fno-omit-frame-pointer
                                              -fno-sanitize-recover=all)
  target_link_options(gm_options INTERFACE -fsanitize=${GM_SANITIZE})
endif()

# For files that only compute, on vectors: the thread sanitizer would spend most of its time on what is a
# kernel's own. Who works on what is decided outside, where it looks, and bits that differ between thread
# counts fail the suite.
set(GM_UNWATCHED)
if(GM_SANITIZE STREQUAL "thread")
  set(GM_UNWATCHED -fno-sanitize=thread)
endif()

function(gm_include_root target folder)
  set(root ${CMAKE_BINARY_DIR}/include/${target})
  get_filename_component(parent ${root}/${folder} DIRECTORY)
  file(MAKE_DIRECTORY ${parent})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${root}/${folder} SYMBOLIC)
  target_include_directories(${target} ${ARGN} ${root})
endfunction()

function(gm_library)
  cmake_parse_arguments(A "" "NAME;FOLDER" "SOURCES;DEPENDS;PRIVATE" ${ARGN})
  add_library(${A_NAME} STATIC ${A_SOURCES})
  gm_include_root(${A_NAME} ${A_FOLDER} PUBLIC)
  target_link_libraries(${A_NAME} PUBLIC gm_options ${A_DEPENDS} PRIVATE ${A_PRIVATE})
endfunction()

# Sets a variable to C text that stands for a file's bytes in an initializer. The text names the file's hash, since
# ccache 4.7 does not notice when an embedded file changes.
function(gm_embed variable file)
  cmake_path(ABSOLUTE_PATH file)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(SHA256 ${file} hash)
  set(${variable} "\n#embed \"${file}\" suffix(,) /* ${hash} */\n")
  return(PROPAGATE ${variable})
endfunction()

# The instruction levels of this architecture. Which of them runs is decided at run time.
set(GM_CPU_LEVELS scalar)
set(GM_AVX2_FLAGS -mavx2 -mfma)
set(GM_AVX512_FLAGS ${GM_AVX2_FLAGS} -mavx512f -mavx512vl -mavx512bw -mavx512dq)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  list(APPEND GM_CPU_LEVELS avx2 avx512)
  set(GM_CPU_DOT_LEVELS avxvnni avx512vnni) # only for the codes of int8/1
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  list(APPEND GM_CPU_LEVELS neon)
  set(GM_CPU_DOT_LEVELS sdot)
endif()

# gm_per_level(variable NAME prefix LEVELS levels... SOURCES files... DEPENDS libs...) compiles the files once for
# each level (src/backends/common/cpu_level.h), and lists the objects in the variable.
function(gm_per_level variable)
  cmake_parse_arguments(A "" "NAME" "LEVELS;SOURCES;DEPENDS" ${ARGN})
  set(flags_avx2 ${GM_AVX2_FLAGS})
  set(flags_avx512 ${GM_AVX512_FLAGS} -mprefer-vector-width=512)
  set(flags_avxvnni ${flags_avx2} -mavxvnni)
  set(flags_avx512vnni ${flags_avx512} -mavx512vnni)
  set(flags_sdot -march=armv8.2-a+dotprod)
  set(objects)
  foreach(level ${A_LEVELS})
    set(optimise -O3)
    if(GM_SANITIZE) # -O3 under a sanitizer takes minutes
      set(optimise -O1)
    endif()
    add_library(${A_NAME}_${level} OBJECT ${A_SOURCES})
    target_compile_definitions(${A_NAME}_${level} PRIVATE GM_CPU_LEVEL=${level})
    # clang warns where a loop that may become vector code does not.
    target_compile_options(${A_NAME}_${level} PRIVATE
      ${optimise} ${flags_${level}} $<$<C_COMPILER_ID:Clang>:-Wno-pass-failed>)
    target_link_libraries(${A_NAME}_${level} PRIVATE gm_options ${A_DEPENDS})
    list(APPEND objects $<TARGET_OBJECTS:${A_NAME}_${level}>)
  endforeach()
  set(${variable} ${objects} PARENT_SCOPE)
endfunction()

function(gm_program)
  cmake_parse_arguments(A "" "NAME" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${A_NAME} ${A_SOURCES})
  target_link_libraries(${A_NAME} PRIVATE gm_options ${A_DEPENDS})
  if(GM_PORTABLE)
    target_link_libraries(${A_NAME} PRIVATE gm_portable)
  elseif(WIN32)
    target_link_options(${A_NAME} PRIVATE ${GM_WINDOWS_RESOURCES})
    set_target_properties(${A_NAME} PROPERTIES LINK_DEPENDS "${GM_WINDOWS_RESOURCES};${PROJECT_BINARY_DIR}/gradmill.manifest")
  endif()
endfunction()

# Sizes that cannot be had must give NULL under AddressSanitizer too, as they do without it.
# What we keep of built kernels stays in the build folder. So does what PoCL keeps, unless there is a cache that
# outlives the clone (scripts/check.sh).
if(DEFINED ENV{GM_CHECK_CACHE})
  set(GM_CHECK_CACHE "$ENV{GM_CHECK_CACHE}" CACHE INTERNAL "")
endif()
set(pocl_cache ${CMAKE_BINARY_DIR}/cache/pocl)
if(GM_CHECK_CACHE)
  set(pocl_cache ${GM_CHECK_CACHE}/pocl)
endif()
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/cache ${pocl_cache} ${CMAKE_BINARY_DIR}/cpu-times)
# No test may fall back to the proxy or the system bus of the machine that it runs on.
set(GM_TEST_ENVIRONMENT
  https_proxy= HTTPS_PROXY= no_proxy= NO_PROXY=
  DBUS_SYSTEM_BUS_ADDRESS=unix:path=/nonexistent
  XDG_CACHE_HOME=${CMAKE_BINARY_DIR}/cache
  XDG_CONFIG_HOME=${CMAKE_BINARY_DIR}/config
  POCL_CACHE_DIR=${pocl_cache}
  GM_CHECK_CACHE=${GM_CHECK_CACHE}
  # The leak check of gcc 12 guesses the size of a loaded library's thread-local storage, and may crash on its guess.
  # PoCL's LLVM replaces a thread's signal stack with one from malloc, which AddressSanitizer would unmap as its own.
  ASAN_OPTIONS=allocator_may_return_null=1:intercept_tls_get_addr=0:use_sigaltstack=0
  LSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/lsan.txt:print_suppressions=0
  UBSAN_OPTIONS=print_stacktrace=1
  TSAN_OPTIONS=allocator_may_return_null=1)

# Labels say which check runs a test (docs/internals/development.md). These targets build what `./run check` needs,
# and what .ci/run needs under a sanitizer.
add_custom_target(quick)
add_custom_target(landing)
add_dependencies(landing quick)
set(GM_TEST_PARTS devices peers market toolchains release)

# gm_command_test(NAME name COMMAND program args... [LABELS...] [ENVIRONMENT A=B...]) registers every kind of test.
# The program may be a target. The targets that the command names are built for the checks that run the test.
function(gm_command_test)
  cmake_parse_arguments(A "" "NAME" "COMMAND;LABELS;ENVIRONMENT" ${ARGN})
  list(POP_FRONT A_COMMAND program)
  if(TARGET ${program})
    set(program ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${program}>)
  endif()
  add_test(NAME ${A_NAME}
    COMMAND sh ${PROJECT_SOURCE_DIR}/tests/timed.sh ${CMAKE_BINARY_DIR}/cpu-times/${A_NAME} ${program} ${A_COMMAND})
  string(REGEX MATCHALL "TARGET_FILE(_DIR)?:[a-z0-9_]+" targets "${program};${A_COMMAND}")
  list(TRANSFORM targets REPLACE ".*:" "")
  gm_test_labels(${A_NAME} "${A_LABELS}" ${targets})
  set_property(TEST ${A_NAME} APPEND PROPERTY ENVIRONMENT ${A_ENVIRONMENT})
endfunction()

function(gm_test_labels name labels)
  if(GM_SANITIZE)
    list(TRANSFORM labels REPLACE "^ci_once$" "all")
  endif()
  if(GM_SANITIZE MATCHES "address")
    list(TRANSFORM labels REPLACE "^ci_asan$" "ci")
  else()
    list(TRANSFORM labels REPLACE "^ci_asan$" "all")
  endif()
  list(JOIN GM_TEST_PARTS "|" any_part)
  if(NOT ";${labels};" MATCHES ";(${any_part});")
    list(APPEND labels ${GM_TEST_PART})
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 900
                       ENVIRONMENT "${GM_TEST_ENVIRONMENT}")
  if("all" IN_LIST labels) # these take minutes each, and four of them may share two slow cores
    set_tests_properties(${name} PROPERTIES TIMEOUT 3600)
    if(GM_SANITIZE) # a story runs up to ten times as long, which its usual deadline does not allow for
      set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT GM_E2E_PATIENCE_S=3300)
    endif()
  endif()
  # ctest starts the costly tests first, so that no core waits for the last one.
  if("opencl" IN_LIST labels OR "all" IN_LIST labels)
    set_tests_properties(${name} PROPERTIES COST 100)
  elseif(";${labels};" MATCHES ";(ci|ci_once|lint|e2e);")
    set_tests_properties(${name} PROPERTIES COST 10)
  endif()
  if("opencl" IN_LIST labels AND NOT GM_SANITIZE) # .ci/run hides the drivers from all others
    set_tests_properties(${name} PROPERTIES ENVIRONMENT_MODIFICATION OCL_ICD_VENDORS=unset:)
    if(NOT "all" IN_LIST labels) # side by side, each would compile the kernels that the cache is about to have
      set_tests_properties(${name} PROPERTIES RESOURCE_LOCK pocl_cache)
    endif()
  endif()
  if(ARGN AND NOT ";${labels};" MATCHES ";(all|long|lint);")
    if(";${labels};" MATCHES ";ci(_once)?;")
      add_dependencies(landing ${ARGN})
    else()
      add_dependencies(quick ${ARGN})
    endif()
  endif()
endfunction()

# Every test program is one ctest entry. Under ThreadSanitizer tests/gm_test.h is a plain runner,
# so Criterion is neither needed nor linked there, and only the tests labelled "tsan" are built:
# those that start threads.
function(gm_test)
  cmake_parse_arguments(A "" "NAME" "SOURCES;DEPENDS;LABELS" ${ARGN})
  if(GM_SANITIZE MATCHES "thread" AND NOT "tsan" IN_LIST A_LABELS)
    return()
  endif()
  gm_program(NAME ${A_NAME} SOURCES ${A_SOURCES} DEPENDS gm_test_kit ${A_DEPENDS})
  # A test's own code runs once, so optimizing it takes longer than it saves.
  if(GM_SANITIZE)
    target_compile_options(${A_NAME} PRIVATE -O0)
  else()
    target_compile_options(${A_NAME} PRIVATE -O1)
  endif()
  gm_command_test(NAME ${A_NAME} COMMAND ${A_NAME} LABELS ${A_LABELS})
endfunction()

# gm_long_test(NAME name COMMAND program args... ENVIRONMENT A=B...): a trial of up to a day, for
# `./run check --long` alone.
function(gm_long_test)
  cmake_parse_arguments(A "" "NAME" "COMMAND;ENVIRONMENT" ${ARGN})
  gm_command_test(${ARGN} LABELS long)
  set_tests_properties(${A_NAME} PROPERTIES TIMEOUT 86400)
endfunction()

# Exit code 77 means: cannot be checked on this machine (a tool is missing). That is a failure in .ci/run, and counted
# as skipped elsewhere.
# A script runs in the ordinary build, and with the sanitizers that its labels name: asan, tsan.
function(gm_script_test)
  cmake_parse_arguments(A "" "NAME;SCRIPT" "ARGS;LABELS" ${ARGN})
  set(sanitizer asan)
  if(GM_SANITIZE MATCHES "thread")
    set(sanitizer tsan)
  endif()
  if(GM_SANITIZE AND NOT sanitizer IN_LIST A_LABELS)
    return()
  endif()
  gm_command_test(NAME ${A_NAME} COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/${A_SCRIPT} ${A_ARGS} LABELS ${A_LABELS})
  set_tests_properties(${A_NAME} PROPERTIES SKIP_RETURN_CODE 77 WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
endfunction()

# In a build of its own (GM_FUZZ) libFuzzer looks for GM_FUZZ_SECONDS for what breaks the target's function,
# from the seeds in corpus/NAME on; new inputs go to the build folder, the seeds are never written. In any
# other build the function is given the seeds alone; one that has none, those of all.
set(GM_FUZZ_SECONDS 10 CACHE STRING "seconds that ctest gives every libFuzzer target")
function(gm_fuzz)
  cmake_parse_arguments(A "" "NAME" "SOURCES;DEPENDS" ${ARGN})
  set(seeds ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${A_NAME})
  if(NOT GM_FUZZ)
    file(GLOB files CONFIGURE_DEPENDS ${seeds}/*)
    if(NOT files)
      file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/corpus/*/*)
    endif()
    gm_program(NAME ${A_NAME} SOURCES ${A_SOURCES} DEPENDS gm_fuzz_replay ${A_DEPENDS})
    gm_command_test(NAME ${A_NAME} COMMAND ${A_NAME} ${files})
    return()
  endif()
  if(NOT EXISTS ${seeds})
    set(seeds)
  endif()
  set(found ${CMAKE_CURRENT_BINARY_DIR}/found-${A_NAME})
  file(MAKE_DIRECTORY ${found})
  gm_program(NAME ${A_NAME} SOURCES ${A_SOURCES} DEPENDS ${A_DEPENDS})
  target_link_options(${A_NAME} PRIVATE -fsanitize=fuzzer)
  add_test(NAME ${A_NAME} COMMAND ${A_NAME} -max_total_time=${GM_FUZZ_SECONDS} -timeout=10
           -rss_limit_mb=2048 -print_final_stats=1 ${found} ${seeds})
  set_tests_properties(${A_NAME} PROPERTIES LABELS fuzz)
  set_property(GLOBAL APPEND PROPERTY GM_FUZZ_TARGETS ${A_NAME})
endfunction()
