/* Matrix multiplication by the rule of int8/1 (kernels/num/int8.h). The instructions, the number of
   threads and how the work is cut leave no trace in the bits. */
#ifndef GM_CPU_INT8_H
#define GM_CPU_INT8_H

#include <stdint.h>

#include "backends/cpu/gemm/gemm.h"
#include "kernels/num/int8.h"

enum { GM_INT8_LINES = 32 };

/* One block of 32 rows or columns, quantized. A word has one, two or four codes of a line, as the
   instructions want them, and only the rows of `words` that this takes are there. */
struct gm_int8_panel {
    float scales[GM_INT8_LINES];
    uint32_t starts[GM_INT8_LINES]; /* of a column's sums */
    uint32_t words[][GM_INT8_LINES];
};

/* What a set of instructions gives the multiplication (int8_kernels.c). A block is `half` if its
   second half is padding. The transform then makes both halves equal, so only one is multiplied. */
struct gm_int8_kernels {
    size_t panel_bytes;
    /* Overwrites x. `left`: its lines are rows of a. */
    void (*quantize)(float x[GM_INT8_BLOCK][GM_INT8_LINES], bool left, bool half,
                     struct gm_int8_panel *out);
    /* The chains take in one more block. */
    void (*multiply)(const struct gm_int8_panel *a, const struct gm_int8_panel *b, bool half,
                     float chains[GM_INT8_LINES][GM_INT8_LINES]);
    /* y = canonical(x + y) of so many floats. */
    void (*add)(float *y, const float *x, size_t count);
};

/* The fastest of this level that the CPU has. */
const struct gm_int8_kernels *gm_int8_kernels_get(enum gm_cpu_level level);

size_t gm_int8_workspace_bytes(const struct gm_int8_kernels *kernels, size_t thread_count,
                               const struct gm_gemm *gemm);
/* As gm_gemm_run. `level` packs operands that do not gather, and nobody is told what is finite. */
void gm_int8_run(const struct gm_int8_kernels *kernels, const struct gm_gemm_level *level,
                 struct gm_pool *pool, void *workspace, const struct gm_gemm *gemm);

#endif
