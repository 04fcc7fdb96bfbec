/* Lowers matmuls of the int8 profiles, for every kind of device. The left operand is quantized
   once. The weights are quantized in slices of columns that fit the scratch memory, and each slice
   is followed by its matmul. */
#include "backend/lower/lower_int8.h"

#include "backend/lower/lower_gpu.h"
#include "base/mem.h"
#include "kernels/num/int8.h"

enum { SLICE_COLUMNS = 128, SLICES_MAX = (GM_LAUNCHES_MAX - 1) / 2, CODES_LINES = 32 };

struct tile {
    enum gm_kernel kernel;
    uint64_t side; /* the side of a square output tile, or 0 for an untiled kernel */
};

uint64_t gm_lower_int8_operand_words(uint64_t lines, uint64_t terms)
{
    const uint64_t blocks = gm_u64_divide_up(terms, GM_INT8_BLOCK);
    return gm_int8_scales_at(lines, blocks, blocks);
}

static double tiles_cost(const struct gm_tuning *tuning, uint64_t m, uint64_t n, uint64_t side,
                         double rate)
{
    return gm_lower_gpu_tiles_cost(side * side, rate,
                                   gm_u64_divide_up(m, side) * gm_u64_divide_up(n, side), 1,
                                   gm_u64_max(tuning->compute_units, 1));
}

static struct tile tile_choose(const struct gm_tuning *tuning, uint64_t m, uint64_t n)
{
    if (tuning->kind == GM_TUNING_PLAIN)
        return (struct tile){GM_KERNEL_int8_matmul, 0};
    if (tuning->kind == GM_TUNING_VECTOR)
        return (struct tile){GM_KERNEL_vector_int8_matmul, 32};
    if (tuning->int8 != GM_INT8_MMA)
        return (struct tile){tuning->int8 == GM_INT8_DOTS ? GM_KERNEL_int8_matmul_dots
                                                          : GM_KERNEL_int8_matmul_floats,
                             64};
    return tiles_cost(tuning, m, n, 128, 1.0) <= tiles_cost(tuning, m, n, 64, 0.6)
               ? (struct tile){GM_KERNEL_tensor_int8_128, 128}
               : (struct tile){GM_KERNEL_tensor_int8_64, 64};
}

/* Quantizes the lines [first, first + count) of an input, which are the result's rows for the left
   operand and its columns for the right one, into scratch memory at `at`. */
static void quantize_lower(const struct gm_tuning *tuning, struct gm_lowering *l, uint32_t input,
                           uint64_t first, uint64_t count, uint64_t at)
{
    const bool turned = input == 0 ? gm_node_has_short_segments(l->node) : l->node->attrs[1] == 0;
    const uint64_t terms = (turned ? gm_tensor_rows : gm_tensor_cols)(l->inputs[input]);
    const uint64_t blocks = gm_u64_divide_up(terms, GM_INT8_BLOCK);
    if (tuning->kind == GM_TUNING_GPU)
        gm_lower_launch(l, GM_KERNEL_int8_codes_tile, gm_u64_divide_up(count, CODES_LINES) * blocks,
                        1);
    else
        gm_lower_launch(l, GM_KERNEL_int8_codes, count, blocks);
    gm_lower_in(l, input);
    gm_lower_scratch(l, at);
    gm_lower_u64(l, count);
    gm_lower_u64(l, terms);
    gm_lower_u64(l, first);
    gm_lower_u64(l, gm_tensor_cols(l->inputs[input]));
    gm_lower_u32(l, turned);
    gm_lower_u32(l, gm_lower_weights_format(l->inputs[input]->dtype));
}

uint64_t gm_lower_int8_left_quantize(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const uint64_t lines =
        (gm_node_has_short_segments(l->node) ? gm_tensor_cols : gm_tensor_rows)(l->inputs[0]);
    const uint64_t terms = gm_tensor_count(l->inputs[0]) / lines;
    const uint64_t at = gm_lower_scratch_new(l, gm_lower_int8_operand_words(lines, terms));
    quantize_lower(tuning, l, 0, 0, lines, at);
    return at;
}

/* Adds the launch that multiplies one slice. The tensor core kernels take the same arguments as the
   bf16 tensor core matmuls, so that the same fusions apply to both. */
static void matmul_lower(const struct gm_tuning *tuning, struct gm_lowering *l,
                         const uint64_t codes[2], uint64_t first, uint64_t count)
{
    const struct gm_lower_product p = gm_lower_product(l);
    const struct tile tile = tile_choose(tuning, p.m, count);
    const bool mma = tuning->kind == GM_TUNING_GPU && tuning->int8 == GM_INT8_MMA;
    if (tile.side == 0)
        gm_lower_launch(l, tile.kernel, count, p.m);
    else
        gm_lower_launch(l, tile.kernel,
                        gm_u64_divide_up(p.m, tile.side) * gm_u64_divide_up(count, tile.side), 1);
    gm_lower_scratch(l, codes[0]);
    gm_lower_scratch(l, codes[1]);
    if (p.has_bias)
        gm_lower_in(l, 2);
    else
        gm_lower_scratch(l, codes[1]); /* an unread placeholder for the bias */
    if (mma)
        gm_lower_u64(l, 0); /* no tensor is added to the result */
    gm_lower_out(l, 0);
    for (int i = 0; mma && i < 2; i++)
        gm_lower_u64(l, 0); /* the result gets no bf16 copy, and is not hashed */
    const uint32_t flags = (p.has_bias ? GM_INT8_BIAS : 0) |
                           (gm_node_has_short_segments(l->node) ? GM_INT8_SHORT_SEGMENTS : 0);
    const uint64_t numbers[] = {p.m,   p.n,   gm_u64_divide_up(p.k, GM_INT8_BLOCK) * GM_INT8_WORDS,
                                flags, count, first};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        gm_lower_u32(l, (uint32_t)numbers[i]);
}

bool gm_lower_int8(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct gm_lower_product p = gm_lower_product(l);
    const uint64_t panels = gm_u64_divide_up(p.n, SLICE_COLUMNS);
    const uint64_t slices = gm_u64_divide_up(
        panels, gm_lower_gpu_at_once(tuning, panels,
                                     gm_lower_int8_operand_words(SLICE_COLUMNS, p.k), SLICES_MAX));
    const uint64_t width = gm_u64_min(gm_u64_divide_up(panels, slices) * SLICE_COLUMNS, p.n);
    uint64_t codes[2];
    codes[0] = gm_lower_int8_left_quantize(tuning, l);
    codes[1] = gm_lower_scratch_new(l, gm_lower_int8_operand_words(width, p.k));
    for (uint64_t first = 0; first < p.n; first += width) {
        const uint64_t count = gm_u64_min(width, p.n - first);
        quantize_lower(tuning, l, 1, first, count, codes[1]);
        matmul_lower(tuning, l, codes, first, count);
    }
    return true;
}
