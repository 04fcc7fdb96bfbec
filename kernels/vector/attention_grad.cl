/* Attention's gradients by strips (attention.h): per head two strips, one of p and one of ds. Bits
   as in kernels/attention.cl. */
#ifndef GM_KERNELS_VECTOR_ATTENTION_GRAD_CL
#define GM_KERNELS_VECTOR_ATTENTION_GRAD_CL

#include "kernels/vector/attention.h"

/* A row of scores and one of dp become p and ds = p * (dp - D) * scale. */
GM_FN gm_vec gm_vector_attention_p(gm_vec score, float scale, gm_vec m, gm_vec l)
{
    return GM_VEC_DIV(gm_vec_exp(score * scale - m), l);
}

/* ---- of queries ---- */

/* The row's m, l and D are the same in all columns [begin, end). +0 from `seen` on. */
GM_FN void gm_vector_attention_query_row(const struct gm_vector_attention *s,
                                         GM_GLOBAL float *scores, GM_GLOBAL const float *dp,
                                         gm_u64 begin, gm_u64 seen, gm_u64 end, float m, float l,
                                         float dot)
{
    for (gm_u64 j = begin; j < end; j += GM_VECTOR_WIDTH) {
        gm_vec p =
            gm_vector_attention_p(GM_VEC_LOAD(scores + j), s->scale, GM_VEC_ALL(m), GM_VEC_ALL(l));
        gm_vec ds = p * (GM_VEC_LOAD(dp + j) - dot) * s->scale;
        GM_VEC_STORE(gm_vec_first(seen > j ? seen - j : 0, ds, GM_VEC_ALL(0.0f)), scores + j);
    }
}

/* Tensors of a gradient kernel; panels by plane (q, do) or kv plane (k, v). */
struct gm_vector_attention_grad {
    GM_GLOBAL const float *q;
    GM_GLOBAL const float *k;
    GM_GLOBAL const float *v;
    GM_GLOBAL const float *d_o;
    GM_GLOBAL const float *panels[2];
    GM_GLOBAL const float *m;
    GM_GLOBAL const float *l;
    GM_GLOBAL const float *dots;
    GM_GLOBAL float *strips[2];
};

GM_FN void gm_vector_attention_grad_queries(const struct gm_vector_attention *s,
                                            const struct gm_vector_attention_grad *g, gm_u64 plane,
                                            gm_u64 tile, GM_GLOBAL float *dq)
{
    gm_u64 batch = plane / s->heads;
    gm_u64 head = plane % s->heads;
    gm_u64 kv_head = head / (s->heads / s->kv_heads);
    gm_u64 kv_plane = batch * s->kv_heads + kv_head;
    struct gm_vector_rows rows = gm_vector_attention_rows(s, batch, tile);
    gm_u64 begin = gm_vector_attention_begin(s, rows);
    gm_u64 keys = s->causal ? rows.first + GM_VECTOR_ROWS : s->t_count;
    gm_u64 q_row = s->heads * s->head_dim;
    gm_u64 at = gm_vector_attention_at(s, s->heads, batch, head, rows.first);
    gm_u64 panels = gm_vector_attention_panels(s, kv_plane);

    gm_vector_attention_strip(s, g->strips[0], g->q + at, q_row, g->panels[0] + panels, begin,
                              keys);
    gm_vector_attention_strip(s, g->strips[1], g->d_o + at, q_row, g->panels[1] + panels, begin,
                              keys);
    for (gm_u32 i = 0; i < GM_VECTOR_ROWS; i++) {
        gm_u64 query = rows.first + i;
        gm_u64 stat = plane * s->t_count + query;
        gm_vector_attention_query_row(s, g->strips[0] + i * s->strip, g->strips[1] + i * s->strip,
                                      begin, s->causal ? query + 1 : s->t_count,
                                      gm_vector_attention_whole(keys), g->m[stat], g->l[stat],
                                      g->dots[stat]);
        gm_vector_attention_fill(g->strips[0] + i * s->strip, begin,
                                 gm_vector_attention_first_key(s, batch, query), 0.0f);
    }
    GM_GLOBAL const float *k = g->k + gm_vector_attention_at(s, s->kv_heads, batch, kv_head, 0);
    for (gm_u64 block = 0; block < s->head_dim; block += GM_VECTOR_COLUMNS) {
        gm_u64 d = gm_vector_attention_block(s, block);
        gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
        gm_vector_attention_product(s, total, g->strips[0], k + d, s->kv_heads * s->head_dim, begin,
                                    keys, rows, 0);
        for (gm_u32 i = rows.row_first; i < GM_VECTOR_ROWS; i++) {
            for (int c = 0; c < GM_VECTOR_COUNT; c++)
                GM_VEC_STORE(gm_vec_canonical(total[i][c]),
                             dq + at + i * q_row + d + (gm_u64)(c * GM_VECTOR_WIDTH));
        }
    }
}

