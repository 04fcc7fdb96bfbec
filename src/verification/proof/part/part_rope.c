/* Rotary positions: the wanted columns and those that they are paired with. Rows of one batch take
   their own rows of the tables along; several batches keep the positions of all. */
#include "verification/proof/part/part.h"

enum { X, COS, SIN };

struct box {
    uint64_t t_count, head_dim, half_dim;
    uint64_t head_first, head_count;
    uint64_t pair_first, pair_count; /* of every head */
    bool halves;                     /* only these pairs' columns of a single head are needed */
};

static struct box box_of(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    struct box b = {.t_count = part->inputs[X]->dims[1], .head_dim = part->node->attrs[0]};
    uint64_t last = w->col_first + w->col_count - 1;
    b.half_dim = b.head_dim / 2;
    b.head_first = w->col_first / b.head_dim;
    b.head_count = last / b.head_dim + 1 - b.head_first;
    b.halves = w->col_first / b.half_dim == last / b.half_dim;
    b.pair_first = b.halves ? w->col_first % b.half_dim : 0;
    b.pair_count = b.halves ? w->col_count : b.half_dim;
    return b;
}

static void take_x(struct gm_part *part, const struct box *b, uint64_t at_row)
{
    const struct gm_region *w = &part->wanted;
    uint64_t col = b->head_first * b->head_dim;
    struct gm_region all = {w->row_first, w->row_count, col, b->head_count * b->head_dim};
    if (!b->halves) {
        gm_part_operand(part, X, all, at_row, 0);
        return;
    }
    struct gm_region low = {w->row_first, w->row_count, col + b->pair_first, b->pair_count};
    struct gm_region high = low;
    high.col_first += b->half_dim;
    gm_part_operand(part, X, low, at_row, b->pair_first);
    gm_part_operand(part, X, high, at_row, b->pair_first + b->half_dim);
}

void gm_part_rope(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    struct box b = box_of(part);
    uint64_t batch_first = w->row_first / b.t_count;
    uint64_t batches = (w->row_first + w->row_count - 1) / b.t_count + 1 - batch_first;
    bool single = batches == 1;
    uint64_t position = single ? w->row_first % b.t_count : 0;
    uint64_t positions = single ? w->row_count : b.t_count;
    uint64_t at_row = single ? 0 : w->row_first % b.t_count;
    const uint64_t x[] = {batches, positions, b.head_count * b.head_dim};
    const uint64_t table[] = {positions, b.half_dim};
    struct gm_region turns = {position, positions, b.pair_first, b.pair_count};
    gm_part_shape(part, X, 3, x);
    gm_part_shape(part, COS, 2, table);
    gm_part_shape(part, SIN, 2, table);
    take_x(part, &b, at_row);
    gm_part_operand(part, COS, turns, 0, b.pair_first);
    gm_part_operand(part, SIN, turns, 0, b.pair_first);
    uint64_t items = b.halves ? b.pair_count : b.head_count * b.half_dim;
    gm_part_run(part, 0, b.pair_first, items, at_row, w->row_count);
    part->at_row = at_row;
    part->at_col = w->col_first - b.head_first * b.head_dim;
    part->flops = 6 * items * w->row_count;
}

enum { TABLE_FLOPS = 100 }; /* of a power, a sine and a cosine */

void gm_part_rope_angles(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    gm_part_take_flat(part, 0, w->row_first, w->row_count);
    gm_part_run(part, 0, w->col_first, w->col_count, 0, w->row_count);
    part->at_col = w->col_first;
    part->flops = TABLE_FLOPS * gm_region_count(w);
}

/* Positions are what is computed with, so the table is cropped at its end alone. */
void gm_part_rope_table(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    part->small.attrs[0] = w->row_first + w->row_count;
    gm_part_run(part, 0, w->col_first, w->col_count, w->row_first, w->row_count);
    part->at_row = w->row_first;
    part->at_col = w->col_first;
    part->flops = TABLE_FLOPS * gm_region_count(w);
}
