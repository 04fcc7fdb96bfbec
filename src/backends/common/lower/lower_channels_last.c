/* Lowers convolution and pooling with the channels last: to the plain kernels of
   kernels/channels_last.cl, and on GPUs to implicit matmuls (kernels/groups/window_product.h). */
#include "backends/common/lower/lower_gpu.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"

void gm_lower_window(struct gm_lowering *l)
{
    const struct gm_window s = gm_node_window(l->node, l->inputs[0], l->inputs[1], l->outputs);
    const uint32_t numbers[] = {s.h,     s.w,     s.c,          s.oh,         s.ow,
                                s.o,     s.kh,    s.kw,         s.stride_h,   s.stride_w,
                                s.pad_h, s.pad_w, s.dilation_h, s.dilation_w, s.groups};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        gm_lower_u32(l, numbers[i]);
}

/* Launches a kernel over the result's pixels. An absent bias is not read, so any input will do. */
static void pixels_launch(struct gm_lowering *l, enum gm_kernel kernel)
{
    const struct gm_op_desc *desc = gm_op_find(l->node->op);
    gm_lower_launch(l, kernel, gm_tensor_cols(l->outputs), gm_tensor_rows(l->outputs));
    for (uint32_t i = 0; i < desc->input_count_max; i++)
        gm_lower_in(l, i < l->node->input_count ? i : 0);
    for (uint32_t j = 0; j < desc->output_count; j++)
        gm_lower_out(l, j);
    gm_lower_window(l);
}

void gm_lower_conv(struct gm_lowering *l)
{
    pixels_launch(l, GM_KERNEL_conv);
    gm_lower_u32(l, l->node->input_count == 3);
    gm_lower_u32(l, l->node->tc);
}

void gm_lower_conv_grad_x(struct gm_lowering *l)
{
    pixels_launch(l, GM_KERNEL_conv_grad_x);
    gm_lower_u32(l, l->node->tc);
}

void gm_lower_conv_grad_w(struct gm_lowering *l)
{
    const uint64_t positions = gm_tensor_rows(l->inputs[1]), count = gm_tensor_count(l->outputs);
    const uint64_t segments = gm_lower_segments(positions);
    const uint64_t part = gm_lower_scratch_new(l, segments * count);
    gm_lower_launch(l, GM_KERNEL_conv_grad_w, count, segments);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, part);
    gm_lower_window(l);
    gm_lower_u64(l, positions);
    gm_lower_u32(l, l->node->tc);
    gm_lower_totals(l, part, segments, count, 0);
}

void gm_lower_max_pool(struct gm_lowering *l)
{
    pixels_launch(l, GM_KERNEL_max_pool);
}

void gm_lower_max_pool_grad(struct gm_lowering *l)
{
    pixels_launch(l, GM_KERNEL_max_pool_grad);
}

/* ---- GPUs ---- */

enum { TILE_ROWS = 128, TILE_COLS = 64, DEPTHWISE_COLS = 32, REACH_MAX = 1 << 29 };

/* The kernels compute offsets in 32 bits. */
static bool suits_tiles(const struct gm_lowering *l, const struct gm_window *s)
{
    const uint64_t most = gm_u64_max(gm_tensor_count(l->inputs[0]), gm_tensor_count(l->inputs[1]));
    return gm_u64_max(most, gm_tensor_count(l->outputs)) < UINT64_C(1) << 31 &&
           (uint64_t)s->kh * s->dilation_h < REACH_MAX &&
           (uint64_t)s->kw * s->dilation_w < REACH_MAX && s->stride_h <= s->h &&
           s->stride_w <= s->w;
}

bool gm_lower_gpu_conv(const struct gm_tuning *, struct gm_lowering *l)
{
    const struct gm_window s = gm_node_window(l->node, l->inputs[0], l->inputs[1], l->outputs);
    const bool back = l->node->op == GM_OP_CONV_GRAD_X, biased = l->node->input_count == 3;
    const bool of_weights = l->node->op == GM_OP_CONV_GRAD_W;
    if (!suits_tiles(l, &s))
        return false;
    const uint64_t samples = l->inputs[0]->dims[0], positions = samples * s.oh * s.ow;
    const uint64_t pixels =
        samples * gm_u64_divide_up(s.h, s.stride_h) * gm_u64_divide_up(s.w, s.stride_w);
    const uint64_t count = gm_tensor_count(l->outputs), segments = gm_lower_segments(positions);
    const uint64_t rows = back ? pixels : of_weights ? count / s.o : positions;
    const uint64_t parts = back ? (uint64_t)s.stride_h * s.stride_w : of_weights ? segments : 1;
    const bool splits = of_weights && segments > 1;
    const uint64_t scratch = splits ? gm_lower_scratch_new(l, segments * count) : 0;
    /* The weights get the channels that are summed last, unless they have them there already. */
    const uint64_t summed = (back ? s.o : s.c) / s.groups;
    const uint64_t others = (uint64_t)s.kh * s.kw * (back ? s.c / s.groups : 1);
    const bool turns = !of_weights && summed > 1 && others > 1;
    const uint64_t turned = turns ? gm_lower_gpu_transposed(l, 1, summed, others) : 0;
    const uint64_t row_tiles = gm_u64_divide_up(rows, TILE_ROWS), cols = back ? s.c : s.o;
    if (s.groups > 1 && s.groups == s.c)
        gm_lower_launch(l, GM_KERNEL_window_depthwise,
                        row_tiles * gm_u64_divide_up(cols, DEPTHWISE_COLS), parts);
    else
        gm_lower_launch(l,
                        l->node->tc != 0 ? GM_KERNEL_tensor_window_tiles : GM_KERNEL_window_tiles,
                        row_tiles * gm_u64_divide_up(cols / s.groups, TILE_COLS), s.groups * parts);
    gm_lower_in(l, 0);
    turns ? gm_lower_scratch(l, turned) : gm_lower_in(l, 1);
    gm_lower_in(l, biased ? 2 : 0);
    if (splits)
        gm_lower_scratch(l, scratch);
    else
        gm_lower_out(l, 0);
    gm_lower_window(l);
    gm_lower_u32(l, (uint32_t)samples);
    gm_lower_u32(l, back         ? GM_WINDOW_GRAD_X
                    : of_weights ? GM_WINDOW_GRAD_W
                    : biased     ? GM_WINDOW_BIASED
                                 : GM_WINDOW_FORWARD);
    if (splits)
        gm_lower_totals(l, scratch, segments, count, 0);
    return true;
}
