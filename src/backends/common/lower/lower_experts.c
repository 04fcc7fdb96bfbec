/* Lowers mixture-of-experts operations to launches of the portable kernels, or of the GPU kernels
   (kernels/groups/experts.h). */
#include "backends/common/lower/lower_gpu.h"
#include "backends/common/lower/lower_int8.h"

enum { TILE_ROWS = 64, TILE_COLUMNS = 64, INT8_TILE_COLUMNS = 32 };

static void route_lower(struct gm_lowering *l, enum gm_kernel kernel)
{
    gm_lower_launch(l, kernel, gm_tensor_rows(l->inputs[0]), 1);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    for (uint32_t j = 0; j < gm_op_find(l->node->op)->output_count; j++)
        gm_lower_out(l, j);
    gm_lower_u32(l, (uint32_t)gm_tensor_cols(l->inputs[0]));
    gm_lower_attr_u32(l, 0);
    gm_lower_attr_u32(l, 1);
}

void gm_lower_route(struct gm_lowering *l)
{
    route_lower(l, GM_KERNEL_route);
}

void gm_lower_route_grad(struct gm_lowering *l)
{
    route_lower(l, GM_KERNEL_route_grad);
}

static void weighted_sum_args_append(struct gm_lowering *l, uint64_t n,
                                     const struct gm_tensor_desc *weights)
{
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 0);
    gm_lower_u64(l, n);
    gm_lower_u64(l, gm_tensor_cols(weights));
}

void gm_lower_weighted_sum(struct gm_lowering *l)
{
    const uint64_t n = gm_tensor_cols(l->outputs);
    gm_lower_launch(l, GM_KERNEL_weighted_sum, n, gm_tensor_rows(l->outputs));
    weighted_sum_args_append(l, n, l->inputs[1]);
}

void gm_lower_weighted_sum_grad_x(struct gm_lowering *l)
{
    const uint64_t n = gm_tensor_cols(l->outputs);
    gm_lower_launch(l, GM_KERNEL_weighted_sum_grad_x, n, gm_tensor_rows(l->outputs));
    weighted_sum_args_append(l, n, l->inputs[0]);
}

void gm_lower_weighted_sum_grad_w(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_weighted_sum_grad_w, gm_tensor_count(l->outputs), 1);
    weighted_sum_args_append(l, gm_tensor_cols(l->inputs[0]), l->outputs);
}

/* ---- matmuls ---- */

/* Begins a matmul's launch, with the activations and the weights as its first arguments. Under the
   profile int8/1, an earlier launch quantizes the activations. */
static void matmul_begin(const struct gm_tuning *tuning, struct gm_lowering *l,
                         enum gm_kernel kernel, uint64_t count, uint64_t rows)
{
    const uint64_t codes = l->node->int8 ? gm_lower_int8_left_quantize(tuning, l) : 0;
    gm_lower_launch(l, kernel, count, rows);
    if (l->node->int8)
        gm_lower_scratch(l, codes);
    else
        gm_lower_in(l, 0);
    gm_lower_in(l, 1);
}

static void shape_args_append(struct gm_lowering *l)
{
    const uint64_t m = gm_tensor_rows(l->outputs);
    gm_lower_u32(l, (uint32_t)m);
    gm_lower_u32(l, (uint32_t)gm_tensor_cols(l->outputs));
    gm_lower_u32(l, (uint32_t)gm_tensor_cols(l->inputs[0]));
    gm_lower_u32(l, (uint32_t)(m / gm_tensor_rows(l->inputs[0])));
    gm_lower_u32(l, l->node->attrs[1] == 0);
    gm_lower_u32(l, gm_lower_weights_format(l->inputs[1]->dtype));
}

void gm_lower_expert_matmul(struct gm_lowering *l)
{
    matmul_begin(&(struct gm_tuning){.kind = GM_TUNING_PLAIN}, l,
                 l->node->int8 ? GM_KERNEL_expert_matmul_int8 : GM_KERNEL_expert_matmul,
                 gm_tensor_cols(l->outputs), gm_tensor_rows(l->outputs));
    gm_lower_in(l, 2);
    gm_lower_out(l, 0);
    shape_args_append(l);
}

static enum gm_kernel tiles_kernel(const struct gm_tuning *tuning, const struct gm_node *node)
{
    static const enum gm_kernel INT8[] = {[GM_INT8_FLOATS] = GM_KERNEL_expert_tiles_floats,
                                          [GM_INT8_DOTS] = GM_KERNEL_expert_tiles_dots,
                                          [GM_INT8_MMA] = GM_KERNEL_tensor_experts_int8};
    if (node->int8)
        return INT8[tuning->int8];
    return node->tc != 0 ? GM_KERNEL_tensor_experts : GM_KERNEL_expert_tiles;
}

bool gm_lower_gpu_experts(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const uint64_t m = gm_tensor_rows(l->outputs), experts = l->node->attrs[0];
    const uint64_t width = l->node->int8 ? INT8_TILE_COLUMNS : TILE_COLUMNS;
    const uint64_t sorted = gm_lower_scratch_new(l, m + experts + 1);
    gm_lower_launch(l, GM_KERNEL_expert_sort, experts, 1);
    gm_lower_in(l, 2);
    gm_lower_scratch(l, sorted);
    gm_lower_u32(l, (uint32_t)m);
    gm_lower_attr_u32(l, 0);
    matmul_begin(tuning, l, tiles_kernel(tuning, l->node),
                 (gm_tensor_cols(l->outputs) + width - 1) / width, experts + m / TILE_ROWS);
    gm_lower_scratch(l, sorted);
    gm_lower_out(l, 0);
    shape_args_append(l);
    gm_lower_attr_u32(l, 0);
    return true;
}

bool gm_lower_is_few_rows(const struct gm_tuning *tuning, const struct gm_node *node,
                          const struct gm_tensor_desc *values)
{
    if (node->op != GM_OP_MATMUL || tuning->kind != GM_TUNING_GPU || node->tc == 0 ||
        node->tc != tuning->tensor || node->attrs[0] != 0 || node->attrs[2] != 0 ||
        !gm_kernel_is_for(GM_KERNEL_tensor_experts, tuning))
        return false;
    const struct gm_tensor_desc *w = &values[node->inputs[1]], *y = &values[node->output_first];
    const uint64_t segments = gm_lower_segments(gm_tensor_cols(&values[node->inputs[0]]));
    return gm_dtype_is_quant(w->dtype) && gm_tensor_rows(y) <= TILE_ROWS &&
           segments * gm_tensor_size_bytes(y) <= gm_tuning_scratch_bytes(tuning);
}

/* Lowers a matmul with few rows. Each segment of K gets its own thread blocks, since the output
   tiles alone would be too few to fill the GPU. */
bool gm_lower_few_rows(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct gm_lower_product p = gm_lower_product(l);
    const uint64_t segments = gm_lower_segments(p.k);
    gm_lower_unwiden(l);
    const struct gm_lower_gpu_totals totals = {.part =
                                                   gm_lower_scratch_new(l, segments * p.m * p.n),
                                               .results = p.m * p.n,
                                               .n = p.n,
                                               .terms = p.k,
                                               .bias = p.has_bias};
    matmul_begin(tuning, l, GM_KERNEL_tensor_experts, (p.n + TILE_COLUMNS - 1) / TILE_COLUMNS,
                 segments);
    gm_lower_scratch(l, totals.part); /* an unread placeholder for the rows sorted by expert */
    gm_lower_scratch(l, totals.part);
    shape_args_append(l);
    gm_lower_u32(l, 0);
    gm_lower_gpu_totals(l, &totals, 0, segments);
    return true;
}
