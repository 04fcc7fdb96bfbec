#include "foundations/tensors/builder.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "kernels/num/tc.h"

struct gm_program *gm_program_new(uint32_t input_count, uint32_t node_count, uint32_t output_count,
                                  uint32_t carry_count, uint32_t value_count)
{
    struct gm_program *program = gm_mem_new(1, sizeof(*program));
    if (program == NULL)
        return NULL;
    *program = (struct gm_program){
        .input_count = input_count,
        .node_count = node_count,
        .output_count = output_count,
        .carry_count = carry_count,
        .value_count = value_count,
        .inputs = gm_mem_new(input_count, sizeof(struct gm_input)),
        .nodes = gm_mem_new(node_count, sizeof(struct gm_node)),
        .outputs = gm_mem_new(output_count, sizeof(struct gm_output)),
        .carries = gm_mem_new(carry_count, sizeof(struct gm_carry)),
        .values = gm_mem_new(value_count, sizeof(struct gm_tensor_desc)),
    };
    if (program->inputs == NULL || program->nodes == NULL || program->outputs == NULL ||
        program->carries == NULL || program->values == NULL) {
        gm_program_free(program);
        return NULL;
    }
    return program;
}

void gm_program_free(struct gm_program *program)
{
    if (program == NULL)
        return;
    gm_mem_free(program->inputs);
    gm_mem_free(program->nodes);
    gm_mem_free(program->outputs);
    gm_mem_free(program->carries);
    gm_mem_free(program->values);
    gm_mem_free(program);
}

uint8_t gm_profile_tc(enum gm_profile profile)
{
    switch (profile) {
    case GM_PROFILE_TENSOR25_1:
        return GM_TC_25_1;
    case GM_PROFILE_TENSOR24_1:
        return GM_TC_24_1;
    case GM_PROFILE_TENSOR25:
        return GM_TC_25;
    case GM_PROFILE_TENSOR24:
        return GM_TC_24;
    default:
        return 0;
    }
}

const struct gm_node *gm_program_writer(const struct gm_program *program, gm_value value)
{
    uint32_t low = 0, high = program->node_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (program->nodes[middle].output_first <= value)
            low = middle;
        else
            high = middle;
    }
    return &program->nodes[low];
}

enum { TRANS_A = 0, BATCHED = 2 }; /* attributes of matmul */

bool gm_node_takes_int8(const struct gm_node *node)
{
    return node->op == GM_OP_EXPERT_MATMUL ||
           (node->op == GM_OP_MATMUL && node->attrs[BATCHED] == 0) ||
           (gm_op_convolves(node->op) && node->attrs[GM_WINDOW_GROUPS] == 1);
}

bool gm_node_has_short_segments(const struct gm_node *node)
{
    return node->op == GM_OP_CONV_GRAD_W || (node->op == GM_OP_MATMUL && node->attrs[TRANS_A] != 0);
}

bool gm_node_reshapes_weights(const struct gm_node *node, const struct gm_tensor_desc *from)
{
    return node->op == GM_OP_RESHAPE && node->dim_count != from->rank;
}

/* Returns the weights, stored either way round, by which the node multiplies rows, or NULL. A
   router stays in f32, as a small error there changes which experts a row takes. */
static const struct gm_input *weights_of(const struct gm_program *program,
                                         const struct gm_node *node)
{
    if (!gm_node_takes_int8(node) || gm_node_has_short_segments(node))
        return nullptr;
    gm_value value = node->inputs[1];
    if (value >= program->input_count && program->profile == GM_PROFILE_INT8_2) {
        const struct gm_node *writer = gm_program_writer(program, value);
        if (gm_node_reshapes_weights(writer, &program->values[writer->inputs[0]]))
            value = writer->inputs[0];
    }
    const struct gm_input *input = value < program->input_count ? &program->inputs[value] : nullptr;
    return input != nullptr && input->source == GM_SOURCE_TENSOR && !input->routes ? input
                                                                                   : nullptr;
}

/* Quantizing the other operand of thin weights, such as an adapter's, takes what their codes
   save. */
static bool gains_by_int8(const struct gm_program *program, const struct gm_node *node)
{
    enum { THIN = 32 };
    const struct gm_tensor_desc *w =
        &program->values[gm_node_has_short_segments(node) ? node->output_first : node->inputs[1]];
    if (gm_op_convolves(node->op))
        return gm_u64_min(w->dims[0], w->dims[1]) > THIN &&
               gm_node_window_fits_int8(node, program->values);
    return gm_u64_min(gm_tensor_rows(w), gm_tensor_cols(w)) > THIN;
}

