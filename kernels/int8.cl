/* Matmul kernels for the int8 profiles (num/int8.h), which quantize both operands to 8 bits and
   multiply the integers. */
#ifndef GM_KERNELS_INT8_CL
#define GM_KERNELS_INT8_CL

#include "kernels/num/int8.h"
#include "kernels/num/quant.h"

/* The parameters for quantizing `lines` rows of the matrix x into y, from row `first` on. With
   `turned`, columns are quantized instead of rows. x has `cols` columns and is stored in `format`
   (num/quant.h). */
#define GM_INT8_CODES_PARAMS                                                                       \
    GM_GLOBAL const unsigned short *x, GM_GLOBAL gm_u32 *y, gm_u64 lines, gm_u64 terms,            \
        gm_u64 first, gm_u64 cols, gm_u32 turned, gm_u32 format

/* The parameters for computing `columns` columns of y (m, n) = a . b + bias, from column `first`
   on. The quantized operand b holds only those columns. */
#define GM_INT8_MATMUL_PARAMS                                                                      \
    GM_GLOBAL const gm_u32 *a, GM_GLOBAL const gm_u32 *b, GM_GLOBAL const float *bias,             \
        GM_GLOBAL float *y, gm_u32 m, gm_u32 n, gm_u32 words, gm_u32 flags, gm_u32 columns,        \
        gm_u32 first

GM_FN float gm_matrix_element_as_f32(GM_GLOBAL const unsigned short *x, gm_u64 i, gm_u32 format)
{
    return format == GM_WEIGHTS_F32 ? ((GM_GLOBAL const float *)x)[i] : gm_weight_at(x, i, format);
}

/* Quantizes a matrix, with one thread per block of 128 values in a row or column. */
GM_KERNEL void gm_k_int8_codes(gm_u64 count, GM_INT8_CODES_PARAMS GM_ITEM_PARAMS)
{
    const gm_u64 line = GM_ID(0), block = GM_ID(1);
    const gm_u64 blocks = (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK;
    float v[GM_INT8_BLOCK];
    if (line >= count)
        return;
    for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++) {
        const gm_u64 k = block * GM_INT8_BLOCK + i;
        const gm_u64 at = turned ? k * cols + first + line : (first + line) * cols + k;
        v[i] = k < terms ? gm_matrix_element_as_f32(x, at, format) : 0.0f;
    }
    const float scale = gm_int8_block(v, y + (line * blocks + block) * GM_INT8_WORDS);
    y[gm_int8_scales_at(lines, blocks, block) + line] = gm_f32_bits(scale);
}

/* Multiplies two quantized matrices, with one thread per (column of b, row of a). */
GM_KERNEL void gm_k_int8_matmul(gm_u64 count, GM_INT8_MATMUL_PARAMS GM_ITEM_PARAMS)
{
    const gm_u64 j = GM_ID(0), i = GM_ID(1), blocks = words / GM_INT8_WORDS;
    struct gm_dot dot;
    if (j >= count)
        return;
    gm_dot_begin(&dot);
    for (gm_u64 block = 0; block < blocks; block++) {
        const gm_u64 at = block * GM_INT8_WORDS;
        gm_dot_reach(&dot, block * (GM_DOT_SEGMENT / gm_int8_segment_blocks(flags)));
        dot.chain =
            gm_int8_term(dot.chain, (float)gm_int8_sum(a + i * words + at, b + j * words + at),
                         gm_bits_f32(a[gm_int8_scales_at(m, blocks, block) + i]),
                         gm_bits_f32(b[gm_int8_scales_at(columns, blocks, block) + j]));
    }
    const float total = gm_dot_end(&dot);
    y[i * n + first + j] = gm_f32_canonical(flags & GM_INT8_BIAS ? total + bias[first + j] : total);
}

#endif
