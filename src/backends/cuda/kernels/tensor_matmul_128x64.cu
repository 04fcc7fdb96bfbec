/* This tile suits tall results, of which tiles of 128 x 128 would leave the last wave half empty.
   Its row has the rate of the smaller tile until a GPU has shown it to be faster. */
#include "backends/cuda/kernels/tensor_matmul.h"

GM_TE_KERNEL(tensor_matmul_128x64)
