#include "verification/proof/stages_heads.h"

#include "kernels/attention.cl"

enum { SCALE = 3 }; /* attribute */

struct gm_stage_heads gm_stage_heads_of(const struct gm_part *part, const struct gm_part_heads *box,
                                        void *const *slots)
{
    const uint32_t inputs = part->node->input_count;
    return (struct gm_stage_heads){
        *box,           slots,  gm_attr_to_f32(part->node->attrs[SCALE]),
        part->node->tc, inputs, gm_node_has_first(part->node) ? slots[inputs - 1] : NULL};
}

const float *gm_stage_heads_q(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                              uint64_t position, uint64_t head)
{
    const struct gm_part_heads *h = &x->box;
    return (const float *)x->slots[slot] + gm_attention_at(batch * h->small_t_count + position,
                                                           h->small_heads,
                                                           head - h->small_head_first, h->head_dim);
}

const float *gm_stage_heads_kv(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                               uint64_t position, uint64_t kv_head)
{
    const struct gm_part_heads *h = &x->box;
    return (const float *)x->slots[slot] +
           gm_attention_at(batch * h->small_t_count + position, h->small_kv_heads,
                           kv_head - h->small_kv_first, h->head_dim);
}

float gm_stage_heads_stat(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                          uint64_t position, uint64_t head)
{
    const struct gm_part_heads *h = &x->box;
    uint64_t plane = batch * h->small_heads + head - h->small_head_first;
    return ((const float *)x->slots[slot])[plane * h->small_t_count + position];
}

uint64_t gm_stage_heads_first_key(const struct gm_stage_heads *x, uint64_t batch, uint64_t query)
{
    if (x->first == NULL)
        return 0;
    return gm_attention_first(x->first, batch * x->box.small_t_count, query,
                              GM_ATTENTION_FROM_FIRST);
}

uint64_t gm_stage_heads_keys_begin(const struct gm_stage_heads *x, uint64_t batch, uint64_t query)
{
    uint64_t key = gm_stage_heads_first_key(x, batch, query);
    return key > x->box.term_first ? key : x->box.term_first;
}

uint64_t gm_stage_heads_keys_end(const struct gm_stage_heads *x, uint64_t query)
{
    uint64_t keys = gm_attention_keys(x->box.t_count, query, x->box.causal);
    return keys < x->box.term_end ? keys : x->box.term_end;
}

static void cell_close(struct gm_stage_cell *cell)
{
    for (uint64_t d = 0; cell->open.there != 0 && d < cell->count; d++)
        cell->state[d] = gm_tc_rows_add(&cell->open, cell->dim + d, cell->tc, cell->state[d]);
    cell->open.there = 0;
}

void gm_stage_cell_add(struct gm_stage_cell *cell, uint64_t index, float weight, const float *x)
{
    if (cell->tc != 0) {
        if (index / GM_TC_TERMS != cell->open.block)
            cell_close(cell);
        cell->open.block = index / GM_TC_TERMS;
        gm_tc_rows_put(&cell->open, index, weight, x);
        return;
    }
    for (uint64_t d = 0; d < cell->count; d++)
        cell->state[d] = GM_FMA(weight, x[cell->dim + d], cell->state[d]);
}

void gm_stage_heads_each(const struct gm_part *part, const struct gm_stage_heads *x, float *state,
                         gm_stage_cell_terms *terms)
{
    const struct gm_region *w = &part->wanted;
    const struct gm_part_heads *h = &x->box;
    gm_stage_chains_begin(part, state);
    for (uint64_t i = 0; i < w->row_count; i++) {
        struct gm_stage_cell cell = {.batch = (w->row_first + i) / h->t_count - h->batch_first,
                                     .position = (w->row_first + i) % h->t_count,
                                     .tc = x->tc};
        for (uint64_t j = 0; j < w->col_count; j += cell.count) {
            cell.head = (w->col_first + j) / h->head_dim;
            cell.dim = (w->col_first + j) % h->head_dim;
            uint64_t left = h->head_dim - cell.dim;
            cell.count = left < w->col_count - j ? left : w->col_count - j;
            cell.state = state + i * w->col_count + j;
            terms(x, &cell);
            cell_close(&cell);
        }
    }
}
