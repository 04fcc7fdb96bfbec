#include "backends/common/lower/lower.h"

#include <assert.h>
#include <string.h>

#include "backends/common/lower/lower_int8.h"
#include "foundations/tensors/plan.h"
#include "kernels/num/dot.h"
#include "kernels/num/quant.h"
#include "kernels/num/sum.h"

enum { SCRATCH_ALIGN_BYTES = GM_PLAN_ALIGN_BYTES };

static gm_lower_rule *const RULES[GM_OP_LIMIT] = {
#define GM_OP(number, NAME, name) [number] = gm_lower_##name,
#include "foundations/tensors/op.def"
#include "foundations/tensors/op_plan.def"
#undef GM_OP
};

uint32_t gm_lower_weights_format(enum gm_dtype dtype)
{
    if (dtype == GM_DTYPE_F32)
        return GM_WEIGHTS_F32;
    if (gm_dtype_is_quant(dtype))
        return dtype == GM_DTYPE_NF4 ? GM_WEIGHTS_NF4 : GM_WEIGHTS_Q8;
    return dtype == GM_DTYPE_F16 ? GM_WEIGHTS_F16 : GM_WEIGHTS_BF16;
}

void gm_lower_widen(struct gm_lowering *l, uint64_t at, uint64_t first, uint64_t count,
                    uint64_t rows)
{
    gm_lower_launch(l, GM_KERNEL_widen, count, rows);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, at);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[1]));
    gm_lower_u64(l, first);
    gm_lower_u32(l, gm_lower_weights_format(l->inputs[1]->dtype));
}

/* Whatever computes the product then reads f32, and no more than one factor is there twice. */
static void widen(struct gm_lowering *l)
{
    const uint64_t count = gm_tensor_count(l->inputs[1]);
    const uint64_t at = gm_lower_scratch_new(l, count);
    gm_lower_widen(l, at, 0, count, 1);
    l->widened = true;
    l->widened_at = at;
}

void gm_lower_unwiden(struct gm_lowering *l)
{
    l->widened = false;
    l->out->launch_count = 0;
    l->out->scratch_bytes = 0;
}

void gm_lowering_init(struct gm_lowering *l, const struct gm_node *node,
                      const struct gm_tensor_desc *values, struct gm_lowered *out)
{
    out->launch_count = 0;
    out->scratch_bytes = 0;
    *l = (struct gm_lowering){.node = node, .outputs = &values[node->output_first], .out = out};
    for (uint32_t i = 0; i < node->input_count; i++)
        l->inputs[i] = &values[node->inputs[i]];
    if (node->op == GM_OP_MATMUL && !node->int8 && l->inputs[1]->dtype != GM_DTYPE_F32)
        widen(l);
}

/* Kernels of products once more, as tensor cores add: with the node's `tc` behind the arguments. */
static const enum gm_kernel TC_KERNELS[GM_KERNEL_COUNT] = {
    [GM_KERNEL_matmul] = GM_KERNEL_matmul_tc,
    [GM_KERNEL_expert_matmul] = GM_KERNEL_expert_matmul_tc,
    [GM_KERNEL_attention_stats] = GM_KERNEL_attention_stats_tc,
    [GM_KERNEL_attention] = GM_KERNEL_attention_tc,
    [GM_KERNEL_attention_grad_q] = GM_KERNEL_attention_grad_q_tc,
    [GM_KERNEL_attention_grad_kv] = GM_KERNEL_attention_grad_kv_tc,
    [GM_KERNEL_cached_scores] = GM_KERNEL_cached_scores_tc,
    [GM_KERNEL_cached_values] = GM_KERNEL_cached_values_tc,
    [GM_KERNEL_conv2d] = GM_KERNEL_conv2d_tc,
    [GM_KERNEL_conv2d_grad_x] = GM_KERNEL_conv2d_grad_x_tc,
    [GM_KERNEL_conv2d_grad_w_segments] = GM_KERNEL_conv2d_grad_w_segments_tc,
};

void gm_lower(const struct gm_node *node, const struct gm_tensor_desc *values,
              struct gm_lowered *out)
{
    struct gm_lowering l;
    gm_lowering_init(&l, node, values, out);
    assert(RULES[node->op] != NULL);
    if (node->int8 && node->op != GM_OP_EXPERT_MATMUL &&
        gm_lower_int8(&(struct gm_tuning){.kind = GM_TUNING_PLAIN}, &l))
        return;
    RULES[node->op](&l);
    for (uint32_t i = 0; node->tc != 0 && i < out->launch_count; i++) {
        l.open = &out->launches[i];
        if (TC_KERNELS[l.open->kernel] == 0)
            continue;
        l.open->kernel = TC_KERNELS[l.open->kernel];
        gm_lower_u32(&l, node->tc);
    }
}

void gm_lower_launch(struct gm_lowering *l, enum gm_kernel kernel, uint64_t count, uint64_t rows)
{
    l->open = NULL;
    if (count == 0 || rows == 0)
        return;
    assert(l->out->launch_count < GM_LAUNCHES_MAX);
    l->open = &l->out->launches[l->out->launch_count++];
    l->open->kernel = kernel;
    l->open->count = count;
    l->open->rows = rows;
    l->open->arg_count = 0;
}

static void append(struct gm_lowering *l, struct gm_launch_arg arg)
{
    if (l->open == NULL)
        return;
    assert(l->open->arg_count < GM_LAUNCH_ARGS_MAX);
    l->open->args[l->open->arg_count++] = arg;
}

