/* The matmul arithmetic of the int8 profiles (docs/internals/numerics.md). Each row of a and each
   column of b, both called "lines", is cut into blocks of 128 values, padded with +0. A block gets
   fixed sign flips and a Hadamard transform, which spreads an outlier over all its values. It is
   then quantized to "codes" from -127 to 127 with one scale.

   The integer dot product of two blocks is exact in any order. These block sums, each times the
   product of the two scales, are added in the fixed order of that page's section 2. */
#ifndef GM_KERNELS_NUM_INT8_H
#define GM_KERNELS_NUM_INT8_H

#include "kernels/num/bits.h"
#include "kernels/num/dot.h"

#define GM_INT8_BLOCK 128u
#define GM_INT8_WORDS 32u /* the words in a quantized block; earlier values are in lower bits */

/* The bits of a matmul kernel's `flags`. A weight's gradient has short segments, so that a device
   may compute them side by side. With GM_INT8_SPLIT it does: each row of the launch takes one
   segment, and stores it in a matrix of its own. */
#define GM_INT8_BIAS           1u
#define GM_INT8_SHORT_SEGMENTS 16u
#define GM_INT8_SPLIT          32u
#define GM_INT8_INDIRECT       64u /* The left operand is a table (gm_int8_codes_at). */

/* A larger result has enough tiles to fill a GPU, so its K is not split. */
#define GM_INT8_SPLIT_RESULTS_MAX (1u << 19)

/* Returns the number of blocks in a segment of the dot rule. */
GM_FN gm_u32 gm_int8_segment_blocks(gm_u32 flags)
{
    return flags & GM_INT8_SHORT_SEGMENTS ? GM_DOT_SEGMENT / GM_INT8_BLOCK : GM_DOT_SEGMENT;
}

/* Adding 1.5 * 2^23 rounds a number below 2^22 to an integer, and leaves that in the low bits. */
#define GM_INT8_ROUNDER      0x1.8p+23f
#define GM_INT8_ROUNDER_BITS 0x4b400000u

/* Applies the fixed sign flip that element i of a block gets before the Hadamard transform. */
GM_FN float gm_int8_sign_flip(float x, gm_u32 i)
{
    gm_u32 parity = i & (i >> 1);
    parity ^= parity >> 4;
    parity ^= parity >> 2;
    parity ^= parity >> 1;
    return gm_bits_f32(gm_f32_bits(x) ^ (parity << 31));
}

/* Runs the stages of the Hadamard transform that pair elements of v at the distances `first`, 2 *
   `first` and so on. `count` is at most 32. The loops have constant bounds, since clang unrolls
   them before it inlines the function. */
GM_FN void gm_int8_hadamard(float *v, const gm_u32 count, const gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 stage = 0; stage < 5; stage++) {
        const gm_u32 apart = first << stage;
        GM_UNROLL
        for (gm_u32 pair = 0; pair < 16; pair++) {
            if (apart >= count || pair >= count / 2)
                continue;
            const gm_u32 i = pair / apart * 2 * apart + pair % apart;
            const float low = v[i], high = v[i + apart];
            v[i] = low + high;
            v[i + apart] = low - high;
        }
    }
}

/* Updates a block's running maximum magnitude, which is kept as f32 bits and starts at 0. NaN sorts
   above infinity. */
GM_FN gm_i32 gm_int8_max_magnitude(gm_i32 top, float v)
{
    const gm_i32 size = (gm_i32)gm_f32_bits(gm_f32_abs(v));
    return size > top ? size : top;
}

GM_FN gm_u32 gm_int8_is_tiny(gm_i32 top)
{
    return (gm_u32)(top < 0x0d800000); /* the f32 bits of 2^-100 */
}

/* Returns a block's scale from its maximum magnitude. The constant is 1 / (127 sqrt 128). */
GM_FN float gm_int8_scale(gm_i32 top)
{
    const float m = gm_bits_f32((gm_u32)top);
    const float scale = gm_f32_select(gm_int8_is_tiny(top), 0.0f, m * 0x1.6ce3aep-11f);
    return gm_f32_select(gm_f32_is_finite(m), scale, gm_bits_f32(GM_F32_NAN_BITS));
}

GM_FN float gm_int8_quantize_factor(gm_i32 top)
{
    return gm_f32_select(gm_int8_is_tiny(top), 0.0f, GM_DIV(127.0f, gm_bits_f32((gm_u32)top)));
}

