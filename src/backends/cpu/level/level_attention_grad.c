/* Attention backward. Where there are heads for the threads, each takes a whole head and computes
   its scores once, for all three gradients. Otherwise there are two passes, by blocks of queries
   for dQ and by blocks of keys for dK and dV, so that each sum still runs in its order. */
#include "backends/cpu/level/level_attention.h"

#include "backends/cpu/level/level_fast.h"

enum { Q, K, V, O, M, L, D_O };

/* Of the sums for dK and dV of whole heads, per thread: what a wave of several heads may take, and
   what one alone may. */
enum { WAVE_BYTES = 1 << 21, HEAD_BYTES_MAX = 1 << 23 };

struct backward {
    struct gm_attn s;
    size_t area_floats;
    size_t head_floats; /* the sums for dK of a whole head, and as many for dV */
    size_t wave;        /* whole heads whose sums are kept at a time; 0: two passes */
    size_t wave_first, wave_end;
    float *dots; /* (B, H, T), at the start of the scratch memory */
    float *areas, *heads;
};

/* The memory of one thread. */
struct area {
    float *q, *d_o, *k, *v;         /* lines */
    float *q_columns, *d_o_columns; /* the same, turned */
    float *p, *ds;                  /* tiles: first the scores and dp */
    float *sums[2];                 /* of a block */
    float m[GM_ATTN_BLOCK], l[GM_ATTN_BLOCK], dots[GM_ATTN_BLOCK];
};

static size_t dots_floats(const struct gm_attn *s)
{
    return gm_size_round_up(s->batch * s->heads * s->t, GM_ATTN_LANES);
}

static struct backward backward_of(const struct gm_cpu_call *call)
{
    struct backward b = {.s = gm_attn_of(call)};
    const struct gm_attn *s = &b.s;
    const size_t threads = gm_pool_thread_count(call->pool), planes = s->batch * s->heads;
    b.area_floats = 4 * s->pitch * s->lines +
                    2 * ((s->d + s->lines) * GM_ATTN_PITCH + gm_attn_sums_floats(s, s->lines));
    b.head_floats = gm_attn_sums_floats(s, s->t);
    const size_t head_bytes = gm_size_max(2 * b.head_floats * sizeof(float), 1);
    /* Two passes take 7 products in place of 5. */
    if (head_bytes <= HEAD_BYTES_MAX && 5 * gm_size_round_up(planes, threads) <= 8 * planes)
        b.wave = gm_size_min(planes, threads * gm_size_max(WAVE_BYTES / head_bytes, 1));
    return b;
}

static struct area area_of(const struct backward *b, size_t thread)
{
    const size_t lines = b->s.lines * b->s.pitch, columns = b->s.d * GM_ATTN_PITCH;
    struct area area = {.q = b->areas + thread * b->area_floats};
    area.d_o = area.q + lines;
    area.k = area.d_o + lines;
    area.v = area.k + lines;
    area.q_columns = area.v + lines;
    area.d_o_columns = area.q_columns + columns;
    area.p = area.d_o_columns + columns;
    area.ds = area.p + b->s.lines * GM_ATTN_PITCH;
    area.sums[0] = area.ds + b->s.lines * GM_ATTN_PITCH;
    area.sums[1] = area.sums[0] + gm_attn_sums_floats(&b->s, b->s.lines);
    return area;
}

static const float *input(const struct backward *b, int i)
{
    return b->s.call->in[i];
}

/* Arguments as both gradient kernels of the lowering take them, up to the dots. */
static void redo(const struct backward *b, enum gm_kernel kernel, size_t line, size_t plane)
{
    const struct gm_cpu_call *call = b->s.call;
    bool of_q = kernel == GM_KERNEL_attention_grad_q;
    size_t chunks = (b->s.d + GM_ATTENTION_CHUNK - 1) / GM_ATTENTION_CHUNK;
    const union gm_cpu_arg shape[] = {{.u64 = b->s.t},  {.u64 = b->s.heads}, {.u64 = b->s.kv_heads},
                                      {.u64 = b->s.d},  {.u32 = b->s.mask},  {.f32 = b->s.scale},
                                      {.p = b->s.first}};
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
        {.p = call->in[Q]}, {.p = call->in[K]},   {.p = call->in[V]}, {.p = call->in[M]},
        {.p = call->in[L]}, {.p = call->in[D_O]}, {.p = b->dots}};
    size_t next = 7;
    args[next++].p = of_q ? call->out[0] : call->out[1];
    if (!of_q)
        args[next++].p = call->out[2];
    for (size_t i = 0; i < sizeof shape / sizeof *shape; i++)
        args[next++] = shape[i];
    call->ops->kernels[kernel](
        args, &(struct gm_cpu_range){line, line + 1, plane * chunks, (plane + 1) * chunks});
}

