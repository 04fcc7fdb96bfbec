/* Attention: the wanted queries alone, of the heads that the wanted columns belong to, over the
   keys that they see. m and l come with o where they are committed: they are audited by themselves,
   and without them every score of a tile is computed three times. */
#include "kernels/attention.cl"
#include "verification/proof/part/part_heads.h"
#include "verification/proof/stages_heads.h"

enum { Q, K, V };
enum { CAUSAL = 2 }; /* attribute */
enum { O_OUTPUT, M_OUTPUT, L_OUTPUT };
enum { STATS_LAUNCH, O_LAUNCH };

/* Outputs stand behind the inputs. */
static uint32_t slot_of(const struct gm_part *part, uint32_t output)
{
    return part->node->input_count + output;
}

static struct gm_part_rows_of planes(const struct gm_part_heads *h)
{
    return (struct gm_part_rows_of){.all = h->small_heads,
                                    .head = h->head_first - h->small_head_first,
                                    .heads = h->head_count,
                                    .per_head = 1,
                                    .chunks = {0, 1}};
}

/* Two passes over the scores. */
static uint64_t stats_flops(const struct gm_part_heads *h)
{
    return gm_part_heads_pairs(h, GM_PART_SEEN) * h->head_count * (4 * h->head_dim + 2);
}

static void part_stats(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_stats(part);
    struct gm_part_rows_of rows = planes(&h);
    gm_part_heads_call(part, &h);
    gm_part_heads_take_q(part, &h, Q, GM_PART_OWN);
    gm_part_heads_take_kv(part, &h, K, GM_PART_SEEN);
    gm_part_heads_take_first(part, &h, GM_PART_OWN);
    gm_part_heads_run(part, &h, STATS_LAUNCH, GM_PART_OWN, &rows);
    part->at_row = part->wanted.row_first - h.batch_first * h.heads - h.small_head_first;
    part->at_col = part->wanted.col_first;
    part->flops = stats_flops(&h);
}

static void part_o(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_q(part);
    struct gm_part_span chunks = gm_part_heads_chunks(part, &h, h.head_count);
    struct gm_part_rows_of rows = planes(&h);
    uint64_t pairs = gm_part_heads_pairs(&h, GM_PART_SEEN);
    gm_part_heads_call(part, &h);
    gm_part_heads_take_q(part, &h, Q, GM_PART_OWN);
    gm_part_heads_take_kv(part, &h, K, GM_PART_SEEN);
    gm_part_heads_take_first(part, &h, GM_PART_OWN);
    gm_part_heads_take_wanted(part, &h, V, GM_PART_SEEN);
    part->flops =
        pairs * h.head_count * chunks.count * (2 * h.head_dim + 2 * GM_ATTENTION_CHUNK + 2);
    if (part->known[slot_of(part, M_OUTPUT)] && part->known[slot_of(part, L_OUTPUT)]) {
        gm_part_heads_take_stats(part, &h, slot_of(part, M_OUTPUT), GM_PART_OWN);
        gm_part_heads_take_stats(part, &h, slot_of(part, L_OUTPUT), GM_PART_OWN);
    } else {
        gm_part_heads_run(part, &h, STATS_LAUNCH, GM_PART_OWN, &rows);
        part->flops += stats_flops(&h);
    }
    rows.per_head = (h.head_dim + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
    rows.chunks = chunks;
    gm_part_heads_run(part, &h, O_LAUNCH, GM_PART_OWN, &rows);
    part->at_row = part->wanted.row_first - h.batch_first * h.t_count;
    part->at_col = part->wanted.col_first - h.small_head_first * h.head_dim;
}

void gm_part_attention(struct gm_part *part)
{
    if (part->output == O_OUTPUT)
        part_o(part);
    else
        part_stats(part);
}

/* ---- in stages: over keys ---- */

static void shape_stats(struct gm_part *part, const struct gm_part_heads *h)
{
    const uint64_t dims[] = {h->batch_count, h->small_heads, h->small_t_count};
    gm_part_shape(part, slot_of(part, M_OUTPUT), 3, dims);
    gm_part_shape(part, slot_of(part, L_OUTPUT), 3, dims);
}

static void o_terms(const struct gm_stage_heads *x, struct gm_stage_cell *c)
{
    const struct gm_part_heads *h = &x->box;
    const uint64_t kv_head = c->head / (h->heads / h->kv_heads);
    const float *q = gm_stage_heads_q(x, Q, c->batch, c->position, c->head);
    const float m = gm_stage_heads_stat(x, x->outputs + M_OUTPUT, c->batch, c->position, c->head);
    for (uint64_t j = gm_stage_heads_keys_begin(x, c->batch, c->position);
         j < gm_stage_heads_keys_end(x, c->position); j++) {
        const float *k = gm_stage_heads_kv(x, K, c->batch, j, kv_head);
        float e = gm_f32_exp(gm_attention_score(q, k, h->head_dim, x->scale, x->tc) - m);
        gm_stage_cell_add(c, j, e, gm_stage_heads_kv(x, V, c->batch, j, kv_head));
    }
}

static void o_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    struct gm_part_heads h = gm_part_heads_of_q(part);
    struct gm_stage_heads x = gm_stage_heads_of(part, &h, slots);
    gm_stage_heads_each(part, &x, state, o_terms);
}

