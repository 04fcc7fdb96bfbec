/* The gradients of attention: more of the text that attention_text.h begins. */

/* dq. Group: (query tile from the last on, plane * chunks + chunk). `dots` (B, H, T) is D. */
GM_FN void GM_ATT_NAME(grad_q)(GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                               GM_GLOBAL const float *v, GM_GLOBAL const float *m,
                               GM_GLOBAL const float *l, GM_GLOBAL const float *d_o,
                               GM_GLOBAL const float *dots, GM_GLOBAL float *dq,
                               struct gm_att_shape shape, gm_u32 group, gm_u64 plane_chunk,
                               GM_LOCAL_MEM float *weights, gm_u32 item_id)
{
    GM_LOCAL_MEM float *stage = weights + GM_ATT_WEIGHTS;
    struct gm_att_item item = gm_att_item(item_id);
    struct gm_att_plane plane = gm_att_plane(&shape, plane_chunk, GM_ATT_OUT);
    gm_u32 query = gm_att_query(&shape, group);
    gm_u32 begin = gm_att_first_key(&shape, plane.batch, query);
    gm_u32 keys = gm_att_keys(&shape, query);
    struct gm_att_rows q_rows = gm_att_rows(q, &shape, plane.batch, shape.heads, plane.head, query);
    struct gm_att_rows o_rows =
        gm_att_rows(d_o, &shape, plane.batch, shape.heads, plane.head, query);
    GM_GLOBAL float *y = dq + (q_rows.at - q);

    float best[4], sum[4], dot[4], out[4][4 * GM_ATT_OUT4];
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        gm_u32 row = item.row + i < q_rows.count ? item.row + i : 0;
        gm_u64 stat = plane.plane * shape.t_count + query + row;
        best[i] = m[stat];
        sum[i] = l[stat];
        dot[i] = dots[stat];
    }
    GM_ATT_NAME(clear)(out);
    for (gm_u32 key = begin; key < keys; key += GM_ATT_TILE) {
        float p[4][8], ds[4][8];
        struct gm_att_rows k_rows =
            gm_att_rows(k, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
        struct gm_att_rows v_rows =
            gm_att_rows(v, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
        if (key > begin && key % GM_DOT_SEGMENT == 0)
            GM_ATT_NAME(close)
        (out, y, q_rows.step, q_rows.count, plane.first_dim, shape.head_dim,
         gm_att_one_segment(begin, key - 1), 0, best, item);
        gm_att_scores(p, q_rows, k_rows, shape.head_dim, stage, item);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++) {
            GM_UNROLL
            for (gm_u32 j = 0; j < 8; j++)
                p[i][j] = GM_DIV(gm_f32_exp(p[i][j] * shape.scale - best[i]), sum[i]);
        }
        gm_att_put(p, weights, item); /* all have passed a barrier since they read the last ones */
        gm_att_scores(ds, o_rows, v_rows, shape.head_dim, stage, item);
        gm_att_get(p, weights, item);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++) {
            GM_UNROLL
            for (gm_u32 j = 0; j < 8; j++)
                ds[i][j] = p[i][j] * (ds[i][j] - dot[i]) * shape.scale;
        }
        struct gm_att_pair pair = gm_att_pair(&shape, plane.batch, query, key);
        gm_att_hide(ds, GM_ATT_HIDDEN, &shape, pair, 0, item);
        gm_att_put(ds, weights, item);
        GM_ATT_NAME(accumulate)
        (out, k_rows, plane.first_dim, shape.head_dim, pair.cut, weights, stage, item);
    }
    GM_ATT_NAME(close)
    (out, y, q_rows.step, q_rows.count, plane.first_dim, shape.head_dim,
     gm_att_one_segment(begin, keys - 1), 0, best, item);
}

/* dk and dv of every query head by itself, (B, T, heads * head_dim). Group: (key tile, plane *
   chunks + chunk). Rows are keys, columns queries. */
