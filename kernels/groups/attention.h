/* What the attention group kernels share. Nothing of size T x T is stored: 64 queries meet 64 keys
   at a time, their scores stand in registers, what is multiplied further in local memory.

   A group is 128 items, 4 warps of 4 by 8 items. Of a tile of 64 rows by 64 columns, item (row,
   col) has rows row .. row + 3 and columns col .. col + 3 and col + 32 .. col + 35. In the forward
   direction columns are keys, so its columns belong to 4 lanes of the Sum rule, which stay in
   registers. Tiles begin at multiples of 64 along T. Those beyond the reach of the mask are
   skipped; in those that it cuts through, a hidden weight is -0 and no other is. */
#ifndef GM_KERNELS_GROUPS_ATTENTION_H
#define GM_KERNELS_GROUPS_ATTENTION_H

#include "kernels/groups/tile.h"
#include "kernels/num/exp.h"
#include "kernels/num/sum.h"

#define GM_ATT_ITEMS   128u
#define GM_ATT_TILE    64u
#define GM_ATT_PITCH   68u /* floats from one k to the next in a tile in local memory */
#define GM_ATT_STEP    16u /* dimensions, or keys, that are in local memory at a time */
#define GM_ATT_HIDDEN  gm_bits_f32(GM_F32_SIGN)
#define GM_ATT_WEIGHTS (GM_ATT_TILE * GM_ATT_PITCH)
#define GM_ATT_STAGE   (2 * GM_ATT_STEP * GM_ATT_PITCH)
#define GM_ATT_LOCAL   (GM_ATT_WEIGHTS + GM_ATT_STAGE) /* 26 KB: every OpenCL device has 32 */

/* The operand `first` for one tile of queries, as attention_tile_firsts leaves it. */
struct gm_att_firsts {
    gm_u32 key[GM_ATT_TILE]; /* min(first[i], i) */
    gm_u32 least, most;      /* of those */
};

struct gm_att_shape {
    gm_u32 t_count, heads, kv_heads;
    gm_u32 head_dim; /* a multiple of 4 */
    gm_u32 causal;
    float scale;
    gm_u32 has_first;               /* else `firsts` is not read */
    GM_GLOBAL const gm_u32 *firsts; /* (B, tiles) of struct gm_att_firsts */
};

/* The parameters that every kernel ends with, and a gm_att_shape of them. */
#define GM_ATT_SHAPE_PARAMS                                                                        \
    gm_u32 t_count, gm_u32 heads, gm_u32 kv_heads, gm_u32 head_dim, gm_u32 causal, float scale,    \
        gm_u32 has_first, GM_GLOBAL const gm_u32 *firsts
#define GM_ATT_SHAPE_GIVEN t_count, heads, kv_heads, head_dim, causal, scale, has_first, firsts

/* 64 rows (or less) of one head of a tensor (B, T, heads * head_dim). */
struct gm_att_rows {
    GM_GLOBAL const float *at;
    gm_u64 step; /* from a row to the next */
    gm_u32 count;
};

/* One head of one sample, and the dimensions of it that a group makes. */
struct gm_att_plane {
    gm_u64 plane; /* batch * heads + head */
    gm_u32 batch;
    gm_u32 head, kv_head;
    gm_u32 first_dim;
};

/* `index` is plane * chunks + chunk, a chunk being `dims` dimensions. */
GM_FN struct gm_att_plane gm_att_plane(const struct gm_att_shape *shape, gm_u64 index, gm_u32 dims)
{
    gm_u32 chunks = (shape->head_dim + dims - 1) / dims;
    struct gm_att_plane p;
    p.plane = index / chunks;
    p.batch = (gm_u32)(p.plane / shape->heads);
    p.head = (gm_u32)(p.plane % shape->heads);
    p.kv_head = p.head / (shape->heads / shape->kv_heads);
    p.first_dim = (gm_u32)(index % chunks) * dims;
    return p;
}

/* The first query of group `group`: the last ones, which see most keys, begin. */
GM_FN gm_u32 gm_att_query(const struct gm_att_shape *shape, gm_u32 group)
{
    gm_u32 tiles = (shape->t_count + GM_ATT_TILE - 1) / GM_ATT_TILE;
    return (tiles - 1 - group) * GM_ATT_TILE;
}

