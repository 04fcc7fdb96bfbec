# The kernel text travels in the binary and is built by the driver of the machine it runs on. Every
# .cl file and header of kernels/, kernels/groups/ and kernels/vector/ is picked up; a kernel needs
# a row in kernels.def or groups.def, and what its text and its lowering must agree upon is passed
# by gm_opencl_options (program.c) from struct gm_tuning.
file(GLOB paths CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
  ${PROJECT_SOURCE_DIR}/kernels/*.cl ${PROJECT_SOURCE_DIR}/kernels/*.h
  ${PROJECT_SOURCE_DIR}/kernels/num/*.h
  ${PROJECT_SOURCE_DIR}/kernels/groups/*.cl ${PROJECT_SOURCE_DIR}/kernels/groups/*.h
  ${PROJECT_SOURCE_DIR}/kernels/vector/*.cl ${PROJECT_SOURCE_DIR}/kernels/vector/*.h)
set(rows)
foreach(path ${paths})
  gm_embed(bytes ${PROJECT_SOURCE_DIR}/${path})
  string(APPEND rows "    {\"${path}\", (const char[]){${bytes}0}},\n")
endforeach()
file(CONFIGURE OUTPUT texts.c CONTENT [[#include "backends/opencl/text.h"
const struct gm_opencl_text gm_opencl_texts[] = {
${rows}};
const uint32_t gm_opencl_text_count = sizeof gm_opencl_texts / sizeof *gm_opencl_texts;
]])

gm_library(NAME gm_opencl FOLDER backends/opencl
  SOURCES api.c blast.c cache.c error.c finite.c memory.c offload.c opencl.c order.c prepare.c probe.c program.c range.c
    run.c text.c transfer.c tuning.c ${CMAKE_CURRENT_BINARY_DIR}/texts.c
  DEPENDS gm_backend gm_trust)
