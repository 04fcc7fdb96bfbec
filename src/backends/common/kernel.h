/* The kernels by name. Knows nothing of operations, so that files which hold kernel text can
   include it. */
#ifndef GM_BACKENDS_COMMON_KERNEL_H
#define GM_BACKENDS_COMMON_KERNEL_H

#include <stdbool.h>

#include "backends/common/tuning.h"

/* Every kernel of kernels/kernels.def, which run everywhere, then every group kernel of
   kernels/groups.def, which run on devices of OpenCL and CUDA, of kernels/vector.def, which run on
   CPUs behind OpenCL, and of kernels/tensor.def, which run on tensor cores by CUDA. */
enum gm_kernel {
#define GM_KERNEL_ROW(name, ...) GM_KERNEL_##name,
#include "kernels/kernels.def"
#undef GM_KERNEL_ROW
    GM_KERNEL_COUNT,
    GM_KERNEL_BEFORE_GROUPS = GM_KERNEL_COUNT - 1,
#define GM_GROUP_ROW(name, items) GM_KERNEL_##name,
#include "kernels/groups.def"
#include "kernels/tensor.def"
#include "kernels/vector.def"
#undef GM_GROUP_ROW
    GM_KERNEL_ALL_COUNT
};

enum { GM_LAUNCH_ARGS_MAX = 22 };

/* "gm_k_add": the name of the entry point. */
const char *gm_kernel_name(enum gm_kernel kernel);
/* Work-items per group of a group kernel; 0: a plain kernel, in groups of any size. */
unsigned gm_kernel_group_items(enum gm_kernel kernel);
/* Whether a device with this kind, these tensor cores and this way of int8/1 ever launches it. */
bool gm_kernel_is_for(enum gm_kernel kernel, const struct gm_tuning *tuning);

#endif
