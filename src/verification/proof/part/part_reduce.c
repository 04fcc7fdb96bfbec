/* Reductions over rows crop columns; those along rows crop rows. Sums to one element need all. */
#include "verification/proof/part/part.h"

void gm_part_sum_rows(struct gm_part *part)
{
    uint64_t rows = gm_tensor_rows(part->inputs[0]);
    gm_part_take(part, 0, gm_part_cols(rows, part->wanted.col_first, part->wanted.col_count));
}

/* x (N, C, ...): the wanted channels of every sample. */
void gm_part_sum_channels(struct gm_part *part)
{
    const struct gm_tensor_desc *x = part->inputs[0];
    const struct gm_region *w = &part->wanted;
    uint64_t sample = gm_tensor_count(x) / x->dims[0];
    uint64_t inner = sample / x->dims[1];
    struct gm_region region = {0, x->dims[0], w->col_first * inner, w->col_count * inner};
    struct gm_part_operand *operand = gm_part_operand(part, 0, region, 0, 0);
    operand->view_cols = sample;
    operand->at_cols = w->col_count * inner;
    gm_part_shape(part, 0, 3, (uint64_t[]){x->dims[0], w->col_count, inner});
}

/* One element of y is a row of x. */
static void rows_take(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    uint64_t n = gm_tensor_cols(part->inputs[0]);
    struct gm_region region = {w->row_first, w->row_count, w->col_first * n, w->col_count * n};
    struct gm_part_operand *operand = gm_part_operand(part, 0, region, 0, 0);
    operand->view_cols = gm_tensor_cols(&part->outputs[0]) * n;
    operand->at_cols = w->col_count * n;
    gm_part_shape(part, 0, 3, (uint64_t[]){w->row_count, w->col_count, n});
}

void gm_part_argmax(struct gm_part *part)
{
    rows_take(part);
}

void gm_part_middle(struct gm_part *part)
{
    rows_take(part);
    gm_part_take_whole(part, 1);
}
