/* These kernels fuse the elementwise operations between matmuls and convolutions, which memory
   bandwidth bounds. The prefix gm_tm_ stands for tensor map.

   A kernel interprets a list of up to four operations ("stages", tensor_map.h), or else one loss
   gradient or RoPE. A thread takes four adjacent elements of a row through the whole list in
   registers, with vectorized loads and stores. It writes them in f32, as the next matmul's operand
   in bf16 or int8 ("codes"), or both. Variants also sum the result's columns or hash the result.
   The host builds the lists in src/backends/cuda/fuse/fuse_chain.c.

   Fusion must change no bit. Each stage calls the same scalar function as its unfused kernel and
   rounds to f32, so a multiplication and the next stage's addition never become an fma. Column sums
   keep their serial order, and hashes cover the f32 values even if those are never stored. Rows of
   a bf16 operand are padded with +0 to a multiple of 32 elements. */
#include "backends/cuda/kernels/tensor_codes.h"
#include "backends/cuda/kernels/tensor_map.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/hash.cl"
#include "kernels/groups/loss.cl"
#include "kernels/groups/map.cl"
#include "kernels/num/broadcast.h"
#include "kernels/rope.cl"

/* A thread's four elements begin at (`row`, `col`) of a matrix with `cols` columns. */
struct gm_tm_place {
    gm_u64 row;
    gm_u32 col, cols;
};

/* Assigns threads to elements in row-major order, including the bf16 operand's padding. */
static __device__ __forceinline__ gm_tm_place gm_tm_thread_position(gm_u32 cols)
{
    const gm_u64 vector = (gm_u64)blockIdx.x * 256 + threadIdx.x;
    const gm_u32 row_vectors = gm_te_row_words(cols) / 2;
    /* A 64-bit division is slow, so indices that fit in 32 bits avoid it. */
    const gm_u64 row = vector >> 32 == 0 ? (gm_u32)vector / row_vectors : vector / row_vectors;
    return {row, (gm_u32)(vector - row * row_vectors) * 4, cols};
}

/* Loads the thread's four elements, with +0 past the row's end. `aligned` says that the row begins
   and ends at multiples of 16 bytes. */