/* How many keys a tile of queries from `query` on meets. */
GM_FN gm_u32 gm_att_keys(const struct gm_att_shape *shape, gm_u32 query)
{
    gm_u32 keys = shape->causal ? query + GM_ATT_TILE : shape->t_count;
    return keys < shape->t_count ? keys : shape->t_count;
}

GM_FN GM_GLOBAL const struct gm_att_firsts *gm_att_firsts(const struct gm_att_shape *shape,
                                                          gm_u32 batch, gm_u32 query)
{
    gm_u32 tiles = (shape->t_count + GM_ATT_TILE - 1) / GM_ATT_TILE;
    return (GM_GLOBAL const struct gm_att_firsts *)shape->firsts +
           (batch * tiles + query / GM_ATT_TILE);
}

/* The first tile of keys that a tile of queries meets. It meets all from there to its own. */
GM_FN gm_u32 gm_att_first_key(const struct gm_att_shape *shape, gm_u32 batch, gm_u32 query)
{
    return shape->has_first ? gm_att_firsts(shape, batch, query)->least / GM_ATT_TILE * GM_ATT_TILE
                            : 0;
}

/* The tiles of queries from here on do not meet a tile of keys. */
GM_FN gm_u32 gm_att_queries_end(const struct gm_att_shape *shape, gm_u32 batch, gm_u32 key)
{
    gm_u32 query = gm_att_query(shape, 0);
    while (gm_att_first_key(shape, batch, query) > key)
        query -= GM_ATT_TILE;
    return query + GM_ATT_TILE;
}

/* A tile of queries and a tile of keys. */
struct gm_att_pair {
    gm_u32 batch, query, key;
    gm_u32 cut; /* the mask hides some of their terms */
};

GM_FN struct gm_att_pair gm_att_pair(const struct gm_att_shape *shape, gm_u32 batch, gm_u32 query,
                                     gm_u32 key)
{
    struct gm_att_pair pair = {batch, query, key, shape->causal && key == query};
    if (shape->has_first && key < gm_att_firsts(shape, batch, query)->most)
        pair.cut = 1;
    return pair;
}

GM_FN gm_u32 gm_att_one_segment(gm_u32 a, gm_u32 b)
{
    return a / GM_DOT_SEGMENT == b / GM_DOT_SEGMENT;
}

/* Where an item stands in a tile. */
struct gm_att_item {
    gm_u32 item, row, col;
};

GM_FN struct gm_att_item gm_att_item(gm_u32 item)
{
    struct gm_att_item i;
    i.item = item;
    i.row = item / 32 * 16 + gm_tile_lane_row(item % 32) * 4;
    i.col = gm_tile_lane_col(item % 32) * 4;
    return i;
}

/* Column `j` of an item's eight. */
GM_FN gm_u32 gm_att_col(struct gm_att_item item, gm_u32 j)
{
    return item.col + j % 4 + j / 4 * 32;
}

/* Rows first, ... of head `head` of `heads` in sample `batch`. */
GM_FN struct gm_att_rows gm_att_rows(GM_GLOBAL const float *x, const struct gm_att_shape *shape,
                                     gm_u64 batch, gm_u32 heads, gm_u32 head, gm_u32 first)
{
    struct gm_att_rows rows;
    rows.step = (gm_u64)heads * shape->head_dim;
    rows.at = x + ((batch * shape->t_count + first) * rows.step + (gm_u64)head * shape->head_dim);
    rows.count = shape->t_count - first < GM_ATT_TILE ? shape->t_count - first : GM_ATT_TILE;
    return rows;
}

/* score = x . y over the head's dimensions (at most 1024: one segment), but for the sign of a zero,
   which nothing that follows keeps: m is a maximum + (+0), exp takes both zeros to 1, and a product
   with either leaves a chain that is not zero as it is. */
