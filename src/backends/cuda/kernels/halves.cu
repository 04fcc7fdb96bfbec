/* Kernels of fast/1 for matrices in bf16. Each has the parameters of the exact kernel in whose
   place halves.def puts it, gradients of norms two more, and gives the same but for rounding; sums
   are f32, in a fixed order.

   Rows of such a matrix are whole eights of elements, +0 behind the last. Only rows of losses have
   any there. */
#include "backends/cuda/kernels/bf16.h"
#include "kernels/loss.cl"
#include "kernels/norm.cl"
#include "kernels/num/gelu.h"
#include "kernels/num/relu.h"

#define GM_HALVES(items) extern "C" __global__ __launch_bounds__(items) void
#define GM_LOG2E         1.44269504f

static __device__ __forceinline__ float gm_fast_exp(float x)
{
    return gm_exp2(x * GM_LOG2E);
}

/* ---- single elements: four per item, 1024 per block ---- */

static __device__ __forceinline__ float gm_fast_sigmoid(float x)
{
    return gm_reciprocal(1.0f + gm_fast_exp(-x));
}

/* The tanh form is x sigmoid(2 u) with u = sqrt(2 / pi) (x + 0.044715 x^3). */
static __device__ __forceinline__ float gm_fast_gelu_tanh(float x)
{
    return x * gm_fast_sigmoid(x * GM_FMA(x * x, 0.0713548163f, 1.59576912f));
}

static __device__ __forceinline__ float gm_fast_gelu_tanh_grad(float x, float dy)
{
    x = gm_f32_gelu_cut(x);
    float s = gm_fast_sigmoid(x * GM_FMA(x * x, 0.0713548163f, 1.59576912f));
    float slope = GM_FMA(x * x, 0.214064449f, 1.59576912f);
    return dy * GM_FMA(x * slope, s * (1.0f - s), s);
}

static __device__ __forceinline__ float gm_fast_gelu_grad(float x, float dy)
{
    return dy * gm_f32_gelu_grad(x);
}

static __device__ __forceinline__ float gm_fast_silu(float x)
{
    return x * gm_fast_sigmoid(x);
}

static __device__ __forceinline__ float gm_fast_silu_grad(float x, float dy)
{
    float s = gm_fast_sigmoid(x);
    return dy * (s * GM_FMA(x, 1.0f - s, 1.0f));
}

static __device__ __forceinline__ float gm_fast_mul(float a, float b)
{
    return a * b;
}

#define GM_HALVES_MAP_1(name, f)                                                                   \
    GM_HALVES(256)                                                                                 \
    gm_k_half_##name(const gm_half4 *x, gm_half4 *y, gm_u64 n, gm_u64 row_first)                   \
    {                                                                                              \
        (void)row_first;                                                                           \
        gm_u64 i = (gm_u64)blockIdx.x * 256 + threadIdx.x;                                         \
        if (4 * i >= n)                                                                            \
            return;                                                                                \
        float v[4];                                                                                \
        gm_widen(x[i], v);                                                                         \
        GM_UNROLL                                                                                  \
        for (gm_u32 j = 0; j < 4; j++)                                                             \
            v[j] = f(v[j]);                                                                        \
        y[i] = gm_narrow<gm_half4>(v);                                                             \
    }

#define GM_HALVES_MAP_2(name, f)                                                                   \
    GM_HALVES(256)                                                                                 \
    gm_k_half_##name(const gm_half4 *a, const gm_half4 *b, gm_half4 *y, gm_u64 n,                  \
                     gm_u64 row_first)                                                             \
    {                                                                                              \
        (void)row_first;                                                                           \
        gm_u64 i = (gm_u64)blockIdx.x * 256 + threadIdx.x;                                         \
        if (4 * i >= n)                                                                            \
            return;                                                                                \
        float v[4], w[4];                                                                          \
        gm_widen(a[i], v);                                                                         \
        gm_widen(b[i], w);                                                                         \
        GM_UNROLL                                                                                  \
        for (gm_u32 j = 0; j < 4; j++)                                                             \
            v[j] = f(v[j], w[j]);                                                                  \
        y[i] = gm_narrow<gm_half4>(v);                                                             \
    }

GM_HALVES_MAP_1(relu, gm_f32_relu)
GM_HALVES_MAP_1(gelu, gm_f32_gelu)
GM_HALVES_MAP_1(gelu_tanh, gm_fast_gelu_tanh)
GM_HALVES_MAP_1(silu, gm_fast_silu)
GM_HALVES_MAP_2(mul, gm_fast_mul)
GM_HALVES_MAP_2(relu_grad, gm_f32_relu_grad)
GM_HALVES_MAP_2(gelu_grad, gm_fast_gelu_grad)
GM_HALVES_MAP_2(gelu_tanh_grad, gm_fast_gelu_tanh_grad)
GM_HALVES_MAP_2(silu_grad, gm_fast_silu_grad)

