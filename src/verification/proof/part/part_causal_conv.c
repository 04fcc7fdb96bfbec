/* These rules recompute a region of a causal convolution's output for an audit. The region needs
   only its own channels, for its own tokens and a few neighbouring ones. */
#include "verification/proof/part/part.h"

enum { X, W, OFFSETS, PAST };

/* Selects the wanted rows as operands, with up to `before` and `after` neighbouring rows. If they
   span several sequences, the cropped operation keeps these at their full length, so that it knows
   where each begins. */
static void window_operands_select(struct gm_part *part, uint64_t before, uint64_t after)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t t_count = part->inputs[X]->dims[1], taps = gm_tensor_cols(part->inputs[W]);
    const uint64_t last = w->row_first + w->row_count - 1;
    const uint64_t batch = w->row_first / t_count, batches = last / t_count + 1 - batch;
    const uint64_t t = w->row_first % t_count, left = t_count - 1 - last % t_count;
    const uint64_t first = w->row_first - (before < t ? before : t);
    const uint64_t count = last + 1 + (after < left ? after : left) - first;
    const uint64_t at = batches > 1 ? first % t_count : 0;
    const uint64_t dims[] = {batches, batches > 1 ? t_count : count, w->col_count};
    gm_part_shape(part, X, 3, dims);
    gm_part_operand(part, X, (struct gm_region){first, count, w->col_first, w->col_count}, at, 0);
    gm_part_shape(part, W, 2, (uint64_t[]){w->col_count, taps});
    gm_part_operand(part, W, gm_part_rows(w->col_first, w->col_count, taps), 0, 0);
    gm_part_shape(part, OFFSETS, 2, dims);
    struct gm_part_operand *offsets =
        gm_part_operand(part, OFFSETS, (struct gm_region){0, 1, first, count}, 0, at);
    offsets->view_cols = gm_tensor_count(part->inputs[OFFSETS]);
    offsets->at_cols = dims[0] * dims[1];
    if (part->node->input_count > PAST) {
        const struct gm_region past = {batch * before, batches * before, w->col_first,
                                       w->col_count};
        gm_part_shape(part, PAST, 3, (uint64_t[]){batches, before, w->col_count});
        gm_part_operand(part, PAST, past, 0, 0);
    }
    part->at_row = at + w->row_first - first;
    gm_part_run(part, 0, 0, w->col_count, part->at_row, w->row_count);
    part->flops = 2 * taps * gm_region_count(w);
}

void gm_part_causal_conv(struct gm_part *part)
{
    if (part->output == 0)
        window_operands_select(part, gm_tensor_cols(part->inputs[W]) - 1, 0);
    else
        gm_part_whole(part); /* Only generation reads the second output, the updated past tokens. */
}

void gm_part_causal_conv_grad_x(struct gm_part *part)
{
    window_operands_select(part, 0, gm_tensor_cols(part->inputs[W]) - 1);
}

/* Each row of the weight gradient dw is one channel, so it needs one column of each input. */
void gm_part_causal_conv_grad_w(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t *x = part->inputs[X]->dims;
    for (uint32_t slot = 0; slot < OFFSETS; slot++) {
        gm_part_shape(part, slot, 3, (uint64_t[]){x[0], x[1], w->row_count});
        gm_part_operand(part, slot, gm_part_cols(x[0] * x[1], w->row_first, w->row_count), 0, 0);
    }
    gm_part_take_whole(part, OFFSETS);
    part->at_col = w->col_first;
}
