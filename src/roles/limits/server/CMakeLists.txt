if(WIN32)
  set(system awake_windows.c machine_use_windows.c programs_windows.c)
else()
  set(system awake.c battery.c idle.c logind.c machine_use_linux.c programs_linux.c sdbus.c)
endif()
gm_library(NAME gm_limits_server FOLDER roles/limits/server
  SOURCES control.c keeper.c meter.c numbers_file.c rivals.c vigil.c whereabouts.c ${system}
  DEPENDS gm_base gm_backend gm_hw gm_limits)
