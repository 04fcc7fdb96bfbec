/* Element by element: the wanted region of every operand. Vectors that are added along rows or
   channels are cropped with them. */
#include "verification/proof/part/part.h"

/* The first `count` inputs have the output's shape. */
static void take_wanted(struct gm_part *part, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        gm_part_take(part, i, part->wanted);
}

#define ELEMENTWISE(name, operands)                                                                \
    void gm_part_##name(struct gm_part *part)                                                      \
    {                                                                                              \
        take_wanted(part, operands);                                                               \
    }

ELEMENTWISE(add, 2)
ELEMENTWISE(sub, 2)
ELEMENTWISE(mul, 2)
ELEMENTWISE(div, 2)
ELEMENTWISE(scale, 1)
ELEMENTWISE(relu, 1)
ELEMENTWISE(gelu, 1)
ELEMENTWISE(gelu_tanh, 1)
ELEMENTWISE(silu, 1)
ELEMENTWISE(relu_grad, 2)
ELEMENTWISE(gelu_grad, 2)
ELEMENTWISE(gelu_tanh_grad, 2)
ELEMENTWISE(silu_grad, 2)
ELEMENTWISE(sigmoid, 1)
ELEMENTWISE(sigmoid_grad, 2)
ELEMENTWISE(softplus, 1)
ELEMENTWISE(exp, 1)
ELEMENTWISE(tanh, 1)
ELEMENTWISE(tanh_grad, 2)
ELEMENTWISE(log, 1)
ELEMENTWISE(power, 1)
ELEMENTWISE(floor, 1)
ELEMENTWISE(sine, 1)
ELEMENTWISE(convert, 1)

void gm_part_scale_by(struct gm_part *part)
{
    take_wanted(part, 1);
    gm_part_take_whole(part, 1);
}

void gm_part_add_row(struct gm_part *part)
{
    take_wanted(part, 1);
    gm_part_take(part, 1, gm_part_cols(1, part->wanted.col_first, part->wanted.col_count));
}

/* x (N, C, ...) with more than two dimensions: a channel is `depth` rows of the matrix. The wanted
   rows stand in samples of their own, whole in the small call but given only where they are wanted;
   within one sample just the channels are there that have some. */
static void add_channel_planes(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    uint64_t channels = part->outputs[0].dims[1];
    uint64_t depth = gm_tensor_rows(&part->outputs[0]) / part->outputs[0].dims[0] / channels;
    uint64_t first = w->row_first / depth;
    uint64_t end = (w->row_first + w->row_count - 1) / depth + 1;
    uint64_t samples = (end - 1) / channels - first / channels + 1;
    uint64_t count = end - first;
    if (samples > 1) {
        first = first / channels * channels;
        count = channels;
    }
    gm_part_shape(part, 0, 4, (uint64_t[]){samples, count, depth, w->col_count});
    part->at_row = w->row_first - first * depth;
    gm_part_operand(part, 0, *w, part->at_row, 0);
    gm_part_take(part, 1, gm_part_cols(1, first % channels, count));
}

void gm_part_add_channel(struct gm_part *part)
{
    if (part->outputs[0].rank == 2)
        gm_part_add_row(part); /* a channel is a column */
    else
        add_channel_planes(part);
}
