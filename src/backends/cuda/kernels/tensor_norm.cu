/* The norms of kernels/groups/norm.cl, and their gradients, for programs on tensor cores: a result
   leaves in f32, as an operand in bf16 (tensor_operand.h) or in codes, or as both. An RMS norm has
   no `mean`: its rows are centred on +0, which changes no element. Group: 8 rows. */
#include "backends/cuda/kernels/tensor_codes.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/lanes.h"
#include "kernels/norm.cl"

/* A row of y and of its operand, either of which may be null; `element` computes one. */
template <class ELEMENT>
static __device__ __forceinline__ void gm_tn_write(float *__restrict__ y,
                                                   gm_half *__restrict__ operand, gm_u64,
                                                   gm_u64 row, gm_u32 n, const ELEMENT &element)
{
    const gm_u32 padded = 2 * gm_te_words(n);
    for (gm_u32 i = threadIdx.x % 32; i < padded; i += 32) {
        const float v = i < n ? element(i) : 0.0f;
        if (y != nullptr && i < n)
            y[row * n + i] = v;
        if (operand != nullptr)
            operand[row * padded + i].bits = (unsigned short)gm_bf16_pair(v, 0.0f);
    }
}

template <class ELEMENT>
static __device__ __forceinline__ void gm_tn_write(float *__restrict__ y,
                                                   gm_u32 *__restrict__ codes, gm_u64 rows,
                                                   gm_u64 row, gm_u32 n, const ELEMENT &element)
{
    for (gm_u32 block = 0; block * GM_INT8_BLOCK < n; block++) {
        float v[4];
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++) {
            const gm_u32 i = block * GM_INT8_BLOCK + threadIdx.x % 32 * 4 + j;
            v[j] = i < n ? element(i) : 0.0f;
            if (y != nullptr && i < n)
                y[row * n + i] = v[j];
        }
        gm_ti_lay<4>(codes, rows, n, row, block, v);
    }
}

#define GM_TN_NORM(OPERAND)                                                                        \
    const float *x, const float *w, const float *b, float *mean, float *rstd, float *y,            \
        OPERAND *operand, gm_u64 rows, gm_u32 n, float eps

template <class OPERAND> static __device__ __forceinline__ void gm_tn_norm(GM_TN_NORM(OPERAND))
{
    __shared__ __align__(16) float sets[8 * GM_LANES_PITCH];
    float *lanes = sets + threadIdx.x / 32 * GM_LANES_PITCH;
    const gm_u32 lane = threadIdx.x % 32;
    const gm_u64 row = gm_lanes_row(blockIdx.x, rows);
    float centre = 0.0f, squares = 0.0f;
    x += row * n;
    if (mean != nullptr) {
        for (gm_u32 i = lane; i < n; i += 32)
            centre += x[i];
        centre = GM_DIV(gm_lanes_sum(centre, lanes, lane), (float)n);
    }
    for (gm_u32 i = lane; i < n; i += 32)
        squares = GM_FMA(x[i] - centre, x[i] - centre, squares);
    const float scale = gm_norm_rstd(GM_DIV(gm_lanes_sum(squares, lanes, lane), (float)n), eps);
    gm_tn_write(y, operand, rows, row, n, [&](gm_u32 i) {
        return mean != nullptr ? gm_layernorm_y(x[i], w[i], b[i], centre, scale)
                               : gm_rmsnorm_y(x[i], w[i], scale);
    });
    if (lane == 0 && mean != nullptr)
        mean[row] = gm_f32_canonical(centre);
    if (lane == 0)
        rstd[row] = gm_f32_canonical(scale);
}

/* `addend`, unless it is null, has the shape of dx, lies elsewhere, and is added last. */
#define GM_TN_GRAD(OPERAND)                                                                        \
    const float *x, const float *w, const float *mean, const float *rstd, const float *dy,         \
        const float *addend, float *dx, OPERAND *operand, gm_u64 rows, gm_u32 n

template <class OPERAND> static __device__ __forceinline__ void gm_tn_grad(GM_TN_GRAD(OPERAND))
{
    __shared__ __align__(16) float sets[8 * GM_LANES_PITCH];
    float *lanes = sets + threadIdx.x / 32 * GM_LANES_PITCH;
    const gm_u32 lane = threadIdx.x % 32;
    const gm_u64 row = gm_lanes_row(blockIdx.x, rows);
    const float centre = mean != nullptr ? mean[row] : 0.0f, scale = rstd[row];
    float plain = 0.0f, product = 0.0f;
    x += row * n;
    dy += row * n;
    for (gm_u32 i = lane; i < n; i += 32) {
        const float g = dy[i] * w[i];
        plain += g;
        product = GM_FMA(g, (x[i] - centre) * scale, product);
    }
    const float sum_g = GM_DIV(gm_lanes_sum(plain, lanes, lane), (float)n);
    const float sum_gh = GM_DIV(gm_lanes_sum(product, lanes, lane), (float)n);
    gm_tn_write(dx, operand, rows, row, n, [&](gm_u32 i) {
        const float v = mean != nullptr
                            ? gm_layernorm_dx(x[i], w[i], centre, scale, dy[i], sum_g, sum_gh)
                            : gm_rmsnorm_dx(x[i], w[i], scale, dy[i], sum_gh);
        return addend != nullptr ? gm_f32_canonical(v + addend[row * n + i]) : v;
    });
}

GM_GROUP_KERNEL(256) void gm_k_tensor_norm(GM_TN_NORM(gm_half) GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tn_norm(x, w, b, mean, rstd, y, operand, rows, n, eps);
}

GM_GROUP_KERNEL(256) void gm_k_tensor_norm_codes(GM_TN_NORM(gm_u32) GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tn_norm(x, w, b, mean, rstd, y, operand, rows, n, eps);
}

GM_GROUP_KERNEL(256) void gm_k_tensor_norm_grad(GM_TN_GRAD(gm_half) GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tn_grad(x, w, mean, rstd, dy, addend, dx, operand, rows, n);
}

GM_GROUP_KERNEL(256) void gm_k_tensor_norm_grad_codes(GM_TN_GRAD(gm_u32) GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tn_grad(x, w, mean, rstd, dy, addend, dx, operand, rows, n);
}
