/* Kernels that write operands for tensor cores (tensor_operand.h) as they compute them. An item has
   four neighbours of a row of the operand, and a group 1024 elements at a time. */
#include "backends/cuda/kernels/tensor_codes.h"
#include "backends/cuda/kernels/tensor_map.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/hash.cl"
#include "kernels/groups/loss.cl"
#include "kernels/groups/map.cl"
#include "kernels/rope.cl"

struct gm_tm_place {
    gm_u64 row;
    gm_u32 col, cols;
};

static __device__ __forceinline__ gm_tm_place gm_tm_place_of(gm_u32 cols)
{
    const gm_u64 four = (gm_u64)blockIdx.x * 256 + threadIdx.x;
    const gm_u32 across = gm_te_words(cols) / 2;
    const gm_u64 row = four >> 32 == 0 ? (gm_u32)four / across : four / across; /* which is slow */
    return {row, (gm_u32)(four - row * across) * 4, cols};
}

/* `whole`: the row begins at a multiple of 16 bytes and ends at one. */
static __device__ __forceinline__ void gm_tm_read(float v[4], const float *row,
                                                  const gm_tm_place &at, bool whole)
{
    if (whole && at.col < at.cols) {
        const gm_f4 x = *reinterpret_cast<const gm_f4 *>(row + at.col);
        v[0] = x.x, v[1] = x.y, v[2] = x.z, v[3] = x.w;
        return;
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        v[j] = at.col + j < at.cols ? row[at.col + j] : 0.0f;
}

static __device__ __forceinline__ void gm_tm_write(float *row, const float v[4],
                                                   const gm_tm_place &at)
{
    if (at.cols % 4 == 0 && at.col < at.cols) {
        *reinterpret_cast<gm_f4 *>(row + at.col) = GM_F4(v[0], v[1], v[2], v[3]);
        return;
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++) {
        if (at.col + j < at.cols)
            row[at.col + j] = v[j];
    }
}

static __device__ __forceinline__ void gm_tm_lay(gm_half4 *row, float v[4], const gm_tm_place &at)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        v[j] = at.col + j < at.cols ? v[j] : 0.0f;
    row[at.col / 4] = gm_narrow<gm_half4>(v);
}

#define GM_TM_CASE(stage, value)                                                                   \
    case stage:                                                                                    \
        GM_UNROLL                                                                                  \
        for (gm_u32 j = 0; j < 4; j++)                                                             \
            v[j] = (value);                                                                        \
        break

static __device__ __forceinline__ void gm_tm_apply(gm_u32 stage, float v[4], const float w[4],
                                                   float factor)
{
    switch (stage) {
        GM_TM_CASE(GM_TM_COPY, gm_map_copy(v[j]));
        GM_TM_CASE(GM_TM_SCALE, GM_MAP_SCALE(v[j]));
        GM_TM_CASE(GM_TM_GELU, gm_map_gelu(v[j]));
        GM_TM_CASE(GM_TM_GELU_TANH, gm_map_gelu_tanh(v[j]));
        GM_TM_CASE(GM_TM_SILU, gm_map_silu(v[j]));
        GM_TM_CASE(GM_TM_ADD, gm_map_add(v[j], w[j]));
        GM_TM_CASE(GM_TM_MUL, gm_map_mul(v[j], w[j]));
        GM_TM_CASE(GM_TM_GELU_GRAD, gm_map_gelu_grad(w[j], v[j]));
        GM_TM_CASE(GM_TM_GELU_TANH_GRAD, gm_map_gelu_tanh_grad(w[j], v[j]));
        GM_TM_CASE(GM_TM_SILU_GRAD, gm_map_silu_grad(w[j], v[j]));
    }
}

/* Heads are whole eights, so the item's four lie in one half of theirs. */
static __device__ __forceinline__ void gm_tm_rope(float v[4], const gm_tm_place &at,
                                                  const float *row, const float *cosines,
                                                  const float *sines, gm_u32 positions, gm_u32 dims,
                                                  gm_u32 sign_bit)
{
    const gm_u32 half = dims / 2, pair = at.col % half;
    const bool low = at.col % dims < half;
    const gm_u64 angles = (gm_u64)((gm_u32)at.row % positions) * half;
    float other[4], c[4], s[4];
    const gm_u32 flip = low ? sign_bit ^ GM_F32_SIGN : sign_bit;
    if (at.col >= at.cols)
        return;
    gm_tm_read(other, row, {0, low ? at.col + half : at.col - half, at.cols}, true);
    gm_tm_read(c, cosines + angles, {0, pair, half}, true);
    gm_tm_read(s, sines + angles, {0, pair, half}, true);
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        v[j] = gm_rope_turned(v[j], other[j], c[j], gm_bits_f32(gm_f32_bits(s[j]) ^ flip));
}

