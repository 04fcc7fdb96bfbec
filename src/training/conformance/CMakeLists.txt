# Random programs alone: they know no device.
gm_library(NAME gm_program_gen FOLDER training/conformance SOURCES program_gen.c program_gen_ops.c
  DEPENDS gm_tensors)

# The known answers, one C string per line of the file.
set(GM_GOLDEN_FILE ${PROJECT_SOURCE_DIR}/tests/golden/operations.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${GM_GOLDEN_FILE})
file(STRINGS ${GM_GOLDEN_FILE} lines)
list(LENGTH lines count)
list(JOIN lines "\",\n    \"" lines)
file(CONFIGURE OUTPUT golden_lines.c @ONLY CONTENT [[
/* Made from tests/golden/operations.txt. */
#include "training/conformance/golden.h"

const char *const gm_golden_lines[] = {
    "@lines@",
};

const uint32_t gm_golden_line_count = @count@;
]])

gm_embed(graph resnet/resnet.json)
file(CONFIGURE OUTPUT resnet_graph.c @ONLY CONTENT [[
#include "training/conformance/resnet/resnet.h"

const char gm_resnet_graph[] = {@graph@0};
]])

gm_library(NAME gm_conformance FOLDER training/conformance
  SOURCES case.c case_ops.c case_ops_axes.c case_ops_channels_last.c
    case_ops_delta.c case_ops_int4.c case_ops_layers.c case_ops_products.c case_ops_softmax.c
    conformance.c doubles.c draw.c edges.c golden.c host_run.c kernel_verdicts.c part_decoding.c part_fusions.c part_golden.c part_operations.c
    part_programs.c part_roots.c part_training.c resnet/resnet.c suite.c trace_run.c training.c training_setups.c
    reference/reference_axes.c reference/reference_channels_last.c
    reference/reference_delta.c reference/reference_experts.c reference/reference_int4.c
    reference/reference_layers.c reference/reference_sample.c reference/reference_simple.c
    reference/reference_softmax.c
    ${CMAKE_CURRENT_BINARY_DIR}/golden_lines.c ${CMAKE_CURRENT_BINARY_DIR}/resnet_graph.c
  DEPENDS gm_backend gm_tensors gm_kernels gm_trust gm_base gm_model gm_program_gen)
