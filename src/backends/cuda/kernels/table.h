/* Gives the device's code the rows of kernels/tensor.def, as constants named gm_row_<name>, and the
   structs of kernels/arguments.def. */
#ifndef GM_CUDA_TABLE_H
#define GM_CUDA_TABLE_H

#include "backends/cuda/kernels/bf16.h"
#include "kernels/tensor.h"

#define GM_GROUP_ROW(name, ...)                                                                    \
    inline constexpr gm_kernel_row gm_row_##name = {.threads = __VA_ARGS__};
#include "kernels/tensor.def"
#undef GM_GROUP_ROW

#define GM_FIELD(type, name) alignas(8) type name;
#include "kernels/arguments.def"
#undef GM_FIELD

/* Begins the definition of the kernel that has this row and these parameters. The host never cuts
   the columns of its grid, but GM_GROUP(1) is blockIdx.y plus the offset by which it cuts a tall
   one. */
#define GM_TENSOR_KERNEL(name, ...)                                                                \
    extern "C" __global__ __launch_bounds__(gm_row_##name.threads) void gm_k_##name(               \
        __VA_ARGS__ GM_GROUP_PARAMS)

#endif
