/* Tensor roots on GPUs: a group hashes 256 chunks, one per item in registers alone, and merges them
   to one node in local memory, so that a tensor takes two launches up to 128 MiB, and three up to
   64 GiB. Arguments and nodes as in kernels/hash.cl. */
#ifndef GM_KERNELS_GROUPS_HASH_CL
#define GM_KERNELS_GROUPS_HASH_CL

#include "kernels/num/chunk.h"

#define GM_HASH_ITEMS 256u

/* Of a tree in local memory: word w of node i. Items that read neighbours read different banks. */
#define GM_HASH_AT(w, i) ((w)*GM_HASH_ITEMS + (i))

GM_FN void gm_hash_put(GM_LOCAL_MEM gm_u32 *tree, gm_u32 node, const gm_u32 words[8])
{
    GM_UNROLL
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        tree[GM_HASH_AT(w, node)] = words[w];
}

/* Merges the first n nodes of the tree into its first one. All items of the group call it, after
   they put their nodes. */
GM_FN void gm_hash_merge(GM_LOCAL_MEM gm_u32 *tree, gm_u32 n, gm_u32 flags)
{
    gm_u32 id = GM_LOCAL_ID;
    for (; n > 1; n = (n + 1) / 2) {
        gm_u32 cv[8], m[16];
        gm_u32 left = 2 * id < n ? 2 * id : n - 1;
        gm_u32 right = left + 1 < n ? left + 1 : left;
        GM_BARRIER();
        GM_UNROLL
        for (gm_u32 w = 0; w < GM_NODE_WORDS; w++) {
            m[w] = tree[GM_HASH_AT(w, left)];
            m[8 + w] = tree[GM_HASH_AT(w, right)];
        }
        GM_BARRIER();
        if (id < n / 2) {
            gm_node_parent(cv, m, n == 2 ? flags : 0);
            gm_hash_put(tree, id, cv);
        } else if (2 * id + 1 == n) {
            gm_hash_put(tree, id, m);
        }
    }
    GM_BARRIER();
}

GM_FN void gm_hash_store(GM_GLOBAL gm_u32 *nodes, gm_u64 node, GM_LOCAL_MEM const gm_u32 *tree)
{
    if (GM_LOCAL_ID < GM_NODE_WORDS)
        nodes[node * GM_NODE_WORDS + GM_LOCAL_ID] = tree[GM_HASH_AT(GM_LOCAL_ID, 0)];
}

/* Words that begin at a multiple of 16 bytes, four at once. */
GM_FN void gm_hash_load(gm_u32 *m, GM_GLOBAL const gm_u32 *x, gm_u32 fours)
{
    GM_UNROLL
    for (gm_u32 q = 0; q < fours; q++) {
        gm_u4 four = *(GM_GLOBAL const gm_u4 *)(x + 4 * q);
        m[4 * q] = four.x;
        m[4 * q + 1] = four.y;
        m[4 * q + 2] = four.z;
        m[4 * q + 3] = four.w;
    }
}

/* nodes[first + g] = what chunks g * 256 ... come to. Group: (g, r). Further rows r are for
   values of one group each, which follow x at multiples of 512 bytes. */
GM_GROUP_KERNEL(256)
void gm_k_hash_chunks_tree(GM_GLOBAL const gm_u32 *x, GM_GLOBAL gm_u32 *nodes, gm_u64 first,
                           gm_u64 chunk_count, gm_u64 size_bytes, gm_u64 columns,
                           gm_u32 flags GM_GROUP_PARAMS)
{
    GM_LOCAL gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    gm_u64 base = GM_GROUP(0) * GM_HASH_ITEMS;
    gm_u64 left = chunk_count - base;
    gm_u32 n = left < GM_HASH_ITEMS ? (gm_u32)left : GM_HASH_ITEMS;
    x += GM_GROUP(1) * ((size_bytes + 511) / 512 * 128);
    if (GM_LOCAL_ID < n) {
        gm_u64 chunk = base + GM_LOCAL_ID;
        struct gm_chunk_at at = gm_chunk_at(chunk, columns);
        gm_u32 cv[8], m[16];
        gm_node_begin(cv);
        for (gm_u32 block = 0; block < GM_CHUNK_BLOCKS; block++) {
            if (columns % 4 == 0 && gm_chunk_whole(at.word, at.column, columns, size_bytes))
                gm_hash_load(m, x + at.word, 4);
            else
                gm_chunk_block(m, x, at.word, at.column, columns, size_bytes);
            gm_chunk_take(cv, m, chunk, block, n == 1 ? flags : 0);
            at.word += columns;
        }
        gm_hash_put(tree, GM_LOCAL_ID, cv);
    }
    gm_hash_merge(tree, n, flags);
    gm_hash_store(nodes, first + GM_GROUP(0) + GM_GROUP(1), tree);
}

/* parents[first + g] = what nodes g * 512 ... of the node_count come to. Group: (g, r). Further
   rows r are for trees of one group each, whose nodes follow. */
GM_GROUP_KERNEL(256)
void gm_k_hash_parents_tree(GM_GLOBAL const gm_u32 *nodes, GM_GLOBAL gm_u32 *parents, gm_u64 first,
                            gm_u64 node_count, gm_u32 flags GM_GROUP_PARAMS)
{
    GM_LOCAL gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    gm_u64 base = GM_GROUP(0) * (2 * GM_HASH_ITEMS);
    gm_u64 left = node_count - base;
    gm_u32 n = left < 2 * GM_HASH_ITEMS ? (gm_u32)left : 2 * GM_HASH_ITEMS;
    gm_u32 id = GM_LOCAL_ID;
    GM_GLOBAL const gm_u32 *own =
        nodes + (GM_GROUP(1) * node_count + base + 2 * id) * GM_NODE_WORDS;
    if (2 * id + 1 < n) {
        gm_u32 cv[8], m[16];
        gm_hash_load(m, own, 4);
        gm_node_parent(cv, m, n == 2 ? flags : 0);
        gm_hash_put(tree, id, cv);
    } else if (2 * id < n) {
        gm_u32 odd[8];
        gm_hash_load(odd, own, 2);
        gm_hash_put(tree, id, odd);
    }
    gm_hash_merge(tree, (n + 1) / 2, flags);
    gm_hash_store(parents, first + GM_GROUP(0) + GM_GROUP(1), tree);
}

#endif
