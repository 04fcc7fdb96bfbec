gm_library(NAME gm_limits FOLDER roles/limits SOURCES limits.c hours.c policy.c traffic.c yield.c
  DEPENDS gm_base gm_trust gm_tensors)
add_subdirectory(server)
