/* These kernels compute LayerNorm, RMSNorm and their input gradients, fused with the conversion
   that the next tensor-core matmul needs. They write the result in f32, as a packed operand in bf16
   or int8 ("codes"), or both. The fusion pass (src/backends/cuda/fuse/fuse.c) substitutes them for
   the kernels of kernels/groups/norm.cl. The prefix gm_tn_ stands for tensor norm.

   One warp takes one row of n elements, so a thread block takes eight rows. Warps past the last row
   repeat that row and store the same values, because the reduction has block-wide barriers. A null
   `mean` selects RMSNorm, whose rows are centred on +0, which changes no element.

   Exactness fixes each reduction (the sum rule of docs/internals/numerics.md): lane l adds elements
   l, l + 32, ... in order, and gm_lanes_sum combines the lanes in a fixed tree. That is the whole
   rule only for n <= 4,096, so longer rows use other kernels. The variance takes a second pass
   instead of Welford's algorithm, and a correctly rounded square root and division replace
   rsqrt. */
#include "backends/cuda/kernels/tensor_codes.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/lanes.h"
#include "kernels/norm.cl"

/* Writes element(i) for a whole row to y and to a bf16 operand, either of which may be null. The
   operand's row is padded with +0 to a multiple of 32 elements. */
template <class ELEMENT>
static __device__ __forceinline__ void gm_tn_row_write(float *__restrict__ y,
                                                       gm_half *__restrict__ operand, gm_u64,
                                                       gm_u64 row, gm_u32 n, const ELEMENT &element)
{
    const gm_u32 padded = 2 * gm_te_row_words(n);
    for (gm_u32 i = threadIdx.x % 32; i < padded; i += 32) {
        const float v = i < n ? element(i) : 0.0f;
        if (y != nullptr && i < n)
            y[row * n + i] = v;
        if (operand != nullptr)
            operand[row * padded + i].bits = (unsigned short)gm_bf16_pair(v, 0.0f);
    }
}

/* Writes element(i) for a whole row to y, which may be null, and to an int8 operand. The warp
   quantizes one block of 128 elements at a time, four in each lane. */
template <class ELEMENT>
static __device__ __forceinline__ void gm_tn_row_write(float *__restrict__ y,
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
        gm_ti_block_quantize<4>(codes, rows, n, row, block, v);
    }
}

/* Normalizes the warp's row, and saves its mean and reciprocal standard deviation for the backward
   pass. OPERAND is gm_half for a copy in bf16, and gm_u32 for one in int8. */
template <class OPERAND>
static __device__ __forceinline__ void gm_tn_row_normalize(const gm_norm_args &in)
{
    __shared__ __align__(16) float partials[8 * GM_LANES_PITCH];
    float *lanes = partials + threadIdx.x / 32 * GM_LANES_PITCH;
    const gm_u32 lane = threadIdx.x % 32, n = in.n;
    const gm_u64 row = gm_lanes_row(blockIdx.x, in.rows);
    const float *x = in.x + row * n;
    float centre = 0.0f, squares = 0.0f;
    if (in.mean != nullptr) {
        for (gm_u32 i = lane; i < n; i += 32)
            centre += x[i];
        centre = GM_DIV(gm_lanes_sum(centre, lanes, lane), (float)n);
    }
    for (gm_u32 i = lane; i < n; i += 32)
        squares = GM_FMA(x[i] - centre, x[i] - centre, squares);
    const float scale = gm_norm_rstd(GM_DIV(gm_lanes_sum(squares, lanes, lane), (float)n), in.eps);
    gm_tn_row_write(
        in.end.y, reinterpret_cast<OPERAND *>(in.end.copy), in.rows, row, n, [&](gm_u32 i) {
            return in.mean != nullptr ? gm_layernorm_y(x[i], in.w[i], in.end.bias[i], centre, scale)
                                      : gm_rmsnorm_y(x[i], in.w[i], scale);
        });
    if (lane == 0 && in.mean != nullptr)
        in.mean[row] = gm_f32_canonical(centre);
    if (lane == 0)
        in.rstd[row] = gm_f32_canonical(scale);
}

/* Computes dx = ((g - mean(g)) - h * mean(g * h)) * rstd for the warp's row, where g = dy * w and h
   is the normalized x. RMSNorm leaves out mean(g). */
template <class OPERAND>
static __device__ __forceinline__ void gm_tn_row_grad(const gm_norm_args &in)
{
    __shared__ __align__(16) float partials[8 * GM_LANES_PITCH];
    float *lanes = partials + threadIdx.x / 32 * GM_LANES_PITCH;
    const gm_u32 lane = threadIdx.x % 32, n = in.n;
    const gm_u64 row = gm_lanes_row(blockIdx.x, in.rows);
    const float centre = in.mean != nullptr ? in.mean[row] : 0.0f, scale = in.rstd[row];
    const float *x = in.x + row * n, *dy = in.dy + row * n, *w = in.w;
    float lane_g = 0.0f, lane_gh = 0.0f;
    for (gm_u32 i = lane; i < n; i += 32) {
        const float g = dy[i] * w[i];
        lane_g += g;
        lane_gh = GM_FMA(g, (x[i] - centre) * scale, lane_gh);
    }
    const float mean_g = GM_DIV(gm_lanes_sum(lane_g, lanes, lane), (float)n);
    const float mean_gh = GM_DIV(gm_lanes_sum(lane_gh, lanes, lane), (float)n);
    gm_tn_row_write(
        in.end.y, reinterpret_cast<OPERAND *>(in.end.copy), in.rows, row, n, [&](gm_u32 i) {
            const float v = in.mean != nullptr
                                ? gm_layernorm_dx(x[i], w[i], centre, scale, dy[i], mean_g, mean_gh)
                                : gm_rmsnorm_dx(x[i], w[i], scale, dy[i], mean_gh);
            return in.end.addend != nullptr ? gm_f32_canonical(v + in.end.addend[row * n + i]) : v;
        });
}

GM_TENSOR_KERNEL(tensor_norm, const gm_norm_args in)
{
    gm_tn_row_normalize<gm_half>(in);
}

GM_TENSOR_KERNEL(tensor_norm_codes, const gm_norm_args in)
{
    gm_tn_row_normalize<gm_u32>(in);
}

GM_TENSOR_KERNEL(tensor_norm_grad, const gm_norm_args in)
{
    gm_tn_row_grad<gm_half>(in);
}

GM_TENSOR_KERNEL(tensor_norm_grad_codes, const gm_norm_args in)
{
    gm_tn_row_grad<gm_u32>(in);
}
