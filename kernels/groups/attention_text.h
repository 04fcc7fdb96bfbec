/* Attention over GM_ATT_OUT4 * 32 dimensions of a head at a time: the text that attention_64.cl and
   attention_128.cl make their kernels of. It has no include guard; each of them gives first

       GM_ATT_NAME(word)   makes names of this size
       GM_ATT_OUT4         an item has 4 rows by 4 * OUT4 dimensions of an output

   Scores take all dimensions of a head; a head with more dimensions than the output tile is done by
   several groups, each of which computes the scores anew. */

#define GM_ATT_OUT       (32 * GM_ATT_OUT4)
#define GM_ATT_OUT_PITCH (GM_ATT_OUT + 4)

/* out[row][dimension] += weights[k][row] * z[k][dimension], k upwards. If `cut`, terms with
   hidden weights are not added, whatever z is. */
GM_FN void GM_ATT_NAME(accumulate)(float out[4][4 * GM_ATT_OUT4], struct gm_att_rows z,
                                   gm_u32 first_dim, gm_u32 head_dim, gm_u32 cut,
                                   GM_LOCAL_MEM const float *weights, GM_LOCAL_MEM float *stage,
                                   struct gm_att_item item)
{
    struct gm_tile_operand operand;
    struct gm_tile_source from[GM_ATT_OUT4];
    gm_f4 next[GM_ATT_OUT4];
    operand.at = z.at + first_dim;
    operand.ld = z.step;
    operand.along_k = 0;
    operand.vector = 1;
    GM_UNROLL
    for (gm_u32 f = 0; f < GM_ATT_OUT4; f++) {
        from[f] = gm_tile_source(&operand, item.item, GM_ATT_ITEMS, f, 0, head_dim - first_dim,
                                 GM_ATT_OUT, GM_ATT_STEP, GM_ATT_OUT_PITCH);
        next[f] = gm_tile_fetch(&from[f], 0, 1, z.count);
    }
    for (gm_u32 first = 0; first < z.count; first += GM_ATT_STEP) {
        gm_u32 left = z.count - first;
        left = left > GM_ATT_STEP ? left - GM_ATT_STEP : 0;
        GM_BARRIER();
        GM_UNROLL
        for (gm_u32 f = 0; f < GM_ATT_OUT4; f++)
            gm_tile_store(stage + from[f].to, next[f], 0, GM_ATT_OUT_PITCH);
        GM_BARRIER();
        GM_UNROLL
        for (gm_u32 f = 0; f < GM_ATT_OUT4; f++)
            next[f] = gm_tile_fetch(&from[f], 0, 1, left);
        if (!cut) {
            GM_UNROLL
            for (gm_u32 k = 0; k < GM_ATT_STEP; k++) {
                float a[4], b[4 * GM_ATT_OUT4];
                gm_tile_four(a, *(GM_LOCAL_MEM const gm_f4 *)(weights + (first + k) * GM_ATT_PITCH +
                                                              item.row));
                GM_UNROLL
                for (gm_u32 g = 0; g < GM_ATT_OUT4; g++)
                    gm_tile_four(b + 4 * g,
                                 *(GM_LOCAL_MEM const gm_f4 *)(stage + k * GM_ATT_OUT_PITCH +
                                                               item.col + 32 * g));
                GM_UNROLL
                for (gm_u32 i = 0; i < 4; i++) {
                    GM_UNROLL
                    for (gm_u32 d = 0; d < 4 * GM_ATT_OUT4; d++)
                        out[i][d] = GM_FMA(a[i], b[d], out[i][d]);
                }
            }
        } else {
            for (gm_u32 k = 0; k < GM_ATT_STEP; k++) {
                float a[4], b[4 * GM_ATT_OUT4];
                gm_tile_four(a, *(GM_LOCAL_MEM const gm_f4 *)(weights + (first + k) * GM_ATT_PITCH +
                                                              item.row));
                GM_UNROLL
                for (gm_u32 g = 0; g < GM_ATT_OUT4; g++)
                    gm_tile_four(b + 4 * g,
                                 *(GM_LOCAL_MEM const gm_f4 *)(stage + k * GM_ATT_OUT_PITCH +
                                                               item.col + 32 * g));
                GM_UNROLL
                for (gm_u32 i = 0; i < 4; i++) {
                    gm_u32 takes = gm_f32_bits(a[i]) != gm_f32_bits(GM_ATT_HIDDEN);
                    GM_UNROLL
                    for (gm_u32 d = 0; d < 4 * GM_ATT_OUT4; d++)
                        out[i][d] = takes ? GM_FMA(a[i], b[d], out[i][d]) : out[i][d];
                }
            }
        }
    }
}

/* The end of a segment of 1024 along T: y = (first ? +0 : y) + out, divided by `divisor` after the
   last; out begins anew. y: rows of one head. */
GM_FN void GM_ATT_NAME(close)(float out[4][4 * GM_ATT_OUT4], GM_GLOBAL float *y, gm_u64 step,
                              gm_u32 count, gm_u32 first_dim, gm_u32 head_dim, gm_u32 first,
                              gm_u32 divide, const float *divisor, struct gm_att_item item)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        GM_UNROLL
        for (gm_u32 g = 0; g < GM_ATT_OUT4; g++) {
            gm_u32 dim = first_dim + item.col + 32 * g;
            if (item.row + i < count && dim < head_dim) {
                GM_GLOBAL gm_f4 *at = (GM_GLOBAL gm_f4 *)(y + (item.row + i) * step + dim);
                float total[4];
                gm_tile_four(total, GM_F4(0.0f, 0.0f, 0.0f, 0.0f));
                if (!first)
                    gm_tile_four(total, *at);
                GM_UNROLL
                for (gm_u32 d = 0; d < 4; d++) {
                    total[d] += out[i][4 * g + d];
                    if (divide)
                        total[d] = GM_DIV(total[d], divisor[i]);
                    total[d] = gm_f32_canonical(total[d]);
                }
                *at = GM_F4(total[0], total[1], total[2], total[3]);
            }
            out[i][4 * g] = out[i][4 * g + 1] = out[i][4 * g + 2] = out[i][4 * g + 3] = 0.0f;
        }
    }
}

