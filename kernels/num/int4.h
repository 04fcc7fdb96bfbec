/* The 4-bit format of pack_int4. A group of 128 elements is 17 words: the first holds the bf16
   scales of its two blocks of 64, and each of the others holds 8 codes in two's complement. Earlier
   scales and codes lie in lower bits. */
#ifndef GM_KERNELS_NUM_INT4_H
#define GM_KERNELS_NUM_INT4_H

#include "kernels/num/bits.h"

/* The valid scales, as bf16: from 2^-126 to the last one below 2^32. */
#define GM_INT4_SCALE_MIN 0x0080u
#define GM_INT4_SCALE_MAX 0x4f7fu
/* Seven times those, as f32. */
#define GM_INT4_TOP_MIN 0x01e00000u
#define GM_INT4_TOP_MAX 0x50df2000u

/* The bits of |x|, which sort as magnitudes do. NaN counts as 0, and what no scale can reach as the
   largest number that one can. */
GM_FN gm_u32 gm_int4_magnitude(float x)
{
    gm_i32 bits = (gm_i32)(gm_f32_bits(x) & ~GM_F32_SIGN);
    gm_i32 cut = bits < (gm_i32)GM_INT4_TOP_MAX ? bits : (gm_i32)GM_INT4_TOP_MAX;
    return gm_u32_select((gm_u32)(bits > (gm_i32)GM_F32_INF_BITS), 0u, (gm_u32)cut);
}

/* The scale, as bf16, of a block of which the first `count` elements exist. */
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

/* The code of x under its block's scale, which is not 0. Adding 1.5 * 2^23 rounds to an integer and
   leaves it in the low bits. */
GM_FN gm_u32 gm_int4_code(float x, gm_u32 scale)
{
    float cut = gm_f32_with_sign(gm_bits_f32(gm_int4_magnitude(x)), x);
    return gm_f32_bits(GM_DIV(cut, gm_bits_f32(scale << 16)) + 0x1.8p+23f) & 15u;
}

/* The scale of block 0 or 1, from the first word of a group. Strangers write that word. */
GM_FN float gm_int4_scale_read(gm_u32 scales, gm_u32 block)
{
    gm_u32 scale = (scales >> (16 * block)) & 0xffffu;
    gm_u32 valid = (gm_u32)(scale - GM_INT4_SCALE_MIN <= GM_INT4_SCALE_MAX - GM_INT4_SCALE_MIN);
    return gm_bits_f32(gm_u32_select(valid, scale << 16, 0u));
}

/* The value of the code in the low 4 bits. The product is exact, and the sum turns -0 into +0. */
GM_FN float gm_int4_value(gm_u32 code, float scale)
{
    return (float)((gm_i32)((code & 15u) ^ 8u) - 8) * scale + 0.0f;
}

/* How many of the elements first, ..., first + most - 1 lie below n. */
GM_FN gm_u32 gm_int4_present(gm_u64 n, gm_u64 first, gm_u32 most)
{
    return first >= n ? 0u : n - first < most ? (gm_u32)(n - first) : most;
}

/* The scale of the block of x that begins at `first`; x has n elements. */
GM_FN gm_u32 gm_int4_scale_at(GM_GLOBAL const float *x, gm_u64 n, gm_u64 first)
{
    return first < n ? gm_int4_block_scale(x + first, gm_int4_present(n, first, 64)) : 0u;
}

/* Word i of the n elements of x, packed. */
GM_FN gm_u32 gm_int4_word_at(GM_GLOBAL const float *x, gm_u64 n, gm_u64 i)
{
    gm_u64 group = i / 17 * 128;
    gm_u64 place = i % 17;
    gm_u32 scale = gm_int4_scale_at(x, n, group + (place > 8 ? 64 : 0));
    if (place == 0)
        return scale | gm_int4_scale_at(x, n, group + 64) << 16;
    gm_u64 first = group + 8 * (place - 1);
    gm_u32 count = scale == 0 ? 0u : gm_int4_present(n, first, 8);
    gm_u32 word = 0;
    for (gm_u32 j = 0; j < count; j++)
        word |= gm_int4_code(x[first + j], scale) << (4 * j);
    return word;
}

/* Element i of what the words unpack to. */
GM_FN float gm_int4_element_at(GM_GLOBAL const gm_u32 *words, gm_u64 i)
{
    GM_GLOBAL const gm_u32 *group = words + i / 128 * 17;
    gm_u32 place = (gm_u32)(i % 128);
    return gm_int4_value(group[1 + place / 8] >> (4 * (place % 8)),
                         gm_int4_scale_read(group[0], place / 64));
}

#endif
