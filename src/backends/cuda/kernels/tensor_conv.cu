/* These kernels turn a convolution or its gradients into a tensor-core matmul a (m, k) . b (k, n).
   The prefix GM_TV_ marks the macros of the tensor-core convolution.

   With the channels last, it is the implicit GEMM at the end of this file.

   With the channels first, the method is an explicit im2col: gm_k_tensor_windows unfolds an
   image into the bf16 operand b, and the ordinary matmul does the rest. Winograd and FFT methods
   would round differently. `flags` selects the pass, and kernels/groups/conv.h maps the indices:

       pass      a         image   k (terms)     n (columns)
       forward   weights   x       (C, KH, KW)   (N, OH, OW)
       grad_x    weights   dy      (O, KH, KW)   (N, H, W)
       grad_w    dy        x       (N, OH, OW)   (C, KH, KW)

   The tensor profiles define a term on padding as 0 * 0, but im2col can zero only the factor in b.
   The result is the same unless the factor in a is infinite or NaN. So wherever a window can miss
   the image, the host (common/lower/lower_gpu_conv.c) also runs gm_k_tensor_conv_again, which
   repairs such rows. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "backends/cuda/kernels/tensor_stage.h"
#include "kernels/groups/conv.h"
#include "kernels/groups/window_product.h"
#include "kernels/num/products.h"

/* GM_TV_SHAPE declares a convolution's shape as parameters, and GM_TV_GIVEN passes them on. */
#define GM_TV_SHAPE                                                                                \
    gm_u32 batch, gm_u32 c_count, gm_u32 h, gm_u32 w, gm_u32 o_count, gm_u32 kh_count,             \
        gm_u32 kw_count, gm_u32 oh_count, gm_u32 ow_count, gm_u32 stride_h, gm_u32 stride_w,       \
        gm_u32 pad_h, gm_u32 pad_w, gm_u32 flags
#define GM_TV_GIVEN                                                                                \
    batch, c_count, h, w, o_count, kh_count, kw_count, oh_count, ow_count, stride_h, stride_w,     \
        pad_h, pad_w, flags

/* Writes a range of b's columns and terms as the bf16 operand y, which has one padded row for each
   column. The ranges let the host limit its scratch memory. A thread block gathers 32 columns by 64
   terms through shared memory. */
GM_TENSOR_KERNEL(tensor_windows, const float *image, gm_u32 *y, GM_TV_SHAPE, gm_u32 column_first,
                 gm_u32 column_count, gm_u32 term_first, gm_u32 term_count)
{
    __shared__ struct gm_conv c;
    /* The image coordinates of the 32 columns, and then of the 64 terms, are computed only once. */
    __shared__ struct gm_conv_place places[32 + 64];
    __shared__ gm_te_block staging;
    const gm_u32 words = gm_te_row_words(term_count), k_tiles = (words + 31) / 32;
    const gm_u32 column = blockIdx.x / k_tiles * 32, term = blockIdx.x % k_tiles * 64;
    /* Consecutive threads follow the image's rows: along k for grad_w, and otherwise along n. */
    const bool k_major = (flags & GM_CONV_GRAD_W) != 0;
    if (threadIdx.x == 0)
        c = gm_conv(nullptr, image, nullptr, nullptr, GM_TV_GIVEN, 0, 0, 0);
    __syncthreads();
    if (threadIdx.x < 32) {
        places[threadIdx.x] = gm_conv_column(&c, column_first + column + threadIdx.x);
    } else if (threadIdx.x < 96) {
        const gm_u32 at = term + threadIdx.x - 32;
        places[threadIdx.x] = gm_conv_place(&c, &c.k_axis, term_first + at);
        if (at >= term_count)
            places[threadIdx.x].where = GM_CONV_NOWHERE;
    }
    __syncthreads();
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 2048; at += 256) {
        const gm_u32 d = k_major ? at / 64 : at % 32, k = k_major ? at % 64 : at / 32;
        const struct gm_conv_place n = places[d], t = places[32 + k];
        staging[k][d] = gm_conv_meet(&c, t, n) ? image[t.offset + n.offset] : 0.0f;
    }
    __syncthreads();
    gm_te_tile_pack(y, staging, column, column_count, term / 2, words);
}

