/* This header holds the tile and pipeline sizes of the Hopper matmul in tensor_warpgroups.cu
   (prefix GM_TW_, for tensor warpgroups). It is plain C, because the host must request the kernel's
   dynamic shared memory. The tile must match TILES in src/backends/common/lower/lower_gpu_tensor.c,
   which sizes the grid. */
#ifndef GM_CUDA_TENSOR_WARPGROUPS_H
#define GM_CUDA_TENSOR_WARPGROUPS_H

enum {
    /* A thread block computes a tile of this many rows and columns. */
    GM_TW_ROWS = 128,
    GM_TW_COLS = 192,
    /* A row of a stage has 32 words of 32 bits, which hold 64 bf16 values. */
    GM_TW_WORDS = 32,
    GM_TW_STAGE_WORDS = (GM_TW_ROWS + GM_TW_COLS) * GM_TW_WORDS,
    GM_TW_STAGES = 5,
    /* The 128-byte swizzle repeats every eight rows, and a stage must begin where it does. */
    GM_TW_ALIGN_BYTES = 1024,
    /* The kernel needs 201 KiB of shared memory, including the slack to align the stages. */
    GM_TW_LOCAL_BYTES = 4 * GM_TW_STAGES * GM_TW_STAGE_WORDS + GM_TW_ALIGN_BYTES,
};

#endif
