/* The kernels as machine code, embedded in the binary. Which file defines gm_cuda_image is decided
   by CMake: one with what nvcc made of kernels/, or one without anything. */
#ifndef GM_CUDA_IMAGE_H
#define GM_CUDA_IMAGE_H

#include <stddef.h>

struct gm_cuda_image {
    const void *data; /* fatbins, one after the other; NULL: built without CUDA kernels */
    size_t size_bytes;
    const char *toolkit; /* that made it: "13.0"; "" without kernels */
};

struct gm_cuda_image gm_cuda_image(void);

#endif