static void o_end(const struct gm_part *part, void *const *slots, const float *states, float *out)
{
    const struct gm_region *w = &part->wanted;
    struct gm_part_heads h = gm_part_heads_of_q(part);
    struct gm_stage_heads x = gm_stage_heads_of(part, &h, slots);
    for (uint64_t at = 0; at < gm_region_count(w); at++) {
        uint64_t row = w->row_first + at / w->col_count;
        uint64_t head = (w->col_first + at % w->col_count) / h.head_dim;
        float l = gm_stage_heads_stat(&x, x.outputs + L_OUTPUT, row / h.t_count - h.batch_first,
                                      row % h.t_count, head);
        out[at] = gm_f32_canonical(GM_DIV(gm_stage_total(part, states, at), l));
    }
}

static void stages_of_o(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_q(part);
    shape_stats(part, &h);
    if (part->extent == GM_PART_END) {
        gm_part_heads_take_stats(part, &h, slot_of(part, L_OUTPUT), GM_PART_OWN);
        part->end = o_end;
        return;
    }
    gm_part_heads_call(part, &h);
    gm_part_heads_take_q(part, &h, Q, GM_PART_OWN);
    gm_part_heads_take_kv(part, &h, K, GM_PART_SEEN);
    gm_part_heads_take_first(part, &h, GM_PART_OWN);
    gm_part_heads_take_wanted(part, &h, V, GM_PART_SEEN);
    gm_part_heads_take_stats(part, &h, slot_of(part, M_OUTPUT), GM_PART_OWN);
    part->go_on = o_go_on;
    part->flops = part->stages.stage_terms * part->wanted.row_count *
                  (h.head_count * (2 * h.head_dim + 2) + 2 * part->wanted.col_count);
}

/* Of m and l the rows are heads. */
static void stats_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    const struct gm_region *w = &part->wanted;
    struct gm_part_heads h = gm_part_heads_of_stats(part);
    struct gm_stage_heads x = gm_stage_heads_of(part, &h, slots);
    float scores[GM_STAGE_TERMS_MAX];
    for (uint64_t at = 0; at < gm_region_count(w); at++, state += part->stages.state_words) {
        uint64_t plane = w->row_first + at / w->col_count;
        uint64_t batch = plane / h.heads - h.batch_first, head = plane % h.heads;
        uint64_t query = w->col_first + at % w->col_count, count = 0;
        const float *q = gm_stage_heads_q(&x, Q, batch, query, head);
        const uint64_t begin = gm_stage_heads_keys_begin(&x, batch, query);
        for (uint64_t j = begin; j < gm_stage_heads_keys_end(&x, query); j++) {
            const float *k = gm_stage_heads_kv(&x, K, batch, j, head / (h.heads / h.kv_heads));
            scores[count++] = gm_attention_score(q, k, h.head_dim, x.scale, x.tc);
        }
        if (part->output == M_OUTPUT)
            gm_stage_max(state, h.term_first, scores, count);
        else
            gm_stage_sum_exp(state, h.term_first, begin - h.term_first, scores, count,
                             gm_stage_heads_stat(&x, x.outputs + M_OUTPUT, batch, query, head));
    }
}

static void stats_end(const struct gm_part *part, void *const *slots, const float *states,
                      float *out)
{
    const struct gm_region *w = &part->wanted;
    (void)slots;
    for (uint64_t at = 0; at < gm_region_count(w); at++) {
        uint64_t query = w->col_first + at % w->col_count;
        uint64_t keys =
            gm_attention_keys(part->stages.terms, query, part->node->attrs[CAUSAL] != 0);
        out[at] = gm_stage_softmax_end(part, states, at, keys);
    }
}

static void stages_of_stats(struct gm_part *part)
{
    struct gm_part_heads h = gm_part_heads_of_stats(part);
    part->end = stats_end;
    if (part->extent == GM_PART_END)
        return;
    gm_part_heads_call(part, &h);
    gm_part_heads_take_q(part, &h, Q, GM_PART_OWN);
    gm_part_heads_take_kv(part, &h, K, GM_PART_SEEN);
    gm_part_heads_take_first(part, &h, GM_PART_OWN);
    if (part->output == L_OUTPUT) {
        shape_stats(part, &h);
        gm_part_heads_take_stats(part, &h, slot_of(part, M_OUTPUT), GM_PART_OWN);
    }
    part->go_on = stats_go_on;
    part->flops = part->stages.stage_terms * gm_region_count(&part->wanted) * (2 * h.head_dim + 2);
}

void gm_stages_attention(struct gm_part *part)
{
    if (part->output == O_OUTPUT)
        stages_of_o(part);
    else
        stages_of_stats(part);
}
