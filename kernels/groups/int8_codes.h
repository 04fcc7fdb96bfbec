/* Quantizes to int8 on a GPU. A thread block of 128 passes 128 values of each of 32 rows or columns
   ("lines") through shared memory. Each thread does five stages of the Hadamard transform in its
   registers, and then the other two. */
#ifndef GM_KERNELS_GROUPS_INT8_CODES_H
#define GM_KERNELS_GROUPS_INT8_CODES_H

#include "kernels/int8.cl"

#define GM_CODES_LINES 32u
/* This odd stride between lines in shared memory avoids bank conflicts. */
#define GM_CODES_PITCH 129u

/* Decodes eight consecutive values of a stored row, of which only `count` exist. `whole` says that
   the row length is a multiple of eight, so that one or two vector loads suffice. `nf4` is the NF4
   table in shared memory, where threads can read different entries at once. */
GM_FN void gm_codes_input_decode(float v[8], GM_GLOBAL const unsigned short *x, gm_u64 at,
                                 gm_u32 count, gm_u32 whole, gm_u32 format,
                                 GM_LOCAL_MEM const float *nf4)
{
    if (count == 8 && whole && format == GM_WEIGHTS_F32) {
        const gm_f4 low = ((GM_GLOBAL const gm_f4 *)x)[at / 4];
        const gm_f4 high = ((GM_GLOBAL const gm_f4 *)x)[at / 4 + 1];
        v[0] = low.x, v[1] = low.y, v[2] = low.z, v[3] = low.w;
        v[4] = high.x, v[5] = high.y, v[6] = high.z, v[7] = high.w;
    } else if (count == 8 && whole && format == GM_WEIGHTS_NF4) {
        GM_GLOBAL const gm_u32 *block =
            (GM_GLOBAL const gm_u32 *)x + at / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 4);
        const gm_u32 codes = block[1 + at % GM_NF4_BLOCK / 8];
        const float scale = gm_bits_f32(block[0]);
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            v[j] = gm_tc_operand(nf4[codes >> (4 * (j ^ 1u)) & 15u] * scale);
    } else if (count == 8 && whole && format != GM_WEIGHTS_Q8) {
        const gm_u4 four = ((GM_GLOBAL const gm_u4 *)x)[at / 8];
        const gm_u32 pairs[4] = {four.x, four.y, four.z, four.w};
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            v[j] = gm_f32_from_half(pairs[j / 2] >> (16 * (j % 2)) & 0xffffu, format);
    } else {
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            v[j] = j < count ? gm_matrix_element_as_f32(x, at + j, format) : 0.0f;
    }
}

/* Loads a block into shared memory. It has `line_count` rows or columns of `term_count` values
   each, and starts at element `at` of x. */
GM_FN void gm_codes_input_block_load(GM_LOCAL_MEM float *tile, GM_GLOBAL const unsigned short *x,
                                     gm_u64 at, gm_u64 cols, gm_u32 line_count, gm_u32 term_count,
                                     gm_u32 turned, gm_u32 format, GM_LOCAL_MEM const float *nf4)
{
    const gm_u32 rows = turned ? term_count : line_count, width = turned ? line_count : term_count;
    for (gm_u32 round = 0; round < 4; round++) {
        const gm_u32 row = GM_LOCAL_ID / 4 + (turned ? 32 * round : 0);
        const gm_u32 col = GM_LOCAL_ID % 4 * 8 + (turned ? 0 : 32 * round);
        const gm_u32 left = row < rows && col < width ? width - col : 0;
        float v[8];
        gm_codes_input_decode(v, x, at + row * cols + col, left < 8 ? left : 8, cols % 8 == 0,
                              format, nf4);
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            tile[turned ? (col + j) * GM_CODES_PITCH + row : row * GM_CODES_PITCH + col + j] = v[j];
    }
}

/* Applies the signs and the first five stages of the Hadamard transform. Each thread takes 32
   consecutive values of one line. */
GM_FN void gm_codes_hadamard_begin(GM_LOCAL_MEM float *tile)
{
    const gm_u32 first = GM_LOCAL_ID / GM_CODES_LINES * 32;
    GM_LOCAL_MEM float *own = tile + GM_LOCAL_ID % GM_CODES_LINES * GM_CODES_PITCH + first;
    float v[32];
    GM_UNROLL
    for (gm_u32 i = 0; i < 32; i++)
        v[i] = gm_int8_sign_flip(own[i], first | i);
    gm_int8_hadamard(v, 32, 1);
    GM_UNROLL
    for (gm_u32 i = 0; i < 32; i++)
        own[i] = v[i];
}

/* Four threads share line GM_LOCAL_ID / 4, and each produces eight of its packed words. Returns the
   position in the line of this thread's word `i`. */
GM_FN gm_u32 gm_codes_word_index(gm_u32 i)
{
    return i / 2 * 8 + GM_LOCAL_ID % 4 * 2 + i % 2;
}

/* Quantizes the block that the threads have just written to `tile`. It stores this thread's packed
   words in `words`, and returns their line's scale. `tops` is scratch space for each thread's
   maximum. */
GM_FN float gm_codes_tile_quantize(gm_u32 words[8], GM_LOCAL_MEM float *tile,
                                   GM_LOCAL_MEM gm_i32 *tops)
{
    GM_BARRIER();
    gm_codes_hadamard_begin(tile);
    GM_BARRIER();
    const gm_u32 line = GM_LOCAL_ID / 4, place = GM_LOCAL_ID % 4;
    float v[32];
    gm_i32 top = 0;
    GM_UNROLL
    for (gm_u32 i = 0; i < 32; i++)
        v[i] = tile[line * GM_CODES_PITCH + i / 8 * 32 + 8 * place + i % 8];
    gm_int8_hadamard(v, 32, 8);
    GM_UNROLL
    for (gm_u32 i = 0; i < 32; i++)
        top = gm_int8_max_magnitude(top, v[i]);
    tops[GM_LOCAL_ID] = top;
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        top = tops[4 * line + i] > top ? tops[4 * line + i] : top;
    const float factor = gm_int8_quantize_factor(top);
    GM_UNROLL
    for (gm_u32 i = 0; i < 8; i++)
        words[i] = gm_int8_quantize_four(v + 4 * i, factor);
    return gm_int8_scale(top);
}

/* Loads a block and quantizes it. It is given as for gm_codes_input_block_load, but the counts may
   exceed its size. */
GM_FN float gm_codes_quantize(gm_u32 words[8], GM_LOCAL_MEM float *tile, GM_LOCAL_MEM gm_i32 *tops,
                              GM_GLOBAL const unsigned short *x, gm_u64 at, gm_u64 cols,
                              gm_u64 line_count, gm_u64 term_count, gm_u32 turned, gm_u32 format,
                              GM_LOCAL_MEM const float *nf4)
{
    gm_codes_input_block_load(
        tile, x, at, cols, line_count < GM_CODES_LINES ? (gm_u32)line_count : GM_CODES_LINES,
        term_count < GM_INT8_BLOCK ? (gm_u32)term_count : GM_INT8_BLOCK, turned, format, nf4);
    return gm_codes_tile_quantize(words, tile, tops);
}

/* Returns the offset in shared memory of a line's vector of four words number `four`. The layout is
   swizzled, so that reading eight lines at once causes no bank conflict. */
GM_FN gm_u32 gm_codes_swizzled_offset(gm_u32 line, gm_u32 four)
{
    return line * GM_INT8_WORDS + (four ^ (line % 8)) * 4;
}

#endif
