/* Kernel fusion for programs with matmuls or convolutions, which saves passes over memory and keeps
   the same bits. It rewrites the list of launches as follows:

   - A matmul, or a norm's gradient, whose result is only added to something does the addition
     itself.
   - A value gets one bf16 copy for all kernels that read it as bf16. The kernel that computes the
     value writes the copy, if it is a matmul, a norm or its gradient, attention, or elementwise.
   - Under an int8 profile, that copy is the quantized value. Norms, their gradients and
     elementwise kernels can write it.
   - Consecutive elementwise kernels run as one, also where they broadcast an operand. That kernel
     can sum the columns of its result for a bias's gradient, and run two more that read it.
   - A large matmul hashes the chunks of its result for the trace, before it adds anything, and so
     does an elementwise kernel.
   - All Merkle trees are finished together, at the end of the run.
   - An f32 value that nobody reads any more is not written.

   A tap (backends/common/tap.h) reads committed values as they are computed, so a tapped run writes
   all of them, and finishes each Merkle root at once.

   Fusion changes the lifetimes of values, so the arena is laid out anew. */
#ifndef GM_CUDA_FUSE_H
#define GM_CUDA_FUSE_H

#include "backends/common/steps.h"
#include "backends/cuda/fuse/batch.h"

/* A value may exist in several forms. In the arguments of fused steps, a form of value v has the
   number form * value_count + v. */
enum gm_cuda_form {
    GM_CUDA_FORM_ITSELF,
    GM_CUDA_FORM_COPY, /* a copy in bf16, or a quantized one under an int8 profile */
    GM_CUDA_FORM_SUMS, /* the column sums of each segment of rows */
    GM_CUDA_FORM_COUNT
};

struct gm_cuda_fused {
    /* The arena offset of each form of each value, or NULL if nothing was fused. */
    uint64_t *offsets;
    uint64_t arena_bytes;
    /* The extra bytes after the plan's Merkle roots, for the roots that are finished at the end of
       the run and for their tree nodes. */
    uint64_t late_bytes;
    uint32_t late_count;
    uint32_t *late_roots;       /* for each such late root, its index among the plan's roots */
    struct gm_cuda_turn *turns; /* If nothing was fused, the steps are batched in this order. */
};

/* Fusion may grow the arena and scratch memory together by this much, on top of the plan's spare
   bytes. If it needs more, fewer kernels are fused, or none. */
enum { GM_CUDA_FUSE_SLACK_BYTES = 1 << 20 };

/* Fuses the launches in `steps`. They are only batched if they have no such product, or if host
   transfers or kept values depend on the plan's addresses. Call gm_cuda_fused_fini afterwards, even
   after a failure. */
enum gm_status gm_cuda_fuse(struct gm_steps *steps, const struct gm_tuning *tuning, bool tapped,
                            struct gm_cuda_fused *out, struct gm_error *err) GM_MUST_USE;
void gm_cuda_fused_fini(struct gm_cuda_fused *fused);

static inline bool gm_cuda_in_arena(const struct gm_plan *plan, uint64_t value)
{
    return value >= plan->program->value_count || plan->values[value].place == GM_PLACE_ARENA ||
           plan->values[value].place == GM_PLACE_NOWHERE;
}

static inline bool gm_cuda_fused_holds(const struct gm_cuda_fused *fused,
                                       const struct gm_plan *plan, uint64_t value)
{
    return fused->offsets != NULL && gm_cuda_in_arena(plan, value);
}

/* ---- fuse_place.c ---- */

/* Returns the size of a value, which may be in any form of enum gm_cuda_form. */
uint64_t gm_cuda_fused_size_bytes(const struct gm_program *program, uint64_t value);

#endif
