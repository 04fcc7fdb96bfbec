/* Attention's gradient. Of q: the wanted queries over the keys that they see. Of k and v: the
   wanted keys over the queries that see them, of all heads that share the key's. Sum(do * o) is
   needed per query, so o and do come with all dimensions of their heads. */
#include "kernels/attention.cl"
#include "verification/proof/part/part_heads.h"
#include "verification/proof/stages_heads.h"

enum { Q, K, V, O, M, L, DO };
enum { DQ_OUTPUT, DK_OUTPUT, DV_OUTPUT };
enum { DOTS_LAUNCH, DQ_LAUNCH, DKV_LAUNCH };

static void call(struct gm_part *part, const struct gm_part_heads *h)
{
    const uint64_t stats[] = {h->batch_count, h->small_heads, h->small_t_count};
    gm_part_heads_call(part, h);
    part->shapes[O] = part->shapes[DO] = part->shapes[Q];
    gm_part_shape(part, M, 3, stats);
    gm_part_shape(part, L, 3, stats);
}

static void take(struct gm_part *part, const struct gm_part_heads *h,
                 enum gm_part_positions queries, enum gm_part_positions keys)
{
    gm_part_heads_take_q(part, h, Q, queries);
    gm_part_heads_take_kv(part, h, K, keys);
    gm_part_heads_take_kv(part, h, V, keys);
    gm_part_heads_take_q(part, h, O, queries);
    gm_part_heads_take_stats(part, h, M, queries);
    gm_part_heads_take_stats(part, h, L, queries);
    gm_part_heads_take_q(part, h, DO, queries);
    gm_part_heads_take_first(part, h, queries);
}

static void run_dots(struct gm_part *part, const struct gm_part_heads *h,
                     enum gm_part_positions queries)
{
    const struct gm_part_rows_of rows = {.all = h->small_heads,
                                         .head = h->head_first - h->small_head_first,
                                         .heads = h->head_count,
                                         .per_head = 1,
                                         .chunks = {0, 1}};
    gm_part_heads_run(part, h, DOTS_LAUNCH, queries, &rows);
    part->flops += 2 * gm_part_heads_count(h, queries) * h->head_count * h->head_dim;
}