static __device__ __forceinline__ void gm_tm_read(float v[4], const float *row,
                                                  const gm_tm_place &at, bool aligned)
{
    if (aligned && at.col < at.cols) {
        const gm_f4 x = *reinterpret_cast<const gm_f4 *>(row + at.col);
        v[0] = x.x, v[1] = x.y, v[2] = x.z, v[3] = x.w;
        return;
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        v[j] = at.col + j < at.cols ? row[at.col + j] : 0.0f;
}

/* Loads the thread's four elements of a stage's tensor w, which may be broadcast. */
static __device__ __forceinline__ void gm_tm_with_read(float w[4], const float *tensor,
                                                       gm_u32 stage, const gm_tm_place &at,
                                                       float factor)
{
    const gm_u64 row = stage & GM_TM_ONE_ROW      ? 0
                       : stage & GM_TM_FEWER_ROWS ? (gm_u32)at.row / gm_f32_bits(factor)
                                                  : at.row;
    if (stage & GM_TM_ONE_COLUMN)
        w[0] = w[1] = w[2] = w[3] = tensor[row];
    else
        gm_tm_read(w, tensor + row * at.cols, at, at.cols % 4 == 0);
}

/* Stores those of the thread's four elements that lie within the row, in f32. */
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

/* Stores the thread's four elements in a row of a bf16 operand. Padding becomes +0, in v too. */
static __device__ __forceinline__ void gm_tm_bf16_write(gm_half4 *row, float v[4],
                                                        const gm_tm_place &at)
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

/* Applies one stage to v, or nothing for GM_TM_NONE. All threads take the same branch. */
static __device__ __forceinline__ void gm_tm_stage_apply(gm_u32 stage, float v[4], const float w[4],
                                                         float factor)
{
    switch (stage & GM_TM_KIND) {
        GM_TM_CASE(GM_TM_COPY, gm_map_copy(v[j]));
        GM_TM_CASE(GM_TM_SCALE, GM_MAP_SCALE(v[j]));
        GM_TM_CASE(GM_TM_RELU, gm_map_relu(v[j]));
        GM_TM_CASE(GM_TM_GELU, gm_map_gelu(v[j]));
        GM_TM_CASE(GM_TM_GELU_TANH, gm_map_gelu_tanh(v[j]));
        GM_TM_CASE(GM_TM_SILU, gm_map_silu(v[j]));
        GM_TM_CASE(GM_TM_ADD, gm_map_add(v[j], w[j]));
        GM_TM_CASE(GM_TM_MUL, gm_map_mul(v[j], w[j]));
        GM_TM_CASE(GM_TM_SUB, gm_map_sub(v[j], w[j]));
        GM_TM_CASE(GM_TM_SUB_FROM, gm_map_sub(w[j], v[j]));
        GM_TM_CASE(GM_TM_DIV, gm_f32_combine(v[j], w[j], GM_COMBINE_DIV));
        GM_TM_CASE(GM_TM_COMPARE, gm_f32_compare(v[j], w[j], gm_f32_bits(factor)));
        GM_TM_CASE(GM_TM_REPEAT, gm_map_copy(w[j]));
        GM_TM_CASE(GM_TM_RELU_GRAD, gm_map_relu_grad(w[j], v[j]));
        GM_TM_CASE(GM_TM_GELU_GRAD, gm_map_gelu_grad(w[j], v[j]));
        GM_TM_CASE(GM_TM_GELU_TANH_GRAD, gm_map_gelu_tanh_grad(w[j], v[j]));
        GM_TM_CASE(GM_TM_SILU_GRAD, gm_map_silu_grad(w[j], v[j]));
    }
}

/* Applies RoPE in its rotate-half form, which pairs elements i and i + dims / 2 of a head. `dims`
   is a multiple of 8, so the thread's four elements lie in the same half. */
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

/* GM_TM_CHAIN declares the parameters of a list of stages, and GM_TM_GIVEN passes them on. The
   input is `cols` columns of x (rows, x_cols) from x_first on, and the output goes to y
   (rows, y_cols) from y_first on, which fuses slicing and concatenation. Unless all of y is
   written, cols, y_cols and y_first are multiples of 32. The tensors w0 to w3 belong
   to the four stages, and are null if unused. Both y and its bf16 copy `operand` are optional. */
#define GM_TM_CHAIN                                                                                \
    const float *x, const float *w0, const float *w1, const float *w2, const float *w3, float *y,  \
        gm_half4 *operand, gm_u64 rows, gm_u32 cols, gm_u32 x_cols, gm_u32 x_first, gm_u32 y_cols, \
        gm_u32 y_first, gm_u32 stages, float factor
#define GM_TM_GIVEN                                                                                \
    x, w0, w1, w2, w3, y, operand, rows, cols, x_cols, x_first, y_cols, y_first, stages, factor

/* Loads, computes and stores the thread's four elements, and leaves the results in v. For a row
   past the end, v stays as it was. */
static __device__ __forceinline__ void gm_tm_op_chain_run(float v[4], const gm_tm_place &at,
                                                          GM_TM_CHAIN)
{
    float w[GM_TM_STAGES][4] = {};
    if (at.row >= rows)
        return;
    if (x != nullptr)
        gm_tm_read(v, x + at.row * x_cols + x_first, at, (cols | x_cols | x_first) % 4 == 0);
    if (stages == GM_TM_CROSS_ENTROPY_GRAD || stages == GM_TM_TOKEN_LOSSES_GRAD) {
        const gm_u32 target = reinterpret_cast<const gm_u32 *>(w0)[at.row];
        const float row_max = w1[at.row], sum = w2[at.row];
        const float scale = w3[stages == GM_TM_TOKEN_LOSSES_GRAD ? at.row : 0];
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            v[j] = gm_cross_entropy_dx(v[j], row_max, sum, at.col + j == target,
                                       target == GM_LOSS_IGNORED, scale);
    } else if ((stages & 0xff) == GM_TM_ROPE) {
        const gm_u32 bits = gm_f32_bits(factor);
        gm_tm_rope(v, at, x + at.row * cols, w0, w1, stages >> GM_TM_STAGE_BITS,
                   bits & ~GM_F32_SIGN, bits & GM_F32_SIGN);
    } else {
        /* All loads are issued before the first stage runs, so that their latencies overlap. */
        const float *const tensors[GM_TM_STAGES] = {w0, w1, w2, w3};
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_STAGES; i++) {
            if (tensors[i] != nullptr)
                gm_tm_with_read(w[i], tensors[i], stages >> GM_TM_STAGE_BITS * i, at, factor);
        }
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_STAGES; i++)
            gm_tm_stage_apply(stages >> GM_TM_STAGE_BITS * i, v, w[i], factor);
    }
    if (y != nullptr)
        gm_tm_write(y + at.row * y_cols + y_first, v, at);
    if (operand != nullptr)
        gm_tm_bf16_write(operand + at.row * (gm_te_row_words(y_cols) / 2) + y_first / 4, v, at);
}

