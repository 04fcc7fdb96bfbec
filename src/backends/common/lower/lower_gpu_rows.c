/* Operations along rows and down columns on GPUs: norms, losses, sums (kernels/groups/norm.cl,
   softmax.cl, loss.cl, sum.cl, columns.cl). */
#include "backends/common/lower/lower_gpu.h"

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"
#include "kernels/num/sum.h"

enum {
    ROW_SETS = 8,            /* rows or blocks of one group of 256 items */
    COLUMNS = 64,            /* of one group of columns.cl */
    LOSS_COLUMNS = 1024,     /* of one group of cross_entropy_grad_lanes */
    LOSS_ROW_MAX = 1 << 22,  /* GM_ROWS_BLOCKS blocks of elements */
    COLUMN_ROW_MAX = 1 << 30 /* no row is longer */
};

/* ---- norms ---- */

/* Inputs, then outputs in the order given, rows, n. A row is one block of the Sum rule. */
static bool lower_norm(struct gm_lowering *l, enum gm_kernel kernel, const uint32_t *outputs,
                       uint32_t output_count)
{
    uint64_t rows = gm_tensor_rows(l->inputs[0]);
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    if (rows == 0 || n == 0 || n > GM_SUM_BLOCK)
        return false;
    gm_lower_launch(l, kernel, gm_u64_divide_up(rows, ROW_SETS), 1);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    for (uint32_t j = 0; j < output_count; j++)
        gm_lower_out(l, outputs[j]);
    gm_lower_u64(l, rows);
    gm_lower_u32(l, (uint32_t)n);
    return true;
}

bool gm_lower_gpu_layernorm(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const uint32_t outputs[] = {1, 2, 0}; /* mean, rstd, y */
    (void)tuning;
    if (!lower_norm(l, GM_KERNEL_layernorm_lanes, outputs, 3))
        return false;
    gm_lower_attr_f32(l, 0);
    return true;
}

bool gm_lower_gpu_rmsnorm(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const uint32_t outputs[] = {1, 0}; /* rstd, y */
    (void)tuning;
    if (!lower_norm(l, GM_KERNEL_rmsnorm_lanes, outputs, 2))
        return false;
    gm_lower_attr_f32(l, 0);
    return true;
}

bool gm_lower_gpu_norm_grad_x(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const uint32_t outputs[] = {0};
    bool layer = l->node->op == GM_OP_LAYERNORM_GRAD_X;
    (void)tuning;
    return lower_norm(l, layer ? GM_KERNEL_layernorm_grad_x_lanes : GM_KERNEL_rmsnorm_grad_x_lanes,
                      outputs, 1);
}

bool gm_lower_gpu_softmax(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const uint32_t outputs[] = {0, 1, 2};
    const bool forward = l->node->op == GM_OP_SOFTMAX;
    const uint32_t output_count = forward ? 3 : 2;
    const uint64_t n = gm_tensor_cols(l->inputs[0]);
    (void)tuning;
    if (n > LOSS_ROW_MAX)
        return false;
    if (!lower_norm(l, forward ? GM_KERNEL_softmax_lanes : GM_KERNEL_softmax_grad_lanes, outputs,
                    output_count)) {
        gm_lower_launch(l, forward ? GM_KERNEL_softmax_blocks : GM_KERNEL_softmax_grad_blocks,
                        gm_tensor_rows(l->inputs[0]), 1);
        for (uint32_t i = 0; i < l->node->input_count; i++)
            gm_lower_in(l, i);
        for (uint32_t j = 0; j < output_count; j++)
            gm_lower_out(l, j);
        gm_lower_u32(l, (uint32_t)n);
    }
    gm_lower_attr_u32(l, 0);
    return true;
}

/* ---- down columns ---- */

