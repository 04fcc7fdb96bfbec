/* This tile reuses each operand most, and is the one that can be hashed on chip. */
#include "backends/cuda/kernels/tensor_matmul.h"

GM_TE_KERNEL(tensor_matmul_128)
