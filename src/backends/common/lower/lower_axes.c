/* Lowers the operations of kernels/functions.cl and kernels/axes.cl. */
#include <math.h>

#include "backends/common/lower/lower_rules.h"

void gm_lower_log(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_log, 1);
}

void gm_lower_power(struct gm_lowering *l)
{
    const float exponent = gm_attr_to_f32(l->node->attrs[0]);
    const bool is_root = fabsf(exponent) == 0.5f;
    gm_lower_elementwise(l, is_root ? GM_KERNEL_root : GM_KERNEL_power, 1);
    if (is_root)
        gm_lower_u32(l, exponent < 0);
    else
        gm_lower_f32(l, exponent);
}

void gm_lower_floor(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_floor, 1);
}

void gm_lower_sine(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_sine, 1);
    gm_lower_attr_u32(l, 0);
}

void gm_lower_convert(struct gm_lowering *l)
{
    gm_lower_elementwise(l,
                         l->outputs->dtype == GM_DTYPE_U32     ? GM_KERNEL_to_u32
                         : l->inputs[0]->dtype == GM_DTYPE_U32 ? GM_KERNEL_from_u32
                                                               : GM_KERNEL_copy_f32,
                         1);
}

/* Begins a launch over the result's matrix, with so many inputs, the result and its columns. */
static void matrix_launch(struct gm_lowering *l, enum gm_kernel kernel, uint32_t input_count)
{
    gm_lower_launch(l, kernel, gm_tensor_cols(l->outputs), gm_tensor_rows(l->outputs));
    for (uint32_t i = 0; i < input_count; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u64(l, gm_tensor_cols(l->outputs));
}

static void broadcast_launch(struct gm_lowering *l, enum gm_kernel kernel)
{
    const uint32_t input_count = l->node->input_count;
    const bool narrow = l->node->attrs[GM_BROADCAST_NARROW] != 0;
    matrix_launch(l, kernel, input_count);
    gm_lower_attr_u64(l, GM_BROADCAST_COUNT);
    gm_lower_attr_u64(l, GM_BROADCAST_INNER);
    gm_lower_u64(l, gm_tensor_count(l->inputs[input_count > 1]) /
                        (narrow ? 1 : gm_tensor_cols(l->outputs)));
    gm_lower_u32(l, narrow);
    if (input_count > 1)
        gm_lower_attr_u32(l, GM_BROADCAST_HOW);
}

void gm_lower_repeat(struct gm_lowering *l)
{
    broadcast_launch(l, GM_KERNEL_repeat);
}

void gm_lower_combine(struct gm_lowering *l)
{
    broadcast_launch(l, GM_KERNEL_combine);
}

void gm_lower_compare(struct gm_lowering *l)
{
    broadcast_launch(l, GM_KERNEL_compare);
}

void gm_lower_sum_axis(struct gm_lowering *l)
{
    matrix_launch(l, GM_KERNEL_sum_axis, 1);
    gm_lower_attr_u64(l, GM_BROADCAST_COUNT);
    gm_lower_attr_u64(l, GM_BROADCAST_INNER);
}

void gm_lower_sum_cols(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_sum_cols, 1);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[0]));
}

void gm_lower_resample(struct gm_lowering *l)
{
    matrix_launch(l, GM_KERNEL_resample, 2);
    gm_lower_u64(l, l->inputs[2]->dims[0]);
    gm_lower_u64(l, l->inputs[1]->dims[0]);
    gm_lower_attr_u64(l, 0);
    gm_lower_u64(l, l->inputs[1]->dims[1] / 2);
}
