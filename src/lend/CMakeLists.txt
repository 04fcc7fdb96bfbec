gm_library(NAME gm_lend FOLDER lend SOURCES lend.c hours.c policy.c traffic.c DEPENDS gm_base)
add_subdirectory(server)