/* A block of positions of all heads, as they lie in memory. */
static void dots_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct backward *b = ctx;
    const struct gm_attn *s = &b->s;
    const size_t batch = item / s->blocks, first = item % s->blocks * GM_ATTN_BLOCK;
    size_t at = gm_attn_at(s, s->heads, batch * s->heads, first);
    for (size_t i = first; i < gm_size_min(first + GM_ATTN_BLOCK, s->t); i++)
        for (size_t head = 0; head < s->heads; head++, at += s->d)
            b->dots[(batch * s->heads + head) * s->t + i] =
                gm_sum_product(input(b, D_O) + at, input(b, O) + at, s->d);
}

/* ---- tiles ---- */

static void load_block(const struct backward *b, const struct gm_attn_block *q, struct area *area)
{
    const struct gm_attn *s = &b->s;
    const size_t stat = q->plane * s->t + q->first;
    gm_attn_copy(s, area->q, input(b, Q), s->heads, q->plane, q->first, q->count);
    gm_attn_turn(s, q, area->q_columns, area->q);
    gm_attn_copy(s, area->d_o, input(b, D_O), s->heads, q->plane, q->first, q->count);
    gm_attn_turn(s, q, area->d_o_columns, area->d_o);
    for (size_t i = 0; i < q->width; i++) {
        const size_t at = stat + gm_size_min(i, q->count - 1);
        area->m[i] = input(b, M)[at];
        area->l[i] = input(b, L)[at];
        area->dots[i] = b->dots[at];
    }
}

static GM_INLINE void ds_tile(const struct gm_attn *s, const struct gm_attn_block *q,
                              struct gm_attn_tile tile, const struct area *area, const bool masked)
{
    const float scale = s->scale, absent = gm_cpu_absent(s->call);
    const size_t width = q->width;
    for (size_t j = 0; j < tile.count; j++) {
        float *ps = area->p + j * GM_ATTN_PITCH, *dss = area->ds + j * GM_ATTN_PITCH;
        GM_INDEPENDENT
        for (size_t i = tile.skip; i < width; i++) {
            const gm_u32 seen = masked ? gm_attn_sees(q, i, tile.key + j) : 1;
            /* A hidden score may lead to subnormals, which are slow. */
            const float score = gm_f32_select(seen, ps[i] * scale, area->m[i]);
            const float p = gm_attention_p(score, area->m[i], area->l[i]);
            const float ds = gm_attention_ds(p, dss[i], area->dots[i], scale);
            ps[i] = masked ? gm_f32_select(seen, gm_f32_canonical(p), absent) : p;
            dss[i] = masked ? gm_f32_select(seen, gm_f32_canonical(ds), absent) : ds;
        }
    }
}

/* p and ds of a tile, whose block is loaded. */
static void load_tile(const struct backward *b, const struct gm_attn_block *q,
                      struct gm_attn_tile tile, const struct area *area)
{
    const struct gm_attn *s = &b->s;
    gm_attn_copy_keys(s, q, tile, area->v, input(b, V));
    gm_attn_scores(s, q, tile, area->ds, area->v, area->d_o_columns);
    gm_attn_copy_keys(s, q, tile, area->k, input(b, K));
    gm_attn_scores(s, q, tile, area->p, area->k, area->q_columns);
    if (tile.masked)
        ds_tile(s, q, tile, area, true);
    else
        ds_tile(s, q, tile, area, false);
}

/* The tile's terms of dK and dV, whose sums begin with key `key_first`. */
static void add_queries(const struct gm_attn *s, const struct gm_attn_block *q,
                        struct gm_attn_tile tile, const struct area *area,
                        const struct gm_attn_sums kv[2], size_t key_first)
{
    const size_t at = (tile.key - key_first) * s->width, terms = q->count - tile.skip;
    gm_attn_weigh(s, kv[0].chains + at, tile.count, area->ds + tile.skip, false,
                  area->q + tile.skip * s->pitch, terms);
    gm_attn_weigh(s, kv[1].chains + at, tile.count, area->p + tile.skip, false,
                  area->d_o + tile.skip * s->pitch, terms);
}

