/* The micro-kernel, once for all levels. The including file defines
     VEC, VEC_WIDTH           the vector and its floats
     vec_zero, vec_load, vec_store, vec_broadcast, vec_fma(a, b, acc), vec_add, vec_canonical,
     vec_has_nan              whether any of its floats is
     ROWS, VECTORS            the full tile
   and gets kernel_<vectors>_<rows> through GM_KERNEL, kernel_copying through GM_KERNEL_COPYING.
   With constant `rows` and `vectors` the loops below unroll and the accumulators live in registers;
   intrinsics in this form reach 99 % of the peak, so no assembler is kept. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* The totals are needed when the segment is done, and nothing else foresees where they lie. */
static inline __attribute__((always_inline)) void prefetch_row(const float *c, int vectors)
{
    enum { LINE_FLOATS = 16 };
    GM_UNROLL
    for (int at = 0; at < vectors * VEC_WIDTH; at += LINE_FLOATS)
        __builtin_prefetch(c + at, 1);
}

/* Rows of a right operand in place lie far apart, which nothing else foresees either. */
static inline __attribute__((always_inline)) void prefetch_ahead(const float *b, size_t k_stride,
                                                                 int vectors)
{
    enum { AHEAD = 8 };
    const uintptr_t ahead = (uintptr_t)b + AHEAD * k_stride * sizeof *b;
    __builtin_prefetch((const void *)ahead);
    __builtin_prefetch((const void *)(ahead + (size_t)vectors * VEC_WIDTH * sizeof *b - 1));
}

/* NaN is rare: totals are stored as they are, and if one was not finite, looked at once more. */
static __attribute__((noinline)) void repair(const struct gm_gemm_tile *tile, int rows, int vectors)
{
    for (int i = 0; i < rows; i++)
        for (int v = 0; v < vectors; v++) {
            float *c = tile->c + (size_t)i * tile->c_row_stride + v * VEC_WIDTH;
            vec_store(c, vec_canonical(vec_load(c)));
        }
    if (tile->not_finite != NULL)
        atomic_store_explicit(tile->not_finite, true, memory_order_relaxed);
}

/* Chains start from +0, or from where they were left. */
static inline __attribute__((always_inline)) void begin(const struct gm_gemm_tile *tile,
                                                        VEC acc[ROWS][VECTORS], const int rows,
                                                        const int vectors)
{
    const float *c = tile->c, *addend = tile->addend;
    const size_t stride = tile->c_row_stride;
    if (tile->resumes) {
        GM_UNROLL
        for (int i = 0; i < rows; i++, c += stride) {
            GM_UNROLL
            for (int v = 0; v < vectors; v++)
                acc[i][v] = vec_load(c + v * VEC_WIDTH);
        }
        return;
    }
    GM_UNROLL
    for (int i = 0; i < rows; i++, c += stride) {
        GM_UNROLL
        for (int v = 0; v < vectors; v++)
            acc[i][v] = vec_zero();
        prefetch_row(c, vectors);
    }
    if (addend == NULL || addend == tile->c)
        return;
    GM_UNROLL
    for (int i = 0; i < rows; i++, addend += stride)
        prefetch_row(addend, vectors);
}

/* acc += a tile's worth of `terms`, whose rows are `stride` apart. */
static inline __attribute__((always_inline)) void add_rows(VEC acc[ROWS][VECTORS],
                                                           const float *terms, size_t stride,
                                                           const int rows, const int vectors)
{
    GM_UNROLL
    for (int i = 0; i < rows; i++, terms += stride) {
        GM_UNROLL
        for (int v = 0; v < vectors; v++)
            acc[i][v] = vec_add(vec_load(terms + v * VEC_WIDTH), acc[i][v]);
    }
}

static inline __attribute__((always_inline)) void store_rows(const struct gm_gemm_tile *tile,
                                                             VEC acc[ROWS][VECTORS], const int rows,
                                                             const int vectors)
{
    float *c = tile->c;
    const size_t stride = tile->c_row_stride;
    GM_UNROLL
    for (int i = 0; i < rows; i++, c += stride) {
        GM_UNROLL
        for (int v = 0; v < vectors; v++)
            vec_store(c + v * VEC_WIDTH, acc[i][v]);
    }
    if (!tile->last)
        return;
    VEC zero[VECTORS]; /* plus zero times every total: NaN as soon as one was not finite */
    GM_UNROLL
    for (int v = 0; v < vectors; v++)
        zero[v] = vec_zero();
    GM_UNROLL
    for (int i = 0; i < rows; i++) {
        GM_UNROLL
        for (int v = 0; v < vectors; v++)
            zero[v] = vec_fma(acc[i][v], vec_zero(), zero[v]);
    }
    GM_UNROLL
    for (int v = 1; v < vectors; v++)
        zero[0] = vec_add(zero[0], zero[v]);
    if (vec_has_nan(zero[0]))
        repair(tile, rows, vectors);
}

