gm_library(NAME gm_device_choice FOLDER features/device_choice
  SOURCES device.c gpu_choice.c gpu_detection.c groups.c room.c
  DEPENDS gm_base gm_backend gm_hw gm_call
  PRIVATE gm_cpu)
target_link_libraries(gm_device_choice PUBLIC gm_registry)
