/* Matmuls and convolutions for the int8 profiles (num/int8.h), which quantize both operands to 8
   bits and multiply the integers. */
#ifndef GM_KERNELS_INT8_CL
#define GM_KERNELS_INT8_CL

#include "kernels/num/int8.h"
#include "kernels/num/quant.h"
#include "kernels/num/window.h"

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

/* Quantizes v, and stores it as a block of the operand y. */
GM_FN void gm_int8_block_store(float v[GM_INT8_BLOCK], GM_GLOBAL gm_u32 *y, gm_u64 lines,
                               gm_u64 blocks, gm_u64 line, gm_u64 block)
{
    const float scale = gm_int8_block(v, y + (line * blocks + block) * GM_INT8_WORDS);
    y[gm_int8_scales_at(lines, blocks, block) + line] = gm_f32_bits(scale);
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
    gm_int8_block_store(v, y, lines, blocks, line, block);
}

/* Quantizes a convolution's weights for the result's channels from `first` on. A line has the
   blocks of one tap after the other, each over the `terms` channels that are summed. Item: (line,
   block). */
GM_KERNEL void gm_k_int8_window_weights(gm_u64 count, GM_GLOBAL const float *weights,
                                        GM_GLOBAL gm_u32 *y, gm_u64 lines, gm_u64 first,
                                        gm_u32 terms, gm_u32 taps, gm_u32 line_step,
                                        gm_u32 term_step GM_ITEM_PARAMS)
{
    const gm_u64 line = GM_ID(0);
    const gm_u32 each = (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK, block = (gm_u32)GM_ID(1);
    float v[GM_INT8_BLOCK];
    if (line >= count)
        return;
    for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++) {
        const gm_u64 k = block % each * GM_INT8_BLOCK + i;
        v[i] = k < terms
                   ? weights[((first + line) * line_step + k * term_step) * taps + block / each]
                   : 0.0f;
    }
    gm_int8_block_store(v, y, lines, (gm_u64)taps * each, line, block);
}

/* Makes the indirect operand x of a convolution, or if `back` of its input's gradient. The
   quantized image lies `image` blocks behind x. A tap without a pixel gets the scale +0, so that
   any codes will do. Item: (line, tap). */
GM_KERNEL void gm_k_int8_window_table(gm_u64 count, GM_GLOBAL gm_u32 *x, GM_WINDOW_PARAMS,
                                      gm_u32 samples, gm_u32 image, gm_u32 back GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    const gm_u64 line = GM_ID(0), each = ((back ? o : c) + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK;
    const gm_u64 lines = (gm_u64)samples * (back ? h * w : oh * ow), blocks = each * kh * kw;
    const gm_u64 pixels = (gm_u64)samples * (back ? oh * ow : h * w);
    const gm_u32 tap = (gm_u32)GM_ID(1);
    if (line >= count)
        return;
    const gm_i64 pixel =
        back ? gm_window_position(s, gm_window_place_of(line, h, w), tap / kw, tap % kw)
             : gm_window_pixel(s, gm_window_place_of(line, oh, ow), tap / kw, tap % kw);
    GM_GLOBAL const gm_u32 *codes = x + (gm_u64)image * GM_INT8_WORDS;
    for (gm_u64 i = 0, block = tap * each; i < each; i++, block++) {
        x[block * lines + line] =
            pixel < 0 ? 0 : gm_int8_scale_bits(codes, 0, pixels, each, (gm_u64)pixel, i);
        x[(blocks + block) * lines + line] =
            image + (pixel < 0 ? 0 : (gm_u32)((gm_u64)pixel * each + i));
    }
}

/* The parameters for quantizing what `lines` weights of an output channel, from `first` on, read of
   the image x at its `terms` positions. */
#define GM_INT8_WINDOW_CODES_PARAMS                                                                \
    GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *y, GM_WINDOW_PARAMS, gm_u32 lines, gm_u32 terms,   \
        gm_u32 first

GM_FN float gm_window_element(GM_GLOBAL const float *x, struct gm_window s,
                              struct gm_window_place at, gm_u32 weight)
{
    const gm_i64 pixel = gm_window_pixel(s, at, weight / s.kw % s.kh, weight % s.kw);
    return pixel < 0 ? 0.0f : x[(gm_u64)pixel * s.c + weight / s.kw / s.kh];
}

/* Item: (line, block). */
GM_KERNEL void gm_k_int8_window_codes(gm_u64 count, GM_INT8_WINDOW_CODES_PARAMS GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    float v[GM_INT8_BLOCK];
    if (GM_ID(0) >= count)
        return;
    for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++) {
        const gm_u64 k = GM_ID(1) * GM_INT8_BLOCK + i;
        v[i] = k < terms ? gm_window_element(x, s, gm_window_place_of(k, oh, ow),
                                             first + (gm_u32)GM_ID(0))
                         : 0.0f;
    }
    gm_int8_block_store(v, y, lines, (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK, GM_ID(0),
                        GM_ID(1));
}

/* Multiplies two quantized matrices, with one thread per (column of b, row of a). */
GM_KERNEL void gm_k_int8_matmul(gm_u64 count, GM_INT8_MATMUL_PARAMS GM_ITEM_PARAMS)
{
    const gm_u64 j = GM_ID(0), i = GM_ID(1), blocks = words / GM_INT8_WORDS;
    const gm_u32 indirect = flags & GM_INT8_INDIRECT;
    struct gm_dot dot;
    if (j >= count)
        return;
    gm_dot_begin(&dot);
    for (gm_u64 block = 0; block < blocks; block++) {
        const gm_i32 sum = gm_int8_sum(a + gm_int8_codes_at(a, indirect, m, blocks, i, block),
                                       b + gm_int8_codes_at(b, 0, columns, blocks, j, block));
        gm_dot_reach(&dot, block * (GM_DOT_SEGMENT / gm_int8_segment_blocks(flags)));
        dot.chain = gm_int8_term(dot.chain, (float)sum,
                                 gm_bits_f32(gm_int8_scale_bits(a, indirect, m, blocks, i, block)),
                                 gm_bits_f32(gm_int8_scale_bits(b, 0, columns, blocks, j, block)));
    }
    const float total = gm_dot_end(&dot);
    y[i * n + first + j] = gm_f32_canonical(flags & GM_INT8_BIAS ? total + bias[first + j] : total);
}

#endif
