/* Tiled GPU versions of gm_k_int8_codes and gm_k_int8_window_codes, which quantize to int8. */
#ifndef GM_KERNELS_GROUPS_INT8_CODES_CL
#define GM_KERNELS_GROUPS_INT8_CODES_CL

#include "kernels/groups/int8_codes.h"

/* Stores this thread's part of a block of the 32 lines from `base` on. */
GM_FN void gm_codes_store(GM_GLOBAL gm_u32 *y, gm_u64 lines, gm_u32 blocks, gm_u64 base,
                          gm_u32 block, const gm_u32 words[8], float scale)
{
    const gm_u64 line = base + GM_LOCAL_ID / 4;
    if (line >= lines)
        return;
    GM_UNROLL
    for (gm_u32 i = 0; i < 8; i++)
        y[(line * blocks + block) * GM_INT8_WORDS + gm_codes_word_index(i)] = words[i];
    if (GM_LOCAL_ID % 4 == 0)
        y[gm_int8_scales_at(lines, blocks, block) + line] = gm_f32_bits(scale);
}

/* Each thread block quantizes 128 values of each of 32 rows or columns. Blocks are ordered so that
   neighbours read neighbouring memory. */
GM_GROUP_KERNEL(128) void gm_k_int8_codes_tile(GM_INT8_CODES_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL float tile[GM_CODES_LINES * GM_CODES_PITCH], nf4[16];
    GM_LOCAL gm_i32 tops[128];
    const gm_u32 blocks = (gm_u32)((terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK);
    const gm_u32 bands = (gm_u32)((lines + GM_CODES_LINES - 1) / GM_CODES_LINES);
    const gm_u32 group = (gm_u32)GM_GROUP(0), block = turned ? group / bands : group % blocks;
    const gm_u64 base = (gm_u64)(turned ? group % bands : group / blocks) * GM_CODES_LINES;
    const gm_u64 k = (gm_u64)block * GM_INT8_BLOCK;
    if (GM_LOCAL_ID < 16)
        nf4[GM_LOCAL_ID] = gm_bits_f32(gm_nf4_table[GM_LOCAL_ID]);
    GM_BARRIER();
    gm_u32 words[8];
    const float scale = gm_codes_quantize(
        words, tile, tops, x, turned ? k * cols + first + base : (first + base) * cols + k, cols,
        lines - base, terms - k, turned, format, nf4);
    gm_codes_store(y, lines, blocks, base, block, words, scale);
}

/* Each thread loads one position for 32 lines. These are the taps of a few channels, so neighbours
   find most of their pixels in the cache. */
GM_GROUP_KERNEL(128) void gm_k_int8_window_codes_tile(GM_INT8_WINDOW_CODES_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL float tile[GM_CODES_LINES * GM_CODES_PITCH];
    GM_LOCAL gm_i32 tops[128];
    const struct gm_window s = {GM_WINDOW_GIVEN};
    const gm_u32 bands = (lines + GM_CODES_LINES - 1) / GM_CODES_LINES;
    const gm_u32 block = (gm_u32)GM_GROUP(0) / bands, k = block * GM_INT8_BLOCK + GM_LOCAL_ID;
    const gm_u32 base = (gm_u32)GM_GROUP(0) % bands * GM_CODES_LINES;
    const struct gm_window_place at = gm_window_place_of(k, oh, ow);
    for (gm_u32 i = 0; i < GM_CODES_LINES; i++)
        tile[i * GM_CODES_PITCH + GM_LOCAL_ID] =
            k < terms && base + i < lines ? gm_window_element(x, s, at, first + base + i) : 0.0f;
    gm_u32 words[8];
    const float scale = gm_codes_tile_quantize(words, tile, tops);
    gm_codes_store(y, lines, (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK, base, block, words,
                   scale);
}

#endif