static void store_line(float *to, const float *sums, size_t count)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        to[i] = gm_f32_canonical(sums[i]);
}

static void add_line(float *to, const float *sums, size_t count)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        to[i] = gm_f32_canonical(to[i] + sums[i]);
}

/* dQ of a block; and its terms of dK and dV of the whole head, unless `kv` is NULL. */
static void run_queries(const struct backward *b, size_t plane, size_t first, struct area *area,
                        const struct gm_attn_sums *kv)
{
    const struct gm_attn *s = &b->s;
    struct gm_attn_block q;
    gm_attn_block_init(&q, s, plane, first);
    load_block(b, &q, area);
    struct gm_attn_sums sums = gm_attn_sums_begin(s, area->sums[0], q.count);
    for (size_t key = q.key_first; key < q.key_end;) {
        const struct gm_attn_tile tile = gm_attn_tile_at(s, &q, key);
        load_tile(b, &q, tile, area);
        gm_attn_add_keys(s, &q, tile, &sums, area->ds, area->k);
        if (kv != NULL)
            add_queries(s, &q, tile, area, kv, 0);
        key += tile.count;
    }
    gm_attn_sums_end(&sums);
    float *dq = (float *)s->call->out[0] + gm_attn_at(s, s->heads, plane, first);
    for (size_t i = 0; i < q.count; i++, dq += s->heads * s->d) {
        store_line(dq, sums.chains + i * s->width, s->d);
        if (gm_attn_is_doubtful(s, dq))
            redo(b, GM_KERNEL_attention_grad_q, first + i, plane);
    }
}

/* Adds one head's dK and dV of a block of keys to those of its key head: heads are added upwards,
   and no sum is -0. After the last one, keys with NaN are computed again by the reference. */
static void add_head(const struct backward *b, size_t plane, size_t first, const float *dk,
                     const float *dv)
{
    const struct gm_attn *s = &b->s;
    const size_t group = s->heads / s->kv_heads, kv_plane = plane / group;
    const bool is_first = plane % group == 0, is_last = plane % group == group - 1;
    size_t at = gm_attn_at(s, s->kv_heads, kv_plane, first);
    for (size_t j = 0; j < gm_size_min(s->t - first, GM_ATTN_BLOCK); j++) {
        float *k = (float *)s->call->out[1] + at, *v = (float *)s->call->out[2] + at;
        (is_first ? store_line : add_line)(k, dk + j * s->width, s->d);
        (is_first ? store_line : add_line)(v, dv + j * s->width, s->d);
        if (is_last && (gm_attn_is_doubtful(s, k) || gm_attn_is_doubtful(s, v)))
            redo(b, GM_KERNEL_attention_grad_kv, first + j, kv_plane);
        at += s->kv_heads * s->d;
    }
}

/* ---- whole heads ---- */

static float *head_sums(const struct backward *b, size_t plane)
{
    return b->heads + (plane - b->wave_first) * 2 * b->head_floats;
}

static void head_item(void *ctx, size_t item, size_t thread)
{
    const struct backward *b = ctx;
    const struct gm_attn *s = &b->s;
    const size_t plane = b->wave_first + item;
    struct area area = area_of(b, thread);
    struct gm_attn_sums kv[2] = {gm_attn_sums_begin(s, head_sums(b, plane), s->t),
                                 gm_attn_sums_begin(s, head_sums(b, plane) + b->head_floats, s->t)};
    for (size_t first = 0; first < s->t; first += GM_ATTN_BLOCK) {
        gm_attn_sums_reach(&kv[0], first);
        gm_attn_sums_reach(&kv[1], first);
        run_queries(b, plane, first, &area, kv);
    }
    gm_attn_sums_end(&kv[0]);
    gm_attn_sums_end(&kv[1]);
}

