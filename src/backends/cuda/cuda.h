/* The CUDA backend, for the registry. */
#ifndef GM_CUDA_CUDA_H
#define GM_CUDA_CUDA_H

#include "backends/common/backend.h"

extern const struct gm_backend gm_backend_cuda;

#endif
