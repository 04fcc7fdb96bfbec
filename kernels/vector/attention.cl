/* Attention by strips: the scores of a tile's rows of queries (or keys) against all they see are
   computed once, kept in a strip of scratch memory as long as the sequence, and used. Each
   work-item has strips of its own and takes strips' worth of work in turn. Bits as in
   kernels/attention.cl. */
#ifndef GM_KERNELS_VECTOR_ATTENTION_CL
#define GM_KERNELS_VECTOR_ATTENTION_CL

#include "kernels/vector/attention.h"

/* o (B, T, H*D), m and l (B, H, T) of one tile of queries of one head. k_panels: keys by kv plane.
 */
GM_FN void gm_vector_attention_queries(const struct gm_vector_attention *s, gm_u64 plane,
                                       gm_u64 tile, GM_GLOBAL const float *q,
                                       GM_GLOBAL const float *k_panels, GM_GLOBAL const float *v,
                                       GM_GLOBAL float *o, GM_GLOBAL float *m, GM_GLOBAL float *l,
                                       GM_GLOBAL float *strip)
{
    gm_u64 batch = plane / s->heads;
    gm_u64 head = plane % s->heads;
    gm_u64 kv_head = head / (s->heads / s->kv_heads);
    struct gm_vector_rows rows = gm_vector_attention_rows(s, batch, tile);
    gm_u64 begin = gm_vector_attention_begin(s, rows);
    gm_u64 keys = s->causal ? rows.first + GM_VECTOR_ROWS : s->t_count;
    gm_u64 q_row = s->heads * s->head_dim;
    gm_u64 at = gm_vector_attention_at(s, s->heads, batch, head, rows.first);
    float sums[GM_VECTOR_ROWS];

    gm_vector_attention_strip(
        s, strip, q + at, q_row,
        k_panels + gm_vector_attention_panels(s, batch * s->kv_heads + kv_head), begin, keys);
    for (gm_u32 i = 0; i < GM_VECTOR_ROWS; i++) {
        GM_GLOBAL float *line = strip + i * s->strip;
        gm_u64 seen = s->causal ? rows.first + i + 1 : s->t_count;
        gm_u64 first = gm_vector_attention_first_key(s, batch, rows.first + i);
        float most = gm_vector_row_scale_max(line + first, seen - first, s->scale);
        /* These become +0, or NaN in a row whose own weights are all NaN. */
        gm_vector_attention_fill(line, begin, first, gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN));
        sums[i] = gm_vector_row_exp_sum(line, begin, seen, gm_vector_attention_whole(keys), most);
        if (i >= rows.row_first) {
            m[plane * s->t_count + rows.first + i] = gm_f32_canonical(most);
            l[plane * s->t_count + rows.first + i] = gm_f32_canonical(sums[i]);
        }
    }
    v += gm_vector_attention_at(s, s->kv_heads, batch, kv_head, 0);
    for (gm_u64 block = 0; block < s->head_dim; block += GM_VECTOR_COLUMNS) {
        gm_u64 d = gm_vector_attention_block(s, block);
        gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
        gm_vector_attention_product(s, total, strip, v + d, s->kv_heads * s->head_dim, begin, keys,
                                    rows, 0);
        for (gm_u32 i = rows.row_first; i < GM_VECTOR_ROWS; i++) {
            for (int c = 0; c < GM_VECTOR_COUNT; c++)
                GM_VEC_STORE(gm_vec_canonical(GM_VEC_DIV(total[i][c], GM_VEC_ALL(sums[i]))),
                             o + at + i * q_row + d + (gm_u64)(c * GM_VECTOR_WIDTH));
        }
    }
}

/* `work` pairs (plane, tile), a plane's long tiles first, shared out evenly. Group: (share). */
GM_VECTOR_KERNEL void gm_k_vector_attention(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k_panels, GM_GLOBAL const float *v,
    GM_GLOBAL float *o, GM_GLOBAL float *m, GM_GLOBAL float *l, GM_GLOBAL float *strips,
    gm_u64 strip, gm_u64 work, GM_VECTOR_ATTENTION_PARAMS GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    struct gm_vector_attention s = {GM_VECTOR_ATTENTION_GIVEN};
    gm_u64 tiles = gm_vector_attention_tiles(&s);
    gm_u64 per_item = (work + get_num_groups(0) - 1) / get_num_groups(0);
    gm_u64 first = GM_GROUP(0) * per_item;
    gm_u64 last = first + per_item < work ? first + per_item : work;
    strips += GM_GROUP(0) * GM_VECTOR_ROWS * strip;
    for (gm_u64 w = first; w < last; w++)
        gm_vector_attention_queries(&s, w / tiles, tiles - 1 - w % tiles, q, k_panels, v, o, m, l,
                                    strips);
}

#endif
