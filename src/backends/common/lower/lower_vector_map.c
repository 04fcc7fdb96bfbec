/* Elementwise operations: kernels/vector/map.cl. */
#include "backends/common/lower/lower_vector.h"

enum { MAP_ITEMS = 4096 }; /* as in kernels/vector/map.cl */

static void launch(struct gm_lowering *l, enum gm_kernel kernel)
{
    uint64_t count = gm_tensor_count(&l->outputs[0]);
    gm_lower_launch(l, kernel, (count + MAP_ITEMS - 1) / MAP_ITEMS, 1);
}

/* Every input, output 0, the number of elements. */
static bool map(struct gm_lowering *l, enum gm_kernel kernel)
{
    if (l->outputs[0].dtype != GM_DTYPE_F32)
        return false;
    launch(l, kernel);
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u64(l, gm_tensor_count(&l->outputs[0]));
    return true;
}

bool gm_lower_vector_map(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    switch (l->node->op) {
    case GM_OP_ADD:
        return map(l, GM_KERNEL_vector_add);
    case GM_OP_MUL:
        return map(l, GM_KERNEL_vector_mul);
    case GM_OP_SCALE_BY:
        return map(l, GM_KERNEL_vector_scale_by);
    case GM_OP_RELU:
        return map(l, GM_KERNEL_vector_relu);
    case GM_OP_RELU_GRAD:
        return map(l, GM_KERNEL_vector_relu_grad);
    case GM_OP_GELU:
        return map(l, GM_KERNEL_vector_gelu);
    case GM_OP_GELU_GRAD:
        return map(l, GM_KERNEL_vector_gelu_grad);
    case GM_OP_GELU_TANH:
        return map(l, GM_KERNEL_vector_gelu_tanh);
    case GM_OP_GELU_TANH_GRAD:
        return map(l, GM_KERNEL_vector_gelu_tanh_grad);
    case GM_OP_SILU:
        return map(l, GM_KERNEL_vector_silu);
    case GM_OP_SILU_GRAD:
        return map(l, GM_KERNEL_vector_silu_grad);
    default:
        return false;
    }
}

bool gm_lower_vector_adamw(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    uint64_t constants = gm_lower_adamw_constants(l);
    launch(l, GM_KERNEL_vector_adamw);
    for (uint32_t i = 0; i < 4; i++)
        gm_lower_in(l, i);
    gm_lower_scratch(l, constants);
    for (uint32_t j = 0; j < 3; j++)
        gm_lower_out(l, j);
    gm_lower_u64(l, gm_tensor_count(&l->outputs[0]));
    for (uint32_t attr = 0; attr < 4; attr++)
        gm_lower_attr_f32(l, attr);
    return true;
}
