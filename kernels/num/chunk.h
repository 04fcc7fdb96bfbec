/* Tensors as BLAKE3 sees them: chunks of 1 KiB and the parents above them, one at a time.

   A matrix of 4-byte elements is cut into 16x16 tiles; every other tensor is its bytes as they lie.
   The second is the first with 16 columns and a last row that may be short, so one description
   serves both: chunk c holds the words at rows c / across * 16 + (0..15), columns
   c % across * 16 + (0..15), across = tiles in a row of tiles; a word beyond the last column or
   beyond the tensor's end is 0, and so are the bytes that its last word lacks. Devices are
   little-endian, as the blob is. */
#ifndef GM_KERNELS_NUM_CHUNK_H
#define GM_KERNELS_NUM_CHUNK_H

#include "kernels/dialect.h"
#include "kernels/num/blake3.h"

#define GM_CHUNK_BLOCKS 16u /* rows of a tile: 64 bytes each */
#define GM_BLOCK_WORDS  16u
#define GM_NODE_WORDS   8u /* of a chaining value */

/* Where a chunk's first block begins: its place in the tensor, in words, and its column. */
struct gm_chunk_at {
    gm_u64 word;
    gm_u64 column;
};

GM_FN struct gm_chunk_at gm_chunk_at(gm_u64 chunk, gm_u64 columns)
{
    gm_u64 across = (columns + 15) / 16;
    struct gm_chunk_at at;
    at.column = chunk % across * 16;
    at.word = chunk / across * 16 * columns + at.column;
    return at;
}

/* Whether the block of 16 words that begins here is all tensor. */
GM_FN gm_u32 gm_chunk_whole(gm_u64 word, gm_u64 column, gm_u64 columns, gm_u64 size_bytes)
{
    return (gm_u32)(column + GM_BLOCK_WORDS <= columns) &
           (gm_u32)(4 * (word + GM_BLOCK_WORDS) <= size_bytes);
}

/* The last word of a tensor whose size is no multiple of 4. */
GM_FN gm_u32 gm_chunk_tail(GM_GLOBAL const gm_u32 *x, gm_u64 size_bytes)
{
    GM_GLOBAL const unsigned char *bytes = (GM_GLOBAL const unsigned char *)x;
    gm_u32 word = 0;
    for (gm_u64 i = size_bytes / 4 * 4; i < size_bytes; i++)
        word |= (gm_u32)bytes[i] << (8 * (i % 4));
    return word;
}

/* A block that may reach over an edge. Words are selected, never addressed by a variable, so that m
   can stay in registers. */
GM_FN void gm_chunk_block(gm_u32 m[16], GM_GLOBAL const gm_u32 *x, gm_u64 word, gm_u64 column,
                          gm_u64 columns, gm_u64 size_bytes)
{
    gm_u64 words = size_bytes / 4;
    for (gm_u32 w = 0; w < GM_BLOCK_WORDS; w++)
        m[w] = column + w < columns && word + w < words ? x[word + w] : 0;
    if (size_bytes % 4 != 0 && word <= words && words < word + GM_BLOCK_WORDS) {
        gm_u32 tail = gm_chunk_tail(x, size_bytes);
        for (gm_u32 w = 0; w < GM_BLOCK_WORDS; w++)
            m[w] |= word + w == words ? tail : 0;
    }
}

GM_FN void gm_node_begin(gm_u32 cv[8])
{
    cv[0] = GM_BLAKE3_IV0, cv[1] = GM_BLAKE3_IV1, cv[2] = GM_BLAKE3_IV2, cv[3] = GM_BLAKE3_IV3;
    cv[4] = GM_BLAKE3_IV4, cv[5] = GM_BLAKE3_IV5, cv[6] = GM_BLAKE3_IV6, cv[7] = GM_BLAKE3_IV7;
}

/* Block `block` of chunk number `chunk`; `flags` (GM_BLAKE3_ROOT or 0) are of the last one. */
GM_CALLED_ON_CPU void gm_chunk_take(gm_u32 cv[8], const gm_u32 m[16], gm_u64 chunk, gm_u32 block,
                                    gm_u32 flags)
{
    gm_u32 v[16];
    gm_u32 own = block == 0 ? GM_BLAKE3_CHUNK_START : 0;
    own |= block + 1 == GM_CHUNK_BLOCKS ? GM_BLAKE3_CHUNK_END | flags : 0;
    GM_BLAKE3_COMPRESS(cv, m, v, 0u, (gm_u32)chunk, (gm_u32)(chunk >> 32), GM_BLAKE3_BLOCK_BYTES,
                       own);
}

/* The parent of two nodes, of which m holds the words. */
GM_CALLED_ON_CPU void gm_node_parent(gm_u32 cv[8], const gm_u32 m[16], gm_u32 flags)
{
    gm_u32 v[16];
    gm_node_begin(cv);
    GM_BLAKE3_COMPRESS(cv, m, v, 0u, 0u, 0u, GM_BLAKE3_BLOCK_BYTES, GM_BLAKE3_PARENT | flags);
}

#endif
