/* Attention forward, a block of queries at a time: first all its scores, for their maxima, then
   tile by tile the exponentials and their products with the values. */
#include "backends/cpu/level/level_attention.h"

#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_rows.h"

enum { Q, K, V };

/* The memory of one thread. */
struct area {
    float m[GM_ATTN_BLOCK];
    /* The Sum rule for each query: the lanes of its open block, and the blocks before. */
    float lanes[GM_SUM_LANES][GM_ATTN_BLOCK];
    struct gm_row_sum *l; /* behind the floats */
    _Alignas(64) float floats[];
};

struct forward {
    struct gm_attn s;
    size_t columns_at, sums_at, scores_at, l_at; /* in an area's floats, which begin with lines */
    size_t area_bytes;
};

static struct forward forward_of(const struct gm_cpu_call *call)
{
    struct forward f = {.s = gm_attn_of(call)};
    f.columns_at = f.s.lines * f.s.pitch;
    f.sums_at = f.columns_at + f.s.d * GM_ATTN_PITCH;
    f.scores_at = f.sums_at + gm_attn_sums_floats(&f.s, f.s.lines);
    f.l_at = f.scores_at + f.s.t * GM_ATTN_PITCH;
    f.area_bytes = sizeof(struct area) + f.l_at * sizeof(float) +
                   gm_size_round_up(f.s.lines * sizeof(struct gm_row_sum), _Alignof(struct area));
    return f;
}

static float *scores_of(const struct forward *f, const struct gm_attn_block *q, struct area *area,
                        size_t key)
{
    return area->floats + f->scores_at + (key - q->key_first) * GM_ATTN_PITCH;
}

static GM_INLINE void max_tile(const struct gm_attn_block *q, struct gm_attn_tile tile,
                               const float *scores, float scale, float *m, const bool masked)
{
    const size_t width = q->width;
    for (size_t j = 0; j < tile.count; j++, scores += GM_ATTN_PITCH) {
        GM_INDEPENDENT
        for (size_t i = tile.skip; i < width; i++) {
            const float best = gm_f32_max(m[i], scores[i] * scale);
            m[i] = masked ? gm_f32_select(gm_attn_sees(q, i, tile.key + j), best, m[i]) : best;
        }
    }
}

/* The block's scores, not yet scaled, and the maxima of the scaled ones. */
static void score_block(const struct forward *f, const struct gm_attn_block *q, struct area *area)
{
    const struct gm_attn *s = &f->s;
    float *lines = area->floats, *columns = area->floats + f->columns_at;
    gm_attn_copy(s, lines, s->call->in[Q], s->heads, q->plane, q->first, q->count);
    gm_attn_turn(s, q, columns, lines);
    for (size_t i = 0; i < GM_ATTN_BLOCK; i++)
        area->m[i] = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN);
    for (size_t key = q->key_first; key < q->key_end;) {
        const struct gm_attn_tile tile = gm_attn_tile_at(s, q, key);
        float *scores = scores_of(f, q, area, key);
        gm_attn_copy_keys(s, q, tile, lines, s->call->in[K]);
        gm_attn_scores(s, q, tile, scores, lines, columns);
        if (tile.masked)
            max_tile(q, tile, scores, s->scale, area->m, true);
        else
            max_tile(q, tile, scores, s->scale, area->m, false);
        key += tile.count;
    }
    for (size_t i = 0; i < GM_ATTN_BLOCK; i++)
        area->m[i] = gm_f32_canonical(gm_f32_max_end(area->m[i]));
}

static GM_INLINE void exp_tile(const struct gm_attn *s, const struct gm_attn_block *q,
                               struct gm_attn_tile tile, float *scores, struct area *area,
                               const bool masked)
{
    const float scale = s->scale, absent = gm_cpu_absent(s->call);
    const size_t width = q->width, d = s->d, stride = s->kv_heads * d;
    const float *v = (const float *)s->call->in[V] +
                     gm_attn_at(s, s->kv_heads, gm_attn_kv_plane(s, q->plane), tile.key);
    for (size_t j = 0; j < tile.count; j++, scores += GM_ATTN_PITCH) {
        float *lane = area->lanes[(tile.key + j) % GM_SUM_LANES];
        /* The values are copied next, and lie too far apart to be foreseen. */
        for (size_t i = 0; i < d; i += GM_ATTN_LANES)
            __builtin_prefetch(v + j * stride + i, 0, 2);
        GM_INDEPENDENT
        for (size_t i = tile.skip; i < width; i++) {
            const gm_u32 seen = masked ? gm_attn_sees(q, i, tile.key + j) : 1;
            const float e = gm_f32_exp(gm_f32_select(seen, scores[i] * scale - area->m[i], 0.0f));
            lane[i] += gm_f32_select(seen, e, 0.0f);
            scores[i] = masked ? gm_f32_select(seen, gm_f32_canonical(e), absent) : e;
        }
    }
}