static bool is_int8(const struct gm_program *program, const struct gm_node *node)
{
    const struct gm_input *weights = weights_of(program, node);
    if (program->profile != GM_PROFILE_INT8_2)
        return program->profile == GM_PROFILE_INT8 && weights != nullptr && weights->frozen &&
               !gm_op_convolves(node->op);
    if (node->pass == GM_PASS_LINEAR_BACKWARD && gm_node_has_short_segments(node))
        return gains_by_int8(program, node);
    return weights != nullptr && gains_by_int8(program, node) &&
           !(weights->f32_forward && node->pass == GM_PASS_FORWARD);
}

static void routers_find(struct gm_program *program)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        if (node->op != GM_OP_ROUTE || node->inputs[0] < program->input_count)
            continue;
        const struct gm_node *router = gm_program_writer(program, node->inputs[0]);
        if (router->op == GM_OP_MATMUL && router->inputs[1] < program->input_count)
            program->inputs[router->inputs[1]].routes = true;
    }
}

bool gm_node_rounds(const struct gm_node *node, const struct gm_tensor_desc *values)
{
    return gm_op_multiplies(node->op) && !gm_node_is_depthwise(node, values);
}

void gm_program_profile_set(struct gm_program *program, enum gm_profile profile)
{
    program->profile = gm_profile_is_exact(profile) ? profile : GM_PROFILE_EXACT;
    routers_find(program);
    for (uint32_t n = 0; n < program->node_count; n++) {
        struct gm_node *node = &program->nodes[n];
        node->tc = gm_node_rounds(node, program->values) ? gm_profile_tc(program->profile) : 0;
        node->int8 = is_int8(program, node);
    }
}

uint64_t gm_node_flops(const struct gm_program *program, const struct gm_node *node)
{
    struct gm_tensor_desc inputs[GM_OP_INPUTS_MAX];
    for (uint32_t i = 0; i < node->input_count; i++)
        inputs[i] = program->values[node->inputs[i]];
    struct gm_op_call call = {node->input_count, inputs, node->attrs, node->dim_count, node->dims};
    return gm_op_find(node->op)->flops(&call, &program->values[node->output_first]);
}

/* An expert's last tile is partly empty, and its weights are read and decoded for few rows. Under
   int8, quantizing them for so few takes what the codes save. */
static uint64_t experts_paid_flops(const struct gm_program *program, const struct gm_node *node)
{
    enum { EXTRA_ROWS = 64 };
    const uint64_t rows = gm_tensor_rows(&program->values[node->output_first]);
    const uint64_t row_flops =
        2 * gm_tensor_count(&program->values[node->inputs[1]]) / node->attrs[0];
    uint64_t flops;
    return gm_u64_mul(row_flops, rows + EXTRA_ROWS * gm_u64_min(node->attrs[0], rows), &flops)
               ? flops
               : UINT64_MAX;
}

uint64_t gm_node_paid_flops(const struct gm_program *program, const struct gm_node *node)
{
    if (node->op == GM_OP_EXPERT_MATMUL)
        return experts_paid_flops(program, node);
    return gm_node_flops(program, node) / (node->int8 ? 4 : 1);
}

uint64_t gm_program_outputs_bytes(const struct gm_program *program, uint32_t first, uint32_t count)
{
    uint64_t bytes = 0;
    for (uint32_t i = first; i < first + count; i++)
        bytes += gm_tensor_size_bytes(&program->values[program->outputs[i].value]);
    return bytes;
}

static uint64_t flops_sum(const struct gm_program *program, bool paid)
{
    uint64_t total = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        const uint64_t flops = (paid ? gm_node_paid_flops : gm_node_flops)(program, node);
        if (!gm_u64_add(total, flops, &total))
            return UINT64_MAX;
    }
    return total;
}

uint64_t gm_program_flops(const struct gm_program *program)
{
    return flops_sum(program, true);
}

uint64_t gm_program_operations(const struct gm_program *program)
{
    return flops_sum(program, false);
}

uint32_t gm_program_input_find(const struct gm_program *program, const char *name)
{
    for (uint32_t i = 0; i < program->input_count; i++)
        if (strcmp(program->inputs[i].name, name) == 0)
            return i;
    return UINT32_MAX;
}

uint32_t gm_program_output_find(const struct gm_program *program, const char *name)
{
    for (uint32_t i = 0; i < program->output_count; i++)
        if (strcmp(program->outputs[i].name, name) == 0)
            return i;
    return UINT32_MAX;
}
