/* Matrix multiplication by the profile's dot rule: c(i, j) = sum over k of a(i, k) b(k, j), and
   convolution, whose patches are a matrix that is never stored.

   For every element k runs upwards in segments of GM_GEMM_SEGMENT by absolute index; a segment is
   one chain acc = fma(a, b, acc) from +0; total = +0, then total = total + segment, upwards; then,
   if there is a bias, one more addition; NaN is stored as 0x7fc00000. Which level computes, how
   many threads, and how the work is cut leave no trace in the bits. */
#ifndef GM_CPU_GEMM_H
#define GM_CPU_GEMM_H

#include <stdbool.h>
#include <stddef.h>

#include "backends/cpu/pool.h"
#include "foundations/base/cpu.h"

enum { GM_GEMM_SEGMENT = 1024, GM_GEMM_BLOCK_SIDE = 16 };

/* Writes a part of a matrix that exists only as a rule. `line` counts along m for the left
   operand, along n for the right one:
     target[k * target_stride + i] = element(line_first + i, k_first + k)
   for i < line_count and k < k_count; beyond line_count any number may be written, up to the end of
   the level's vector. Called from any thread of the pool. */
typedef void gm_gemm_gather(const void *ctx, float *target, size_t target_stride, size_t line_first,
                            size_t line_count, size_t k_first, size_t k_count);

/* Rows row_first .. and columns column_first .. of c are finished. Both begin at multiples of
   GM_GEMM_BLOCK_SIDE and end at such or at c's edge. */
typedef void gm_gemm_finished(void *ctx, size_t row_first, size_t row_count, size_t column_first,
                              size_t column_count);

/* A matrix to read: element (r, c) is data[r * row_stride + c * col_stride], strides in elements,
   so that a transpose is a swap of strides; or, with `gather` set, a rule: data is not used, and
   the strides, if it has any, tell in which order it is best read. */
struct gm_gemm_operand {
    const float *data;
    size_t row_stride;
    size_t col_stride;
    gm_gemm_gather *gather;
    const void *gather_ctx;
    /* The rule of a left operand writes target[i * target_stride + k] instead, and nothing more. */
    bool by_rows;
    /* Some terms do not exist. Levels that add as tensor cores do find GM_TC_ABSENT_BITS there; for
       all others they are zeros. */
    bool masked;
};

struct gm_gemm {
    size_t m, n, k;
    struct gm_gemm_operand a; /* (m, k) */
    struct gm_gemm_operand b; /* (k, n) */
    float *c;                 /* (m, n), rows contiguous; written, not read; no overlap with a, b */
    size_t c_row_stride;      /* at least n */
    const float *bias;        /* (n) or NULL */
    /* Added after the bias. Laid out as c, or NULL; not in batches. It may be c itself if k is at
       most one segment: otherwise totals wait in c. */
    const float *addend;
    /* Set to true when c gets NaN or infinity, and now and then when it does not; NULL: nobody
     * asks.
     */
    _Atomic bool *not_finite;
    /* Told of blocks by the thread that computed them, while they are in its cache: of each element
       at most once, and of none where the work is cut otherwise. NULL: nobody asks. */
    gm_gemm_finished *finished;
    void *finished_ctx;
};

/* The same product `count` times, each operand moved by its stride in elements; a stride of 0
   shares an operand. Gathering operands are not moved. */
struct gm_gemm_batch {
    struct gm_gemm first;
    size_t count;
    size_t a_stride, b_stride, c_stride;
};

/* Micro-kernels and block sizes for one instruction level (gemm_level.h). */
struct gm_gemm_level;

/* NULL when the level is not compiled in or this processor lacks it. */
const struct gm_gemm_level *gm_gemm_level_get(enum gm_cpu_level level);

/* Bytes of scratch memory that the calls below need for these sizes and up to `thread_count`
   threads. Their workspace is aligned to 64 bytes; it is faster on huge pages. */
size_t gm_gemm_workspace_bytes(const struct gm_gemm_level *level, size_t thread_count, size_t m,
                               size_t n, size_t k);

/* The pool may be NULL: one thread. Nothing is allocated. */
void gm_gemm_run(const struct gm_gemm_level *level, struct gm_pool *pool, void *workspace,
                 const struct gm_gemm *gemm);
/* Many small products share the threads whole; few large ones are cut up one after the other. */
void gm_gemm_run_batch(const struct gm_gemm_level *level, struct gm_pool *pool, void *workspace,
                       const struct gm_gemm_batch *batch);

#endif
