gm_library(NAME gm_device FOLDER device
  SOURCES device.c gpu_choice.c gpu_presence.c groups.c room.c
  DEPENDS gm_base gm_backend gm_hw gm_call
  PRIVATE gm_cpu)
target_link_libraries(gm_device PUBLIC gm_registry)
