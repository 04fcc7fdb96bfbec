/* Norms and softmax: statistics and the gradient of x need whole rows, the gradients of the weights
   whole columns. Where statistics of the rows are known, an element of y needs nothing else of its
   row. */
#include "verification/proof/part/part.h"

enum { X, W };

/* A statistic per row: elements [first, + count) of a vector. */
static struct gm_region stats_of(uint64_t first, uint64_t count)
{
    return (struct gm_region){0, 1, first, count};
}

static void matrices_take(struct gm_part *part, uint32_t weights, struct gm_region region)
{
    for (uint32_t slot = 0; slot < part->node->input_count - weights; slot++)
        gm_part_take(part, slot, region);
}

/* y and `stats` statistics per row, from matrices of y's shape, or from x and `weights` vectors of
   a row's width; launch 0 makes the statistics, launch 1 the elements. */
static void forward(struct gm_part *part, uint32_t weights, uint32_t stats)
{
    const struct gm_region *w = &part->wanted;
    uint32_t inputs = part->node->input_count;
    uint64_t n = gm_tensor_cols(part->inputs[X]);
    if (part->output != 0) {
        matrices_take(part, weights, gm_part_rows(w->col_first, w->col_count, n));
        gm_part_run(part, 0, 0, w->col_count, 0, 1);
        part->flops = 4 * w->col_count * n;
        return;
    }
    bool known = true;
    for (uint32_t j = 1; j <= stats; j++)
        known = known && part->known[inputs + j];
    if (known) {
        matrices_take(part, weights, *w);
        for (uint32_t i = 0; i < weights; i++)
            gm_part_take(part, W + i, gm_part_cols(1, w->col_first, w->col_count));
        for (uint32_t j = 1; j <= stats; j++)
            gm_part_operand(part, inputs + j, stats_of(w->row_first, w->row_count), 0, 0);
        gm_part_run(part, 1, 0, w->col_count, 0, w->row_count);
        part->flops = 4 * gm_region_count(w);
        return;
    }
    matrices_take(part, weights, gm_part_rows(w->row_first, w->row_count, n));
    for (uint32_t i = 0; i < weights; i++)
        gm_part_operand(part, W + i, gm_part_cols(1, w->col_first, w->col_count), 0, w->col_first);
    gm_part_run(part, 0, 0, w->row_count, 0, 1);
    gm_part_run(part, 1, w->col_first, w->col_count, 0, w->row_count);
    part->at_col = w->col_first;
    part->flops = 4 * w->row_count * n + 4 * gm_region_count(w);
}

void gm_part_layernorm(struct gm_part *part)
{
    forward(part, 2, 2);
}

void gm_part_rmsnorm(struct gm_part *part)
{
    forward(part, 1, 1);
}

void gm_part_softmax(struct gm_part *part)
{
    forward(part, 0, 2);
}

void gm_part_softmax_grad(struct gm_part *part)
{
    forward(part, 0, 1);
}

/* From x, w, `stats` statistics per row, dy: whole rows. */
static void grad_x(struct gm_part *part, uint32_t stats)
{
    const struct gm_region *w = &part->wanted;
    uint64_t n = gm_tensor_cols(part->inputs[X]);
    struct gm_region rows = gm_part_rows(w->row_first, w->row_count, n);
    gm_part_take(part, X, rows);
    gm_part_take_whole(part, W);
    for (uint32_t i = 0; i < stats; i++)
        gm_part_take(part, W + 1 + i, stats_of(w->row_first, w->row_count));
    gm_part_take(part, W + 1 + stats, rows);
    gm_part_run(part, 0, 0, w->row_count, 0, 1);
    gm_part_run(part, 1, w->col_first, w->col_count, 0, w->row_count);
    part->at_col = w->col_first;
    part->flops = 6 * w->row_count * n + 8 * gm_region_count(w);
}

void gm_part_layernorm_grad_x(struct gm_part *part)
{
    grad_x(part, 2);
}

void gm_part_rmsnorm_grad_x(struct gm_part *part)
{
    grad_x(part, 1);
}

/* From x, `stats` statistics per row, dy: whole columns. The gradient of the shift needs dy alone.
 */
static void grad_w(struct gm_part *part, uint32_t stats)
{
    const struct gm_region *w = &part->wanted;
    uint64_t rows = gm_tensor_rows(part->inputs[X]);
    struct gm_region columns = gm_part_cols(rows, w->col_first, w->col_count);
    gm_part_take(part, 1 + stats, columns);
    part->shapes[X] = part->shapes[1 + stats];
    part->flops = 4 * rows * w->col_count;
    if (part->output != 0)
        return;
    gm_part_take(part, X, columns);
    for (uint32_t i = 1; i <= stats; i++)
        gm_part_take_whole(part, i);
}

void gm_part_layernorm_grad_w(struct gm_part *part)
{
    grad_w(part, 2);
}

void gm_part_rmsnorm_grad_w(struct gm_part *part)
{
    grad_w(part, 1);
}
