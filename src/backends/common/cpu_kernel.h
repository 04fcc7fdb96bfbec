/* How the CPU device and audits call a kernel: over a range of its work-items. */
#ifndef GM_BACKENDS_COMMON_CPU_KERNEL_H
#define GM_BACKENDS_COMMON_CPU_KERNEL_H

#include <stdint.h>

#include "backends/common/kernel.h"

union gm_cpu_arg {
    void *p;
    uint64_t u64;
    uint32_t u32;
    float f32;
};

/* Work-items (id 0, id 1) in [first, last) x [row_first, row_last). */
struct gm_cpu_range {
    uint64_t first, last;
    uint64_t row_first, row_last;
};

/* Runs a kernel over a range. `args` has GM_LAUNCH_ARGS_MAX entries, of which the kernel reads its
   own. */
typedef void gm_cpu_kernel(const union gm_cpu_arg *args, const struct gm_cpu_range *range);

/* All plain kernels, by enum gm_kernel, at each instruction level that the architecture has. */
extern gm_cpu_kernel *const gm_cpu_kernels_scalar[], *const gm_cpu_kernels_neon[];
extern gm_cpu_kernel *const gm_cpu_kernels_avx2[], *const gm_cpu_kernels_avx512[];

#endif
