/* Fewer passes over memory for programs on tensor cores, with the same bits. The list of launches
   is rewritten:

   - a matmul, or the gradient of a norm, that is only there to be added to something adds it
     itself;
   - a value gets one copy in bf16 for all who read it so, from the kernel that computes it if that
     is a matmul, a norm or its gradient, attention, or works on single elements;
   - under int8/1 that copy is the value's codes, which norms, their gradients and kernels on single
     elements write;
   - kernels on single elements run as one where they follow each other, and add up the columns of
     their result for the gradient of a bias;
   - a large matmul hashes the chunks of its result for the trace, before it adds anything, and so
     does a kernel on single elements;
   - the trees of all roots are finished together, at the end of the run;
   - what nobody reads in f32 any more is not written.

   A tap (backend/tap.h) reads committed values as they are computed. Steps for a run with one write
   all of them, and finish each root at once.

   So lifetimes are not the plan's, and the arena is laid out anew. */
#ifndef GM_CUDA_FUSE_H
#define GM_CUDA_FUSE_H

#include "backend/steps.h"

/* Among the arguments of fused steps, form * value_count + v is that form of value v. */
enum gm_cuda_form {
    GM_CUDA_FORM_ITSELF,
    GM_CUDA_FORM_COPY, /* in bf16, or under int8/1 in codes */
    GM_CUDA_FORM_SUMS, /* down the columns, of each segment of rows */
    GM_CUDA_FORM_COUNT
};

struct gm_cuda_fused {
    uint64_t *offsets; /* in the arena, of values in each form; NULL: the steps are as they were */
    uint64_t arena_bytes;
    /* Behind the plan's roots lie those that are finished at the end, and then their nodes. */
    uint64_t late_bytes;
    uint32_t late_count;
    uint32_t *late_roots; /* which of the plan's each one is */
};

/* What arena and scratch memory together may grow by, beside the plan's spare bytes; else less is
 * fused, or nothing. */
enum { GM_CUDA_FUSE_SLACK_BYTES = 1 << 20 };

/* Leaves alone steps without tensor cores, and those whose transfers or kept values rely on the
   plan's places. Free with gm_cuda_fused_fini, after failure too. */
enum gm_status gm_cuda_fuse(struct gm_steps *steps, bool tapped, struct gm_cuda_fused *out,
                            struct gm_error *err) GM_MUST_USE;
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

/* Of a value in any form. */
uint64_t gm_cuda_fused_size_bytes(const struct gm_program *program, uint64_t value);
uint64_t gm_cuda_fused_aligned(uint64_t size_bytes);

#endif
