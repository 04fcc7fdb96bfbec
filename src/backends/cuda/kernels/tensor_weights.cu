/* Weights (rows, cols) in any format of kernels/num/quant.h, decoded to operands for tensor cores
   (tensor_operand.h). An item has eight neighbours of a row. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/num/quant.h"

struct gm_td_weights {
    const unsigned short *x;
    gm_u32 rows, cols, format;
};

/* Constant memory serves one address at a time, and shared memory all sixteen at once. */
static __device__ __forceinline__ const float *gm_td_table()
{
    __shared__ float table[16];
    if (threadIdx.x < 16)
        table[threadIdx.x] = gm_bits_f32(gm_nf4_table[threadIdx.x]);
    __syncthreads();
    return table;
}

/* +0 where there are none. Eight weights in NF4 take two loads: the scale and a word of codes. */
static __device__ __forceinline__ void gm_td_decode(float v[8], const gm_td_weights &w,
                                                    const float *table, gm_u32 row, gm_u32 col)
{
    const gm_u64 first = (gm_u64)row * w.cols + col;
    if (w.format == GM_WEIGHTS_NF4 && w.cols % 8 == 0 && row < w.rows && col < w.cols) {
        const gm_u32 *block = reinterpret_cast<const gm_u32 *>(w.x) +
                              first / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 4);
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

/* Their columns are the terms. Group: (2,048 elements of the operand). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_weights(const unsigned short *x, gm_half8 *operand, gm_u32 rows, gm_u32 cols,
                         gm_u32 format GM_GROUP_PARAMS)
{
    const float *table = gm_td_table();
    const gm_u64 eight = (gm_u64)blockIdx.x * 256 + threadIdx.x;
    const gm_u32 across = gm_te_words(cols) / 4;
    /* A division of 64 bits is slow. */
    const gm_u64 row = eight >> 32 == 0 ? (gm_u32)eight / across : eight / across;
    float v[8];
    (void)gm_row_first;
    if (row >= rows)
        return;
    const gm_u32 col = (gm_u32)(eight - row * across) * 8;
    gm_td_decode(v, {x, rows, cols, format}, table, (gm_u32)row, col);
    operand[eight] = gm_narrow<gm_half8>(v);
}

/* Their rows are the terms, for warpgroups, which cannot turn an operand. Group: (64 rows by 32
   columns). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_weights_turned(const unsigned short *x, gm_u32 *operand, gm_u32 rows, gm_u32 cols,
                                gm_u32 format GM_GROUP_PARAMS)
{
    __shared__ gm_te_block turned;
    const float *table = gm_td_table();
    const gm_u32 across = (cols + 31) / 32;
    const gm_u32 row_first = blockIdx.x / across * 64, col_first = blockIdx.x % across * 32;
    const gm_u32 row = threadIdx.x / 4, col = threadIdx.x % 4 * 8;
    float v[8];
    (void)gm_row_first;
    gm_td_decode(v, {x, rows, cols, format}, table, row_first + row, col_first + col);
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        turned[row][col + j] = v[j];
    __syncthreads();
    gm_te_lay(operand, turned, col_first, cols, row_first / 2, gm_te_words(rows));
}