/* Work as in gm_k_vector_attention. k_panels, v_panels by kv plane. dots (B, H, T): D. */
GM_VECTOR_KERNEL void gm_k_vector_attention_grad_q(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *d_o,
    GM_GLOBAL const float *k_panels, GM_GLOBAL const float *v_panels, GM_GLOBAL const float *m,
    GM_GLOBAL const float *l, GM_GLOBAL const float *dots, GM_GLOBAL float *dq,
    GM_GLOBAL float *strips, gm_u64 strip, gm_u64 work, GM_VECTOR_ATTENTION_PARAMS GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    struct gm_vector_attention s = {GM_VECTOR_ATTENTION_GIVEN};
    gm_u64 tiles = gm_vector_attention_tiles(&s);
    gm_u64 per_item = (work + get_num_groups(0) - 1) / get_num_groups(0);
    gm_u64 first = GM_GROUP(0) * per_item;
    gm_u64 last = first + per_item < work ? first + per_item : work;
    strips += GM_GROUP(0) * 2 * GM_VECTOR_ROWS * strip;
    struct gm_vector_attention_grad g = {
        q, k, k, d_o, {k_panels, v_panels}, m, l, dots, {strips, strips + GM_VECTOR_ROWS * strip}};
    for (gm_u64 w = first; w < last; w++)
        gm_vector_attention_grad_queries(&s, &g, w / tiles, tiles - 1 - w % tiles, dq);
}

/* ---- of keys ---- */

/* m, l and D change from column to column: queries. Queries before `seen` are masked. */
GM_FN void gm_vector_attention_key_row(const struct gm_vector_attention *s,
                                       const struct gm_vector_attention_grad *g, gm_u64 stats,
                                       gm_u64 row, gm_u64 first, gm_u64 last, gm_u64 seen)
{
    GM_GLOBAL float *scores = g->strips[0] + row * s->strip;
    GM_GLOBAL float *dp = g->strips[1] + row * s->strip;
    gm_u64 j = first;
    for (; j + GM_VECTOR_WIDTH <= last; j += GM_VECTOR_WIDTH) {
        gm_u64 hidden = seen > j ? seen - j : 0;
        gm_vec p =
            gm_vector_attention_p(GM_VEC_LOAD(scores + j), s->scale, GM_VEC_LOAD(g->m + stats + j),
                                  GM_VEC_LOAD(g->l + stats + j));
        gm_vec ds = p * (GM_VEC_LOAD(dp + j) - GM_VEC_LOAD(g->dots + stats + j)) * s->scale;
        GM_VEC_STORE(gm_vec_first(hidden, GM_VEC_ALL(0.0f), p), scores + j);
        GM_VEC_STORE(gm_vec_first(hidden, GM_VEC_ALL(0.0f), ds), dp + j);
    }
    for (; j < last; j++) {
        float p = GM_DIV(gm_f32_exp(scores[j] * s->scale - g->m[stats + j]), g->l[stats + j]);
        float ds = p * (dp[j] - g->dots[stats + j]) * s->scale;
        scores[j] = j < seen ? 0.0f : p;
        dp[j] = j < seen ? 0.0f : ds;
    }
}

/* The queries from here on see no key of the tile. */
GM_FN gm_u64 gm_vector_attention_end(const struct gm_vector_attention *s,
                                     struct gm_vector_rows rows)
{
    gm_u64 end = s->t_count;
    while (gm_vector_attention_first_key(s, rows.batch, end - 1) >= rows.first + GM_VECTOR_ROWS)
        end--;
    return end;
}

/* +0 in both strips where a key is before the first one of a query. */
GM_FN void gm_vector_attention_hide(const struct gm_vector_attention *s,
                                    const struct gm_vector_attention_grad *g,
                                    struct gm_vector_rows rows, gm_u64 last)
{
    for (gm_u64 query = rows.first; s->first && query < last; query++) {
        gm_u64 key = gm_vector_attention_first_key(s, rows.batch, query);
        for (gm_u64 i = 0; i < GM_VECTOR_ROWS && rows.first + i < key; i++)
            g->strips[0][i * s->strip + query] = g->strips[1][i * s->strip + query] = 0.0f;
    }
}

