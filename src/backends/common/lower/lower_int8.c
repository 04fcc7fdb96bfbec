/* Lowers matmuls and convolutions of the int8 profiles, for every kind of device. The left operand
   is quantized once. The right one is quantized in slices of columns that fit the scratch memory,
   and each slice is followed by its matmul. */
#include "backends/common/lower/lower_int8.h"

#include "backends/common/lower/lower_gpu.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "kernels/num/int8.h"

enum { SLICE_COLUMNS = 128, SLICES_MAX = (GM_LAUNCHES_MAX - 2) / 2, CODES_LINES = 32 };

struct product {
    uint64_t m, n, k;
    uint32_t flags;
    uint64_t left, right,
        parts; /* where the operands and the segments of a split K are in scratch */
};

struct tile {
    enum gm_kernel kernel;
    uint64_t side; /* the side of a square output tile, or 0 for an untiled kernel */
};

uint64_t gm_lower_int8_operand_words(uint64_t lines, uint64_t terms)
{
    const uint64_t blocks = gm_u64_divide_up(terms, GM_INT8_BLOCK);
    return gm_int8_scales_at(lines, blocks, blocks);
}

static struct tile tile_choose(const struct gm_tuning *tuning)
{
    if (tuning->kind == GM_TUNING_PLAIN)
        return (struct tile){GM_KERNEL_int8_matmul, 0};
    if (tuning->kind == GM_TUNING_VECTOR)
        return (struct tile){GM_KERNEL_vector_int8_matmul, 32};
    return (struct tile){tuning->int8 == GM_INT8_DOTS ? GM_KERNEL_int8_matmul_dots
                                                      : GM_KERNEL_int8_matmul_floats,
                         64};
}

/* Quantizes the rows [first, first + count) of an input, or if `turned` its columns, into scratch
   memory at `at`. */
static void quantize_lower(const struct gm_tuning *tuning, struct gm_lowering *l, uint32_t input,
                           bool turned, uint64_t first, uint64_t count, uint64_t at)
{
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
    const uint32_t input = l->node->op == GM_OP_CONV_GRAD_W;
    const bool turned = gm_node_has_short_segments(l->node);
    const uint64_t lines = (turned ? gm_tensor_cols : gm_tensor_rows)(l->inputs[input]);
    const uint64_t terms = gm_tensor_count(l->inputs[input]) / lines;
    const uint64_t at = gm_lower_scratch_new(l, gm_lower_int8_operand_words(lines, terms));
    quantize_lower(tuning, l, input, turned, 0, lines, at);
    return at;
}

/* ---- convolutions ---- */

static struct gm_window window_of(const struct gm_lowering *l)
{
    return gm_node_window(l->node, l->inputs[0], l->inputs[1], l->outputs);
}

/* Quantizes each pixel once, and returns the offset of the table by which the windows find them. */
static uint64_t table_lower(const struct gm_tuning *tuning, struct gm_lowering *l,
                            const struct product *p)
{
    const struct gm_window s = window_of(l);
    const uint64_t blocks = gm_u64_divide_up(2 * p->m * p->k / GM_INT8_BLOCK, GM_INT8_WORDS);
    const uint64_t table = gm_lower_scratch_new(l, blocks * GM_INT8_WORDS);
    const uint64_t image = gm_lower_int8_left_quantize(tuning, l);
    assert((image - table) % GM_INT8_BLOCK == 0);
    gm_lower_launch(l, GM_KERNEL_int8_window_table, p->m, (uint64_t)s.kh * s.kw);
    gm_lower_scratch(l, table);
    gm_lower_window(l);
    gm_lower_u32(l, (uint32_t)l->inputs[0]->dims[0]);
    gm_lower_u32(l, (uint32_t)((image - table) / GM_INT8_BLOCK));
    gm_lower_u32(l, l->node->op == GM_OP_CONV_GRAD_X);
    return table;
}

