/* Multiplies one row by a weight matrix, which is read once in its stored format.

   The fixed order of summation (numerics.md, section 2) allows only one accumulator for each output
   and segment of 1,024 terms. That is too few threads to saturate a GPU's memory bandwidth, so a
   thread block has four times as many threads as accumulators. All of them load and decode a tile
   with coalesced reads, and 32 of them then multiply. */
#ifndef GM_KERNELS_GROUPS_MATVEC_CL
#define GM_KERNELS_GROUPS_MATVEC_CL

#include "kernels/num/dot.h"
#include "kernels/num/quant.h"

/* ---- reading eight weights of any format; vector/matvec.cl uses this too ---- */

/* Eight consecutive weights in their stored format. Quantized ones have their scale in high.x. */
struct gm_matvec_piece {
    gm_u4 low, high;
};

/* Loads eight weights from index `i`, a multiple of 8. Decoding is left for later, so that several
   loads can overlap. */
GM_FN void gm_matvec_fetch(struct gm_matvec_piece *p, GM_GLOBAL const gm_u4 *w, gm_u64 i,
                           gm_u32 format)
{
    if (format == GM_WEIGHTS_NF4) {
        GM_GLOBAL const gm_u32 *block =
            (GM_GLOBAL const gm_u32 *)w + i / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 4);
        p->high.x = block[0];
        p->low.x = block[1 + i % GM_NF4_BLOCK / 8];
    } else if (format == GM_WEIGHTS_Q8) {
        GM_GLOBAL const unsigned short *block =
            (GM_GLOBAL const unsigned short *)w + i / GM_Q8_BLOCK * (GM_Q8_BLOCK_BYTES / 2);
        p->high.x = block[0];
        block += 1 + i % GM_Q8_BLOCK / 2;
        p->low.x = block[0];
        p->low.y = block[1];
        p->low.z = block[2];
        p->low.w = block[3];
    } else if (format == GM_WEIGHTS_F32) {
        p->low = w[i / 4];
        p->high = w[i / 4 + 1];
    } else {
        p->low = w[i / 8];
    }
}

/* Decodes eight loaded weights into v. `nf4` is gm_nf4_table as floats. */
GM_FN void gm_matvec_decode(const struct gm_matvec_piece *p, gm_u32 format,
                            GM_LOCAL_MEM const float *nf4, float *v)
{
    const gm_u32 words[8] = {p->low.x,  p->low.y,  p->low.z,  p->low.w,
                             p->high.x, p->high.y, p->high.z, p->high.w};
    GM_UNROLL
    for (gm_u32 e = 0; e < 8; e++) {
        if (format == GM_WEIGHTS_NF4)
            v[e] = gm_tc_operand(nf4[(words[0] >> (4 * (e ^ 1u))) & 15u] * gm_bits_f32(words[4]));
        else if (format == GM_WEIGHTS_Q8)
            v[e] =
                gm_q8_weight((words[e / 2] >> (8 * (e % 2))) & 255u, gm_f32_from_half(words[4], 1));
        else if (format == GM_WEIGHTS_F32)
            v[e] = gm_bits_f32(words[e]);
        else
            v[e] = gm_f32_from_half((words[e / 2] >> (16 * (e % 2))) & 0xffffu, format);
    }
}

/* ---- tiles ---- */

#define GM_MATVEC_OUTPUTS 32u /* the outputs in one tile */
#define GM_MATVEC_TERMS   128u /* a tile's length along K, and the threads in a block */
/* The stride in shared memory is padded, so that outputs begin in different banks. */
#define GM_MATVEC_STRIDE  132u
#define GM_MATVEC_PIECES  4u /* Each thread loads this many runs of eight weights per tile. */

/* The part of the matrix that a tile holds. */
struct gm_matvec_window {
    GM_GLOBAL const gm_u4 *w;
    gm_u64 first; /* the index of the window's first weight */
    gm_u32 stride; /* the matrix's row stride, in weights */
    gm_u32 rows, cols; /* the rows and columns left in the matrix; cols is a multiple of 8 */
    gm_u32 along_k; /* The matrix is (n, k), with one row per output, instead of (k, n). */
};

/* Decodes the window into shared memory as tile[output][k], with zeros beyond the matrix. */
GM_FN void gm_matvec_tile_load(const struct gm_matvec_window *win, gm_u32 format,
                               GM_LOCAL_MEM const float *nf4, GM_LOCAL_MEM float *tile)
{
    /* A row of the window has 16 or 4 runs of eight weights. */
    const gm_u32 shift = win->along_k ? 4 : 2;
    const gm_u32 col = (GM_LOCAL_ID & ((1u << shift) - 1)) * 8;
    struct gm_matvec_piece pieces[GM_MATVEC_PIECES];
    GM_UNROLL
    for (gm_u32 j = 0; j < GM_MATVEC_PIECES; j++) {
        const gm_u32 row = (j * GM_MATVEC_TERMS + GM_LOCAL_ID) >> shift;
        pieces[j].low.x = pieces[j].low.y = pieces[j].low.z = pieces[j].low.w = 0;
        pieces[j].high = pieces[j].low;
        if (row < win->rows && col < win->cols)
            gm_matvec_fetch(&pieces[j], win->w, win->first + (gm_u64)row * win->stride + col,
                            format);
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < GM_MATVEC_PIECES; j++) {
        const gm_u32 row = (j * GM_MATVEC_TERMS + GM_LOCAL_ID) >> shift;
        float v[8];
        gm_matvec_decode(&pieces[j], format, nf4, v);
        if (win->along_k) {
            GM_LOCAL_MEM gm_f4 *to = (GM_LOCAL_MEM gm_f4 *)(tile + row * GM_MATVEC_STRIDE + col);
            to[0] = GM_F4(v[0], v[1], v[2], v[3]);
            to[1] = GM_F4(v[4], v[5], v[6], v[7]);
        } else {
            GM_UNROLL
            for (gm_u32 e = 0; e < 8; e++)
                tile[(col + e) * GM_MATVEC_STRIDE + row] = v[e];
        }
    }
}