/* Recomputes each row of y whose row of a holds an infinity or NaN after rounding to bf16. A thread
   computes one element with the integer emulation of profile `tc`, and leaves out the terms on
   padding. For a finite row the kernel only scans a. The grid is (sets of 256 columns, rows). */
GM_TENSOR_KERNEL(tensor_conv_again, const float *a, const float *image, float *y, GM_TV_SHAPE,
                 gm_u32 tc)
{
    __shared__ struct gm_conv c;
    __shared__ bool warp_found[8];
    const gm_u32 row = (gm_u32)GM_GROUP(1), column = blockIdx.x * 256 + threadIdx.x;
    if (threadIdx.x == 0)
        c = gm_conv(a, image, nullptr, y, GM_TV_GIVEN, 0, 0, 0);
    __syncthreads();
    bool found = false;
    for (gm_u32 k = threadIdx.x; k < c.k_last; k += 256)
        found |= !gm_f32_is_finite(gm_tc_operand(a[gm_conv_a_offset(&c, k) + row * c.a_run]));
    found = gm_any(found);
    if (threadIdx.x % 32 == 0)
        warp_found[threadIdx.x / 32] = found;
    __syncthreads();
    GM_UNROLL
    for (gm_u32 warp = 0; warp < 8; warp++)
        found = found || warp_found[warp];
    if (!found || column >= c.n)
        return;
    const struct gm_conv_place n = gm_conv_column(&c, column);
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u32 k = 0; k < c.k_last; k++) {
        const struct gm_conv_place t = gm_conv_place(&c, &c.k_axis, k);
        if (gm_conv_meet(&c, t, n))
            gm_products_term(&sum, k, a[gm_conv_a_offset(&c, k) + row * c.a_run],
                             image[t.offset + n.offset], tc);
    }
    *gm_conv_y(&c, row, column) = gm_f32_canonical(gm_products_end(&sum, tc));
}

/* ---- the channels last (kernels/groups/window_product.h) ---- */

/* Loads four neighbouring channels of an operand from row or column d and term k on. They are terms
   except in grad_w. If a group's channels and outputs are multiples of four, that is one `wide`
   load. */
template <bool LEFT>
static __device__ __forceinline__ void gm_tv_four_load(float v[4], const gm_wp &p,
                                                       const gm_wp_index *terms, gm_u32 d, gm_u32 k,
                                                       bool along_k, bool wide)
{
    if (!wide) {
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++) {
            const gm_wp_index term = terms[along_k ? k + j : k];
            v[j] = LEFT ? gm_wp_left(&p, along_k ? d : d + j, term)
                        : gm_wp_right(&p, along_k ? d : d + j, term);
        }
        return;
    }
    const gm_wp_index term = terms[k];
    gm_f4 x = GM_F4(0.0f, 0.0f, 0.0f, 0.0f);
    if (LEFT && gm_wp_meet(&p, p.rows[d], term))
        x = *reinterpret_cast<const gm_f4 *>(p.left + (p.rows[d].offset + term.offset));
    if (!LEFT && term.row != GM_WP_NOWHERE && p.place.col + d < p.n)
        x = *reinterpret_cast<const gm_f4 *>(p.right + (p.columns[d].right + term.other));
    v[0] = x.x, v[1] = x.y, v[2] = x.z, v[3] = x.w;
}

/* A thread moves pieces of eight values to an operand's stage. A piece is eight terms of a row, or
   in grad_w two terms of four rows. It begins at this row and this word of the stage. */
template <gm_u32 ROWS>
static __device__ __forceinline__ struct gm_tile_place gm_tv_piece_place(gm_u32 piece, bool along_k)
{
    if (along_k)
        return {piece / 4, piece % 4 * 4};
    return {piece % ROWS / 4 * 4, piece / ROWS * 4 + piece % 4};
}

template <gm_u32 ROWS, bool LEFT>
static __device__ __forceinline__ void gm_tv_piece_load(float v[8], const gm_wp &p,
                                                        const gm_wp_index *terms, gm_u32 piece,
                                                        bool along_k, bool wide)
{
    const struct gm_tile_place at = gm_tv_piece_place<ROWS>(piece, along_k);
    gm_tv_four_load<LEFT>(v, p, terms, at.row, 2 * at.col, along_k, wide);
    gm_tv_four_load<LEFT>(v + 4, p, terms, at.row, 2 * at.col + (along_k ? 4 : 1), along_k, wide);
}