/* Adds the segment to the totals, which start from +0, and completes them after the last one. */
static inline __attribute__((always_inline)) void finish(const struct gm_gemm_tile *tile,
                                                         VEC acc[ROWS][VECTORS], const int rows,
                                                         const int vectors)
{
    static const float zeros[VECTORS * VEC_WIDTH];
    if (tile->first)
        add_rows(acc, zeros, 0, rows, vectors);
    else
        add_rows(acc, tile->c, tile->c_row_stride, rows, vectors);
    if (tile->last && tile->bias != NULL)
        add_rows(acc, tile->bias, 0, rows, vectors);
    if (tile->last && tile->addend != NULL)
        add_rows(acc, tile->addend, tile->c_row_stride, rows, vectors);
    store_rows(tile, acc, rows, vectors);
}

/* Row i is reached as group[i / 3] + (i % 3) * stride: addresses a processor can form from few
   registers, so that all of them stay in registers. */
static inline __attribute__((always_inline)) void kernel(const struct gm_gemm_tile *tile,
                                                         const int rows, const int vectors,
                                                         const bool copies)
{
    VEC acc[ROWS][VECTORS];
    begin(tile, acc, rows, vectors);
    const size_t row_stride = tile->a_row_stride;
    const size_t a_k_stride = tile->a_k_stride;
    const size_t b_k_stride = tile->b_k_stride;
    const float *group[(ROWS + 2) / 3];
    GM_UNROLL
    for (int g = 0; g < (rows + 2) / 3; g++)
        group[g] = tile->a + (size_t)g * 3 * row_stride;
    const float *b = tile->b;
    float *packed = tile->b_packed;
    for (size_t k = tile->k_count; k > 0; k--) {
        VEC right[VECTORS];
        GM_UNROLL
        for (int v = 0; v < vectors; v++)
            right[v] = vec_load(b + v * VEC_WIDTH);
        if (copies) {
            GM_UNROLL
            for (int v = 0; v < vectors; v++)
                vec_store(packed + v * VEC_WIDTH, right[v]);
            packed += vectors * VEC_WIDTH;
            prefetch_ahead(b, b_k_stride, vectors);
        }
        b += b_k_stride;
        GM_UNROLL
        for (int i = 0; i < rows; i++) {
            VEC left = vec_broadcast(group[i / 3] + (size_t)(i % 3) * row_stride);
            GM_UNROLL
            for (int v = 0; v < vectors; v++)
                acc[i][v] = vec_fma(left, right[v], acc[i][v]);
        }
        GM_UNROLL
        for (int g = 0; g < (rows + 2) / 3; g++)
            group[g] += a_k_stride;
    }
    finish(tile, acc, rows, vectors);
}

/* GM_ROWS_n(X, v) is X(v, 1) ... X(v, n): makes kernels, then lists them in the level's table. */
#define GM_ROWS_4(X, v)  X(v, 1) X(v, 2) X(v, 3) X(v, 4)
#define GM_ROWS_6(X, v)  GM_ROWS_4(X, v) X(v, 5) X(v, 6)
#define GM_ROWS_8(X, v)  GM_ROWS_6(X, v) X(v, 7) X(v, 8)
#define GM_ROWS_14(X, v) GM_ROWS_8(X, v) X(v, 9) X(v, 10) X(v, 11) X(v, 12) X(v, 13) X(v, 14)

#define GM_KERNEL_NAME(vectors, rows) kernel_##vectors##_##rows,

#define GM_KERNEL(vectors, rows)                                                                   \
    static void kernel_##vectors##_##rows(const struct gm_gemm_tile *tile)                         \
    {                                                                                              \
        kernel(tile, rows, vectors, false);                                                        \
    }

#define GM_KERNEL_COPYING(vectors, rows)                                                           \
    static void kernel_copying(const struct gm_gemm_tile *tile)                                    \
    {                                                                                              \
        kernel(tile, rows, vectors, true);                                                         \
    }
