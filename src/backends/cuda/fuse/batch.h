/* Batches, in which one launch does the work of many small ones (kernels/batch.h). */
#ifndef GM_CUDA_FUSE_BATCH_H
#define GM_CUDA_FUSE_BATCH_H

#include "backends/common/steps.h"
#include "backends/cuda/kernels/batch.h"

/* A step's place in a run whose launches are batched. */
struct gm_cuda_turn {
    uint32_t step;
    bool joins; /* The step shares a launch with the step of the turn before. */
};

/* Finds neighbouring operations of one kind that do not depend on each other, gives each its own
   scratch memory, and orders their steps so that equal kernels meet. The steps also stay valid in
   their own order. They must use the plan's addresses. *out has a turn for each step, and is freed
   with gm_mem_free. */
enum gm_status gm_cuda_turns_make(struct gm_steps *steps, struct gm_cuda_turn **out,
                                  struct gm_error *err) GM_MUST_USE;

/* Whether a batch of `member_count` members with this many parameters each has room for another. */
static inline bool gm_cuda_batch_has_room(uint64_t member_count, uint32_t param_count)
{
    return (member_count + 1) * (param_count + 1) <= GM_BATCH_WORDS;
}

/* Adds a launch to a batch, which starts as zeros. `count` is as in struct gm_launch, and each of
   the parameters has 8 bytes. */
void gm_cuda_batch_add(struct gm_batch *batch, enum gm_kernel kernel, uint64_t count,
                       const void *params, uint32_t param_count);

/* Enqueues the batch on the stream that computes, if it has members, and empties it. */
struct gm_cuda_device;
enum gm_status gm_cuda_batch_launch(struct gm_cuda_device *device, struct gm_batch *batch,
                                    struct gm_error *err) GM_MUST_USE;

/* A plain kernel's count is a parameter too. */
static inline uint32_t gm_cuda_batch_param_count(const struct gm_step *step)
{
    return step->arg_count + (gm_kernel_group_items(step->kernel) == 0);
}

#endif
