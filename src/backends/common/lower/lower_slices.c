#include "backends/common/lower/lower_slices.h"

#include <string.h>

#include "backends/common/lower/lower_gpu.h"

enum { TILE_COLUMNS = 128 };         /* a slice's width is a multiple of this */
enum { A, B, BIAS, Y, VALUE_COUNT }; /* the operands and result of one slice's matmul */

uint64_t gm_lower_slice_width(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *values)
{
    if (node->op != GM_OP_MATMUL || node->int8 || values[node->inputs[1]].dtype == GM_DTYPE_F32)
        return 0;
    if (gm_lower_is_matvec(tuning, node, values) || gm_lower_is_few_rows(tuning, node, values) ||
        gm_lower_gpu_takes_whole(tuning, node, values))
        return 0;
    const uint64_t floats = gm_tuning_scratch_bytes(tuning) / sizeof(float);
    const uint64_t weights = gm_tensor_count(&values[node->inputs[1]]);
    const uint64_t n = gm_tensor_cols(&values[node->output_first]);
    if (weights <= floats || n <= TILE_COLUMNS)
        return 0;
    /* Use the fewest slices that fit the scratch memory, and make them equally wide. */
    const uint64_t tiles = (n + TILE_COLUMNS - 1) / TILE_COLUMNS;
    const uint64_t most = floats / (weights / n) / TILE_COLUMNS;
    const uint64_t slices = most == 0 ? tiles : (tiles + most - 1) / most;
    return (tiles + slices - 1) / slices * TILE_COLUMNS;
}

static void copy_args_append(struct gm_lowering *l, uint64_t x_cols, uint64_t x_first,
                             uint64_t y_cols, uint64_t y_first)
{
    gm_lower_u64(l, x_cols);
    gm_lower_u64(l, x_first);
    gm_lower_u64(l, y_cols);
    gm_lower_u64(l, y_first);
}

/* Rewrites the arguments of a slice's matmul so that all its tensors except A are in scratch
   memory, at the offsets `at`. The matmul's own scratch memory is moved behind them. */
static void args_move_to_scratch(struct gm_lowered *product, const uint64_t at[VALUE_COUNT],
                                 uint64_t end_bytes)
{
    for (uint32_t i = 0; i < product->launch_count; i++) {
        for (uint32_t j = 0; j < product->launches[i].arg_count; j++) {
            struct gm_launch_arg *arg = &product->launches[i].args[j];
            if (arg->kind == GM_ARG_SCRATCH)
                arg->number += end_bytes;
            else if (arg->kind == GM_ARG_OUTPUT)
                *arg = (struct gm_launch_arg){.kind = GM_ARG_SCRATCH, .number = at[Y]};
            else if (arg->kind == GM_ARG_INPUT && arg->number != A)
                *arg = (struct gm_launch_arg){.kind = GM_ARG_SCRATCH, .number = at[arg->number]};
        }
    }
    product->scratch_bytes += end_bytes;
}

/* Drops the launch that packs A in bf16 for tensor cores, since the previous slice, of the same
   shape, has left the packed copy in the same place. */
static void repeated_a_packing_drop(struct gm_lowered *product)
{
    struct gm_launch *launches = product->launches;
    if (launches[0].kernel == GM_KERNEL_tensor_operand && launches[0].args[0].kind == GM_ARG_INPUT)
        memmove(launches, launches + 1, --product->launch_count * sizeof *launches);
}

void gm_lower_slice(const struct gm_tuning *tuning, const struct gm_node *node,
                    const struct gm_tensor_desc *values, uint64_t first, uint64_t width,
                    struct gm_lowered out[GM_SLICE_STAGES])
{
    const struct gm_tensor_desc *y = &values[node->output_first];
    const bool trans_b = node->attrs[1] != 0;
    const uint64_t m = gm_tensor_rows(y);
    const uint64_t n = gm_tensor_cols(y);
    const uint64_t count = width < n - first ? width : n - first;
    const uint64_t k = gm_tensor_count(&values[node->inputs[1]]) / n;
    const struct gm_tensor_desc own[VALUE_COUNT] = {
        [A] = values[node->inputs[0]],
        [B] = gm_tensor_desc_make(GM_DTYPE_F32, 2,
                                  (uint64_t[]){trans_b ? count : k, trans_b ? k : count}),
        [BIAS] = gm_tensor_desc_make(GM_DTYPE_F32, 1, &count),
        [Y] = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){m, count})};
    uint64_t at[VALUE_COUNT] = {0};

    struct gm_lowering l = {.node = node, .out = &out[0]};
    l.inputs[B] = &values[node->inputs[1]];
    out[0].launch_count = out[2].launch_count = 0;
    out[0].scratch_bytes = out[2].scratch_bytes = 0;
    for (int v = B; v < VALUE_COUNT; v++)
        at[v] = gm_lower_scratch_new(&l, gm_tensor_count(&own[v]));
    if (trans_b)
        gm_lower_widen(&l, at[B], first * k, count * k, 1);
    else
        gm_lower_widen(&l, at[B], first, count, k);
    if (node->input_count > BIAS) {
        gm_lower_launch(&l, GM_KERNEL_copy_cols, count, 1);
        gm_lower_in(&l, BIAS);
        gm_lower_scratch(&l, at[BIAS]);
        copy_args_append(&l, n, first, count, 0);
    }

    struct gm_node product = *node;
    for (uint32_t i = 0; i < node->input_count; i++)
        product.inputs[i] = i;
    product.output_first = Y;
    gm_lower_tuned(tuning, &product, own, &out[1]);
    args_move_to_scratch(&out[1], at, out[0].scratch_bytes);
    if (first > 0 && count == width)
        repeated_a_packing_drop(&out[1]);

    l.out = &out[2];
    gm_lower_launch(&l, GM_KERNEL_copy_cols, count, m);
    gm_lower_scratch(&l, at[Y]);
    gm_lower_out(&l, 0);
    copy_args_append(&l, count, 0, n, first);
}
