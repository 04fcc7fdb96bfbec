/* What the host has to know of attention on tensor cores (tensor_attention_tile.h). */
#ifndef GM_CUDA_TENSOR_ATTENTION_H
#define GM_CUDA_TENSOR_ATTENTION_H

/* The dynamic shared memory of the kernels for heads of 128 dimensions: two stages of four tiles
   and four numbers for each query. Every GPU with bf16 tensor cores gives a block 99 KiB. */
enum { GM_TA_LOCAL_BYTES = 2 * (4 * 64 * 36 + 4 * 64) * 4, GM_TA_CAPABILITY_MIN = 80 };

#endif
