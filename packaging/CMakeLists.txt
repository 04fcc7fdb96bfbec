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

include(kernels.cmake)

add_custom_target(dist
  COMMAND ${PROJECT_SOURCE_DIR}/packaging/pack $<TARGET_FILE:gradmill> ${map} ${CMAKE_BINARY_DIR}/dist
  DEPENDS gradmill gradmill_shared
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
  VERBATIM)
