/* Operations on single elements on GPUs: four neighbours per item (kernels/groups/map.cl and
   permute.cl). */
#include "backends/common/lower/lower_gpu.h"

enum { GROUP_ELEMENTS = 1024 };

/* Inputs 0 .. input_count - 1, the output, the number of elements. */
static void lower_map(struct gm_lowering *l, enum gm_kernel kernel, uint32_t input_count)
{
    uint64_t count = gm_tensor_count(&l->outputs[0]);
    gm_lower_launch(l, kernel, (count + GROUP_ELEMENTS - 1) / GROUP_ELEMENTS, 1);
    for (uint32_t i = 0; i < input_count; i++)
        gm_lower_in(l, i);
    gm_lower_out(l, 0);
    gm_lower_u64(l, count);
}

bool gm_lower_gpu_map(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    static const struct {
        enum gm_op op;
        enum gm_kernel kernel;
        uint32_t input_count;
    } maps[] = {
        {GM_OP_COPY, GM_KERNEL_copy_fours, 1},
        {GM_OP_RESHAPE, GM_KERNEL_copy_fours, 1},
        {GM_OP_ADD, GM_KERNEL_add_fours, 2},
        {GM_OP_SUB, GM_KERNEL_sub_fours, 2},
        {GM_OP_MUL, GM_KERNEL_mul_fours, 2},
        {GM_OP_RELU, GM_KERNEL_relu_fours, 1},
        {GM_OP_RELU_GRAD, GM_KERNEL_relu_grad_fours, 2},
        {GM_OP_GELU, GM_KERNEL_gelu_fours, 1},
        {GM_OP_GELU_GRAD, GM_KERNEL_gelu_grad_fours, 2},
        {GM_OP_GELU_TANH, GM_KERNEL_gelu_tanh_fours, 1},
        {GM_OP_GELU_TANH_GRAD, GM_KERNEL_gelu_tanh_grad_fours, 2},
        {GM_OP_SILU, GM_KERNEL_silu_fours, 1},
        {GM_OP_SILU_GRAD, GM_KERNEL_silu_grad_fours, 2},
        {GM_OP_SCALE_BY, GM_KERNEL_scale_by_fours, 2},
    };
    (void)tuning;
    if (l->outputs[0].dtype != GM_DTYPE_F32)
        return false;
    for (uint32_t i = 0; i < sizeof maps / sizeof *maps; i++) {
        if (maps[i].op == l->node->op) {
            lower_map(l, maps[i].kernel, maps[i].input_count);
            return true;
        }
    }
    return false;
}

bool gm_lower_gpu_scale(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    lower_map(l, GM_KERNEL_scale_fours, 1);
    gm_lower_attr_f32(l, 0);
    return true;
}

bool gm_lower_gpu_adamw(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    uint64_t count = gm_tensor_count(&l->outputs[0]);
    uint64_t constants = gm_lower_adamw_constants(l);
    gm_lower_launch(l, GM_KERNEL_adamw_fours, (count + GROUP_ELEMENTS - 1) / GROUP_ELEMENTS, 1);
    for (uint32_t i = 0; i < 4; i++)
        gm_lower_in(l, i);
    gm_lower_scratch(l, constants);
    for (uint32_t j = 0; j < 3; j++)
        gm_lower_out(l, j);
    gm_lower_u64(l, count);
    for (uint32_t attr = 0; attr < 4; attr++)
        gm_lower_attr_f32(l, attr);
    return true;
}

/* A tile is 32 by 32, unless one side of the matrix is shorter and the other can make up for it. */
static uint32_t tile_row_bits(uint64_t rows, uint64_t cols)
{
    enum { TILE_BITS = 10 };
    uint32_t bits = 1;
    while (bits < TILE_BITS / 2 && UINT64_C(1) << bits < (rows < cols ? rows : cols))
        bits++;
    return rows < cols ? bits : TILE_BITS - bits;
}

/* Begins a launch that transposes each matrix of an input. The target and the sizes must follow. */
static void tiles_launch(struct gm_lowering *l, uint32_t input, uint64_t rows, uint64_t cols)
{
    const uint64_t height = UINT64_C(1) << tile_row_bits(rows, cols),
                   width = GROUP_ELEMENTS / height;
    gm_lower_launch(l, GM_KERNEL_permute_tiles,
                    (rows + height - 1) / height * ((cols + width - 1) / width),
                    gm_tensor_count(l->inputs[input]) / (rows * cols));
    gm_lower_in(l, input);
}

uint64_t gm_lower_gpu_transposed(struct gm_lowering *l, uint32_t input, uint64_t rows,
                                 uint64_t cols)
{
    const uint64_t at = gm_lower_scratch_new(l, gm_tensor_count(l->inputs[input]));
    tiles_launch(l, input, rows, cols);
    gm_lower_scratch(l, at);
    gm_lower_u32(l, (uint32_t)rows);
    gm_lower_u32(l, (uint32_t)cols);
    gm_lower_u32(l, tile_row_bits(rows, cols));
    return at;
}

/* Other runs than these are left to the plain kernel, which writes neighbouring bytes too. */
bool gm_lower_gpu_permute(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const uint64_t rows = l->node->attrs[GM_PERMUTE_ROWS], cols = l->node->attrs[GM_PERMUTE_COLS];
    const uint64_t inner = l->node->attrs[GM_PERMUTE_INNER], count = gm_tensor_count(l->outputs);
    const uint32_t row_bits = tile_row_bits(rows, cols);
    (void)tuning;
    if (count > INT32_MAX || (inner != 1 && inner % 4 != 0))
        return false;
    if (inner == 1) {
        tiles_launch(l, 0, rows, cols);
    } else {
        gm_lower_launch(l, GM_KERNEL_permute_fours, (count + GROUP_ELEMENTS - 1) / GROUP_ELEMENTS,
                        1);
        gm_lower_in(l, 0);
    }
    gm_lower_out(l, 0);
    gm_lower_attr_u32(l, GM_PERMUTE_ROWS);
    gm_lower_attr_u32(l, GM_PERMUTE_COLS);
    gm_lower_u32(l, inner == 1 ? row_bits : (uint32_t)(inner / 4));
    if (inner != 1)
        gm_lower_u32(l, (uint32_t)(count / 4));
    return true;
}