static uint64_t per_head(const struct gm_part_heads *h)
{
    return (h->head_dim + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
}

static void part_dq(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_q(part);
    const struct gm_part_rows_of rows = {.all = h.small_heads,
                                         .head = h.head_first - h.small_head_first,
                                         .heads = h.head_count,
                                         .per_head = per_head(&h),
                                         .chunks = gm_part_heads_chunks(part, &h, h.head_count)};
    call(part, &h);
    take(part, &h, GM_PART_OWN, GM_PART_SEEN);
    run_dots(part, &h, GM_PART_OWN);
    gm_part_heads_run(part, &h, DQ_LAUNCH, GM_PART_OWN, &rows);
    part->at_row = part->wanted.row_first - h.batch_first * h.t_count;
    part->at_col = part->wanted.col_first - h.small_head_first * h.head_dim;
    part->flops += gm_part_heads_pairs(&h, GM_PART_SEEN) * h.head_count * rows.chunks.count *
                   (4 * h.head_dim + 2 * GM_ATTENTION_CHUNK + 6);
}

static void part_dkv(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_kv(part);
    const struct gm_part_rows_of rows = {.all = h.small_kv_heads,
                                         .head = 0,
                                         .heads = h.small_kv_heads,
                                         .per_head = per_head(&h),
                                         .chunks =
                                             gm_part_heads_chunks(part, &h, h.small_kv_heads)};
    call(part, &h);
    take(part, &h, GM_PART_SEEING, GM_PART_OWN);
    run_dots(part, &h, GM_PART_SEEING);
    gm_part_heads_run(part, &h, DKV_LAUNCH, GM_PART_OWN, &rows);
    part->at_row = part->wanted.row_first - h.batch_first * h.t_count;
    part->at_col = part->wanted.col_first - h.small_kv_first * h.head_dim;
    part->flops += gm_part_heads_pairs(&h, GM_PART_SEEING) * h.head_count * rows.chunks.count *
                   (4 * h.head_dim + 4 * GM_ATTENTION_CHUNK + 6);
}

void gm_part_attention_grad(struct gm_part *part)
{
    if (part->output == DQ_OUTPUT)
        part_dq(part);
    else
        part_dkv(part);
}

/* ---- in stages: of q over keys, of k and v over the queries of one head after the other ---- */

struct weights {
    float p, ds;
};

static struct weights weights_of(const struct gm_stage_heads *x, uint64_t batch, uint64_t head,
                                 uint64_t query, uint64_t key)
{
    const struct gm_part_heads *h = &x->box;
    const uint64_t kv_head = head / (h->heads / h->kv_heads);
    const float *d_o = gm_stage_heads_q(x, DO, batch, query, head);
    float dot = gm_sum_product(d_o, gm_stage_heads_q(x, O, batch, query, head), h->head_dim);
    float score = gm_attention_score(gm_stage_heads_q(x, Q, batch, query, head),
                                     gm_stage_heads_kv(x, K, batch, key, kv_head), h->head_dim,
                                     x->scale, x->tc);
    float p = gm_attention_p(score, gm_stage_heads_stat(x, M, batch, query, head),
                             gm_stage_heads_stat(x, L, batch, query, head));
    float dp = gm_products_f32(d_o, 1, gm_stage_heads_kv(x, V, batch, key, kv_head), 1, h->head_dim,
                               x->tc);
    return (struct weights){p, gm_attention_ds(p, dp, dot, x->scale)};
}

static void dq_terms(const struct gm_stage_heads *x, struct gm_stage_cell *c)
{
    const uint64_t kv_head = c->head / (x->box.heads / x->box.kv_heads);
    for (uint64_t j = gm_stage_heads_keys_begin(x, c->batch, c->position);
         j < gm_stage_heads_keys_end(x, c->position); j++)
        gm_stage_cell_add(c, j, weights_of(x, c->batch, c->head, c->position, j).ds,
                          gm_stage_heads_kv(x, K, c->batch, j, kv_head));
}

/* Cells are of k's or v's heads; the stage says which of the heads that share one. */
static void dkv_terms(const struct gm_stage_heads *x, struct gm_stage_cell *c, bool of_v)
{
    const struct gm_part_heads *h = &x->box;
    const uint64_t head = c->head * (h->heads / h->kv_heads) + h->round;
    uint64_t first = h->term_first;
    if (h->causal && c->position > first)
        first = c->position;
    for (uint64_t i = first; i < h->term_end; i++) {
        if (c->position < gm_stage_heads_first_key(x, c->batch, i))
            continue;
        struct weights w = weights_of(x, c->batch, head, i, c->position);
        gm_stage_cell_add(c, i, of_v ? w.p : w.ds,
                          gm_stage_heads_q(x, of_v ? DO : Q, c->batch, i, head));
    }
}

static void dk_terms(const struct gm_stage_heads *x, struct gm_stage_cell *c)
{
    dkv_terms(x, c, false);
}

static void dv_terms(const struct gm_stage_heads *x, struct gm_stage_cell *c)
{
    dkv_terms(x, c, true);
}

static void grad_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    static gm_stage_cell_terms *const terms[] = {dq_terms, dk_terms, dv_terms};
    struct gm_part_heads h =
        part->output == DQ_OUTPUT ? gm_part_heads_of_q(part) : gm_part_heads_of_kv(part);
    struct gm_stage_heads x = gm_stage_heads_of(part, &h, slots);
    gm_stage_heads_each(part, &x, state, terms[part->output]);
}

void gm_stages_attention_grad(struct gm_part *part)
{
    const bool of_q = part->output == DQ_OUTPUT;
    part->end = gm_stage_end_totals;
    if (part->extent == GM_PART_END)
        return;
    struct gm_part_heads h = of_q ? gm_part_heads_of_q(part) : gm_part_heads_of_kv(part);
    call(part, &h);
    take(part, &h, of_q ? GM_PART_OWN : GM_PART_SEEING, of_q ? GM_PART_SEEN : GM_PART_OWN);
    part->go_on = grad_go_on;
    part->flops = part->stages.stage_terms * part->wanted.row_count *
                  (h.head_count * (6 * h.head_dim + 6) + 2 * part->wanted.col_count);
}
