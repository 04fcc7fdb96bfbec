/* Matrix multiplication on the CPU under the int8 profiles (kernels/num/int8.h). The
   result's bits do not depend on the instruction set, the number of threads or how the work is
   split. */
#ifndef GM_CPU_INT8_H
#define GM_CPU_INT8_H

#include <stdint.h>

#include "backends/cpu/gemm/gemm.h"
#include "kernels/num/int8.h"

enum { GM_INT8_LINES = 32 };

/* One block of K for 32 rows or columns, quantized. Each word packs one, two or four quantized
   values of a row or column, depending on the instruction set. `words` has only as many rows as
   that packing needs. */
struct gm_int8_panel {
    float scales[GM_INT8_LINES];
    uint32_t starts[GM_INT8_LINES]; /* each column's initial sum, which cancels GM_DOT_OFFSET */
    uint32_t words[][GM_INT8_LINES];
};

/* One line of a panel is given by the address of its scale. */
typedef const unsigned char *gm_int8_line;

static inline gm_int8_line gm_int8_line_of(const struct gm_int8_panel *panel, size_t line)
{
    return (gm_int8_line)panel + line * sizeof *panel->scales;
}

/* The kernels of one instruction set (int8_kernels.c). `half` means that the second half of a block
   is padding. The Hadamard transform then makes both halves equal, so only one is multiplied. */
struct gm_int8_kernels {
    size_t panel_bytes;
    /* Quantizes one block, and overwrites x in doing so. `left` says that x holds rows of A rather
       than columns of B. */
    void (*quantize)(float x[GM_INT8_BLOCK][GM_INT8_LINES], bool left, bool half,
                     struct gm_int8_panel *out);
    /* Multiplies one block of A by one of B, adds the products to the accumulators in `from`, and
       stores them in `chains`, which may be the same. */
    void (*multiply)(const struct gm_int8_panel *a, const struct gm_int8_panel *b, bool half,
                     const float *from, size_t from_stride,
                     float chains[GM_INT8_LINES][GM_INT8_LINES]);
    /* Does the same for rows of A that lie in any panels, as the pixels of a convolution do. They
       are `offset` bytes behind those in `a`. */
    void (*multiply_lines)(const gm_int8_line a[GM_INT8_LINES], size_t offset,
                           const struct gm_int8_panel *b, bool half, const float *from,
                           size_t from_stride, float chains[GM_INT8_LINES][GM_INT8_LINES]);
    /* Stores x + chains in `to`, with the canonical bits for any NaN. `to` may be either of them.
       The strides are those of the rows, in floats. */
    void (*add)(float *to, size_t to_stride, float chains[GM_INT8_LINES][GM_INT8_LINES],
                const float *x, size_t x_stride, size_t rows, size_t cols);
};

/* Returns the fastest kernels that this CPU supports within the SIMD level `level`. */
const struct gm_int8_kernels *gm_int8_kernels_get(enum gm_cpu_level level);

/* A part of an operand, which has rows of A if it is `left` and otherwise columns of B. Only the
   first 32 lines and 128 terms are used. */
struct gm_int8_block {
    const struct gm_gemm_operand *from;
    bool left;
    size_t line_first, line_count, k_first, k_count;
};

static inline bool gm_int8_is_half(size_t terms)
{
    return terms <= GM_INT8_BLOCK / 2;
}

void gm_int8_panel_make(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                        struct gm_int8_block block, struct gm_int8_panel *out);

size_t gm_int8_workspace_bytes(const struct gm_int8_kernels *kernels, size_t thread_count,
                               const struct gm_gemm *gemm, bool short_segments);
/* Runs an int8 matmul, like gm_gemm_run. `level` supplies the packing for operands without a
   `gather` callback. gemm->not_finite is never set. */
void gm_int8_run(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                 struct gm_pool *pool, void *workspace, const struct gm_gemm *gemm,
                 bool short_segments);

#endif
