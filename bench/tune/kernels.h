/* Times every row of kernels/tensor.def, and compares its bits with those of its fallback. */
#ifndef GM_BENCH_TUNE_KERNELS_H
#define GM_BENCH_TUNE_KERNELS_H

#include "backends/common/backend.h"

/* Prints a line for each kernel and case. `only` is NULL, or a part of the names of the kernels
   that are wanted. GM_UNTRUSTED: some bits differ, or a kernel did not run. */
enum gm_status kernels_time(struct gm_device *device, const char *only, uint32_t rounds,
                            struct gm_error *err) GM_MUST_USE;

#endif
