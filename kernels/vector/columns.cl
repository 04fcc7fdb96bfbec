/* Sums over columns by the dot rule: a block of columns per item, a chain in every lane. */
#ifndef GM_KERNELS_VECTOR_COLUMNS_CL
#define GM_KERNELS_VECTOR_COLUMNS_CL

#include "kernels/vector/vector.h"

#define GM_VECTOR_COLUMN_BLOCK (4 * GM_VECTOR_WIDTH) /* columns of an item */

/* As gm_k_sum_rows_segments. Group: (block of columns, segment). */
GM_VECTOR_KERNEL void gm_k_vector_sum_rows(GM_GLOBAL const float *x, GM_GLOBAL float *part,
                                           gm_u64 rows, gm_u64 n GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 column = GM_GROUP(0) * GM_VECTOR_COLUMN_BLOCK;
    gm_u64 end = n - column < GM_VECTOR_COLUMN_BLOCK ? n : column + GM_VECTOR_COLUMN_BLOCK;
    gm_u64 first = GM_GROUP(1) * GM_DOT_SEGMENT;
    gm_u64 last = rows - first < GM_DOT_SEGMENT ? rows : first + GM_DOT_SEGMENT;
    part += GM_GROUP(1) * n;
    if (end - column == GM_VECTOR_COLUMN_BLOCK) {
        gm_vec a = GM_VEC_ALL(0.0f), b = a, c = a, d = a;
        for (gm_u64 row = first; row < last; row++) {
            GM_GLOBAL const float *from = x + row * n + column;
            a += GM_VEC_LOAD(from);
            b += GM_VEC_LOAD(from + GM_VECTOR_WIDTH);
            c += GM_VEC_LOAD(from + 2 * GM_VECTOR_WIDTH);
            d += GM_VEC_LOAD(from + 3 * GM_VECTOR_WIDTH);
        }
        GM_VEC_STORE(a, part + column);
        GM_VEC_STORE(b, part + column + GM_VECTOR_WIDTH);
        GM_VEC_STORE(c, part + column + 2 * GM_VECTOR_WIDTH);
        GM_VEC_STORE(d, part + column + 3 * GM_VECTOR_WIDTH);
        return;
    }
    for (; column < end; column++) {
        float chain = 0.0f;
        for (gm_u64 row = first; row < last; row++)
            chain += x[row * n + column];
        part[column] = chain;
    }
}

/* One column of a norm's gradient by its weights. */
GM_FN void gm_vector_norm_grad_column(GM_GLOBAL const float *x, GM_GLOBAL const float *mean,
                                      GM_GLOBAL const float *rstd, GM_GLOBAL const float *dy,
                                      GM_GLOBAL float *part_w, GM_GLOBAL float *part_b,
                                      gm_u64 first, gm_u64 last, gm_u64 n)
{
    float chain_w = 0.0f, chain_b = 0.0f;
    for (gm_u64 row = first; row < last; row++) {
        float h = (x[row * n] - mean[row]) * rstd[row];
        chain_w = GM_FMA(dy[row * n], h, chain_w);
        chain_b += dy[row * n];
    }
    *part_w = chain_w;
    *part_b = chain_b;
}

/* As gm_k_layernorm_grad_w_segments. Group: (block of columns, segment). */
GM_VECTOR_KERNEL void gm_k_vector_layernorm_grad_w(GM_GLOBAL const float *x,
                                                   GM_GLOBAL const float *mean,
                                                   GM_GLOBAL const float *rstd,
                                                   GM_GLOBAL const float *dy,
                                                   GM_GLOBAL float *part_w, GM_GLOBAL float *part_b,
                                                   gm_u64 rows, gm_u64 n GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 column = GM_GROUP(0) * GM_VECTOR_COLUMN_BLOCK;
    gm_u64 end = n - column < GM_VECTOR_COLUMN_BLOCK ? n : column + GM_VECTOR_COLUMN_BLOCK;
    gm_u64 first = GM_GROUP(1) * GM_DOT_SEGMENT;
    gm_u64 last = rows - first < GM_DOT_SEGMENT ? rows : first + GM_DOT_SEGMENT;
    part_w += GM_GROUP(1) * n;
    part_b += GM_GROUP(1) * n;
    for (; column + 2 * GM_VECTOR_WIDTH <= end; column += 2 * GM_VECTOR_WIDTH) {
        gm_vec w0 = GM_VEC_ALL(0.0f), w1 = w0, b0 = w0, b1 = w0;
        for (gm_u64 row = first; row < last; row++) {
            gm_u64 at = row * n + column;
            gm_vec d0 = GM_VEC_LOAD(dy + at), d1 = GM_VEC_LOAD(dy + at + GM_VECTOR_WIDTH);
            gm_vec x0 = GM_VEC_LOAD(x + at), x1 = GM_VEC_LOAD(x + at + GM_VECTOR_WIDTH);
            w0 = fma(d0, (x0 - mean[row]) * rstd[row], w0);
            w1 = fma(d1, (x1 - mean[row]) * rstd[row], w1);
            b0 += d0;
            b1 += d1;
        }
        GM_VEC_STORE(w0, part_w + column);
        GM_VEC_STORE(w1, part_w + column + GM_VECTOR_WIDTH);
        GM_VEC_STORE(b0, part_b + column);
        GM_VEC_STORE(b1, part_b + column + GM_VECTOR_WIDTH);
    }
    for (; column < end; column++)
        gm_vector_norm_grad_column(x + column, mean, rstd, dy + column, part_w + column,
                                   part_b + column, first, last, n);
}

#endif