GM_FN void GM_ATT_NAME(clear)(float out[4][4 * GM_ATT_OUT4])
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        GM_UNROLL
        for (gm_u32 d = 0; d < 4 * GM_ATT_OUT4; d++)
            out[i][d] = 0.0f;
    }
}

/* o and l from m. Group: (query tile from the last on, plane * chunks + chunk). `part` has room for
   the Sum rule's blocks of every row where there is more than one. */
GM_FN void GM_ATT_NAME(forward)(GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                GM_GLOBAL const float *v, GM_GLOBAL const float *m,
                                GM_GLOBAL float *l, GM_GLOBAL float *o, GM_GLOBAL float *part,
                                struct gm_att_shape shape, gm_u32 group, gm_u64 plane_chunk,
                                GM_LOCAL_MEM float *weights, gm_u32 item_id)
{
    GM_LOCAL_MEM float *stage = weights + GM_ATT_WEIGHTS;
    struct gm_att_item item = gm_att_item(item_id);
    struct gm_att_plane plane = gm_att_plane(&shape, plane_chunk, GM_ATT_OUT);
    gm_u32 query = gm_att_query(&shape, group);
    gm_u32 keys = gm_att_keys(&shape, query);
    gm_u32 blocks = (shape.t_count + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK;
    struct gm_att_rows q_rows = gm_att_rows(q, &shape, plane.batch, shape.heads, plane.head, query);
    gm_u64 stat = plane.plane * shape.t_count + query;
    GM_GLOBAL float *y = o + (q_rows.at - q);

    float best[4], lane[4][4], out[4][4 * GM_ATT_OUT4], sum[4];
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        best[i] = item.row + i < q_rows.count ? m[stat + item.row + i] : 0.0f;
        lane[i][0] = lane[i][1] = lane[i][2] = lane[i][3] = 0.0f;
    }
    GM_ATT_NAME(clear)(out);
    /* Blocks of the Sum rule, of 64 tiles each. No barrier stands under a condition: compilers for
       CPUs would write down all that follows it twice. */
    float total = 0.0f;
    GM_GLOBAL float *row_part = part + (plane_chunk * shape.t_count + query + item.item) * blocks;
    for (gm_u32 block = 0; block < keys; block += GM_SUM_BLOCK) {
        /* Read anew at each use: kept in a register, it would cost a third of the occupancy. */
        gm_u32 begin = gm_att_first_key(&shape, plane.batch, query);
        gm_u32 last = keys - block < GM_SUM_BLOCK ? keys : block + GM_SUM_BLOCK;
        for (gm_u32 key = block > begin ? block : begin; key < last; key += GM_ATT_TILE) {
            float e[4][8];
            struct gm_att_rows k_rows =
                gm_att_rows(k, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
            struct gm_att_rows v_rows =
                gm_att_rows(v, &shape, plane.batch, shape.kv_heads, plane.kv_head, key);
            if (key % GM_DOT_SEGMENT == 0 && key > gm_att_first_key(&shape, plane.batch, query))
                GM_ATT_NAME(close)
            (out, y, q_rows.step, q_rows.count, plane.first_dim, shape.head_dim,
             gm_att_one_segment(gm_att_first_key(&shape, plane.batch, query), key - 1), 0, best,
             item);
            gm_att_scores(e, q_rows, k_rows, shape.head_dim, stage, item);
            struct gm_att_pair pair = gm_att_pair(&shape, plane.batch, query, key);
            GM_UNROLL
            for (gm_u32 n = 0; n < 32; n++)
                e[n % 4][n / 4] = gm_f32_exp(e[n % 4][n / 4] * shape.scale - best[n % 4]);
            gm_att_hide(e, GM_ATT_HIDDEN, &shape, pair, 0, item);
            GM_UNROLL
            for (gm_u32 n = 0; n < 32; n++)
                lane[n % 4][n / 4 % 4] += e[n % 4][n / 4];
            gm_att_put(e, weights, item);
            GM_ATT_NAME(accumulate)
            (out, v_rows, plane.first_dim, shape.head_dim, pair.cut, weights, stage, item);
        }
        total = gm_att_lanes_close(lane, weights, item);
        if (blocks > 1 && item.item < q_rows.count)
            row_part[block / GM_SUM_BLOCK] = total;
    }
    if (item.item < q_rows.count) {
        if (keys > GM_SUM_BLOCK)
            total = gm_att_blocks_close(row_part, keys);
        weights[item.item] = total;
        if (plane.first_dim == 0)
            l[stat + item.item] = gm_f32_canonical(total);
    }
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        sum[i] = weights[item.row + i];
    GM_ATT_NAME(close)
    (out, y, q_rows.step, q_rows.count, plane.first_dim, shape.head_dim,
     gm_att_one_segment(gm_att_first_key(&shape, plane.batch, query), keys - 1), 1, sum, item);
}
