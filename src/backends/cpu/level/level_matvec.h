/* Multiplies a matrix by one or a few vectors, reading the matrix as it is stored, without packing.
   Also declares the text generation operations built on that. All sums follow the fixed order of
   kernels/num/dot.h. */
#ifndef GM_CPU_LEVEL_MATVEC_H
#define GM_CPU_LEVEL_MATVEC_H

#include "backends/common/cpu_level.h"
#include "backends/cpu/ops.h"

struct gm_matrix {
    const uint8_t *data;
    enum gm_dtype dtype;
    size_t rows, cols;
    size_t row_bytes; /* the stride between rows */
};

enum { GM_MATVEC_VECTORS_MAX = 64 }; /* With more vectors than this, the packed GEMM is faster. */

/* y[v * y_stride + i] = row i . vector v, for `count` vectors that follow each other in x. A NaN in
   y may have any bits. */
void GM_LEVEL(gm_matvec_rows)(const struct gm_matrix *matrix, const float *x, size_t count,
                              float *y, size_t y_stride);

/* Runs a matmul if its left operand has few rows. Otherwise it does nothing and returns false. */
bool GM_LEVEL(gm_cpu_matvec_try)(const struct gm_cpu_call *call);

void GM_LEVEL(gm_cpu_attention_next_run)(const struct gm_cpu_call *call);
size_t GM_LEVEL(gm_cpu_attention_next_scratch)(const struct gm_cpu_call *call);

#endif
