/* Tensor roots where the tensor lies: the chaining values of its chunks, then their parents, until
   one is left, which is the root. A tree's nodes of one level lie one after the other, 8 words
   each; neighbours are paired and an odd one moves up. Columns as in num/chunk.h.

   `flags` is GM_BLAKE3_ROOT when what comes out is the root, else 0. */
#ifndef GM_KERNELS_HASH_CL
#define GM_KERNELS_HASH_CL

#include "kernels/num/chunk.h"

#define GM_HASH_FAN 64u /* nodes that one item of hash_parents merges */

/* The value of chunk i of x, which is chunk `number` of its blob. */
GM_FN void gm_chunk_value(GM_GLOBAL gm_u32 *node, GM_GLOBAL const gm_u32 *x, gm_u64 i,
                          gm_u64 number, gm_u64 size_bytes, gm_u64 columns, gm_u32 flags)
{
    struct gm_chunk_at at = gm_chunk_at(i, columns);
    gm_u32 cv[8], m[16];
    gm_node_begin(cv);
    for (gm_u32 block = 0; block < GM_CHUNK_BLOCKS; block++) {
        gm_chunk_block(m, x, at.word + block * columns, at.column, columns, size_bytes);
        gm_chunk_take(cv, m, number, block, flags);
    }
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        node[w] = cv[w];
}

/* nodes[first + i] = the value of chunk i. Item: i. */
GM_KERNEL void gm_k_hash_chunks(gm_u64 count, GM_GLOBAL const gm_u32 *x, GM_GLOBAL gm_u32 *nodes,
                                gm_u64 first, gm_u64 size_bytes, gm_u64 columns,
                                gm_u32 flags GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        gm_chunk_value(nodes + (first + i) * GM_NODE_WORDS, x, i, i, size_bytes, columns, flags);
}

/* nodes[i] = the value of chunk i of a band of rows that begins at chunk `first`. Item: i. */
GM_KERNEL void gm_k_hash_band_chunks(gm_u64 count, GM_GLOBAL const gm_u32 *x,
                                     GM_GLOBAL gm_u32 *nodes, gm_u64 first, gm_u64 size_bytes,
                                     gm_u64 columns GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        gm_chunk_value(nodes + i * GM_NODE_WORDS, x, i, first + i, size_bytes, columns, 0);
}

/* parents[first + i] = what nodes i * 64 ... of the node_count come to; they are used up. Item: i.
 */
GM_KERNEL void gm_k_hash_parents(gm_u64 count, GM_GLOBAL gm_u32 *nodes, GM_GLOBAL gm_u32 *parents,
                                 gm_u64 first, gm_u64 node_count, gm_u32 flags GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i >= count)
        return;
    GM_GLOBAL gm_u32 *own = nodes + i * (GM_HASH_FAN * GM_NODE_WORDS);
    gm_u64 left = node_count - i * GM_HASH_FAN;
    gm_u32 n = left < GM_HASH_FAN ? (gm_u32)left : GM_HASH_FAN;
    gm_u32 cv[8], m[16];
    for (; n > 1; n = (n + 1) / 2) {
        for (gm_u32 pair = 0; pair < n / 2; pair++) {
            for (gm_u32 w = 0; w < GM_BLOCK_WORDS; w++)
                m[w] = own[pair * GM_BLOCK_WORDS + w];
            gm_node_parent(cv, m, n == 2 ? flags : 0);
            for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
                own[pair * GM_NODE_WORDS + w] = cv[w];
        }
        for (gm_u32 w = 0; n % 2 != 0 && w < GM_NODE_WORDS; w++)
            own[n / 2 * GM_NODE_WORDS + w] = own[(n - 1) * GM_NODE_WORDS + w];
    }
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        parents[(first + i) * GM_NODE_WORDS + w] = own[w];
}

#endif