/* y = a + b, of which only b is in bf16. */
GM_HALVES(256)
gm_k_half_add(const float4 *a, const gm_half4 *b, float4 *y, gm_u64 n, gm_u64 row_first)
{
    (void)row_first;
    gm_u64 i = (gm_u64)blockIdx.x * 256 + threadIdx.x;
    if (4 * i >= n)
        return;
    float w[4];
    gm_widen(b[i], w);
    float4 v = a[i];
    y[i] = make_float4(v.x + w[0], v.y + w[1], v.z + w[2], v.w + w[3]);
}

/* ---- rows: a warp each, 8 per block ---- */

static __device__ __forceinline__ float gm_warp_sum(float x)
{
    GM_UNROLL
    for (gm_u32 w = 16; w > 0; w /= 2)
        x += __shfl_xor_sync(0xffffffffu, x, w);
    return x;
}

static __device__ __forceinline__ void gm_four_get(const float *x, float v[4])
{
    float4 four = *reinterpret_cast<const float4 *>(x);
    v[0] = four.x, v[1] = four.y, v[2] = four.z, v[3] = four.w;
}

/* y = (x - mean) * rstd * w + b; without `mean` both mean and b are left out. */
static __device__ __forceinline__ void gm_half_norm(const float *x, const float *w, const float *b,
                                                    float *mean, float *rstd, gm_half *y,
                                                    gm_u64 rows, gm_u32 n, float eps)
{
    gm_u64 row = (gm_u64)blockIdx.x * 8 + threadIdx.x / 32;
    gm_u32 first = threadIdx.x % 32 * 4;
    if (row >= rows)
        return;
    x += row * n;
    float v[4], f[4], g[4] = {0.0f, 0.0f, 0.0f, 0.0f};
    float centre = 0.0f, total = 0.0f;
    for (gm_u32 i = first; mean != nullptr && i < n; i += 128) {
        gm_four_get(x + i, v);
        centre += (v[0] + v[1]) + (v[2] + v[3]);
    }
    if (mean != nullptr)
        centre = GM_DIV(gm_warp_sum(centre), (float)n);
    for (gm_u32 i = first; i < n; i += 128) {
        gm_four_get(x + i, v);
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            total = GM_FMA(v[j] - centre, v[j] - centre, total);
    }
    float scale = gm_norm_rstd(GM_DIV(gm_warp_sum(total), (float)n), eps);
    for (gm_u32 i = first; i < n; i += 128) {
        gm_four_get(x + i, v);
        gm_four_get(w + i, f);
        if (mean != nullptr)
            gm_four_get(b + i, g);
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            v[j] = GM_FMA((v[j] - centre) * scale, f[j], g[j]);
        *reinterpret_cast<gm_half4 *>(y + row * n + i) = gm_narrow<gm_half4>(v);
    }
    if (first == 0) {
        rstd[row] = scale;
        if (mean != nullptr)
            mean[row] = centre;
    }
}

GM_HALVES(256)
gm_k_half_layernorm(const float *x, const float *w, const float *b, float *mean, float *rstd,
                    gm_half *y, gm_u64 rows, gm_u32 n, float eps, gm_u64 row_first)
{
    (void)row_first;
    gm_half_norm(x, w, b, mean, rstd, y, rows, n, eps);
}

GM_HALVES(256)
gm_k_half_rmsnorm(const float *x, const float *w, float *rstd, gm_half *y, gm_u64 rows, gm_u32 n,
                  float eps, gm_u64 row_first)
{
    (void)row_first;
    gm_half_norm(x, w, nullptr, nullptr, rstd, y, rows, n, eps);
}

/* With g = dy w and h = (x - mean) rstd: dx = (g - Sum(g) / n - h Sum(g h) / n) rstd + rest, and
   `copy` is dx in bf16. `mean`, and with it Sum(g), `rest` and `copy` are left out where NULL. */