/* Returns the quantized value in the low 22 bits, in two's complement. If the block's scale is NaN
   the value is arbitrary, since every result that uses it is NaN. */
GM_FN gm_u32 gm_int8_code(float v, float factor)
{
    return gm_f32_bits(v * factor + GM_INT8_ROUNDER);
}

GM_FN gm_u32 gm_int8_quantize_four(const float *v, float factor)
{
    return (gm_int8_code(v[0], factor) & 255u) | (gm_int8_code(v[1], factor) & 255u) << 8 |
           (gm_int8_code(v[2], factor) & 255u) << 16 | gm_int8_code(v[3], factor) << 24;
}

/* Returns the signed byte number `place` of a packed word. */
GM_FN gm_i32 gm_int8_at(gm_u32 word, gm_u32 place)
{
    return (gm_i32)((word >> (8 * place) & 255u) ^ 128u) - 128;
}

/* Applies the sign flips and the Hadamard transform to a block in place, and returns the bits of
   its largest magnitude. */
GM_FN gm_i32 gm_int8_block_transform(float v[GM_INT8_BLOCK])
{
    gm_i32 top = 0;
    for (gm_u32 first = 0; first < GM_INT8_BLOCK; first += 8) {
        for (gm_u32 i = first; i < first + 8; i++)
            v[i] = gm_int8_sign_flip(v[i], i);
        gm_int8_hadamard(v + first, 8, 1);
    }
    for (gm_u32 first = 0; first < 8; first++) {
        float column[16];
        for (gm_u32 i = 0; i < 16; i++)
            column[i] = v[first + 8 * i];
        gm_int8_hadamard(column, 16, 1);
        for (gm_u32 i = 0; i < 16; i++)
            v[first + 8 * i] = column[i];
    }
    for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++)
        top = gm_int8_max_magnitude(top, v[i]);
    return top;
}

/* Quantizes a block into `words` and returns its scale. v is overwritten. */
GM_FN float gm_int8_block(float v[GM_INT8_BLOCK], GM_GLOBAL gm_u32 *words)
{
    const gm_i32 top = gm_int8_block_transform(v);
    const float factor = gm_int8_quantize_factor(top);
    for (gm_u32 i = 0; i < GM_INT8_WORDS; i++)
        words[i] = gm_int8_quantize_four(v + 4 * i, factor);
    return gm_int8_scale(top);
}

/* Returns the dot product of two quantized blocks. Its magnitude is at most 2^21, so adding in f32
   would be exact too. */
GM_FN gm_i32 gm_int8_sum(GM_GLOBAL const gm_u32 *a, GM_GLOBAL const gm_u32 *b)
{
    gm_i32 sum = 0;
    for (gm_u32 i = 0; i < GM_INT8_BLOCK; i++)
        sum += ((GM_GLOBAL const signed char *)a)[i] * ((GM_GLOBAL const signed char *)b)[i];
    return sum;
}

/* Adds one block's integer dot product, times both scales, to the accumulator `chain`. */
GM_FN float gm_int8_term(float chain, float sum, float a_scale, float b_scale)
{
    return GM_FMA(sum, a_scale * b_scale, chain);
}

/* A quantized operand is stored as words (lines, blocks, GM_INT8_WORDS), followed by the scales
   (blocks, lines). Returns the index of the word at which one block's scales begin. */
GM_FN gm_u64 gm_int8_scales_at(gm_u64 lines, gm_u64 blocks, gm_u64 block)
{
    return lines * (blocks * GM_INT8_WORDS + block);
}

/* Returns the index of a block's first word. The windows of a convolution share their pixels, so
   its operand is `indirect`: it has the scales (blocks, lines), and then in the same order the
   places of the codes, which count whole blocks from x on. */
GM_FN gm_u64 gm_int8_codes_at(GM_GLOBAL const gm_u32 *x, gm_u32 indirect, gm_u64 lines,
                              gm_u64 blocks, gm_u64 line, gm_u64 block)
{
    return GM_INT8_WORDS * (indirect ? x[(blocks + block) * lines + line] : line * blocks + block);
}

GM_FN gm_u32 gm_int8_scale_bits(GM_GLOBAL const gm_u32 *x, gm_u32 indirect, gm_u64 lines,
                                gm_u64 blocks, gm_u64 line, gm_u64 block)
{
    return x[(indirect ? block * lines : gm_int8_scales_at(lines, blocks, block)) + line];
}

#endif