/* Up to four operations on single elements, one after the other, of the `cols` columns of x (rows,
   x_cols) from x_first on. They become those of y (rows, y_cols) from y_first on; unless they are
   all of y, these three numbers are whole blocks. The first of `stages` is in its lowest bits.
   Tensors that no stage reads are null, and so may be y and its operand. */
#define GM_TM_CHAIN                                                                                \
    const float *x, const float *w0, const float *w1, const float *w2, const float *w3, float *y,  \
        gm_half4 *operand, gm_u64 rows, gm_u32 cols, gm_u32 x_cols, gm_u32 x_first, gm_u32 y_cols, \
        gm_u32 y_first, gm_u32 stages, float factor
#define GM_TM_GIVEN                                                                                \
    x, w0, w1, w2, w3, y, operand, rows, cols, x_cols, x_first, y_cols, y_first, stages, factor

/* Leaves the item's results in v. */
static __device__ __forceinline__ void gm_tm_run(float v[4], const gm_tm_place &at, GM_TM_CHAIN)
{
    float w[GM_TM_STAGES][4] = {};
    if (at.row >= rows)
        return;
    gm_tm_read(v, x + at.row * x_cols + x_first, at, (cols | x_cols | x_first) % 4 == 0);
    if (stages == GM_TM_CROSS_ENTROPY_GRAD || stages == GM_TM_TOKEN_LOSSES_GRAD) {
        const gm_u32 t = reinterpret_cast<const gm_u32 *>(w0)[at.row];
        const float best = w1[at.row], sum = w2[at.row];
        const float scale = w3[stages == GM_TM_TOKEN_LOSSES_GRAD ? at.row : 0];
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            v[j] =
                gm_cross_entropy_dx(v[j], best, sum, at.col + j == t, t == GM_LOSS_IGNORED, scale);
    } else if ((stages & 0xff) == GM_TM_ROPE) {
        const gm_u32 bits = gm_f32_bits(factor);
        gm_tm_rope(v, at, x + at.row * cols, w0, w1, stages >> GM_TM_STAGE_BITS,
                   bits & ~GM_F32_SIGN, bits & GM_F32_SIGN);
    } else {
        /* All are asked for before the first is waited for. */
        const float *const tensors[GM_TM_STAGES] = {w0, w1, w2, w3};
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_STAGES; i++) {
            if (tensors[i] != nullptr)
                gm_tm_read(w[i], tensors[i] + at.row * cols, at, cols % 4 == 0);
        }
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_STAGES; i++)
            gm_tm_apply(stages >> GM_TM_STAGE_BITS * i & 0xff, v, w[i], factor);
    }
    if (y != nullptr)
        gm_tm_write(y + at.row * y_cols + y_first, v, at);
    if (operand != nullptr)
        gm_tm_lay(operand + at.row * (gm_te_words(y_cols) / 2) + y_first / 4, v, at);
}

GM_GROUP_KERNEL(256)
void gm_k_tensor_map(GM_TM_CHAIN GM_GROUP_PARAMS)
{
    float v[4];
    (void)gm_row_first;
    gm_tm_run(v, gm_tm_place_of(cols), GM_TM_GIVEN);
}

/* The same for all columns of a y whose operand is one of int8/1, and has no padding. */
GM_GROUP_KERNEL(256)
void gm_k_tensor_map_codes(GM_TM_CHAIN GM_GROUP_PARAMS)
{
    const gm_tm_place at = gm_tm_place_of(cols);
    gm_u32 *codes = reinterpret_cast<gm_u32 *>(operand);
    float v[4];
    (void)gm_row_first;
    if (at.row >= rows)
        return;
    operand = nullptr;
    gm_tm_run(v, at, GM_TM_GIVEN);
    gm_ti_lay<4>(codes, rows, cols, at.row, at.col / GM_INT8_BLOCK, v);
}

/* As gm_k_tensor_map, and part (segments, y_cols) as gm_k_sum_rows_columns makes it of y. A group
   goes down its segment 32 rows at a time. Its first warp adds them up while the others fetch the
   next. Rows beyond the last are +0, which leaves a chain as it is. Group: (32 columns, segment).
 */
