/* The kernels by name. Knows nothing of operations, so that files which hold kernel text can
   include it. */
#ifndef GM_BACKENDS_COMMON_KERNEL_H
#define GM_BACKENDS_COMMON_KERNEL_H

#include <stdbool.h>

#include "backends/common/tuning.h"

enum { GM_LAUNCH_ARGS_MAX = 22 };

/* "gm_k_add": the name of the entry point. */
const char *gm_kernel_name(enum gm_kernel kernel);
/* Only the kernels of tensor.def fill in more than `threads`. */
const struct gm_kernel_row *gm_kernel_row(enum gm_kernel kernel);
/* Work-items per group of a group kernel; 0: a plain kernel, in groups of any size. */
unsigned gm_kernel_group_items(enum gm_kernel kernel);
/* Whether a device with this tuning may launch it. */
bool gm_kernel_is_for(enum gm_kernel kernel, const struct gm_tuning *tuning);
/* Whether another kernel takes the same shapes on this device. Tests must then prefer it, or it
   might never run. */
bool gm_kernel_has_rival(enum gm_kernel kernel, const struct gm_tuning *tuning);

static inline bool gm_kernel_is_tensor(enum gm_kernel kernel)
{
    return kernel >= GM_KERNEL_TENSOR_FIRST && kernel < GM_KERNEL_TENSOR_END;
}

static inline bool gm_kernel_can(enum gm_kernel kernel, unsigned what)
{
    return (gm_kernel_row(kernel)->can & what) == what;
}

#endif
