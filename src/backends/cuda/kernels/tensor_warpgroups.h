/* The sizes of tensor_warpgroups.cu, which the host that starts it must know as well. */
#ifndef GM_CUDA_TENSOR_WARPGROUPS_H
#define GM_CUDA_TENSOR_WARPGROUPS_H

enum {
    GM_TW_ROWS = 128, /* of a tile */
    GM_TW_COLS = 192,
    GM_TW_WORDS = 32, /* of a row in a stage */
    GM_TW_STAGE_WORDS = (GM_TW_ROWS + GM_TW_COLS) * GM_TW_WORDS,
    GM_TW_STAGES = 5,
    GM_TW_ALIGN_BYTES = 1024, /* of a stage */
    /* More than a kernel may declare, so it is asked for at the start. */
    GM_TW_LOCAL_BYTES = 4 * GM_TW_STAGES * GM_TW_STAGE_WORDS + GM_TW_ALIGN_BYTES,
};

#endif
