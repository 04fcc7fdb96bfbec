/* This tile serves results whose larger tiles would not fill the GPU. */
#include "backends/cuda/kernels/tensor_matmul.h"

GM_TE_KERNEL(tensor_matmul_64)