/* Ends a block of the Sum rule. */
static void close_lanes(struct area *area, size_t count)
{
    for (size_t w = GM_SUM_LANES / 2; w > 0; w /= 2)
        for (size_t lane = 0; lane < w; lane++)
            for (size_t i = 0; i < GM_ATTN_BLOCK; i++)
                area->lanes[lane][i] += area->lanes[lane + w][i];
    for (size_t i = 0; i < count; i++)
        gm_row_sum_block(&area->l[i], area->lanes[0][i]);
    memset(area->lanes, 0, sizeof area->lanes);
}

/* The sums of the exponentials, and of their products with the values. */
static void weigh_block(const struct forward *f, const struct gm_attn_block *q, struct area *area)
{
    const struct gm_attn *s = &f->s;
    struct gm_attn_sums sums = gm_attn_sums_begin(s, area->floats + f->sums_at, q->count);
    memset(area->lanes, 0, sizeof area->lanes);
    for (size_t i = 0; i < q->count; i++)
        gm_row_sum_begin(&area->l[i]);
    for (size_t hidden = 0; hidden < q->key_first / GM_SUM_BLOCK; hidden++)
        close_lanes(area, q->count);
    for (size_t key = q->key_first; key < q->key_end;) {
        const struct gm_attn_tile tile = gm_attn_tile_at(s, q, key);
        float *scores = scores_of(f, q, area, key);
        if (tile.masked)
            exp_tile(s, q, tile, scores, area, true);
        else
            exp_tile(s, q, tile, scores, area, false);
        gm_attn_copy_keys(s, q, tile, area->floats, s->call->in[V]);
        gm_attn_add_keys(s, q, tile, &sums, scores, area->floats);
        key += tile.count;
        if (key % GM_SUM_BLOCK == 0 || key == q->key_end)
            close_lanes(area, q->count);
    }
    gm_attn_sums_end(&sums);
}

static void divide_line(float *o, const float *sums, size_t count, float l)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        o[i] = gm_f32_canonical(GM_DIV(sums[i], l));
}

static void redo_line(const struct gm_attn *s, size_t plane, size_t query)
{
    const struct gm_cpu_call *call = s->call;
    size_t chunks = (s->d + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
        {.p = call->in[Q]},   {.p = call->in[K]},  {.p = call->in[V]}, {.p = call->out[1]},
        {.p = call->out[2]},  {.p = call->out[0]}, {.u64 = s->t},      {.u64 = s->heads},
        {.u64 = s->kv_heads}, {.u64 = s->d},       {.u32 = s->mask},   {.f32 = s->scale},
        {.p = s->first}};
    call->ops->kernels[GM_KERNEL_attention](
        args, &(struct gm_cpu_range){query, query + 1, plane * chunks, (plane + 1) * chunks});
}

/* Head by head, whose keys stay in the cache; with a mask the last queries take the longest, so
   they come first. */
static void forward_item(void *ctx, size_t item, size_t thread)
{
    const struct forward *f = ctx;
    const struct gm_attn *s = &f->s;
    struct area *area = (struct area *)(void *)(s->call->scratch + thread * f->area_bytes);
    area->l = (struct gm_row_sum *)(void *)(area->floats + f->l_at);
    struct gm_attn_block q;
    gm_attn_block_init(&q, s, item / s->blocks, (s->blocks - 1 - item % s->blocks) * GM_ATTN_BLOCK);
    score_block(f, &q, area);
    weigh_block(f, &q, area);
    float *o = (float *)s->call->out[0] + gm_attn_at(s, s->heads, q.plane, q.first);
    float *m = (float *)s->call->out[1] + q.plane * s->t + q.first;
    float *l = (float *)s->call->out[2] + q.plane * s->t + q.first;
    for (size_t i = 0; i < q.count; i++, o += s->heads * s->d) {
        m[i] = area->m[i];
        l[i] = gm_f32_canonical(gm_row_sum_end(&area->l[i]));
        divide_line(o, area->floats + f->sums_at + i * s->width, s->d, l[i]);
        if (gm_attn_is_doubtful(s, o))
            redo_line(s, q.plane, q.first + i);
    }
}

void GM_LEVEL(gm_cpu_attention_run)(const struct gm_cpu_call *call)
{
    struct forward f = forward_of(call);
    gm_pool_run(call->pool, f.s.batch * f.s.heads * f.s.blocks, forward_item, &f);
}

size_t GM_LEVEL(gm_cpu_attention_scratch)(const struct gm_cpu_call *call)
{
    return forward_of(call).area_bytes * gm_pool_thread_count(call->pool);
}