/* Runs the stages on 1,024 consecutive elements of the padded result in each thread block. */
GM_TENSOR_KERNEL(tensor_map, GM_TM_CHAIN)
{
    float v[4] = {};
    gm_tm_op_chain_run(v, gm_tm_thread_position(cols), GM_TM_GIVEN);
}

/* Works like gm_k_tensor_map, but writes `operand` in int8. The launch must cover all columns of y,
   and `cols` must be a multiple of 128, so that each warp holds one quantization block. */
GM_TENSOR_KERNEL(tensor_map_codes, GM_TM_CHAIN)
{
    const gm_tm_place at = gm_tm_thread_position(cols);
    gm_u32 *codes = reinterpret_cast<gm_u32 *>(operand);
    float v[4] = {};
    if (at.row >= rows)
        return;
    operand = nullptr;
    gm_tm_op_chain_run(v, at, GM_TM_GIVEN);
    gm_ti_block_quantize<4>(codes, rows, cols, at.row, at.col / GM_INT8_BLOCK, v);
}

/* A branch's tensor and its outputs, each of which may be null. A stage without a tensor takes the
   list's result as its w too. */
struct gm_tm_branch {
    const float *w;
    float *y;
    gm_half4 *operand;
    float *part;
};
#define GM_TM_BRANCH(name)                                                                         \
    const float *name##_w, float *name##_y, gm_half4 *name##_operand, float *name##_part

/* Turns the list's result v into the branch's, and stores that. */
static __device__ __forceinline__ void gm_tm_branch_run(float v[4], float w[4], gm_u32 stage,
                                                        const gm_tm_branch &branch,
                                                        const gm_tm_place &at)
{
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        w[j] = branch.w == nullptr ? v[j] : w[j];
    gm_tm_stage_apply(stage, v, w, 0.0f);
    if (branch.y != nullptr)
        gm_tm_write(branch.y + at.row * at.cols, v, at);
    if (branch.operand != nullptr)
        gm_tm_bf16_write(branch.operand + at.row * (gm_te_row_words(at.cols) / 2), v, at);
}

/* Runs the stages and the branches, whose stages are in `branch_stages`, and also sums the columns
   of their results, as the gradients of biases and norms need. A `part` (segments, y_cols) receives
   one sum for each segment of 1,024 rows, as from gm_k_sum_rows_columns, and a later kernel adds
   the segments. The grid is (sets of 32 columns, segments).

   The rows must be added one by one in ascending order, which rules out a tree reduction or
   atomics. So the thread block computes tiles of 32 x 32 with double buffering: one warp for each
   result sums its tile while the other warps start on the next. Rows past the end add +0. */
GM_TENSOR_KERNEL(tensor_map_sums, GM_TM_CHAIN, float *part, gm_u32 branch_stages, GM_TM_BRANCH(a),
                 GM_TM_BRANCH(b))
{
    __shared__ __align__(16) float tiles[2][1 + GM_TM_BRANCHES][32][32];
    const gm_tm_branch branches[GM_TM_BRANCHES] = {{a_w, a_y, a_operand, a_part},
                                                   {b_w, b_y, b_operand, b_part}};
    const gm_u32 down = threadIdx.x / 8, across = threadIdx.x % 8 * 4, col = blockIdx.x * 32;
    const gm_u32 warp = threadIdx.x / 32, lane = threadIdx.x % 32;
    const gm_u64 first = GM_GROUP(1) * GM_DOT_SEGMENT;
    float *sums = warp == 0 ? part : warp == 1 ? a_part : warp == 2 ? b_part : nullptr;
    float acc = 0.0f;
    _Pragma("unroll 1") for (gm_u32 done = 0; done < GM_DOT_SEGMENT && first + done < rows;
                             done += 32)
    {
        const gm_tm_place at = {first + done + down, col + across, cols};
        float(*tile)[32][32] = tiles[done / 32 % 2];
        float v[4] = {}, w[GM_TM_BRANCHES][4] = {};
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_BRANCHES; i++) {
            if (branches[i].w != nullptr && at.row < rows)
                gm_tm_with_read(w[i], branches[i].w, branch_stages >> GM_TM_STAGE_BITS * i, at,
                                factor);
        }
        gm_tm_op_chain_run(v, at, GM_TM_GIVEN);
        *reinterpret_cast<gm_f4 *>(&tile[0][down][across]) = GM_F4(v[0], v[1], v[2], v[3]);
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_TM_BRANCHES; i++) {
            float u[4] = {v[0], v[1], v[2], v[3]};
            if (at.row < rows)
                gm_tm_branch_run(u, w[i], branch_stages >> GM_TM_STAGE_BITS * i, branches[i], at);
            if (branches[i].part != nullptr)
                *reinterpret_cast<gm_f4 *>(&tile[1 + i][down][across]) =
                    GM_F4(u[0], u[1], u[2], u[3]);
        }
        __syncthreads();
        if (sums != nullptr) {
            GM_UNROLL
            for (gm_u32 row = 0; row < 32; row++)
                acc += tile[warp][row][lane];
        }
    }
    if (sums != nullptr && col + lane < cols)
        sums[GM_GROUP(1) * y_cols + y_first + col + lane] = acc;
}

