/* Tensor roots on CPUs behind OpenCL: a vector's lanes hash a chunk each. An item hashes `span`
   chunks (a power of two up to 256) and merges them to one node. Arguments and nodes as in
   kernels/hash.cl. */
#ifndef GM_KERNELS_VECTOR_HASH_CL
#define GM_KERNELS_VECTOR_HASH_CL

#include "kernels/num/chunk.h"
#include "kernels/vector/vector.h"

#define GM_HASH_SPAN_MAX 256u
#define GM_HASH_NODES    512u /* that one item of vector_hash_parents merges */
#define GM_HASH_LANES    ((gm_u32)GM_VECTOR_WIDTH)

/* Changes places between row and lane: each round makes a row's number the lane's highest bit. */
GM_FN void gm_vector_hash_transpose(gm_vec_bits rows[GM_VECTOR_WIDTH])
{
    GM_UNROLL
    for (gm_u32 round = 1; round < GM_HASH_LANES; round *= 2) {
        gm_vec_bits mixed[GM_VECTOR_WIDTH];
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_HASH_LANES / 2; i++) {
            mixed[2 * i] = GM_VEC_MIX_LOW(rows[i], rows[i + GM_HASH_LANES / 2]);
            mixed[2 * i + 1] = GM_VEC_MIX_HIGH(rows[i], rows[i + GM_HASH_LANES / 2]);
        }
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_HASH_LANES; i++)
            rows[i] = mixed[i];
    }
}

GM_FN void gm_vector_hash_begin(gm_vec_bits cv[8])
{
    gm_u32 words[8];
    gm_node_begin(words);
    GM_UNROLL
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        cv[w] = (gm_vec_bits)(words[w]);
}

/* The first `count` lanes as nodes, one behind the other. */
GM_FN void gm_vector_hash_spread(gm_u32 *nodes, const gm_vec_bits cv[8], gm_u32 count)
{
    gm_u32 words[8][GM_VECTOR_WIDTH];
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        GM_VEC_BITS_STORE(cv[w], words[w]);
    for (gm_u32 i = 0; i < count; i++) {
        for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
            nodes[i * GM_NODE_WORDS + w] = words[w][i];
    }
}

/* A tensor, and the chunks that the lanes have in hand; idle lanes repeat the last. */
struct gm_vector_hash_batch {
    GM_GLOBAL const gm_u32 *x;
    gm_u64 size_bytes;
    gm_u64 columns;
    gm_u64 words[GM_VECTOR_WIDTH]; /* where each lane's block begins */
    gm_u64 column[GM_VECTOR_WIDTH];
};

/* m[w] = word w of block `block` of every lane. */
GM_FN void gm_vector_hash_block(gm_vec_bits m[16], const struct gm_vector_hash_batch *b,
                                gm_u32 block, gm_u32 whole)
{
    gm_u32 edge[16];
    gm_u64 down = block * b->columns;
    if (whole) {
        GM_UNROLL
        for (gm_u32 part = 0; part < 16; part += GM_HASH_LANES) {
            GM_UNROLL
            for (gm_u32 i = 0; i < GM_HASH_LANES; i++)
                m[part + i] = GM_VEC_BITS_LOAD(b->x + b->words[i] + down + part);
        }
    } else {
        for (gm_u32 i = 0; i < GM_HASH_LANES; i++) {
            gm_chunk_block(edge, b->x, b->words[i] + down, b->column[i], b->columns, b->size_bytes);
            for (gm_u32 part = 0; part < 16; part += GM_HASH_LANES)
                m[part + i] = GM_VEC_BITS_LOAD(edge + part);
        }
    }
    GM_UNROLL
    for (gm_u32 part = 0; part < 16; part += GM_HASH_LANES)
        gm_vector_hash_transpose(m + part);
}

/* Up to a vector's width of chunks from number `chunk` on. */
GM_FN void gm_vector_hash_chunks(gm_u32 *nodes, struct gm_vector_hash_batch *b, gm_u64 chunk,
                                 gm_u32 count, gm_u32 flags)
{
    gm_vec_bits cv[8], m[16], v[16];
    gm_u32 low[GM_VECTOR_WIDTH], high[GM_VECTOR_WIDTH];
    gm_u32 whole = 1;
    for (gm_u32 i = 0; i < GM_HASH_LANES; i++) {
        gm_u64 number = chunk + (i < count ? i : count - 1);
        struct gm_chunk_at at = gm_chunk_at(number, b->columns);
        b->words[i] = at.word;
        b->column[i] = at.column;
        low[i] = (gm_u32)number;
        high[i] = (gm_u32)(number >> 32);
        whole &= gm_chunk_whole(at.word + 15 * b->columns, at.column, b->columns, b->size_bytes);
    }
    gm_vec_bits counter_low = GM_VEC_BITS_LOAD(low);
    gm_vec_bits counter_high = GM_VEC_BITS_LOAD(high);
    gm_vector_hash_begin(cv);
    for (gm_u32 block = 0; block < GM_CHUNK_BLOCKS; block++) {
        gm_u32 own = block == 0 ? GM_BLAKE3_CHUNK_START : 0;
        own |= block + 1 == GM_CHUNK_BLOCKS ? GM_BLAKE3_CHUNK_END | flags : 0;
        gm_vector_hash_block(m, b, block, whole);
        GM_BLAKE3_COMPRESS(cv, m, v, (gm_vec_bits)(0u), counter_low, counter_high,
                           GM_BLAKE3_BLOCK_BYTES, own);
    }
    gm_vector_hash_spread(nodes, cv, count);
}