/* A block of keys of all heads of the wave. */
static void wave_item(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct backward *b = ctx;
    const size_t group = b->s.heads / b->s.kv_heads;
    const size_t start = (b->wave_first / group + item / b->s.blocks) * group;
    const size_t first = item % b->s.blocks * GM_ATTN_BLOCK;
    const size_t end = gm_size_min(start + group, b->wave_end);
    for (size_t plane = gm_size_max(start, b->wave_first); plane < end; plane++) {
        const float *dk = head_sums(b, plane) + first * b->s.width;
        add_head(b, plane, first, dk, dk + b->head_floats);
    }
}

static void run_waves(struct backward *b)
{
    const struct gm_attn *s = &b->s;
    for (; b->wave_first < s->batch * s->heads; b->wave_first = b->wave_end) {
        b->wave_end = gm_size_min(b->wave_first + b->wave, s->batch * s->heads);
        const size_t kv_planes =
            gm_attn_kv_plane(s, b->wave_end - 1) + 1 - gm_attn_kv_plane(s, b->wave_first);
        gm_pool_run(s->call->pool, b->wave_end - b->wave_first, head_item, b);
        gm_pool_run(s->call->pool, kv_planes * s->blocks, wave_item, b);
    }
}

/* ---- two passes ---- */

/* With a mask the last queries take the longest, so they come first. */
static void query_item(void *ctx, size_t item, size_t thread)
{
    const struct backward *b = ctx;
    const size_t blocks = b->s.blocks;
    struct area area = area_of(b, thread);
    run_queries(b, item / blocks, (blocks - 1 - item % blocks) * GM_ATTN_BLOCK, &area, NULL);
}

/* One head's terms of a block of keys. */
static void run_keys(const struct backward *b, size_t plane, size_t first, struct area *area)
{
    const struct gm_attn *s = &b->s;
    const size_t end = gm_size_min(first + GM_ATTN_BLOCK, s->t);
    struct gm_attn_sums kv[2] = {gm_attn_sums_begin(s, area->sums[0], end - first),
                                 gm_attn_sums_begin(s, area->sums[1], end - first)};
    for (size_t query = s->causal ? first : 0; query < s->t; query += GM_ATTN_BLOCK) {
        struct gm_attn_block q;
        gm_attn_block_init(&q, s, plane, query);
        gm_attn_sums_reach(&kv[0], query);
        gm_attn_sums_reach(&kv[1], query);
        if (q.key_first < end)
            load_block(b, &q, area);
        for (size_t key = gm_size_max(first, q.key_first); key < end;) {
            const struct gm_attn_tile tile = gm_attn_tile_at(s, &q, key);
            load_tile(b, &q, tile, area);
            add_queries(s, &q, tile, area, kv, first);
            key += tile.count;
        }
    }
    gm_attn_sums_end(&kv[0]);
    gm_attn_sums_end(&kv[1]);
    add_head(b, plane, first, kv[0].chains, kv[1].chains);
}

/* With a mask the first keys take the longest. */
static void key_item(void *ctx, size_t item, size_t thread)
{
    const struct backward *b = ctx;
    const size_t planes = b->s.batch * b->s.kv_heads, group = b->s.heads / b->s.kv_heads;
    struct area area = area_of(b, thread);
    for (size_t head = 0; head < group; head++)
        run_keys(b, item % planes * group + head, item / planes * GM_ATTN_BLOCK, &area);
}

void GM_LEVEL(gm_cpu_attention_grad_run)(const struct gm_cpu_call *call)
{
    struct backward b = backward_of(call);
    const struct gm_attn *s = &b.s;
    b.dots = (float *)(void *)call->scratch;
    b.areas = b.dots + dots_floats(s);
    b.heads = b.areas + b.area_floats * gm_pool_thread_count(call->pool);
    gm_pool_run(call->pool, s->batch * s->blocks, dots_item, &b);
    if (b.wave != 0) {
        run_waves(&b);
        return;
    }
    gm_pool_run(call->pool, s->batch * s->heads * s->blocks, query_item, &b);
    gm_pool_run(call->pool, s->batch * s->kv_heads * s->blocks, key_item, &b);
}

size_t GM_LEVEL(gm_cpu_attention_grad_scratch)(const struct gm_cpu_call *call)
{
    const struct backward b = backward_of(call);
    return sizeof(float) * (dots_floats(&b.s) + b.area_floats * gm_pool_thread_count(call->pool) +
                            b.wave * 2 * b.head_floats);
}