static void window_weights_lower(struct gm_lowering *l, const struct product *p, uint64_t first,
                                 uint64_t count)
{
    const struct gm_window s = window_of(l);
    const bool back = l->node->op == GM_OP_CONV_GRAD_X;
    gm_lower_launch(l, GM_KERNEL_int8_window_weights, count, p->k / GM_INT8_BLOCK);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, p->right);
    gm_lower_u64(l, count);
    gm_lower_u64(l, first);
    gm_lower_u32(l, back ? s.o : s.c);
    gm_lower_u32(l, s.kh * s.kw);
    gm_lower_u32(l, back ? 1 : s.c);
    gm_lower_u32(l, back ? s.c : 1);
}

static void window_codes_lower(const struct gm_tuning *tuning, struct gm_lowering *l,
                               const struct product *p, uint64_t first, uint64_t count)
{
    const uint64_t blocks = gm_u64_divide_up(p->k, GM_INT8_BLOCK);
    if (tuning->kind == GM_TUNING_GPU)
        gm_lower_launch(l, GM_KERNEL_int8_window_codes_tile,
                        gm_u64_divide_up(count, CODES_LINES) * blocks, 1);
    else
        gm_lower_launch(l, GM_KERNEL_int8_window_codes, count, blocks);
    gm_lower_in(l, 0);
    gm_lower_scratch(l, p->right);
    gm_lower_window(l);
    gm_lower_u32(l, (uint32_t)count);
    gm_lower_u32(l, (uint32_t)p->k);
    gm_lower_u32(l, (uint32_t)first);
}

/* ---- the product ---- */

static uint64_t segment_count(const struct product *p)
{
    return p->flags & GM_INT8_SPLIT ? gm_lower_segments(p->k) : 1;
}

/* K is split where the tiles of a weight's gradient would leave most of a GPU idle. */
static bool splits(const struct gm_tuning *tuning, const struct product *p)
{
    const uint64_t segments = gm_lower_segments(p->k);
    return tuning->kind == GM_TUNING_GPU && segments > 1 &&
           p->m * p->n <= GM_INT8_SPLIT_RESULTS_MAX &&
           gm_lower_gpu_at_once(tuning, segments, p->m * p->n, segments) == segments;
}

static struct product product_of(const struct gm_tuning *tuning, const struct gm_lowering *l)
{
    struct product p = {.m = gm_tensor_rows(l->outputs),
                        .n = gm_tensor_cols(l->outputs),
                        .flags = l->node->input_count == 3 ? GM_INT8_BIAS : 0};
    if (l->node->op == GM_OP_MATMUL) {
        p.k = gm_lower_product(l).k;
    } else if (l->node->op == GM_OP_CONV_GRAD_W) {
        p.m = l->outputs->dims[0];
        p.n = gm_tensor_count(l->outputs) / p.m;
        p.k = gm_tensor_rows(l->inputs[1]);
    } else {
        p.k = gm_u64_divide_up(gm_tensor_cols(l->inputs[0]), GM_INT8_BLOCK) * GM_INT8_BLOCK *
              l->inputs[1]->dims[2] * l->inputs[1]->dims[3];
        p.flags |= GM_INT8_INDIRECT;
    }
    if (gm_node_has_short_segments(l->node))
        p.flags |=
            GM_INT8_SHORT_SEGMENTS | (p.flags == 0 && splits(tuning, &p) ? GM_INT8_SPLIT : 0);
    return p;
}

