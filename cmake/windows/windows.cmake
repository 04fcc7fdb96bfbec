# What a build for Windows changes about the rules of gradmill.cmake. See docs/adr/0014-windows.md.

set(CMAKE_C_FLAGS_RELEASE "-O2") # Nothing in the zip would read line tables.
add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/= -ffile-prefix-map=${GM_WINDOWS_TOOLS}/=)
add_compile_definitions(_WIN32_WINNT=0x0A00)
foreach(step CREATE APPEND)
  string(REPLACE "<CMAKE_AR>" "<CMAKE_AR> ar" CMAKE_C_ARCHIVE_${step} "${CMAKE_C_ARCHIVE_${step}}")
endforeach()

# The compiler is a wrapper script, and by default ccache would identify it only by that script's
# date. Use the compiler's version and the script's hash instead.
if(CMAKE_C_COMPILER_LAUNCHER)
  file(MD5 ${CMAKE_C_COMPILER} script)
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_COMPILERCHECK=string:${CMAKE_C_COMPILER_VERSION}-${script}
    ${CMAKE_C_COMPILER_LAUNCHER})
endif()

# The linker imports only the DLLs that a program calls.
set(CMAKE_C_STANDARD_LIBRARIES "-lws2_32 -lmswsock -liphlpapi -ladvapi32 -lbcrypt -lshell32 -lole32 -loleaut32 -luuid \
-luser32 -lgdi32 -luserenv -lpsapi -lntdll -lpowrprof -lsetupapi -lwtsapi32 -lcomctl32")
# Use Linux's 8 MB stack, which threads inherit, instead of Windows' default of 1 MB.
add_link_options(LINKER:--stack,8388608)

target_compile_definitions(gm_options INTERFACE WIN32_LEAN_AND_MEAN NOMINMAX UNICODE _UNICODE)

# Every program gets the manifest and the version.
set(GM_WINDOWS_RESOURCES ${PROJECT_BINARY_DIR}/gradmill.rc)
configure_file(${PROJECT_SOURCE_DIR}/packaging/windows/gradmill.rc.in ${GM_WINDOWS_RESOURCES} @ONLY)
configure_file(${PROJECT_SOURCE_DIR}/packaging/windows/gradmill.manifest gradmill.manifest COPYONLY)

add_subdirectory(${CMAKE_CURRENT_LIST_DIR}/libraries libraries)
