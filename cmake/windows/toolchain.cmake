# Cross-compiles for Windows on x86-64: cmake --toolchain cmake/windows/toolchain.cmake
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR x86_64)

get_filename_component(GM_WINDOWS_TOOLS ${CMAKE_CURRENT_LIST_DIR}/../../build-windows-tools REALPATH)
if(NOT EXISTS ${GM_WINDOWS_TOOLS}/zig/home/zig OR NOT EXISTS ${GM_WINDOWS_TOOLS}/sources/versions)
  message(FATAL_ERROR "The tools for Windows are missing. scripts/install-deps --windows fetches them.")
endif()

set(CMAKE_C_COMPILER ${CMAKE_CURRENT_LIST_DIR}/cc)
set(CMAKE_AR ${GM_WINDOWS_TOOLS}/zig/home/zig CACHE FILEPATH "")
set(CMAKE_CROSSCOMPILING_EMULATOR ${CMAKE_CURRENT_LIST_DIR}/../../tests/windows/wine)
# CMake requires a resource compiler, but it is never used: gm_program passes resource files to the
# linker, which compiles them itself.
set(CMAKE_RC_COMPILER ${CMAKE_C_COMPILER} CACHE FILEPATH "")
