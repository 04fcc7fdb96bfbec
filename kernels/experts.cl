/* Kernels for mixtures of experts: routing each row to its experts, the matmuls with them, and the
   weighted sum of the results. Expert indices are in range, because the device checks them before a
   launch (backends/common/lower/lower.h). */
#ifndef GM_KERNELS_EXPERTS_CL
#define GM_KERNELS_EXPERTS_CL

#include "kernels/int8.cl"
#include "kernels/num/exp.h"
#include "kernels/num/products.h"

/* ---- routing ---- */

/* Returns a sort key for an expert's logit. NaN is the greatest, both zeros are equal, and the
   lower index wins a tie. The key's low 32 bits are the index's complement. */
GM_FN gm_u64 gm_route_sort_key(float logit, gm_u32 index)
{
    const gm_u32 bits = gm_f32_bits(gm_f32_canonical(logit + 0.0f));
    return (gm_u64)(bits >> 31 ? ~bits : bits | 0x80000000u) << 32 | ~index;
}

#define GM_ROUTE_FIRST (~(gm_u64)0) /* greater than every sort key */

/* Returns the greatest sort key below `last`, which identifies the next best expert. */
GM_FN gm_u64 gm_route_next_best(GM_GLOBAL const float *x, gm_u32 experts, gm_u64 last)
{
    gm_u64 best = 0;
    for (gm_u32 e = 0; e < experts; e++) {
        const gm_u64 key = gm_route_sort_key(x[e], e);
        best = key < last && key > best ? key : best;
    }
    return best;
}

GM_FN float gm_route_exp_sum(GM_GLOBAL const float *x, gm_u32 experts, float top)
{
    float sum = 0.0f;
    for (gm_u32 e = 0; e < experts; e++)
        sum += gm_f32_exp(x[e] - top);
    return sum;
}

/* Picks each row's k greatest logits in descending order. Their weights are a softmax over those k,
   or over all experts if `all` is set. There is one thread per row. */
GM_KERNEL void gm_k_route(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *weights,
                          GM_GLOBAL gm_u32 *index, gm_u32 experts, gm_u32 k,
                          gm_u32 all GM_ITEM_PARAMS)
{
    const gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    x += row * experts, weights += row * k, index += row * k;
    gm_u64 key = GM_ROUTE_FIRST;
    float sum = 0.0f;
    for (gm_u32 j = 0; j < k; j++) {
        key = gm_route_next_best(x, experts, key);
        index[j] = ~(gm_u32)key;
        weights[j] = gm_f32_exp(x[index[j]] - x[index[0]]);
        sum += weights[j];
    }
    if (all)
        sum = gm_route_exp_sum(x, experts, x[index[0]]);
    for (gm_u32 j = 0; j < k; j++)
        weights[j] = gm_f32_canonical(GM_DIV(weights[j], sum));
}

/* The gradient of routing, with one thread per row. It repeats the choice of experts, so that it
   need not trust indices from outside. */
GM_KERNEL void gm_k_route_grad(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *dw,
                               GM_GLOBAL float *dx, gm_u32 experts, gm_u32 k,
                               gm_u32 all GM_ITEM_PARAMS)
{
    const gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    x += row * experts, dx += row * experts, dw += row * k;
    const float top = x[~(gm_u32)gm_route_next_best(x, experts, GM_ROUTE_FIRST)];
    gm_u64 key = GM_ROUTE_FIRST;
    float sum = 0.0f, mean = 0.0f;
    for (gm_u32 j = 0; j < k; j++) {
        key = gm_route_next_best(x, experts, key);
        const float power = gm_f32_exp(x[~(gm_u32)key] - top);
        sum += power;
        mean = GM_FMA(power, dw[j], mean);
    }
    if (all)
        sum = gm_route_exp_sum(x, experts, top);
    mean = GM_DIV(mean, sum);
    for (gm_u32 e = 0; e < experts; e++)
        dx[e] = all ? gm_f32_canonical(GM_DIV(gm_f32_exp(x[e] - top), sum) * -mean) : 0.0f;
    key = GM_ROUTE_FIRST;
    for (gm_u32 j = 0; j < k; j++) {
        key = gm_route_next_best(x, experts, key);
        const gm_u32 e = ~(gm_u32)key;
        dx[e] = gm_f32_canonical(GM_DIV(gm_f32_exp(x[e] - top), sum) * (dw[j] - mean));
    }
}

/* ---- matmuls with the experts' weights ---- */

/* The parameters of an expert matmul. Row i of y (m, n) is row i / share of a, which has `terms`
   elements, times the matrix of expert index[i]. The experts' matrices are consecutive in w, each
   (n, terms), or (terms, n) if `turned`. There is one thread per (column, row). */
#define GM_EXPERT_PARAMS                                                                           \
    GM_GLOBAL const unsigned short *w, GM_GLOBAL const gm_u32 *index, GM_GLOBAL float *y,          \
        gm_u32 m, gm_u32 n, gm_u32 terms, gm_u32 share, gm_u32 turned, gm_u32 format
