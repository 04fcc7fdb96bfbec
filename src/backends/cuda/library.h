/* Finding NVIDIA's libraries at run time. */
#ifndef GM_CUDA_LIBRARY_H
#define GM_CUDA_LIBRARY_H

#include "foundations/base/os/library.h"

/* The versions of cuBLASLt that are tried, for messages. */
#define GM_CUDA_LT_NAMES                                                                           \
    GM_LIBRARY_NAME("libcublasLt.so.13, .12 or .11", "cublasLt64_13.dll, _12 or _11")

#include <stdbool.h>

/* Opens the first of `names` (ended by NULL) that the loader finds by itself, or else in one of the
   folders where drivers and toolkits put libraries that it does not know of. Stays loaded to the
   end of the process, as these libraries keep threads that cannot be stopped. NULL: there is none.
 */
void *gm_cuda_library_open(const char *const *names);

#endif
