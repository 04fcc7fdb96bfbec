/* These rules recompute a region of a broadcast, a sum along an axis or a resampling. */
#include "kernels/num/broadcast.h"
#include "verification/proof/part/part.h"

struct span {
    uint64_t first, count;
};

/* ---- broadcasting ---- */

static uint64_t v_row_count(const struct gm_part *part)
{
    const uint64_t count = gm_tensor_count(part->inputs[part->node->input_count - 1]);
    return part->node->attrs[GM_BROADCAST_NARROW] != 0 ? count
                                                       : count / gm_tensor_cols(part->outputs);
}

static uint64_t v_row_of(const struct gm_part *part, uint64_t row)
{
    const uint64_t *attrs = part->node->attrs;
    return gm_broadcast_row(row, attrs[GM_BROADCAST_COUNT], attrs[GM_BROADCAST_INNER],
                            v_row_count(part));
}

/* Returns a range of v's rows that holds all that the wanted rows read. */
static struct span v_rows_find(const struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t inner = part->node->attrs[GM_BROADCAST_INNER];
    const uint64_t period = part->node->attrs[GM_BROADCAST_COUNT] * inner;
    const uint64_t last = w->row_first + w->row_count - 1;
    struct span rows = {v_row_of(part, w->row_first), w->row_count};
    if (period > inner && w->row_first / inner != last / inner)
        rows = (struct span){rows.first / inner * inner,
                             (last / period - w->row_first / period + 1) * inner};
    return rows.first + rows.count <= v_row_count(part) ? rows
                                                        : (struct span){0, v_row_count(part)};
}

static void broadcast_compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct gm_region *w = &part->wanted;
    const struct gm_node *node = part->node;
    const bool narrow = node->attrs[GM_BROADCAST_NARROW] != 0;
    const uint32_t how = (uint32_t)node->attrs[GM_BROADCAST_HOW];
    const float *x = slots[0], *all = slots[node->input_count - 1];
    const uint64_t first = v_rows_find(part).first;
    float *y = out;
    for (uint64_t at = 0; at < gm_region_count(w); at++) {
        const uint64_t row = v_row_of(part, w->row_first + at / w->col_count) - first;
        const float v = all[narrow ? row : row * w->col_count + at % w->col_count];
        y[at] = node->op == GM_OP_REPEAT    ? gm_f32_canonical(v)
                : node->op == GM_OP_COMBINE ? gm_f32_combine(x[at], v, how)
                                            : gm_f32_compare(x[at], v, how);
    }
}

void gm_part_repeat(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const uint32_t slot = part->node->input_count - 1;
    const struct span rows = v_rows_find(part);
    if (part->node->attrs[GM_BROADCAST_NARROW] != 0) {
        gm_part_take_flat(part, slot, rows.first, rows.count);
    } else {
        const struct gm_region region = {rows.first, rows.count, w->col_first, w->col_count};
        gm_part_shape(part, slot, 2, (uint64_t[]){rows.count, w->col_count});
        gm_part_operand(part, slot, region, 0, 0)->view_cols = gm_tensor_cols(part->outputs);
    }
    part->compute = broadcast_compute;
    part->flops = gm_region_count(w);
}

void gm_part_combine(struct gm_part *part)
{
    gm_part_take(part, 0, part->wanted);
    gm_part_repeat(part);
}

void gm_part_compare(struct gm_part *part)
{
    gm_part_combine(part);
}

/* ---- along an axis ---- */

/* x consists of parts with `before` rows, and the result of as many with `after`. The small call
   has the parts that hold wanted rows, in the wanted columns. */
static void parts_take(struct gm_part *part, uint64_t before, uint64_t after)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t first = w->row_first / after;
    const uint64_t count = (w->row_first + w->row_count - 1) / after + 1 - first;
    gm_part_take(part, 0,
                 (struct gm_region){first * before, count * before, w->col_first, w->col_count});
    part->small.dim_count = 2;
    part->small.dims[0] = count * after;
    part->small.dims[1] = w->col_count;
    part->at_row = w->row_first - first * after;
    gm_part_run(part, 0, 0, w->col_count, part->at_row, w->row_count);
}

void gm_part_sum_axis(struct gm_part *part)
{
    const uint64_t *attrs = part->node->attrs;
    parts_take(part, attrs[GM_BROADCAST_COUNT] * attrs[GM_BROADCAST_INNER],
               attrs[GM_BROADCAST_INNER]);
    part->flops = attrs[GM_BROADCAST_COUNT] * gm_region_count(&part->wanted);
}

void gm_part_sum_cols(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    gm_part_take(part, 0,
                 gm_part_rows(w->col_first, w->col_count, gm_tensor_cols(part->inputs[0])));
}

/* Only the first dimension of the table `back` is used. */
void gm_part_resample(struct gm_part *part)
{
    const uint64_t inner = part->node->attrs[0];
    parts_take(part, part->inputs[2]->dims[0] * inner, part->inputs[1]->dims[0] * inner);
    gm_part_take_whole(part, 1);
    part->flops = part->inputs[1]->dims[1] * gm_region_count(&part->wanted);
}