#define GM_EXPERT_GIVEN w, index, y, m, n, terms, share, turned, format

GM_FN float gm_expert_weight(GM_EXPERT_PARAMS, gm_u64 row, gm_u64 col, gm_u64 k)
{
    (void)y, (void)m, (void)share;
    const gm_u64 within = turned ? k * n + col : col * terms + k;
    return gm_matrix_element_as_f32(w, (gm_u64)index[row] * n * terms + within, format);
}

GM_FN void gm_expert_matmul_element(GM_GLOBAL const float *a, GM_EXPERT_PARAMS, gm_u64 row,
                                    gm_u64 col, const gm_u32 tc)
{
    struct gm_products sum;
    a += row / share * terms;
    gm_products_begin(&sum, tc);
    for (gm_u64 k = 0; k < terms; k++)
        gm_products_term(&sum, k, a[k], gm_expert_weight(GM_EXPERT_GIVEN, row, col, k), tc);
    y[row * n + col] = gm_f32_canonical(gm_products_end(&sum, tc));
}

GM_KERNEL void gm_k_expert_matmul(gm_u64 count, GM_GLOBAL const float *a,
                                  GM_EXPERT_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        gm_expert_matmul_element(a, GM_EXPERT_GIVEN, GM_ID(1), GM_ID(0), 0);
}

GM_KERNEL void gm_k_expert_matmul_tc(gm_u64 count, GM_GLOBAL const float *a, GM_EXPERT_PARAMS,
                                     gm_u32 tc GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        gm_expert_matmul_element(a, GM_EXPERT_GIVEN, GM_ID(1), GM_ID(0), tc);
}

/* The expert matmul for the int8/1 profile, where `a` is already quantized. The weights are
   quantized on the fly, because a quantized copy of all experts would be large. */
GM_KERNEL void gm_k_expert_matmul_int8(gm_u64 count, GM_GLOBAL const gm_u32 *a,
                                       GM_EXPERT_PARAMS GM_ITEM_PARAMS)
{
    const gm_u64 col = GM_ID(0), row = GM_ID(1), line = row / share;
    const gm_u64 blocks = (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK;
    struct gm_dot dot;
    if (col >= count)
        return;
    gm_dot_begin(&dot);
    for (gm_u64 block = 0; block < blocks; block++) {
        GM_GLOBAL const gm_u32 *codes = a + (line * blocks + block) * GM_INT8_WORDS;
        float v[GM_INT8_BLOCK];
        for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++) {
            const gm_u64 k = block * GM_INT8_BLOCK + i;
            v[i] = k < terms ? gm_expert_weight(GM_EXPERT_GIVEN, row, col, k) : 0.0f;
        }
        const gm_i32 top = gm_int8_block_transform(v);
        const float factor = gm_int8_quantize_factor(top);
        gm_i32 sum = 0;
        for (gm_u32 i = 0; i < GM_INT8_WORDS; i++)
            sum = GM_DOT4(codes[i], gm_int8_quantize_four(v + 4 * i, factor), sum);
        gm_dot_reach(&dot, block);
        dot.chain = gm_int8_term(dot.chain, (float)sum,
                                 gm_bits_f32(a[gm_int8_scales_at(m / share, blocks, block) + line]),
                                 gm_int8_scale(top));
    }
    y[row * n + col] = gm_f32_canonical(gm_dot_end(&dot));
}

/* ---- the weighted sum of the experts' outputs ---- */

/* Sums each row's k expert outputs x (rows, k, n) with the weights w (rows, k). There is one thread
   per (column, row). */
GM_KERNEL void gm_k_weighted_sum(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *w,
                                 GM_GLOBAL float *y, gm_u64 n, gm_u64 k GM_ITEM_PARAMS)
{
    const gm_u64 i = GM_ID(0), row = GM_ID(1);
    if (i < count)
        y[row * n + i] = gm_f32_canonical(gm_dot_f32(w + row * k, 1, x + row * k * n + i, n, k));
}

/* Computes the gradient of the experts' outputs, with one thread per (column, row) of dx. */
GM_KERNEL void gm_k_weighted_sum_grad_x(gm_u64 count, GM_GLOBAL const float *w,
                                        GM_GLOBAL const float *dy, GM_GLOBAL float *dx, gm_u64 n,
                                        gm_u64 k GM_ITEM_PARAMS)
{
    const gm_u64 i = GM_ID(0), row = GM_ID(1);
    if (i < count)
        dx[row * n + i] = gm_f32_canonical(w[row] * dy[row / k * n + i]);
}

/* Computes the gradient of the routing weights, with one thread per element of dw. */
GM_KERNEL void gm_k_weighted_sum_grad_w(gm_u64 count, GM_GLOBAL const float *x,
                                        GM_GLOBAL const float *dy, GM_GLOBAL float *dw, gm_u64 n,
                                        gm_u64 k GM_ITEM_PARAMS)
{
    const gm_u64 i = GM_ID(0);
    if (i < count)
        dw[i] = gm_f32_canonical(gm_dot_f32(x + i * n, 1, dy + i / k * n, 1, n));
}

#endif