/* The hashing kernels write all columns of y, so they lack y_cols and y_first. Thread block i
   writes node `first` + i of `nodes`, and `flags` are BLAKE3's flags for its last merge. */
#define GM_TM_HASHED                                                                               \
    const float *x, gm_u32 *nodes, gm_u64 first, gm_u32 flags, gm_u32 stages, float factor,        \
        const float *w0, const float *w1, const float *w2, const float *w3, float *y,              \
        gm_half4 *operand, gm_u64 rows, gm_u32 cols, gm_u32 x_cols, gm_u32 x_first
#define GM_TM_HASHED_GIVEN                                                                         \
    x, nodes, first, flags, stages, factor, w0, w1, w2, w3, y, operand, rows, cols, x_cols, x_first

/* Runs the stages and also hashes the result for the worker's commitment, with the same Merkle
   nodes as gm_k_hash_chunks_tree. A thread computes one BLAKE3 chunk of 16 x 16 elements and hashes
   it row by row in registers. The thread block then merges its 256 chunks. `cols` must be a
   multiple of 32, and the result must have at least two chunks.

   With CODES the operand is int8, and `cols` must be a multiple of 128. Eight adjacent threads then
   quantize each row of their chunks together. */
template <bool CODES> static __device__ __forceinline__ void gm_tm_run_and_hash(GM_TM_HASHED)
{
    __shared__ gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    const gm_u32 across = cols / 16, y_cols = cols, y_first = 0;
    const gm_u64 base = (gm_u64)blockIdx.x * GM_HASH_ITEMS,
                 remaining = (rows + 15) / 16 * across - base;
    const gm_u32 n = remaining < GM_HASH_ITEMS ? (gm_u32)remaining : GM_HASH_ITEMS;
    gm_u32 *codes = reinterpret_cast<gm_u32 *>(operand);
    if (CODES)
        operand = nullptr;
    /* Quantizing uses warp shuffles, so with CODES all lanes of a warp must take this branch
       together. */
    if ((CODES ? threadIdx.x / 32 * 32 : threadIdx.x) < n) {
        const gm_u64 chunk = base + threadIdx.x, row = chunk / across * 16;
        const gm_u32 col = (gm_u32)(chunk % across) * 16;
        gm_u32 cv[GM_NODE_WORDS], m[GM_BLOCK_WORDS] = {};
        gm_node_begin(cv);
        /* The loop stays rolled, so that the stages' code is inlined only once. The message block m
           is a shift register, since a variable index would move it to local memory. */
        _Pragma("unroll 1") for (gm_u32 vector = 0; vector < 4 * GM_CHUNK_BLOCKS; vector++)
        {
            float v[GM_BLOCK_WORDS] = {};
            gm_tm_op_chain_run(v, {row + vector / 4, col + vector % 4 * 4, cols}, GM_TM_GIVEN);
            GM_UNROLL
            for (gm_u32 j = 0; j < GM_BLOCK_WORDS; j++)
                m[j] = j < 12 ? m[j % 12 + 4] : gm_f32_bits(v[j % 4]);
            if (vector % 4 != 3)
                continue;
            if (CODES) {
                GM_UNROLL
                for (gm_u32 j = 0; j < GM_BLOCK_WORDS; j++)
                    v[j] = gm_bits_f32(m[j]);
                gm_ti_block_quantize<GM_BLOCK_WORDS>(codes, rows, cols, row + vector / 4,
                                                     col / GM_INT8_BLOCK, v);
            }
            gm_chunk_take(cv, m, chunk, vector / 4, 0);
        }
        gm_hash_put(tree, threadIdx.x, cv);
    }
    gm_hash_merge(tree, n, flags);
    gm_hash_store(nodes, first + blockIdx.x, tree);
}

GM_TENSOR_KERNEL(tensor_map_hashes, GM_TM_HASHED)
{
    gm_tm_run_and_hash<false>(GM_TM_HASHED_GIVEN);
}

GM_TENSOR_KERNEL(tensor_map_hashes_codes, GM_TM_HASHED)
{
    gm_tm_run_and_hash<true>(GM_TM_HASHED_GIVEN);
}