static __device__ __forceinline__ void gm_half_norm_grad_x(const float *x, const float *w,
                                                           const float *mean, const float *rstd,
                                                           const gm_half *dy, float *dx,
                                                           gm_u64 rows, gm_u32 n, const float *rest,
                                                           gm_half *copy)
{
    gm_u64 row = (gm_u64)blockIdx.x * 8 + threadIdx.x / 32;
    gm_u32 first = threadIdx.x % 32 * 4;
    if (row >= rows)
        return;
    float centre = mean == nullptr ? 0.0f : mean[row];
    float scale = rstd[row];
    float v[4], f[4], d[4], plain = 0.0f, product = 0.0f;
    for (gm_u32 i = first; i < n; i += 128) {
        gm_four_get(x + row * n + i, v);
        gm_four_get(w + i, f);
        gm_widen(*reinterpret_cast<const gm_half4 *>(dy + row * n + i), d);
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++) {
            plain = GM_FMA(d[j], f[j], plain);
            product = GM_FMA(d[j] * f[j], (v[j] - centre) * scale, product);
        }
    }
    float sum_g = mean == nullptr ? 0.0f : GM_DIV(gm_warp_sum(plain), (float)n);
    float sum_gh = GM_DIV(gm_warp_sum(product), (float)n);
    for (gm_u32 i = first; i < n; i += 128) {
        gm_four_get(x + row * n + i, v);
        gm_four_get(w + i, f);
        gm_widen(*reinterpret_cast<const gm_half4 *>(dy + row * n + i), d);
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            d[j] = (GM_FMA(d[j], f[j], -sum_g) - (v[j] - centre) * scale * sum_gh) * scale;
        if (rest != nullptr) {
            gm_four_get(rest + row * n + i, v);
            GM_UNROLL
            for (gm_u32 j = 0; j < 4; j++)
                d[j] += v[j];
        }
        *reinterpret_cast<float4 *>(dx + row * n + i) = make_float4(d[0], d[1], d[2], d[3]);
        if (copy != nullptr)
            *reinterpret_cast<gm_half4 *>(copy + row * n + i) = gm_narrow<gm_half4>(d);
    }
}

GM_HALVES(256)
gm_k_half_layernorm_grad_x(const float *x, const float *w, const float *mean, const float *rstd,
                           const gm_half *dy, float *dx, gm_u64 rows, gm_u32 n, const float *rest,
                           gm_half *copy, gm_u64 row_first)
{
    (void)row_first;
    gm_half_norm_grad_x(x, w, mean, rstd, dy, dx, rows, n, rest, copy);
}

GM_HALVES(256)
gm_k_half_rmsnorm_grad_x(const float *x, const float *w, const float *rstd, const gm_half *dy,
                         float *dx, gm_u64 rows, gm_u32 n, const float *rest, gm_half *copy,
                         gm_u64 row_first)
{
    (void)row_first;
    gm_half_norm_grad_x(x, w, nullptr, rstd, dy, dx, rows, n, rest, copy);
}

/* ---- down columns: 64 of them and 1024 rows per block ---- */

/* An item goes down 8 columns by every eighth row; then the eight that share columns are added. */
static __device__ __forceinline__ void gm_half_part(const float sum[8], float *part, gm_u64 n)
{
    __shared__ float sums[8][64];
    gm_u64 column = (gm_u64)blockIdx.x * 64 + threadIdx.x;
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        sums[threadIdx.x / 8][threadIdx.x % 8 * 8 + j] = sum[j];
    __syncthreads();
    float total = 0.0f;
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        total += sums[j][threadIdx.x];
    if (column < n)
        part[column] = total;
    __syncthreads();
}

/* part_b of dy, part_w of dy h with h = (x - mean) rstd, or x rstd; each where it is not NULL. */
static __device__ __forceinline__ void gm_half_columns(const float *x, const float *mean,
                                                       const float *rstd, const gm_half *dy,
                                                       float *part_w, float *part_b, gm_u64 rows,
                                                       gm_u64 n, gm_u64 segment)
{
    gm_u64 column = (gm_u64)blockIdx.x * 64 + threadIdx.x % 8 * 8;
    gm_u64 end = (segment + 1) * GM_DOT_SEGMENT;
    end = column >= n ? 0 : end < rows ? end : rows;
    float w[8] = {}, b[8] = {};
    _Pragma("unroll 4")
    for (gm_u64 row = segment * GM_DOT_SEGMENT + threadIdx.x / 8; row < end; row += 8) {
        float g[8], v[8];
        gm_widen(*reinterpret_cast<const gm_half8 *>(dy + row * n + column), g);
        if (x != nullptr) {
            gm_four_get(x + row * n + column, v);
            gm_four_get(x + row * n + column + 4, v + 4);
        }
        float centre = mean == nullptr ? 0.0f : mean[row];
        float scale = x == nullptr ? 0.0f : rstd[row];
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++) {
            b[j] += g[j];
            if (x != nullptr)
                w[j] = GM_FMA(g[j], (v[j] - centre) * scale, w[j]);
        }
    }
    if (part_w != nullptr)
        gm_half_part(w, part_w + segment * n, n);
    if (part_b != nullptr)
        gm_half_part(b, part_b + segment * n, n);
}

GM_HALVES(64)
gm_k_half_sum_rows(const gm_half *x, float *part, gm_u64 rows, gm_u64 n, gm_u64 row_first)
{
    gm_half_columns(nullptr, nullptr, nullptr, x, nullptr, part, rows, n, row_first + blockIdx.y);
}

