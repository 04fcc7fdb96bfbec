/* What the parts of fuse.h know of a list of steps while they rewrite it. */
#ifndef GM_CUDA_FUSE_WORK_H
#define GM_CUDA_FUSE_WORK_H

#include "backend/lower/lower_gpu.h"
#include "backends/cuda/fuse/fuse.h"
#include "backends/cuda/kernels/tensor_map.h"

enum { ARGS_MAX = 16 };   /* of a step that gets new ones */
enum { NEAR_NODES = 24 }; /* so much longer a value may live to save a pass over memory */

/* Places among the arguments of kernels. */
enum { MATMUL_Y = 4, MATMUL_HASHES = 6, MATMUL_M, MATMUL_N, MATMUL_WORDS };
enum { HASH_X, HASH_NODES, HASH_FIRST, HASH_CHUNKS, HASH_SIZE_BYTES, HASH_COLUMNS, HASH_FLAGS };

/* A step on single elements as gm_k_tensor_map would run it. */
struct chain {
    uint32_t count; /* of stages; 0: the step is of another kind */
    enum gm_tm_stage stages[GM_TM_STAGES];
    struct gm_step_arg with[GM_TM_STAGES];
    gm_value x, y;
    uint64_t cols, x_first, y_first; /* it may read or write some columns only */
    bool scales;                     /* a stage does, by `factor` */
    float factor;
    uint32_t positions; /* of RoPE */
};

struct step {
    struct chain chain;
    bool longer; /* its chain has taken in others */
    bool copies; /* it writes the copy of its result */
    bool sums;   /* and the sums of its columns */
    bool gone;
    uint32_t root; /* the step whose chunks it hashes; 0: none */
};

struct value {
    uint32_t reads, writes; /* arguments that name it in f32 */
    uint32_t writer;        /* the last step to write it */
    uint32_t last_node;     /* to read it */
    bool copied;
    uint32_t copy_node; /* the last so far to use the copy */
    uint64_t late_at;   /* 1 + its offset among the values that are hashed at the end; or 0 */
};

struct work {
    struct gm_steps list; /* with steps and arguments of its own */
    const struct gm_program *program;
    bool tapped;
    bool far; /* copies live as long as anybody can use them, and small values to the end */
    uint64_t late_values_bytes;
    struct step *steps;
    struct value *values;
};

static inline struct gm_step_arg *args_of(const struct work *w, uint32_t s)
{
    return &w->list.args[w->list.steps[s].arg_first];
}

static inline struct gm_step_arg value_arg(uint64_t value)
{
    return (struct gm_step_arg){.kind = GM_STEP_VALUE, .number = value};
}

static inline struct gm_step_arg u32_arg(uint64_t number)
{
    return (struct gm_step_arg){.kind = GM_STEP_U32, .number = number};
}

static inline bool in_arena(const struct work *w, uint64_t value)
{
    return gm_cuda_in_arena(w->list.plan, value);
}

static inline uint64_t cols_of(const struct work *w, uint64_t value)
{
    return gm_tensor_cols(&w->program->values[value]);
}

static inline bool is_int8(const struct work *w)
{
    return w->program->profile == GM_PROFILE_INT8;
}

/* Rows of so many elements need no padding in bf16. */
static inline bool is_whole_blocks(uint64_t cols)
{
    return 2 * gm_lower_gpu_words(cols) == cols;
}

static inline struct gm_step_arg null_arg(void)
{
    return (struct gm_step_arg){.kind = GM_STEP_U64};
}

static inline struct gm_step_arg form_arg(const struct work *w, enum gm_cuda_form form,
                                          uint64_t value)
{
    return value_arg((uint64_t)form * w->program->value_count + value);
}

/* Step s runs another kernel from now on. */
static inline void step_replace(struct work *w, uint32_t s, enum gm_kernel kernel,
                                const struct gm_step_arg *args, uint32_t count)
{
    struct gm_step *step = &w->list.steps[s];
    step->kernel = kernel;
    step->arg_first = w->list.arg_total;
    step->arg_count = count;
    for (uint32_t i = 0; i < count; i++)
        w->list.args[w->list.arg_total++] = args[i];
}

/* ---- fuse.c ---- */

/* The kernel of the one step that writes all of a value of the arena, if it can do more; or NULL.
 */
const struct producer *gm_cuda_producer_of(const struct work *w, uint64_t value);

/* ---- fuse_place.c ---- */

/* Each lives from the first step that names it to the last. GM_NO_MEMORY. */
enum gm_status gm_cuda_fused_place(const struct work *w, struct gm_cuda_fused *out) GM_MUST_USE;

/* ---- fuse_roots.c ---- */

/* These set `root` of the steps that can hash their result, which is then read once less. */
void gm_cuda_roots_to_matmuls(struct work *w);
void gm_cuda_roots_to_chains(struct work *w);
/* Once the matmuls' scratch memory is final. */
void gm_cuda_roots_matmuls_write(struct work *w);
/* Adds at most one step for each that it makes go. */
enum gm_status gm_cuda_roots_defer(struct work *w, struct gm_cuda_fused *out) GM_MUST_USE;

/* ---- fuse_chain.c ---- */

struct chain gm_cuda_chain_of(const struct work *w, uint32_t s);
/* Joins chains that follow each other, drops those that nobody needs, and gives the steps of those
   that have changed their kernel. */
void gm_cuda_chains_fuse(struct work *w);

#endif
