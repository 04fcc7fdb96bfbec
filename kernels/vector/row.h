/* Rows of floats taken vector by vector. The 32 lanes of the Sum rule are whole vectors. */
#ifndef GM_KERNELS_VECTOR_ROW_H
#define GM_KERNELS_VECTOR_ROW_H

#include "kernels/num/sum.h"
#include "kernels/vector/exp.h"
#include "kernels/vector/vector.h"

#define GM_VECTOR_LANES ((int)GM_SUM_LANES / GM_VECTOR_WIDTH) /* vectors that hold all lanes */

/* The lanes of an open block. */
struct gm_vector_sum {
    gm_vec lane[GM_VECTOR_LANES];
};

GM_FN void gm_vector_sum_begin(struct gm_vector_sum *sum)
{
    GM_UNROLL
    for (int v = 0; v < GM_VECTOR_LANES; v++)
        sum->lane[v] = GM_VEC_ALL(0.0f);
}

GM_FN float gm_vector_sum_end(const struct gm_vector_sum *sum)
{
    float lane[GM_SUM_LANES];
    GM_UNROLL
    for (int v = 0; v < GM_VECTOR_LANES; v++)
        GM_VEC_STORE(sum->lane[v], lane + v * GM_VECTOR_WIDTH);
    return gm_sum_combine(lane);
}

/* Adds up block results as they come: a lone one is the sum itself; up to 4096 of them, which are
   one block of the next level. */
struct gm_vector_blocks {
    float lane[GM_SUM_LANES];
    float lone;
    gm_u32 count;
};

GM_FN void gm_vector_blocks_begin(struct gm_vector_blocks *blocks)
{
    for (gm_u32 l = 0; l < GM_SUM_LANES; l++)
        blocks->lane[l] = 0.0f;
    blocks->lone = 0.0f;
    blocks->count = 0;
}

GM_FN void gm_vector_blocks_add(struct gm_vector_blocks *blocks, float x)
{
    blocks->lone = x;
    blocks->lane[blocks->count % GM_SUM_LANES] += x;
    blocks->count++;
}

GM_FN float gm_vector_blocks_end(struct gm_vector_blocks *blocks)
{
    return blocks->count <= 1 ? blocks->lone : gm_sum_combine(blocks->lane);
}

/* Below: rows of `count` > 0 floats with room for whole blocks of 32. */

/* The maximum; each is multiplied by scale first, in place. */
GM_FN float gm_vector_row_scale_max(GM_GLOBAL float *x, gm_u64 count, float scale)
{
    gm_vec least = GM_VEC_ALL(gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN));
    gm_vec best = least;
    for (gm_u64 i = 0; i < count; i += GM_VECTOR_WIDTH) {
        gm_vec s = GM_VEC_LOAD(x + i) * scale;
        GM_VEC_STORE(s, x + i);
        best = gm_vec_max(best, gm_vec_first(count - i, s, least));
    }
    float lane[GM_VECTOR_WIDTH];
    GM_VEC_STORE(best, lane);
    for (gm_u32 l = 1; l < GM_VECTOR_WIDTH; l++)
        lane[0] = gm_f32_max(lane[0], lane[l]);
    return gm_f32_max_end(lane[0]);
}

/* x = exp(x - most) from `begin` on and the sum of that; +0 from `count` up to `end`. Both `begin`
   and `end` are multiples of 32. */
GM_FN float gm_vector_row_exp_sum(GM_GLOBAL float *x, gm_u64 begin, gm_u64 count, gm_u64 end,
                                  float most)
{
    struct gm_vector_blocks blocks;
    gm_vector_blocks_begin(&blocks);
    for (gm_u64 first = 0; first < count; first += GM_SUM_BLOCK) {
        gm_u64 last = end - first < GM_SUM_BLOCK ? end : first + GM_SUM_BLOCK;
        struct gm_vector_sum sum;
        gm_vector_sum_begin(&sum);
        for (gm_u64 i = first > begin ? first : begin; i < last; i += GM_SUM_LANES) {
            GM_UNROLL
            for (int v = 0; v < GM_VECTOR_LANES; v++) {
                gm_u64 at = i + (gm_u64)(v * GM_VECTOR_WIDTH);
                gm_u64 left = count > at ? count - at : 0;
                gm_vec e = gm_vec_exp(GM_VEC_LOAD(x + at) - most);
                sum.lane[v] = gm_vec_first(left, sum.lane[v] + e, sum.lane[v]);
                GM_VEC_STORE(gm_vec_first(left, e, GM_VEC_ALL(0.0f)), x + at);
            }
        }
        gm_vector_blocks_add(&blocks, gm_vector_sum_end(&sum));
    }
    /* Where the row ends with a block and `end` is beyond it. */
    for (gm_u64 i = (count + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK * GM_SUM_BLOCK; i < end; i++)
        x[i] = 0.0f;
    return gm_vector_blocks_end(&blocks);
}

#endif
