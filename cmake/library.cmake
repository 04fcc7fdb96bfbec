# libgradmill.so: src/api and the layers below it, behind include/gradmill.h. See
# docs/adr/0012-library-and-wheel.md.
set(exports ${PROJECT_SOURCE_DIR}/packaging/libgradmill.map)

# src/features/call defines the public functions of contexts and records.
add_library(gradmill_shared SHARED $<TARGET_OBJECTS:gm_api> $<TARGET_OBJECTS:gm_call>)
target_link_libraries(gradmill_shared PRIVATE gm_api)
target_include_directories(gradmill_shared INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
set_target_properties(gradmill_shared PROPERTIES
  OUTPUT_NAME gradmill
  EXPORT_NAME gradmill
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/src/api
  LINK_DEPENDS ${exports})
# The wheel's library has no version suffix, since a wheel cannot hold symbolic links and nothing is
# linked against that copy.
if(NOT SKBUILD)
  set_target_properties(gradmill_shared PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0)
endif()
# nodelete: nng's threads outlive our calls, so dlclose must not unmap their code.
target_link_options(gradmill_shared PRIVATE
  LINKER:--version-script=${exports} LINKER:--gc-sections LINKER:-z,nodelete)
# Sanitizer builds must allow undefined symbols, since clang links a sanitizer's runtime only into
# the executable.
if(NOT GM_SANITIZE)
  target_link_options(gradmill_shared PRIVATE LINKER:-z,defs)
endif()