GM_FN void GM_ATT_NAME(grad_kv)(GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                GM_GLOBAL const float *v, GM_GLOBAL const float *m,
                                GM_GLOBAL const float *l, GM_GLOBAL const float *d_o,
                                GM_GLOBAL const float *dots, GM_GLOBAL float *dk,
                                GM_GLOBAL float *dv, struct gm_att_shape shape, gm_u32 group,
                                gm_u64 plane_chunk, GM_LOCAL_MEM float *weights, gm_u32 item_id)
{
    GM_LOCAL_MEM float *stage = weights + GM_ATT_WEIGHTS;
    struct gm_att_item item = gm_att_item(item_id);
    struct gm_att_plane plane = gm_att_plane(&shape, plane_chunk, GM_ATT_OUT);
    gm_u32 key = group * GM_ATT_TILE;
    struct gm_att_rows k_rows =
        gm_att_rows(k, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
    struct gm_att_rows v_rows =
        gm_att_rows(v, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
    struct gm_att_rows y_rows = gm_att_rows(q, &shape, plane.batch, shape.heads, plane.head, key);
    gm_u64 y_at = y_rows.at - q;
    gm_u32 start = shape.causal ? key : 0;
    gm_u32 end = gm_att_queries_end(&shape, plane.batch, key);

    float out_k[4][4 * GM_ATT_OUT4], out_v[4][4 * GM_ATT_OUT4], unused[4];
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        unused[i] = 1.0f;
    GM_ATT_NAME(clear)(out_k);
    GM_ATT_NAME(clear)(out_v);
    for (gm_u32 query = start; query < end; query += GM_ATT_TILE) {
        float p[4][8], ds[4][8];
        struct gm_att_rows q_rows =
            gm_att_rows(q, &shape, plane.batch, shape.heads, plane.head, query);
        struct gm_att_rows o_rows =
            gm_att_rows(d_o, &shape, plane.batch, shape.heads, plane.head, query);
        gm_u64 stat = plane.plane * shape.t_count + query;
        if (query > start && query % GM_DOT_SEGMENT == 0) {
            gm_u32 first = gm_att_one_segment(start, query - 1);
            GM_ATT_NAME(close)
            (out_k, dk + y_at, y_rows.step, y_rows.count, plane.first_dim, shape.head_dim, first, 0,
             unused, item);
            GM_ATT_NAME(close)
            (out_v, dv + y_at, y_rows.step, y_rows.count, plane.first_dim, shape.head_dim, first, 0,
             unused, item);
        }
        gm_att_scores(p, k_rows, q_rows, shape.head_dim, stage, item);
        struct gm_att_pair pair = gm_att_pair(&shape, plane.batch, query, key);
        gm_att_column_p(p, m + stat, l + stat, q_rows.count, shape.scale, item);
        gm_att_hide(p, GM_ATT_HIDDEN, &shape, pair, 1, item);
        gm_att_put(p, weights, item);
        GM_ATT_NAME(accumulate)
        (out_v, o_rows, plane.first_dim, shape.head_dim, pair.cut, weights, stage, item);
        gm_att_scores(ds, v_rows, o_rows, shape.head_dim, stage, item);
        gm_att_get(p, weights, item);
        gm_att_column_ds(ds, p, dots + stat, q_rows.count, shape.scale, item);
        gm_att_hide(ds, GM_ATT_HIDDEN, &shape, pair, 1, item);
        gm_att_put(ds, weights, item);
        GM_ATT_NAME(accumulate)
        (out_k, q_rows, plane.first_dim, shape.head_dim, pair.cut, weights, stage, item);
    }
    gm_u32 first = gm_att_one_segment(start, end - 1);
    GM_ATT_NAME(close)
    (out_k, dk + y_at, y_rows.step, y_rows.count, plane.first_dim, shape.head_dim, first, 0, unused,
     item);
    GM_ATT_NAME(close)
    (out_v, dv + y_at, y_rows.step, y_rows.count, plane.first_dim, shape.head_dim, first, 0, unused,
     item);
}