static void tensor_matmul_lower(const struct gm_tuning *tuning, struct gm_lowering *l,
                                const struct product *p, uint64_t first, uint64_t count)
{
    const struct gm_lower_gpu_tiles tiles = gm_lower_gpu_tiles_choose(
        tuning, GM_ROLE_INT8_MATMUL,
        p->flags & (GM_INT8_SPLIT | GM_INT8_INDIRECT) ? GM_CAN_SPLIT : 0, p->m, count, 1, 1);
    struct gm_matmul_args args = {.end.y = p->flags & GM_INT8_SPLIT ? gm_arg_scratch(p->parts)
                                                                    : gm_arg_output(0),
                                  .a = gm_arg_scratch(p->left),
                                  .b = gm_arg_scratch(p->right),
                                  .m = gm_arg_u32(p->m),
                                  .n = gm_arg_u32(p->n),
                                  .k = gm_arg_u32(p->k),
                                  .flags = gm_arg_u32(p->flags),
                                  .first = gm_arg_u32(first),
                                  .columns = gm_arg_u32(count)};
    if (p->flags & GM_INT8_BIAS)
        args.end.bias = gm_lower_input(l, 2);
    gm_lower_launch(l, tiles.kernel, tiles.count, segment_count(p));
    gm_lower_fields(l, &args, sizeof args);
}

/* Adds the launch that multiplies one slice. */
static void matmul_lower(const struct gm_tuning *tuning, struct gm_lowering *l,
                         const struct product *p, uint64_t first, uint64_t count)
{
    if (tuning->kind == GM_TUNING_GPU && tuning->int8 == GM_INT8_MMA) {
        tensor_matmul_lower(tuning, l, p, first, count);
        return;
    }
    const struct tile tile = tile_choose(tuning);
    if (tile.side == 0)
        gm_lower_launch(l, tile.kernel, count, p->m);
    else
        gm_lower_launch(l, tile.kernel,
                        gm_u64_divide_up(p->m, tile.side) * gm_u64_divide_up(count, tile.side),
                        segment_count(p));
    gm_lower_scratch(l, p->left);
    gm_lower_scratch(l, p->right);
    if (p->flags & GM_INT8_BIAS)
        gm_lower_in(l, 2);
    else
        gm_lower_scratch(l, p->right); /* an unread placeholder for the bias */
    if (p->flags & GM_INT8_SPLIT)
        gm_lower_scratch(l, p->parts);
    else
        gm_lower_out(l, 0);
    const uint64_t words = gm_u64_divide_up(p->k, GM_INT8_BLOCK) * GM_INT8_WORDS;
    const uint64_t numbers[] = {p->m, p->n, words, p->flags, count, first};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        gm_lower_u32(l, (uint32_t)numbers[i]);
}

bool gm_lower_int8(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct product p = product_of(tuning, l);
    const uint64_t panels = gm_u64_divide_up(p.n, SLICE_COLUMNS);
    const uint64_t slices = gm_u64_divide_up(
        panels, gm_lower_gpu_at_once(tuning, panels,
                                     gm_lower_int8_operand_words(SLICE_COLUMNS, p.k), SLICES_MAX));
    const uint64_t width = gm_u64_min(gm_u64_divide_up(panels, slices) * SLICE_COLUMNS, p.n);
    p.left = p.flags & GM_INT8_INDIRECT ? table_lower(tuning, l, &p)
                                        : gm_lower_int8_left_quantize(tuning, l);
    p.right = gm_lower_scratch_new(l, gm_lower_int8_operand_words(width, p.k));
    if (p.flags & GM_INT8_SPLIT)
        p.parts = gm_lower_scratch_new(l, segment_count(&p) * p.m * p.n);
    for (uint64_t first = 0; first < p.n; first += width) {
        const uint64_t count = gm_u64_min(width, p.n - first);
        if (l->node->op == GM_OP_MATMUL)
            quantize_lower(tuning, l, 1, l->node->attrs[1] == 0, first, count, p.right);
        else if (l->node->op == GM_OP_CONV_GRAD_W)
            window_codes_lower(tuning, l, &p, first, count);
        else
            window_weights_lower(l, &p, first, count);
        matmul_lower(tuning, l, &p, first, count);
    }
    if (p.flags & GM_INT8_SPLIT)
        gm_lower_totals(l, p.parts, segment_count(&p), p.m * p.n, 0);
    return true;
}
