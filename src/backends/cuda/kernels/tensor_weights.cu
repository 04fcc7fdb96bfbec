/* These kernels decode (prefix gm_td_) stored weights into bf16 operands for the tensor-core
   matmul, without an f32 copy in between. The weights are a matrix (rows, cols) in any format of
   kernels/num/quant.h, such as NF4 or Q8.

   Dequantization is a pass of its own here, so a weight is decoded once however many tiles read it.
   Matmuls of few rows decode in their main loop instead (tensor_experts.cu). Each thread decodes
   eight adjacent weights of a row.

   Exactness defines a quantized weight as value * scale, rounded to f32 and then to bf16, so the
   fast path for NF4 must agree with gm_weight_at. The operand's rows are padded with +0 to a
   multiple of 32 elements (tensor_operand.h). */
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/num/quant.h"

struct gm_td_weights {
    const unsigned short *x;
    gm_u32 rows, cols, format;
};

/* Copies NF4's lookup table to shared memory, which serves all 16 entries at once, whereas constant
   memory would serialize different addresses. All threads must call this. */
static __device__ __forceinline__ const float *gm_td_nf4_table_load()
{
    __shared__ float table[16];
    if (threadIdx.x < 16)
        table[threadIdx.x] = gm_bits_f32(gm_nf4_table[threadIdx.x]);
    __syncthreads();
    return table;
}

/* Decodes eight weights from (`row`, `col`) on, with +0 outside the matrix. `col` is a multiple of
   8. The fast path needs two loads: the block's scale, and a word of eight 4-bit indices. The
   earlier index of a byte is its high nibble, hence j ^ 1. */
static __device__ __forceinline__ void gm_td_decode(float v[8], const gm_td_weights &w,
                                                    const float *table, gm_u32 row, gm_u32 col)
{
    const gm_u64 first = (gm_u64)row * w.cols + col;
    if (w.format == GM_WEIGHTS_NF4 && w.cols % 8 == 0 && row < w.rows && col < w.cols) {
        const gm_u32 *block =
            reinterpret_cast<const gm_u32 *>(w.x) + first / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 4);
        const gm_u32 codes = block[1 + first % GM_NF4_BLOCK / 8];
        const float scale = gm_bits_f32(block[0]);
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            v[j] = gm_tc_operand(table[codes >> 4 * (j ^ 1) & 15] * scale);
        return;
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        v[j] = row < w.rows && col + j < w.cols ? gm_weight_at(w.x, first + j, w.format) : 0.0f;
}

/* Decodes the weights without transposing them. A thread stores one vector of 16 bytes, so a thread
   block writes 2,048 consecutive elements of the padded operand. */
GM_TENSOR_KERNEL(tensor_weights, const unsigned short *x, gm_half8 *operand, gm_u32 rows,
                 gm_u32 cols, gm_u32 format)
{
    const float *table = gm_td_nf4_table_load();
    const gm_u64 vector = (gm_u64)blockIdx.x * 256 + threadIdx.x;
    const gm_u32 row_vectors = gm_te_row_words(cols) / 4;
    /* A 64-bit division is slow, so indices that fit in 32 bits avoid it. */
    const gm_u64 row = vector >> 32 == 0 ? (gm_u32)vector / row_vectors : vector / row_vectors;
    float v[8];
    if (row >= rows)
        return;
    const gm_u32 col = (gm_u32)(vector - row * row_vectors) * 8;
    gm_td_decode(v, {x, rows, cols, format}, table, (gm_u32)row, col);
    operand[vector] = gm_narrow<gm_half8>(v);
}

/* Decodes and transposes the weights, for GPUs with the wgmma kernel, which takes only K-major
   operands. A thread block moves 64 rows by 32 columns of the weights through shared memory. */
GM_TENSOR_KERNEL(tensor_weights_turned, const unsigned short *x, gm_u32 *operand, gm_u32 rows,
                 gm_u32 cols, gm_u32 format)
{
    __shared__ gm_te_block staging;
    const float *table = gm_td_nf4_table_load();
    const gm_u32 col_tiles = (cols + 31) / 32;
    const gm_u32 row_first = blockIdx.x / col_tiles * 64, col_first = blockIdx.x % col_tiles * 32;
    const gm_u32 row = threadIdx.x / 4, col = threadIdx.x % 4 * 8;
    float v[8];
    gm_td_decode(v, {x, rows, cols, format}, table, row_first + row, col_first + col);
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        staging[row][col + j] = v[j];
    __syncthreads();
    gm_te_tile_pack(operand, staging, col_first, cols, row_first / 2, gm_te_row_words(rows));
}