GM_FN void gm_att_scores(float score[4][8], struct gm_att_rows x, struct gm_att_rows y,
                         gm_u32 head_dim, GM_LOCAL_MEM float *stage, struct gm_att_item item)
{
    GM_LOCAL_MEM float *x_tile = stage;
    GM_LOCAL_MEM float *y_tile = stage + GM_ATT_STEP * GM_ATT_PITCH;
    struct gm_tile_operand left, right;
    struct gm_tile_source x_from[2], y_from[2];
    gm_f4 x_next[2], y_next[2];
    left.at = x.at;
    left.ld = x.step;
    right.at = y.at;
    right.ld = y.step;
    left.along_k = right.along_k = 1;
    left.vector = right.vector = 1;
    GM_UNROLL
    for (gm_u32 f = 0; f < 2; f++) {
        x_from[f] = gm_tile_source(&left, item.item, GM_ATT_ITEMS, f, 0, x.count, GM_ATT_TILE,
                                   GM_ATT_STEP, GM_ATT_PITCH);
        y_from[f] = gm_tile_source(&right, item.item, GM_ATT_ITEMS, f, 0, y.count, GM_ATT_TILE,
                                   GM_ATT_STEP, GM_ATT_PITCH);
        x_next[f] = gm_tile_fetch(&x_from[f], 1, 1, head_dim);
        y_next[f] = gm_tile_fetch(&y_from[f], 1, 1, head_dim);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            score[i][j] = 0.0f;
    }
    gm_u32 dims = head_dim;
    while (dims > 0) {
        dims = dims > GM_ATT_STEP ? dims - GM_ATT_STEP : 0;
        GM_BARRIER();
        GM_UNROLL
        for (gm_u32 f = 0; f < 2; f++) {
            gm_tile_store(x_tile + x_from[f].to, x_next[f], 1, GM_ATT_PITCH);
            gm_tile_store(y_tile + y_from[f].to, y_next[f], 1, GM_ATT_PITCH);
        }
        GM_BARRIER();
        GM_UNROLL
        for (gm_u32 f = 0; f < 2; f++) {
            x_next[f] = gm_tile_fetch(&x_from[f], 1, 1, dims);
            y_next[f] = gm_tile_fetch(&y_from[f], 1, 1, dims);
        }
        GM_UNROLL
        for (gm_u32 k = 0; k < GM_ATT_STEP; k++) {
            float a[4], b[8];
            gm_tile_four(a, *(GM_LOCAL_MEM const gm_f4 *)(x_tile + k * GM_ATT_PITCH + item.row));
            gm_tile_four(b, *(GM_LOCAL_MEM const gm_f4 *)(y_tile + k * GM_ATT_PITCH + item.col));
            gm_tile_four(b + 4,
                         *(GM_LOCAL_MEM const gm_f4 *)(y_tile + k * GM_ATT_PITCH + item.col + 32));
            GM_UNROLL
            for (gm_u32 i = 0; i < 4; i++) {
                GM_UNROLL
                for (gm_u32 j = 0; j < 8; j++)
                    score[i][j] = GM_FMA(a[i], b[j], score[i][j]);
            }
        }
    }
}

/* Puts `hidden` where a query does not see a key, or either is beyond T; there, other zeros become
   +0, which changes no sum. Rows are queries, or keys if `turned`. */
GM_FN void gm_att_hide(float x[4][8], float hidden, const struct gm_att_shape *shape,
                       struct gm_att_pair pair, const gm_u32 turned, struct gm_att_item item)
{
    if (!pair.cut && (turned ? pair.query : pair.key) + GM_ATT_TILE <= shape->t_count)
        return;
    GM_UNROLL
    for (gm_u32 a = 0; a < 8; a++) {
        if (!turned && a >= 4)
            continue;
        gm_u32 at = turned ? gm_att_col(item, a) : item.row + a;
        gm_u32 query = pair.query + at;
        gm_u32 first = shape->has_first ? gm_att_firsts(shape, pair.batch, pair.query)->key[at] : 0;
        gm_u32 end = shape->causal ? query + 1 : shape->t_count;
        gm_u32 count = query < shape->t_count ? end - first : 0;
        GM_UNROLL
        for (gm_u32 b = 0; b < 8; b++) {
            if (turned && b >= 4)
                continue;
            gm_u32 key = pair.key + (turned ? item.row + b : gm_att_col(item, b));
            gm_u32 i = turned ? b : a, j = turned ? a : b;
            x[i][j] = key - first < count ? x[i][j] + 0.0f : hidden;
        }
    }
}

