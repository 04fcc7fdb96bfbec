/* Tensors on their way from one device to another, in one block of host memory. They keep their
   roots, which are not checked again. If the block is pinned, GPUs copy to and from it directly,
   and can compute meanwhile.

   Threads: several executors may unpack a block at once. */
#ifndef GM_EXECUTOR_TENSOR_BLOCK_H
#define GM_EXECUTOR_TENSOR_BLOCK_H

#include "executor/executor.h"

/* It begins as zeros, and keeps its memory from one use to the next. */
struct gm_tensor_block {
    uint8_t *bytes;
    uint64_t size_bytes;
    struct gm_buffer *pinned; /* owns `bytes`; NULL: they are ordinary memory */
};

/* Copies a result's outputs, which the executor holds, into the block. With `pins`, new memory is
   pinned if the device's limit on host memory allows it. Only one executor may pack a block. */
enum gm_status gm_tensor_block_pack(struct gm_tensor_block *block, struct gm_executor *from,
                                    const struct gm_task_result *result, bool pins,
                                    struct gm_error *err) GM_MUST_USE;
/* Copies the outputs of the result that was packed to a device, and holds all of them or none. */
enum gm_status gm_tensor_block_unpack(const struct gm_tensor_block *block, struct gm_executor *to,
                                      const struct gm_task_result *result,
                                      struct gm_error *err) GM_MUST_USE;
/* Must be called before the packing executor's device is closed. */
void gm_tensor_block_fini(struct gm_tensor_block *block);

#endif
