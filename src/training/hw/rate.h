/* How fast a device is, measured with the kernels it will work with, before it is offered. */
#ifndef GM_HW_RATE_H
#define GM_HW_RATE_H

#include "backends/common/exec.h"

/* Floating-point operations per second of matrix products under the profile, or under fast/1 on a
   device that offers nothing else. It is the best of several runs. Blocks for a tenth of a second
   on a CPU, and for a second or two on a GPU. */
enum gm_status gm_hw_rate_measure(struct gm_device *device, enum gm_profile profile,
                                  uint64_t *flops_per_s, struct gm_error *err) GM_MUST_USE;

#endif
