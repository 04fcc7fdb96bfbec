# `cmake --install` installs the program, its manual page, the documents that the page refers to,
# and the library. The page is generated from the built program's help output, so it is written at
# install time.
include(GNUInstallDirs)
install(TARGETS gradmill)
install(CODE "
  string(TIMESTAMP today \"%Y-%m-%d\" UTC)
  execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/packaging/man\" \"$<TARGET_FILE:gradmill>\" \${today}
    OUTPUT_FILE \"${PROJECT_BINARY_DIR}/gradmill.1\" COMMAND_ERROR_IS_FATAL ANY)")
install(FILES ${PROJECT_BINARY_DIR}/gradmill.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES packaging/completion DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME gradmill)
install(FILES LICENSE README.md CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY examples DESTINATION ${CMAKE_INSTALL_DOCDIR} PATTERN "*.npy" EXCLUDE)
install(DIRECTORY bench/results DESTINATION ${CMAKE_INSTALL_DOCDIR}/bench)
# `gradmill demo` trains on this text on systems that lack Debian's licence texts.
install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR}/licences)

# The component "library" is also what packaging/pack takes. Its files name no absolute path, so the
# prefix can be moved.
include(CMakePackageConfigHelpers)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/gradmill)
file(RELATIVE_PATH to_include ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(packaging/gradmill.pc.in gradmill.pc @ONLY)
write_basic_package_version_file(gradmill-config-version.cmake COMPATIBILITY SameMajorVersion)
install(TARGETS gradmill_shared EXPORT gradmill LIBRARY COMPONENT library
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES include/gradmill.h TYPE INCLUDE COMPONENT library)
install(FILES ${PROJECT_BINARY_DIR}/gradmill.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)
install(EXPORT gradmill NAMESPACE gradmill:: FILE gradmill-config.cmake DESTINATION ${package} COMPONENT library)
install(FILES ${PROJECT_BINARY_DIR}/gradmill-config-version.cmake DESTINATION ${package} COMPONENT library)