struct gm_launch_arg gm_lower_input(const struct gm_lowering *l, uint32_t input)
{
    return l->widened && input == 1 ? gm_arg_scratch(l->widened_at)
                                    : (struct gm_launch_arg){.kind = GM_ARG_INPUT, .number = input};
}

void gm_lower_fields(struct gm_lowering *l, const void *args, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes / sizeof(struct gm_launch_arg); i++)
        append(l, ((const struct gm_launch_arg *)args)[i]);
}

void gm_lower_in(struct gm_lowering *l, uint32_t input)
{
    append(l, gm_lower_input(l, input));
}

void gm_lower_out(struct gm_lowering *l, uint32_t output)
{
    append(l, gm_arg_output(output));
}

void gm_lower_scratch(struct gm_lowering *l, uint64_t offset_bytes)
{
    append(l, gm_arg_scratch(offset_bytes));
}

void gm_lower_roots(struct gm_lowering *l)
{
    append(l, (struct gm_launch_arg){.kind = GM_ARG_ROOTS});
}

void gm_lower_u64(struct gm_lowering *l, uint64_t value)
{
    append(l, (struct gm_launch_arg){.kind = GM_ARG_U64, .number = value});
}

void gm_lower_u32(struct gm_lowering *l, uint32_t value)
{
    append(l, gm_arg_u32(value));
}

void gm_lower_f32(struct gm_lowering *l, float value)
{
    append(l, gm_arg_f32(value));
}

void gm_lower_attr_f32(struct gm_lowering *l, uint32_t attr)
{
    gm_lower_f32(l, gm_attr_to_f32(l->node->attrs[attr]));
}

void gm_lower_attr_u64(struct gm_lowering *l, uint32_t attr)
{
    gm_lower_u64(l, l->node->attrs[attr]);
}

void gm_lower_attr_u32(struct gm_lowering *l, uint32_t attr)
{
    gm_lower_u32(l, (uint32_t)l->node->attrs[attr]);
}

uint64_t gm_lower_scratch_new(struct gm_lowering *l, uint64_t count)
{
    uint64_t offset = l->out->scratch_bytes;
    uint64_t size = (4 * count + SCRATCH_ALIGN_BYTES - 1) / SCRATCH_ALIGN_BYTES;
    l->out->scratch_bytes = offset + size * SCRATCH_ALIGN_BYTES;
    return offset;
}

void gm_lower_elementwise(struct gm_lowering *l, enum gm_kernel kernel, uint32_t input_count)
{
    gm_lower_launch(l, kernel, gm_tensor_count(&l->outputs[0]), 1);
    for (uint32_t i = 0; i < input_count; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
}

uint64_t gm_lower_blocks(uint64_t count)
{
    return (count + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK;
}

uint64_t gm_lower_segments(uint64_t count)
{
    return (count + GM_DOT_SEGMENT - 1) / GM_DOT_SEGMENT;
}

void gm_lower_sum_levels(struct gm_lowering *l, enum gm_kernel kernel, uint64_t part,
                         uint64_t count, uint32_t output)
{
    if (count == 0) {
        gm_lower_zero(l, output);
        return;
    }
    /* A level of one block writes the result; it also carries a lone block result over, unchanged:
       +0 + x is x, as no block result is -0. */
    while (true) {
        uint64_t blocks = gm_lower_blocks(count);
        uint64_t next = blocks > 1 ? gm_lower_scratch_new(l, blocks) : 0;
        gm_lower_launch(l, kernel, blocks, 1);
        gm_lower_scratch(l, part);
        if (blocks == 1)
            gm_lower_out(l, output);
        else
            gm_lower_scratch(l, next);
        gm_lower_u64(l, count);
        if (blocks == 1)
            return;
        part = next;
        count = blocks;
    }
}

void gm_lower_totals(struct gm_lowering *l, uint64_t part, uint64_t segments, uint64_t n,
                     uint32_t output)
{
    gm_lower_launch(l, GM_KERNEL_total_segments, n, 1);
    gm_lower_scratch(l, part);
    gm_lower_out(l, output);
    gm_lower_u64(l, segments);
    gm_lower_u64(l, n);
}

void gm_lower_zero(struct gm_lowering *l, uint32_t output)
{
    gm_lower_launch(l, GM_KERNEL_fill, gm_tensor_count(&l->outputs[output]), 1);
    gm_lower_out(l, output);
    gm_lower_f32(l, 0.0f);
}

bool gm_lower_index_check(const struct gm_node *node, const struct gm_tensor_desc *values,
                          struct gm_index_check *out)
{
    switch (node->op) {
    case GM_OP_EMBEDDING:
        *out = (struct gm_index_check){1, values[node->inputs[0]].dims[0], 0};
        return true;
    case GM_OP_EMBEDDING_GRAD:
        *out = (struct gm_index_check){0, node->attrs[0], 0};
        return true;
    case GM_OP_EXPERT_MATMUL:
        *out = (struct gm_index_check){2, node->attrs[0], 0};
        return true;
    case GM_OP_CROSS_ENTROPY:
    case GM_OP_CROSS_ENTROPY_GRAD:
    case GM_OP_TOKEN_LOSSES:
    case GM_OP_TOKEN_LOSSES_GRAD:
    case GM_OP_ROW_LOSSES:
        *out = (struct gm_index_check){1, gm_tensor_cols(&values[node->inputs[0]]), UINT32_MAX};
        return true;
    default:
        return false;
    }
}
