/* The first passes of attention: every query's first key and its greatest score. */
#ifndef GM_KERNELS_GROUPS_ATTENTION_MAX_CL
#define GM_KERNELS_GROUPS_ATTENTION_MAX_CL

#include "kernels/groups/attention.h"

/* firsts (B, tiles) of struct gm_att_firsts from first (B, T). Group: (query tile, batch). */
GM_GROUP_KERNEL(64) void gm_k_attention_tile_firsts(
    GM_GLOBAL const gm_u32 *first, GM_GLOBAL gm_u32 *firsts, gm_u32 t_count GM_GROUP_PARAMS)
{
    GM_LOCAL gm_u32 keys[GM_ATT_TILE];
    gm_u32 tiles = (t_count + GM_ATT_TILE - 1) / GM_ATT_TILE;
    GM_GLOBAL struct gm_att_firsts *to =
        (GM_GLOBAL struct gm_att_firsts *)firsts + (GM_GROUP(1) * tiles + GM_GROUP(0));
    gm_u32 query = (gm_u32)GM_GROUP(0) * GM_ATT_TILE + GM_LOCAL_ID;
    query = query < t_count ? query : t_count - 1;
    gm_u32 key = first[GM_GROUP(1) * t_count + query];
    key = key < query ? key : query;
    keys[GM_LOCAL_ID] = key;
    to->key[GM_LOCAL_ID] = key;
    GM_BARRIER();
    if (GM_LOCAL_ID == 0) {
        gm_u32 least = key, most = key;
        for (gm_u32 i = 1; i < GM_ATT_TILE; i++) {
            least = keys[i] < least ? keys[i] : least;
            most = keys[i] > most ? keys[i] : most;
        }
        to->least = least;
        to->most = most;
    }
}

GM_FN void gm_att_max_tile(GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL float *m,
                           struct gm_att_shape shape, gm_u32 group, gm_u64 index,
                           GM_LOCAL_MEM float *stage, gm_u32 item_id)
{
    struct gm_att_item item = gm_att_item(item_id);
    struct gm_att_plane plane = gm_att_plane(&shape, index, shape.head_dim);
    gm_u32 query = gm_att_query(&shape, group);
    gm_u32 keys = gm_att_keys(&shape, query);
    struct gm_att_rows q_rows =
        gm_att_rows(q, &shape, plane.batch, shape.heads, plane.head, query);
    const float least = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN);
    float best[4];
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        best[i] = least;
    for (gm_u32 key = gm_att_first_key(&shape, plane.batch, query); key < keys;
         key += GM_ATT_TILE) {
        float s[4][8];
        struct gm_att_rows k_rows =
            gm_att_rows(k, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
        gm_att_scores(s, q_rows, k_rows, shape.head_dim, stage, item);
        GM_UNROLL
        for (gm_u32 n = 0; n < 32; n++)
            s[n % 4][n / 4] *= shape.scale;
        gm_att_hide(s, least, &shape, gm_att_pair(&shape, plane.batch, query, key), 0, item);
        GM_UNROLL
        for (gm_u32 n = 0; n < 32; n++)
            best[n % 4] = gm_att_max(best[n % 4], s[n % 4][n / 4]);
    }
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        stage[(item.row + i) * 8 + item.col / 4] = best[i];
    GM_BARRIER();
    if (item.item < q_rows.count) {
        float all = stage[item.item * 8];
        for (gm_u32 j = 1; j < 8; j++)
            all = gm_att_max(all, stage[item.item * 8 + j]);
        m[plane.plane * shape.t_count + query + item.item] = gm_f32_canonical(gm_f32_max_end(all));
    }
}

/* m (B, H, T). Group: (query tile from the last on, batch * heads + head). */
GM_GROUP_KERNEL(128) void gm_k_attention_tile_max(GM_GLOBAL const float *q,
                                                  GM_GLOBAL const float *k, GM_GLOBAL float *m,
                                                  GM_ATT_SHAPE_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float stage[GM_ATT_STAGE];
    struct gm_att_shape shape = {GM_ATT_SHAPE_GIVEN};
    gm_att_max_tile(q, k, m, shape, (gm_u32)GM_GROUP(0), GM_GROUP(1), stage, GM_LOCAL_ID);
}

#endif