/* Inputs, the parts, rows, n; then the totals of every output. */
bool gm_lower_gpu_columns(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    enum gm_op op = l->node->op;
    enum gm_kernel kernel = op == GM_OP_SUM_ROWS           ? GM_KERNEL_sum_rows_columns
                            : op == GM_OP_LAYERNORM_GRAD_W ? GM_KERNEL_layernorm_grad_w_columns
                                                           : GM_KERNEL_rmsnorm_grad_w_columns;
    uint32_t output_count = op == GM_OP_LAYERNORM_GRAD_W ? 2 : 1;
    uint64_t rows = gm_tensor_rows(l->inputs[0]);
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    uint64_t segments = gm_lower_segments(rows);
    uint64_t parts[2] = {0, 0};
    (void)tuning;
    if (rows == 0 || n == 0)
        return false;
    for (uint32_t j = 0; j < output_count; j++)
        parts[j] = gm_lower_scratch_new(l, segments * n);
    gm_lower_launch(l, kernel, gm_u64_divide_up(n, COLUMNS), segments);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    for (uint32_t j = 0; j < output_count; j++)
        gm_lower_scratch(l, parts[j]);
    gm_lower_u64(l, rows);
    gm_lower_u64(l, n);
    for (uint32_t j = 0; j < output_count; j++)
        gm_lower_totals(l, parts[j], segments, n, j);
    return true;
}

/* ---- over all elements ---- */

/* Every level of the Sum rule but a last one of a single block, which fills no group. */
static void lower_sum_levels(struct gm_lowering *l, uint64_t part, uint64_t count, uint32_t output)
{
    while (count > GM_SUM_BLOCK) {
        uint64_t blocks = gm_lower_blocks(count);
        uint64_t next = gm_lower_scratch_new(l, blocks);
        gm_lower_launch(l, GM_KERNEL_sum_lanes, gm_u64_divide_up(blocks, ROW_SETS), 1);
        gm_lower_scratch(l, part);
        gm_lower_scratch(l, next);
        gm_lower_u64(l, count);
        part = next;
        count = blocks;
    }
    gm_lower_launch(l, GM_KERNEL_sum_lanes, 1, 1);
    gm_lower_scratch(l, part);
    gm_lower_out(l, output);
    gm_lower_u64(l, count);
}

bool gm_lower_gpu_sum(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    enum gm_op op = l->node->op;
    enum gm_kernel kernel = op == GM_OP_SUM           ? GM_KERNEL_sum_lanes
                            : op == GM_OP_SUM_SQUARES ? GM_KERNEL_sum_squares_lanes
                                                      : GM_KERNEL_mse_lanes;
    uint64_t count = gm_tensor_count(l->inputs[0]);
    uint64_t blocks = gm_lower_blocks(count);
    (void)tuning;
    if (count == 0)
        return false;
    uint64_t part = gm_lower_scratch_new(l, blocks);
    gm_lower_launch(l, kernel, gm_u64_divide_up(blocks, ROW_SETS), 1);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    gm_lower_scratch(l, part);
    gm_lower_u64(l, count);
    lower_sum_levels(l, part, blocks, 0);
    if (op == GM_OP_MSE) {
        gm_lower_launch(l, GM_KERNEL_fill_u32, 1, 1);
        gm_lower_out(l, 1);
        gm_lower_u32(l, (uint32_t)count);
    }
    return true;
}

/* ---- cross entropy ---- */

bool gm_lower_gpu_cross_entropy(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    uint64_t rows = gm_tensor_rows(l->inputs[0]);
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    (void)tuning;
    if (rows == 0 || n == 0 || n > LOSS_ROW_MAX)
        return false;
    const bool summed = l->node->op == GM_OP_CROSS_ENTROPY;
    uint64_t loss = summed ? gm_lower_scratch_new(l, rows) : 0;
    uint64_t used = gm_lower_scratch_new(l, rows);
    gm_lower_launch(l, GM_KERNEL_cross_entropy_lanes, rows, 1);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 2);
    gm_lower_out(l, 3);
    summed ? gm_lower_scratch(l, loss) : gm_lower_out(l, 0);
    gm_lower_scratch(l, used);
    gm_lower_u32(l, (uint32_t)n);
    if (summed)
        lower_sum_levels(l, loss, rows, 0);
    gm_lower_sum_levels(l, GM_KERNEL_sum_u32_blocks, used, rows, 1);
    return true;
}

bool gm_lower_gpu_cross_entropy_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    uint64_t n = gm_tensor_cols(l->inputs[0]);
    (void)tuning;
    if (n > COLUMN_ROW_MAX)
        return false;
    gm_lower_launch(l, GM_KERNEL_cross_entropy_grad_lanes, gm_u64_divide_up(n, LOSS_COLUMNS),
                    gm_tensor_rows(l->inputs[0]));
    for (uint32_t i = 0; i < 5; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u32(l, (uint32_t)n);
    gm_lower_u32(l, l->node->op == GM_OP_TOKEN_LOSSES_GRAD);
    return true;
}
