/* The 4-bit quantization of pack_int4. A group of 128 elements takes 17 words. The first holds the
   bf16 scales of the group's two blocks of 64, and each other word holds eight 4-bit values in
   two's complement. Earlier scales and values are in the lower bits. */
#ifndef GM_KERNELS_NUM_INT4_H
#define GM_KERNELS_NUM_INT4_H

#include "kernels/num/bits.h"

/* The range of valid scales, as bf16 bits: from 2^-126 to the last value below 2^32. */
#define GM_INT4_SCALE_MIN 0x0080u
#define GM_INT4_SCALE_MAX 0x4f7fu
/* Seven times the smallest and the largest scale, as f32 bits. They bound a block's maximum. */
#define GM_INT4_TOP_MIN 0x01e00000u
#define GM_INT4_TOP_MAX 0x50df2000u

/* Returns the bits of |x|, which sort in order of magnitude. NaN counts as 0, and values too large
   for any scale are clamped to GM_INT4_TOP_MAX. */
GM_FN gm_u32 gm_int4_magnitude(float x)
{
    gm_i32 bits = (gm_i32)(gm_f32_bits(x) & ~GM_F32_SIGN);
    gm_i32 cut = bits < (gm_i32)GM_INT4_TOP_MAX ? bits : (gm_i32)GM_INT4_TOP_MAX;
    return gm_u32_select((gm_u32)(bits > (gm_i32)GM_F32_INF_BITS), 0u, (gm_u32)cut);
}

/* Returns the scale, as bf16 bits, for a block that has `count` elements. */
GM_FN gm_u32 gm_int4_block_scale(GM_GLOBAL const float *x, gm_u32 count)
{
    gm_u32 top = 0;
    for (gm_u32 i = 0; i < count; i++) {
        gm_u32 magnitude = gm_int4_magnitude(x[i]);
        top = magnitude > top ? magnitude : top;
    }
    if (top < GM_INT4_TOP_MIN)
        return 0;
    return (gm_f32_bits(GM_DIV(gm_bits_f32(top), 7.0f)) + 0xffffu) >> 16;
}

/* Quantizes x to 4 bits under its block's scale, which must not be 0. Adding 1.5 * 2^23 rounds to
   an integer and leaves it in the low bits. */
GM_FN gm_u32 gm_int4_code(float x, gm_u32 scale)
{
    float cut = gm_f32_with_sign(gm_bits_f32(gm_int4_magnitude(x)), x);
    return gm_f32_bits(GM_DIV(cut, gm_bits_f32(scale << 16)) + 0x1.8p+23f) & 15u;
}

/* Reads the scale of block 0 or 1 from a group's first word. That word may come from an untrusted
   worker, so an invalid scale reads as 0. */
GM_FN float gm_int4_scale_read(gm_u32 scales, gm_u32 block)
{
    gm_u32 scale = (scales >> (16 * block)) & 0xffffu;
    gm_u32 valid = (gm_u32)(scale - GM_INT4_SCALE_MIN <= GM_INT4_SCALE_MAX - GM_INT4_SCALE_MIN);
    return gm_bits_f32(gm_u32_select(valid, scale << 16, 0u));
}

/* Dequantizes the low 4 bits of `code`. The product is exact, and adding 0 turns -0 into +0. */
GM_FN float gm_int4_value(gm_u32 code, float scale)
{
    return (float)((gm_i32)((code & 15u) ^ 8u) - 8) * scale + 0.0f;
}

/* Returns how many of the `most` indices from `first` on are below n. */
GM_FN gm_u32 gm_int4_count_in_range(gm_u64 n, gm_u64 first, gm_u32 most)
{
    return first >= n ? 0u : n - first < most ? (gm_u32)(n - first) : most;
}

/* Returns the scale of the block that starts at element `first` of x, which has n elements. */
GM_FN gm_u32 gm_int4_scale_at(GM_GLOBAL const float *x, gm_u64 n, gm_u64 first)
{
    return first < n ? gm_int4_block_scale(x + first, gm_int4_count_in_range(n, first, 64)) : 0u;
}

/* Returns word i of the packed form of the n elements of x. */
GM_FN gm_u32 gm_int4_word_at(GM_GLOBAL const float *x, gm_u64 n, gm_u64 i)
{
    gm_u64 group = i / 17 * 128;
    gm_u64 place = i % 17;
    gm_u32 scale = gm_int4_scale_at(x, n, group + (place > 8 ? 64 : 0));
    if (place == 0)
        return scale | gm_int4_scale_at(x, n, group + 64) << 16;
    gm_u64 first = group + 8 * (place - 1);
    gm_u32 count = scale == 0 ? 0u : gm_int4_count_in_range(n, first, 8);
    gm_u32 word = 0;
    for (gm_u32 j = 0; j < count; j++)
        word |= gm_int4_code(x[first + j], scale) << (4 * j);
    return word;
}

/* Returns element i of the tensor that the packed words represent. */
GM_FN float gm_int4_element_at(GM_GLOBAL const gm_u32 *words, gm_u64 i)
{
    GM_GLOBAL const gm_u32 *group = words + i / 128 * 17;
    gm_u32 place = (gm_u32)(i % 128);
    return gm_int4_value(group[1 + place / 8] >> (4 * (place % 8)),
                         gm_int4_scale_read(group[0], place / 64));
}

#endif