/* n nodes to one, in place: a batch reads all its pairs before it writes, and writes only where it
   or an earlier batch has read. */
GM_FN void gm_vector_hash_merge(gm_u32 *nodes, gm_u32 n, gm_u32 flags)
{
    for (; n > 1; n = (n + 1) / 2) {
        for (gm_u32 pair = 0; pair < n / 2; pair += GM_HASH_LANES) {
            gm_vec_bits cv[8], m[16], v[16];
            gm_u32 count = n / 2 - pair < GM_HASH_LANES ? n / 2 - pair : GM_HASH_LANES;
            for (gm_u32 part = 0; part < 16; part += GM_HASH_LANES) {
                for (gm_u32 i = 0; i < GM_HASH_LANES; i++)
                    m[part + i] =
                        GM_VEC_BITS_LOAD(nodes + (pair + (i < count ? i : 0)) * 16 + part);
                gm_vector_hash_transpose(m + part);
            }
            gm_vector_hash_begin(cv);
            GM_BLAKE3_COMPRESS(cv, m, v, (gm_vec_bits)(0u), 0u, 0u, GM_BLAKE3_BLOCK_BYTES,
                               GM_BLAKE3_PARENT | (n == 2 ? flags : 0));
            gm_vector_hash_spread(nodes + pair * GM_NODE_WORDS, cv, count);
        }
        for (gm_u32 w = 0; n % 2 != 0 && w < GM_NODE_WORDS; w++)
            nodes[n / 2 * GM_NODE_WORDS + w] = nodes[(n - 1) * GM_NODE_WORDS + w];
    }
}

/* nodes[first + g] = what chunks g * span ... come to. Group: (g). */
GM_VECTOR_KERNEL void gm_k_vector_hash_chunks(GM_GLOBAL const gm_u32 *x, GM_GLOBAL gm_u32 *nodes,
                                              gm_u64 first, gm_u64 chunk_count, gm_u64 size_bytes,
                                              gm_u64 columns, gm_u32 span,
                                              gm_u32 flags GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u32 own[GM_HASH_SPAN_MAX * GM_NODE_WORDS];
    struct gm_vector_hash_batch batch;
    gm_u64 base = GM_GROUP(0) * span;
    gm_u32 n = chunk_count - base < span ? (gm_u32)(chunk_count - base) : span;
    batch.x = x;
    batch.size_bytes = size_bytes;
    batch.columns = columns;
    for (gm_u32 at = 0; at < n; at += GM_HASH_LANES)
        gm_vector_hash_chunks(own + at * GM_NODE_WORDS, &batch, base + at,
                              n - at < GM_HASH_LANES ? n - at : GM_HASH_LANES, n == 1 ? flags : 0);
    gm_vector_hash_merge(own, n, flags);
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        nodes[(first + GM_GROUP(0)) * GM_NODE_WORDS + w] = own[w];
}

/* parents[first + g] = what nodes g * 512 ... of the node_count come to. Group: (g). */
GM_VECTOR_KERNEL void gm_k_vector_hash_parents(GM_GLOBAL const gm_u32 *nodes,
                                               GM_GLOBAL gm_u32 *parents, gm_u64 first,
                                               gm_u64 node_count, gm_u32 flags GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u32 own[GM_HASH_NODES * GM_NODE_WORDS];
    gm_u64 base = GM_GROUP(0) * GM_HASH_NODES;
    gm_u32 n = node_count - base < GM_HASH_NODES ? (gm_u32)(node_count - base) : GM_HASH_NODES;
    for (gm_u32 w = 0; w < n * GM_NODE_WORDS; w++)
        own[w] = nodes[base * GM_NODE_WORDS + w];
    gm_vector_hash_merge(own, n, flags);
    for (gm_u32 w = 0; w < GM_NODE_WORDS; w++)
        parents[(first + GM_GROUP(0)) * GM_NODE_WORDS + w] = own[w];
}

#endif
