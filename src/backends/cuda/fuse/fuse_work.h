/* The state that the fusion passes (fuse.h) share while they rewrite a list of steps. A step is one
   kernel launch. */
#ifndef GM_CUDA_FUSE_WORK_H
#define GM_CUDA_FUSE_WORK_H

#include <string.h>

#include "backends/common/lower/lower_gpu.h"
#include "backends/cuda/fuse/fuse.h"
#include "backends/cuda/kernels/tensor_map.h"

enum { ARGS_MAX = 17 + 4 * GM_TM_BRANCHES }; /* the most arguments that a rewritten step can have */
/* To save a pass over memory, a value's lifetime may be extended by this many nodes. */
enum { NEAR_NODES = 24 };

/* The positions of the arguments of the hashing kernel. */
enum { HASH_X, HASH_NODES, HASH_FIRST, HASH_CHUNKS, HASH_SIZE_BYTES, HASH_COLUMNS, HASH_FLAGS };

/* A chain of elementwise operations (stages), in the form that gm_k_tensor_map runs. */
struct chain {
    uint32_t count;                /* the number of stages, or 0 if the step is not elementwise */
    uint32_t stages[GM_TM_STAGES]; /* each an enum gm_tm_stage with its bits for broadcasting */
    struct gm_launch_arg with[GM_TM_STAGES];
    gm_value x, y;
    uint64_t cols, x_first, y_first; /* a chain may read or write only some columns */
    bool has_factor;                 /* whether a stage uses `factor`, which only one may do */
    float factor;
    uint32_t positions; /* the rows of RoPE's cosine and sine tables */
};

struct step {
    struct chain chain;
    bool longer; /* earlier elementwise steps were merged into this step's chain */
    bool copies; /* the step also writes the bf16 or int8 copy of its result */
    bool sums;   /* the step also writes the column sums of its result */
    bool gone;
    uint32_t root; /* the index of the hashing step whose chunks this step hashes, or 0 for none */
    /* the later steps that this one runs as its branches */
    uint32_t branch_count, branches[GM_TM_BRANCHES];
};

struct value {
    uint32_t reads, writes; /* how many kernel arguments read and write the value in f32 */
    uint32_t writer;        /* the last step that writes the value */
    uint32_t last_node;     /* the last node that reads the value */
    gm_value rectified;     /* the result of a relu of this value so far, or 0 for none */
    bool copied;
    uint32_t copy_node; /* the latest node so far that uses the value's bf16 or int8 copy */
    uint64_t late_at;   /* 1 + the value's offset among those hashed at the run's end, or 0 */
};

struct work {
    struct gm_steps list; /* a private copy of the steps and their arguments */
    const struct gm_program *program;
    const struct gm_tuning *tuning;
    bool tapped;
    /* If set, bf16 and int8 copies live until their last possible use, and small values until the
       end of the run. That saves more passes, but needs more memory. */
    bool far;
    uint64_t late_values_bytes;
    struct step *steps;
    struct value *values;
};

static inline struct gm_launch_arg *args_of(const struct work *w, uint32_t s)
{
    return &w->list.args[w->list.steps[s].arg_first];
}

/* Returns the struct of arguments of step s, whose kernel has a role. */
static inline void *fields_of(const struct work *w, uint32_t s)
{
    return gm_step_fields(&w->list, &w->list.steps[s]);
}

static inline bool has_kernel(const struct work *w, enum gm_kernel kernel)
{
    return gm_kernel_is_for(kernel, w->tuning);
}

static inline struct gm_launch_arg value_arg(uint64_t value)
{
    return (struct gm_launch_arg){.kind = GM_ARG_VALUE, .number = value};
}

static inline bool in_arena(const struct work *w, uint64_t value)
{
    return gm_cuda_in_arena(w->list.plan, value);
}

/* Whether a tap (backends/common/tap.h) may read the value, which it does after the last step of
   the operation that writes it. */
static inline bool is_tapped(const struct work *w, gm_value value)
{
    return w->tapped && w->list.plan->trace != GM_TRACE_NONE &&
           w->list.plan->values[value].origin != GM_VALUE_NONE;
}

static inline uint64_t cols_of(const struct work *w, uint64_t value)
{
    return gm_tensor_cols(&w->program->values[value]);
}

static inline bool is_int8(const struct work *w)
{
    return gm_profile_is_int8(w->program->profile);
}

/* Whether a row of `cols` elements needs no padding as a packed bf16 operand. */
static inline bool needs_no_padding(uint64_t cols)
{
    return 2 * gm_lower_gpu_words(cols) == cols;
}

static inline struct gm_launch_arg null_arg(void)
{
    return (struct gm_launch_arg){.kind = GM_ARG_U64};
}

static inline struct gm_launch_arg value_form_arg(const struct work *w, enum gm_cuda_form form,
                                                  uint64_t value)
{
    return value_arg((uint64_t)form * w->program->value_count + value);
}

/* Returns the kernel that runs an elementwise step and hashes its result. */
static inline enum gm_kernel hashing_kernel(const struct work *w, const struct step *step)
{
    return step->copies && is_int8(w) ? GM_KERNEL_tensor_map_hashes_codes
                                      : GM_KERNEL_tensor_map_hashes;
}

/* Replaces the kernel of step s, and its arguments by an array or a struct of them. */
static inline void step_replace(struct work *w, uint32_t s, enum gm_kernel kernel, const void *args,
                                size_t size_bytes)
{
    struct gm_step *step = &w->list.steps[s];
    step->kernel = kernel;
    step->parts = 0;
    step->arg_first = w->list.arg_total;
    step->arg_count = (uint32_t)(size_bytes / sizeof(struct gm_launch_arg));
    w->list.arg_total += step->arg_count;
    memcpy(args_of(w, s), args, size_bytes);
}

/* ---- fuse.c ---- */

/* Returns the epilogue of the step that writes an arena value, if a single step writes all of it,
   and its kernel `can` do the extra work. Otherwise returns NULL. */
struct gm_epilogue *gm_cuda_epilogue_of(const struct work *w, uint64_t value, unsigned can);

/* ---- fuse_place.c ---- */

/* Assigns arena offsets to the values, each of which lives from the first step that uses it to the
   last. Can fail with GM_NO_MEMORY. */
enum gm_status gm_cuda_fused_offsets_assign(const struct work *w,
                                            struct gm_cuda_fused *out) GM_MUST_USE;

/* ---- fuse_roots.c ---- */

/* These find the matmul and elementwise steps that can hash their own result, which saves reading
   it again, and set their `root`. */
void gm_cuda_matmul_hashing_mark(struct work *w);
void gm_cuda_chain_hashing_mark(struct work *w);
/* Rewrites the arguments of the matmuls that hash their result. Call it once their scratch memory
   is final. */
void gm_cuda_matmul_hashing_apply(struct work *w);
/* Moves the last launch of each Merkle tree to the end of the run, where they are batched. It adds
   at most one step for each that it removes. */
enum gm_status gm_cuda_roots_defer(struct work *w, struct gm_cuda_fused *out) GM_MUST_USE;

/* ---- fuse_chain.c ---- */

struct chain gm_cuda_elementwise_chain_of(const struct work *w, uint32_t s);
/* Merges consecutive elementwise steps, drops those whose result is no longer read, makes others
   branches, and switches the changed steps to the kernels of tensor_map.cu. */
void gm_cuda_chains_fuse(struct work *w);

#endif