/* Adds one head's part to d of a tile of keys: strip times x. */
GM_FN void gm_vector_attention_grad_add(const struct gm_vector_attention *s,
                                        struct gm_vector_rows rows, GM_GLOBAL const float *strip,
                                        GM_GLOBAL const float *x, GM_GLOBAL float *d, gm_u64 first,
                                        gm_u64 last, gm_u32 begins, gm_u32 ends)
{
    gm_u64 kv_row = s->kv_heads * s->head_dim;
    for (gm_u64 block = 0; block < s->head_dim; block += GM_VECTOR_COLUMNS) {
        gm_u64 column = gm_vector_attention_block(s, block);
        gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
        gm_vector_attention_product(s, total, strip, x + column, s->heads * s->head_dim, first,
                                    last, rows, 1);
        for (gm_u32 i = rows.row_first; i < GM_VECTOR_ROWS; i++) {
            for (int c = 0; c < GM_VECTOR_COUNT; c++) {
                gm_u64 at = column + (gm_u64)(c * GM_VECTOR_WIDTH);
                GM_GLOBAL float *to = d + i * kv_row + at;
                if (at < block) /* the block before has it */
                    continue;
                gm_vec sum = (begins ? GM_VEC_ALL(0.0f) : GM_VEC_LOAD(to)) + total[i][c];
                GM_VEC_STORE(ends ? gm_vec_canonical(sum) : sum, to);
            }
        }
    }
}

GM_FN void gm_vector_attention_grad_keys(const struct gm_vector_attention *s,
                                         const struct gm_vector_attention_grad *g, gm_u64 kv_plane,
                                         gm_u64 tile, GM_GLOBAL float *dk, GM_GLOBAL float *dv)
{
    gm_u64 batch = kv_plane / s->kv_heads;
    gm_u64 kv_head = kv_plane % s->kv_heads;
    gm_u64 group = s->heads / s->kv_heads;
    struct gm_vector_rows rows = gm_vector_attention_rows(s, batch, tile);
    gm_u64 kv_row = s->kv_heads * s->head_dim;
    gm_u64 at = gm_vector_attention_at(s, s->kv_heads, batch, kv_head, rows.first);
    /* Queries before the tile's first key see none of them; strips begin with whole panels. */
    gm_u64 first = s->causal ? rows.first - rows.first % GM_VECTOR_COLUMNS : 0;
    gm_u64 last = gm_vector_attention_end(s, rows);

    for (gm_u64 head = kv_head * group; head < (kv_head + 1) * group; head++) {
        gm_u64 plane = batch * s->heads + head;
        gm_u64 panels = gm_vector_attention_panels(s, plane);
        gm_u64 x = gm_vector_attention_at(s, s->heads, batch, head, 0);
        gm_u32 begins = head == kv_head * group;
        gm_u32 ends = head + 1 == (kv_head + 1) * group;
        gm_vector_attention_strip(s, g->strips[0], g->k + at, kv_row, g->panels[0] + panels, first,
                                  last);
        gm_vector_attention_strip(s, g->strips[1], g->v + at, kv_row, g->panels[1] + panels, first,
                                  last);
        for (gm_u64 i = 0; i < GM_VECTOR_ROWS; i++)
            gm_vector_attention_key_row(s, g, plane * s->t_count, i, first, last,
                                        s->causal ? rows.first + i : 0);
        gm_vector_attention_hide(s, g, rows, last);
        gm_vector_attention_grad_add(s, rows, g->strips[0], g->d_o + x, dv + at, first, last,
                                     begins, ends);
        gm_vector_attention_grad_add(s, rows, g->strips[1], g->q + x, dk + at, first, last, begins,
                                     ends);
    }
}

/* Work: (kv plane, tile of keys). q_panels, do_panels by plane. */
GM_VECTOR_KERNEL void gm_k_vector_attention_grad_kv(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
    GM_GLOBAL const float *d_o, GM_GLOBAL const float *q_panels, GM_GLOBAL const float *do_panels,
    GM_GLOBAL const float *m, GM_GLOBAL const float *l, GM_GLOBAL const float *dots,
    GM_GLOBAL float *dk, GM_GLOBAL float *dv, GM_GLOBAL float *strips, gm_u64 strip, gm_u64 work,
    GM_VECTOR_ATTENTION_PARAMS GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    struct gm_vector_attention s = {GM_VECTOR_ATTENTION_GIVEN};
    gm_u64 tiles = gm_vector_attention_tiles(&s);
    gm_u64 per_item = (work + get_num_groups(0) - 1) / get_num_groups(0);
    gm_u64 first = GM_GROUP(0) * per_item;
    gm_u64 last = first + per_item < work ? first + per_item : work;
    strips += GM_GROUP(0) * 2 * GM_VECTOR_ROWS * strip;
    struct gm_vector_attention_grad g = {
        q, k, v, d_o, {q_panels, do_panels}, m, l, dots, {strips, strips + GM_VECTOR_ROWS * strip}};
    for (gm_u64 w = first; w < last; w++)
        gm_vector_attention_grad_keys(&s, &g, w / tiles, w % tiles, dk, dv);
}

#endif