/* Calls gm_matvec_tile_load with a constant format, so that its loops do not branch on the format
   for each weight. */
GM_FN void gm_matvec_tile_dispatch(const struct gm_matvec_window *win, gm_u32 format,
                                   GM_LOCAL_MEM const float *nf4, GM_LOCAL_MEM float *tile)
{
    if (format == GM_WEIGHTS_BF16)
        gm_matvec_tile_load(win, GM_WEIGHTS_BF16, nf4, tile);
    else if (format == GM_WEIGHTS_F16)
        gm_matvec_tile_load(win, GM_WEIGHTS_F16, nf4, tile);
    else if (format == GM_WEIGHTS_NF4)
        gm_matvec_tile_load(win, GM_WEIGHTS_NF4, nf4, tile);
    else if (format == GM_WEIGHTS_Q8)
        gm_matvec_tile_load(win, GM_WEIGHTS_Q8, nf4, tile);
    else
        gm_matvec_tile_load(win, GM_WEIGHTS_F32, nf4, tile);
}

/* Adds one tile's products to the accumulator `chain`. Padding adds 0 * 0, which can change only
   the sign of a zero, and the final sum discards that. */
GM_FN float gm_matvec_accumulate(GM_LOCAL_MEM const float *x, GM_LOCAL_MEM const float *w,
                                 float chain)
{
    GM_UNROLL
    for (gm_u32 t = 0; t < GM_MATVEC_TERMS / 4; t++) {
        const gm_f4 a = ((GM_LOCAL_MEM const gm_f4 *)x)[t];
        const gm_f4 b = ((GM_LOCAL_MEM const gm_f4 *)w)[t];
        chain = GM_FMA(a.x, b.x, chain);
        chain = GM_FMA(a.y, b.y, chain);
        chain = GM_FMA(a.z, b.z, chain);
        chain = GM_FMA(a.w, b.w, chain);
    }
    return chain;
}

/* Computes partial sums of x (k) times w into `part` (segments, n), one for each segment of 1,024
   terms. w is (n, k) with `along_k` and otherwise (k, n), and its row length is a multiple of 8.
   There is one thread block per (32 outputs, segment). */
GM_GROUP_KERNEL(128) void gm_k_matvec(GM_GLOBAL const float *x, GM_GLOBAL const gm_u4 *w,
                                      GM_GLOBAL float *part, gm_u32 n, gm_u32 k_count,
                                      gm_u32 along_k, gm_u32 format GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tile[GM_MATVEC_OUTPUTS * GM_MATVEC_STRIDE];
    GM_LOCAL GM_ALIGNED16 float terms[GM_MATVEC_TERMS];
    /* The NF4 table is copied here, since constant memory serializes reads of different entries. */
    GM_LOCAL float nf4[16];
    const gm_u32 id = GM_LOCAL_ID;
    const gm_u32 output = (gm_u32)GM_GROUP(0) * GM_MATVEC_OUTPUTS;
    const gm_u32 k_first = (gm_u32)GM_GROUP(1) * GM_DOT_SEGMENT;
    const gm_u32 k_end = k_count - k_first < GM_DOT_SEGMENT ? k_count : k_first + GM_DOT_SEGMENT;
    if (id < 16)
        nf4[id] = gm_bits_f32(gm_nf4_table[id]);
    float chain = 0.0f;
    for (gm_u32 k = k_first; k < k_end; k += GM_MATVEC_TERMS) {
        struct gm_matvec_window win;
        win.w = w;
        win.along_k = along_k;
        win.stride = along_k ? k_count : n;
        win.first = along_k ? (gm_u64)output * k_count + k : (gm_u64)k * n + output;
        win.rows = along_k ? n - output : k_end - k;
        win.cols = along_k ? k_end - k : n - output;
        const float term = k + id < k_end ? x[k + id] : 0.0f;
        GM_BARRIER();
        gm_matvec_tile_dispatch(&win, format, nf4, tile);
        terms[id] = term;
        GM_BARRIER();
        if (id < GM_MATVEC_OUTPUTS)
            chain = gm_matvec_accumulate(terms, tile + id * GM_MATVEC_STRIDE, chain);
    }
    if (id < GM_MATVEC_OUTPUTS && output + id < n)
        part[GM_GROUP(1) * n + output + id] = chain;
}

#endif
