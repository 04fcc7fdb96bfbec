# What a wheel holds besides python/gradmill (pyproject.toml). The program is among the wheel's
# scripts, so pip puts the binary itself on the PATH. See docs/adr/0012-library-and-wheel.md.
install(TARGETS gradmill_shared LIBRARY DESTINATION gradmill)
install(TARGETS gradmill RUNTIME DESTINATION ${SKBUILD_SCRIPTS_DIR})
install(FILES packaging/completion DESTINATION ${SKBUILD_DATA_DIR}/share/bash-completion/completions RENAME gradmill)
install(FILES docs/reference/job.schema.json DESTINATION ${SKBUILD_DATA_DIR}/share/doc/gradmill/docs/reference)

if(NOT GM_PORTABLE)
  # This wheel is only for the build machine, whose libraries may be in an unusual place such as
  # conda's, so their folders stay in the RPATH.
  set_target_properties(gradmill gradmill_shared PROPERTIES INSTALL_RPATH_USE_LINK_PATH ON)
  return()
endif()

# The first folder is where pip puts the program's shared libraries. The second is where they are
# inside the wheel: auditwheel finds them there, and so does not hide the program behind a Python script.
set_target_properties(gradmill PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/gradmill;$ORIGIN/../data/lib/gradmill")
set_target_properties(gradmill_shared PROPERTIES INSTALL_RPATH "$ORIGIN/lib")
install(CODE "
  execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/packaging/third-party\" \"$<TARGET_FILE:gradmill>\"
    \"${PROJECT_BINARY_DIR}/packaging/gradmill.map\" \"${SKBUILD_DATA_DIR}/lib/gradmill\"
    \"${SKBUILD_METADATA_DIR}/licenses/third-party\" OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)")
install(DIRECTORY ${SKBUILD_DATA_DIR}/lib/gradmill/ DESTINATION gradmill/lib)