/* Hands an item's 4 by 8 weights over: weights[column][row]. */
GM_FN void gm_att_put(float weight[4][8], GM_LOCAL_MEM float *weights, struct gm_att_item item)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        *(GM_LOCAL_MEM gm_f4 *)(weights + gm_att_col(item, j) * GM_ATT_PITCH + item.row) =
            GM_F4(weight[0][j], weight[1][j], weight[2][j], weight[3][j]);
}

/* What the item itself put there: cheaper to ask for again than to keep in registers. */
GM_FN void gm_att_get(float weight[4][8], GM_LOCAL_MEM const float *weights,
                      struct gm_att_item item)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++) {
        gm_f4 v =
            *(GM_LOCAL_MEM const gm_f4 *)(weights + gm_att_col(item, j) * GM_ATT_PITCH + item.row);
        weight[0][j] = v.x;
        weight[1][j] = v.y;
        weight[2][j] = v.z;
        weight[3][j] = v.w;
    }
}

/* 32 lanes of the Sum rule, added up. */
GM_FN float gm_att_tree(float x[32])
{
    GM_UNROLL
    for (gm_u32 w = 16; w > 0; w /= 2) {
        GM_UNROLL
        for (gm_u32 l = 0; l < w; l++)
            x[l] += x[l + w];
    }
    return x[0];
}

/* The sums of 64 rows by 32 lanes, for item < 64 that of row `item`. The lanes are an item's 4 by
   4; they begin anew. `weights` is free before and after. */
GM_FN float gm_att_lanes_close(float lane[4][4], GM_LOCAL_MEM float *weights,
                               struct gm_att_item item)
{
    float x[32];
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++) {
        *(GM_LOCAL_MEM gm_f4 *)(weights + (item.col + j) * GM_ATT_PITCH + item.row) =
            GM_F4(lane[0][j], lane[1][j], lane[2][j], lane[3][j]);
        lane[0][j] = lane[1][j] = lane[2][j] = lane[3][j] = 0.0f;
    }
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 l = 0; l < 32; l++)
        x[l] = weights[l * GM_ATT_PITCH + item.item % GM_ATT_TILE];
    float sum = gm_att_tree(x);
    GM_BARRIER();
    return sum;
}

/* The sum over blocks of 4096 keys, 32 at most: they are lanes of the next level. */
GM_FN float gm_att_blocks_close(GM_GLOBAL const float *block, gm_u32 keys)
{
    float x[32];
    GM_UNROLL
    for (gm_u32 b = 0; b < 32; b++)
        x[b] = b * GM_SUM_BLOCK < keys ? block[b] : 0.0f;
    return gm_att_tree(x);
}

/* One step of a maximum, as gm_f32_max. */
GM_FN float gm_att_max(float best, float x)
{
    gm_u32 take = (gm_u32)(x > best) | (gm_u32)(x != x);
    return take ? x : best;
}

/* p from scores where rows are keys and columns `count` queries. */
GM_FN void gm_att_column_p(float p[4][8], GM_GLOBAL const float *m, GM_GLOBAL const float *l,
                           gm_u32 count, float scale, struct gm_att_item item)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++) {
        gm_u32 col = gm_att_col(item, j);
        float best = m[col < count ? col : 0];
        float sum = l[col < count ? col : 0];
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++)
            p[i][j] = GM_DIV(gm_f32_exp(p[i][j] * scale - best), sum);
    }
}

/* ds likewise, from dp in `ds`. */
GM_FN void gm_att_column_ds(float ds[4][8], float p[4][8], GM_GLOBAL const float *dots,
                            gm_u32 count, float scale, struct gm_att_item item)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++) {
        gm_u32 col = gm_att_col(item, j);
        float dot = dots[col < count ? col : 0];
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++)
            ds[i][j] = p[i][j] * (ds[i][j] - dot) * scale;
    }
}

#endif
