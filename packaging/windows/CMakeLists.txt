include(../kernels.cmake)

set(GM_WINDOWS_ZIP ${PROJECT_BINARY_DIR}/dist/gradmill-${PROJECT_VERSION}-windows-x86_64.zip)
set(GM_WINDOWS_ZIP ${GM_WINDOWS_ZIP} PARENT_SCOPE)
add_custom_target(zip ALL
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pack ${PROJECT_BINARY_DIR} ${GM_WINDOWS_ZIP}
  DEPENDS gradmill
  VERBATIM)
