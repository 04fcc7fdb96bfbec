/* Sums over rows, in stages: the wanted columns of the stage's rows. */
#include "kernels/dialect.h"
#include "verification/proof/stages.h"

static struct gm_region rows_of_stage(const struct gm_part *part)
{
    struct gm_stage_span span = gm_stage_span(part);
    return (struct gm_region){span.first, span.count, part->wanted.col_first,
                              part->wanted.col_count};
}

/* True of an end, which needs nothing but the states. */
static bool ends(struct gm_part *part)
{
    part->flops = gm_region_count(&part->wanted) * part->stages.count;
    part->end = gm_stage_end_totals;
    return part->extent == GM_PART_END;
}

static void columns_add(const struct gm_part *part, const float *x, float *state)
{
    const uint64_t cols = part->wanted.col_count;
    gm_stage_chains_begin(part, state);
    for (uint64_t k = 0; k < gm_stage_span(part).count; k++)
        for (uint64_t c = 0; c < cols; c++)
            state[c] += x[k * cols + c];
}

static void sum_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    columns_add(part, slots[0], state);
}

void gm_stages_sum_rows(struct gm_part *part)
{
    if (ends(part))
        return;
    const struct gm_region rows = rows_of_stage(part);
    gm_part_take(part, 0, rows);
    part->go_on = sum_go_on;
    part->flops = gm_region_count(&rows);
}

/* ---- gradients of a norm's weights: from x, mean (layer norm alone), rstd, dy ---- */

static bool has_mean(const struct gm_part *part)
{
    return part->node->op == GM_OP_LAYERNORM_GRAD_W;
}

static void weight_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const uint64_t cols = part->wanted.col_count;
    const uint32_t rstd_slot = has_mean(part) ? 2 : 1;
    const float *x = slots[0], *mean = slots[1], *rstd = slots[rstd_slot];
    const float *dy = slots[rstd_slot + 1];
    gm_stage_chains_begin(part, state);
    for (uint64_t k = 0; k < gm_stage_span(part).count; k++) {
        for (uint64_t c = 0; c < cols; c++) {
            float centred = has_mean(part) ? x[k * cols + c] - mean[k] : x[k * cols + c];
            state[c] = GM_FMA(dy[k * cols + c], centred * rstd[k], state[c]);
        }
    }
}

static void shift_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    columns_add(part, slots[3], state);
}

void gm_stages_norm_grad_w(struct gm_part *part)
{
    const uint32_t dy_slot = has_mean(part) ? 3 : 2;
    if (ends(part))
        return;
    const struct gm_region rows = rows_of_stage(part);
    gm_part_take(part, dy_slot, rows);
    part->flops = 4 * gm_region_count(&rows);
    part->go_on = part->output == 0 ? weight_go_on : shift_go_on;
    if (part->output != 0)
        return;
    gm_part_take(part, 0, rows);
    for (uint32_t slot = 1; slot < dy_slot; slot++)
        gm_part_take_flat(part, slot, rows.row_first, rows.row_count);
}

/* ---- the gradient of a table: rows of dy go where their index says ---- */

static void table_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const struct gm_region *w = &part->wanted;
    const uint32_t *ids = slots[0];
    const float *dy = slots[1];
    gm_stage_chains_begin(part, state);
    for (uint64_t k = 0; k < gm_stage_span(part).count; k++) {
        uint64_t row = (uint64_t)ids[k] - w->row_first; /* of those that are wanted, or beyond */
        for (uint64_t c = 0; row < w->row_count && c < w->col_count; c++)
            state[row * w->col_count + c] += dy[k * w->col_count + c];
    }
}

void gm_stages_embedding_grad(struct gm_part *part)
{
    if (ends(part))
        return;
    const struct gm_region rows = rows_of_stage(part);
    gm_part_take_flat(part, 0, rows.row_first, rows.row_count);
    gm_part_take(part, 1, rows);
    part->go_on = table_go_on;
    part->flops = gm_region_count(&rows);
}