/* Rounds a piece to bf16 on its way to the stage. */
template <gm_u32 ROWS>
static __device__ __forceinline__ void gm_tv_piece_store(gm_u32 *stage, const float v[8],
                                                         gm_u32 piece, bool along_k)
{
    const struct gm_tile_place at = gm_tv_piece_place<ROWS>(piece, along_k);
    if (along_k) {
        *reinterpret_cast<gm_half8 *>(stage + gm_te_stage_offset(at.row, at.col / 4)) =
            gm_narrow<gm_half8>(v);
        return;
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        stage[gm_te_stage_offset(at.row + j, at.col / 4) + at.col % 4] =
            gm_bf16_pair(v[j], v[4 + j]);
}

/* Each of the eight warps computes 32 x 32 of the tile, while the loads of the next stage are under
   way. Nothing is unfolded in global memory. Padding is a factor of +0 by definition here, so no
   result needs repair. */
GM_TENSOR_KERNEL(tensor_window_tiles, GM_WP_PARAMS)
{
    enum { TERMS = 2 * GM_TE_WORDS };
    __shared__ gm_wp p;
    __shared__ gm_wp_index terms[TERMS];
    __shared__ __align__(16) gm_u32 a[GM_WP_ROWS * GM_TE_WORDS];
    __shared__ __align__(16) gm_u32 b[GM_WP_COLS * GM_TE_WORDS];
    const gm_u32 row = threadIdx.x / 64 * 32, col = threadIdx.x / 32 % 2 * 32;
    const gm_u32 lane = threadIdx.x % 32;
    const bool along_k = pass != GM_WINDOW_GRAD_W, wide = (c / groups | o / groups) % 4 == 0;
    GM_WP_BEGIN(p, GM_WP_COLS, 0);
    const gm_u32 begin = p.k_first, end = p.k_last;
    float acc[2][4][4] = {}, pieces[3][8] = {};
    /* A round loads the terms from k on, and multiplies those before. So the first multiplies
       nothing, and a phase that no tap meets gets zeros. */
    for (gm_u32 k = begin;; k += TERMS) {
        if (threadIdx.x < TERMS)
            terms[threadIdx.x] = gm_wp_term(&p, k + threadIdx.x);
        gm_tv_piece_store<GM_WP_ROWS>(a, pieces[0], threadIdx.x, along_k);
        gm_tv_piece_store<GM_WP_ROWS>(a, pieces[1], 256 + threadIdx.x, along_k);
        gm_tv_piece_store<GM_WP_COLS>(b, pieces[2], threadIdx.x, along_k);
        __syncthreads();
        if (k < end) {
            gm_tv_piece_load<GM_WP_ROWS, true>(pieces[0], p, terms, threadIdx.x, along_k, wide);
            gm_tv_piece_load<GM_WP_ROWS, true>(pieces[1], p, terms, 256 + threadIdx.x, along_k,
                                               wide);
            gm_tv_piece_load<GM_WP_COLS, false>(pieces[2], p, terms, threadIdx.x, along_k, wide);
        }
        if (k > begin)
            gm_te_stage_multiply<32, 32, false, false>(acc, a, row, b, col);
        __syncthreads();
        if (k < end && (k == begin || k % GM_DOT_SEGMENT != 0))
            continue;
        const gm_u32 first = k == begin ? k : (k - 1) / GM_DOT_SEGMENT * GM_DOT_SEGMENT;
        GM_UNROLL
        for (gm_u32 e = 0; e < 32; e++) {
            float &chain = acc[e / 16][e / 4 % 4][e % 4];
            gm_wp_add(&p, row + e / 16 * 16 + lane / 4 + e / 2 % 2 * 8,
                      col + e / 4 % 4 * 8 + lane % 4 * 2 + e % 2, chain, first, k < end ? k : end);
            chain = 0.0f;
        }
        if (k >= end)
            return;
    }
}
