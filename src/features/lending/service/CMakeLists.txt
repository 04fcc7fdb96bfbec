if(WIN32)
  set(system logon_task.c programs.c setup.c tray.c)
else()
  set(system setup_none.c systemd.c)
endif()
list(APPEND system setup_rule.c)
gm_library(NAME gm_service FOLDER features/lending/service
  SOURCES access.c command.c find.c key.c options.c place.c plan.c service.c status.c texts.c tray_rule.c ${system}
  DEPENDS gm_base gm_backend gm_client gm_message gm_limits_server gm_call gm_device_choice gm_buying gm_diagnostics)

# A user's service gets the same time to stop as the Debian package's, so the times are read from
# the package's unit file, which explains them.
set(unit ${PROJECT_SOURCE_DIR}/packaging/debian/gradmill-worker.service)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${unit})
file(READ ${unit} text)
string(REGEX MATCH "\nExecStart=[^\n]* --grace ([0-9]+)s .*\nTimeoutStopSec=([0-9]+)\n" found "${text}")
if(NOT found)
  message(FATAL_ERROR "${unit} does not give --grace and TimeoutStopSec in seconds")
endif()
target_compile_definitions(gm_service PRIVATE GM_SERVICE_GRACE_S=${CMAKE_MATCH_1} GM_SERVICE_STOP_S=${CMAKE_MATCH_2})
# On Windows the service is a tray program in the user's session, and watches for idleness itself.
target_compile_definitions(gm_service PRIVATE GM_SERVICE_HAS_TRAY=$<BOOL:${WIN32}>)