GM_GROUP_KERNEL(256)
void gm_k_tensor_map_sums(GM_TM_CHAIN, float *part GM_GROUP_PARAMS)
{
    __shared__ __align__(16) float blocks[2][32][32];
    const gm_u32 down = threadIdx.x / 8, across = threadIdx.x % 8 * 4, col = blockIdx.x * 32;
    const gm_u64 first = GM_GROUP(1) * GM_DOT_SEGMENT;
    float chain = 0.0f;
    _Pragma("unroll 1") for (gm_u32 done = 0; done < GM_DOT_SEGMENT && first + done < rows;
                             done += 32)
    {
        float(*block)[32] = blocks[done / 32 % 2];
        float v[4] = {};
        gm_tm_run(v, {first + done + down, col + across, cols}, GM_TM_GIVEN);
        *reinterpret_cast<gm_f4 *>(&block[down][across]) = GM_F4(v[0], v[1], v[2], v[3]);
        __syncthreads();
        if (threadIdx.x < 32) {
            GM_UNROLL
            for (gm_u32 row = 0; row < 32; row++)
                chain += block[row][threadIdx.x];
        }
    }
    if (threadIdx.x < 32 && col + threadIdx.x < cols)
        part[GM_GROUP(1) * y_cols + y_first + col + threadIdx.x] = chain;
}

#define GM_TM_HASHED                                                                               \
    const float *x, gm_u32 *nodes, gm_u64 first, gm_u32 flags, gm_u32 stages, float factor,        \
        const float *w0, const float *w1, const float *w2, const float *w3, float *y,              \
        gm_half4 *operand, gm_u64 rows, gm_u32 cols, gm_u32 x_cols, gm_u32 x_first
#define GM_TM_HASHED_GIVEN                                                                         \
    x, nodes, first, flags, stages, factor, w0, w1, w2, w3, y, operand, rows, cols, x_cols, x_first

/* The same for all columns of a y that has whole blocks of them, and its nodes as
   gm_k_hash_chunks_tree makes them. An item computes a chunk and hashes it in its registers. With
   CODES the operand is one of int8/1, and eight items quantize a row of their chunks together. */
template <bool CODES> static __device__ __forceinline__ void gm_tm_hashed(GM_TM_HASHED)
{
    __shared__ gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    const gm_u32 across = cols / 16, y_cols = cols, y_first = 0;
    const gm_u64 base = (gm_u64)blockIdx.x * GM_HASH_ITEMS, left = (rows + 15) / 16 * across - base;
    const gm_u32 n = left < GM_HASH_ITEMS ? (gm_u32)left : GM_HASH_ITEMS;
    gm_u32 *codes = reinterpret_cast<gm_u32 *>(operand);
    if (CODES)
        operand = nullptr;
    if ((CODES ? threadIdx.x / 32 * 32 : threadIdx.x) < n) {
        const gm_u64 chunk = base + threadIdx.x, row = chunk / across * 16;
        const gm_u32 col = (gm_u32)(chunk % across) * 16;
        gm_u32 cv[GM_NODE_WORDS], m[GM_BLOCK_WORDS] = {};
        gm_node_begin(cv);
        /* The stages' code stands here once: four words at a time move into the block. */
        _Pragma("unroll 1") for (gm_u32 four = 0; four < 4 * GM_CHUNK_BLOCKS; four++)
        {
            float v[GM_BLOCK_WORDS] = {};
            gm_tm_run(v, {row + four / 4, col + four % 4 * 4, cols}, GM_TM_GIVEN);
            GM_UNROLL
            for (gm_u32 j = 0; j < GM_BLOCK_WORDS; j++)
                m[j] = j < 12 ? m[j % 12 + 4] : gm_f32_bits(v[j % 4]);
            if (four % 4 != 3)
                continue;
            if (CODES) {
                GM_UNROLL
                for (gm_u32 j = 0; j < GM_BLOCK_WORDS; j++)
                    v[j] = gm_bits_f32(m[j]);
                gm_ti_lay<GM_BLOCK_WORDS>(codes, rows, cols, row + four / 4, col / GM_INT8_BLOCK,
                                          v);
            }
            gm_chunk_take(cv, m, chunk, four / 4, 0);
        }
        gm_hash_put(tree, threadIdx.x, cv);
    }
    gm_hash_merge(tree, n, flags);
    gm_hash_store(nodes, first + blockIdx.x, tree);
}

GM_GROUP_KERNEL(256) void gm_k_tensor_map_hashes(GM_TM_HASHED GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tm_hashed<false>(GM_TM_HASHED_GIVEN);
}

GM_GROUP_KERNEL(256) void gm_k_tensor_map_hashes_codes(GM_TM_HASHED GM_GROUP_PARAMS)
{
    (void)gm_row_first;
    gm_tm_hashed<true>(GM_TM_HASHED_GIVEN);
}
