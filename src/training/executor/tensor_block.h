/* Stages tensors in one block of host memory, to move them from one device to another. They keep
   their Merkle roots, which are not checked again. If the block is pinned, GPUs copy to and from it
   directly, and can compute meanwhile.

   Threads: several executors may unpack a block at once. */
#ifndef GM_EXECUTOR_TENSOR_BLOCK_H
#define GM_EXECUTOR_TENSOR_BLOCK_H

#include "training/executor/executor.h"

/* A staging buffer. It starts zeroed, and keeps its memory from one use to the next. */
struct gm_tensor_block {
    uint8_t *bytes;
    uint64_t size_bytes;
    struct gm_buffer *pinned; /* Owns `bytes` if they are pinned; NULL if they are on the heap. */
};

/* Copies a result's outputs, which the executor holds, into the block. With `pins`, new memory is
   pinned if the device's limit on host memory allows it. Only one executor may pack a block. */
enum gm_status gm_tensor_block_pack(struct gm_tensor_block *block, struct gm_executor *from,
                                    const struct gm_task_result *result, bool pins,
                                    struct gm_error *err) GM_MUST_USE;
/* Copies the packed outputs of `result` to the device of `to`, which then holds a reference to
   each. On failure it holds none. */
enum gm_status gm_tensor_block_unpack(const struct gm_tensor_block *block, struct gm_executor *to,
                                      const struct gm_task_result *result,
                                      struct gm_error *err) GM_MUST_USE;
/* Must be called before the packing executor's device is closed. */
void gm_tensor_block_fini(struct gm_tensor_block *block);

#endif