GM_HALVES(64)
gm_k_half_layernorm_grad_w(const float *x, const float *mean, const float *rstd, const gm_half *dy,
                           float *part_w, float *part_b, gm_u64 rows, gm_u64 n, gm_u64 row_first)
{
    gm_half_columns(x, mean, rstd, dy, part_w, part_b, rows, n, row_first + blockIdx.y);
}

GM_HALVES(64)
gm_k_half_rmsnorm_grad_w(const float *x, const float *rstd, const gm_half *dy, float *part,
                         gm_u64 rows, gm_u64 n, gm_u64 row_first)
{
    gm_half_columns(x, nullptr, rstd, dy, part, nullptr, rows, n, row_first + blockIdx.y);
}

/* ---- cross entropy: a block per row ---- */

/* Of some elements: the greatest, and the sum of exp(x - best). */
struct gm_half_seen {
    float best, sum;
};

static __device__ __forceinline__ gm_half_seen gm_half_both(gm_half_seen a, gm_half_seen b)
{
    float best = fmaxf(a.best, b.best);
    return {best, a.sum * gm_fast_exp(a.best - best) + b.sum * gm_fast_exp(b.best - best)};
}

static __device__ __forceinline__ gm_half_seen gm_half_lanes(gm_half_seen seen)
{
    GM_UNROLL
    for (gm_u32 w = 16; w > 0; w /= 2)
        seen = gm_half_both(seen, {__shfl_xor_sync(0xffffffffu, seen.best, w),
                                   __shfl_xor_sync(0xffffffffu, seen.sum, w)});
    return seen;
}

/* The row is read once: what was added up is scaled where a greater element comes. */
GM_HALVES(256)
gm_k_half_cross_entropy(const gm_half8 *x, const gm_u32 *target, float *m, float *l, float *loss,
                        gm_u32 *used, gm_u32 n, gm_u64 row_first)
{
    __shared__ gm_half_seen warps[8];
    const gm_u64 row = blockIdx.x;
    const gm_u32 eights = (n + 7) / 8;
    const gm_half_seen nothing = {-3.402823466e38f, 0.0f};
    gm_half_seen seen = nothing;
    (void)row_first;
    x += row * eights;
    for (gm_u32 i = threadIdx.x; i < eights; i += 256) {
        float v[8];
        gm_widen(x[i], v);
        float best = seen.best;
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++) {
            v[j] = 8 * i + j < n ? v[j] : nothing.best;
            best = fmaxf(best, v[j]);
        }
        float sum = seen.sum * gm_fast_exp(seen.best - best);
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            sum += gm_fast_exp(v[j] - best);
        seen = {best, sum};
    }
    seen = gm_half_lanes(seen);
    if (threadIdx.x % 32 == 0)
        warps[threadIdx.x / 32] = seen;
    __syncthreads();
    seen = gm_half_lanes(threadIdx.x % 32 < 8 ? warps[threadIdx.x % 32] : nothing);
    if (threadIdx.x != 0)
        return;
    gm_u32 t = target[row];
    bool ignored = t == GM_LOSS_IGNORED;
    gm_u32 pair = ignored ? 0 : x[t / 8].pair[t % 8 / 2];
    float hit = t % 2 == 0 ? gm_half_first(pair) : gm_half_second(pair);
    m[row] = seen.best;
    l[row] = seen.sum;
    used[row] = !ignored;
    loss[row] = ignored ? 0.0f : gm_f32_log(seen.sum) + (seen.best - hit);
}

/* (exp(x - m) / l - [column is the target]) dloss */
GM_HALVES(256)
gm_k_half_cross_entropy_grad(const gm_half8 *x, const gm_u32 *target, const float *m,
                             const float *l, const float *dloss, gm_half8 *dx, gm_u32 n,
                             gm_u32 dloss_step, gm_u64 row_first)
{
    const gm_u64 row = blockIdx.x;
    const gm_u32 eights = (n + 7) / 8;
    const gm_u32 t = target[row];
    const float best = m[row];
    const float hit = t == GM_LOSS_IGNORED ? 0.0f : dloss[row * dloss_step];
    const float factor = GM_DIV(hit, l[row]);
    (void)row_first;
    for (gm_u32 i = threadIdx.x; i < eights; i += 256) {
        float v[8];
        gm_widen(x[row * eights + i], v);
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++) {
            float y = GM_FMA(gm_fast_exp(v[j] - best), factor, 8 * i + j == t ? -hit : 0.0f);
            v[j] = 8 * i + j < n ? y : 0.0f;
        }
        dx[row * eights + i] = gm_narrow<gm_half8>(v);
    }
}
