/* What an instruction level gives the CPU device: the kernels of kernels/ compiled as C with that
   level's instructions, and for some operations a faster way to the same bits. The reference is
   the scalar level without the faster ways. */
#ifndef GM_CPU_OPS_H
#define GM_CPU_OPS_H

#include "backends/common/cpu_kernel.h"
#include "backends/common/lower/lower.h"
#include "backends/cpu/gemm/gemm.h"
#include "backends/cpu/pool.h"
#include "kernels/num/tc.h"

struct gm_cpu_ops;

/* One operation on its way: what a faster entry works on. */
struct gm_cpu_call {
    const struct gm_cpu_ops *ops;
    struct gm_pool *pool;
    const struct gm_gemm_level *gemm;
    const struct gm_node *node;
    const struct gm_tensor_desc *values; /* of the whole program */
    const struct gm_tensor_desc *inputs[GM_OP_INPUTS_MAX];
    const struct gm_tensor_desc *outputs; /* consecutive */
    void *in[GM_OP_INPUTS_MAX];           /* NULL while only sizes are asked for */
    void *out[GM_OP_OUTPUTS_MAX];
    /* To be set by an operation that has seen every number of its outputs to be finite, so that
       nobody reads them again for that; false before. NULL: nobody will ask. */
    bool *all_finite;
    /* The operation after this one where this one is to do it as well (gm_cpu_fast.then), else
       NULL. Outputs are then those of the next. */
    const struct gm_node *next;
    /* Its first operand, where what this one computes is the second. A sum's may be the output
       itself, if it holds no -0. */
    const void *next_in;
    /* To be told by an operation that can of the blocks of its output that are finished; of a sum's
       with next_in of those that differ from it. NULL: nobody asks. */
    gm_gemm_finished *finished;
    void *finished_ctx;
    const float *addend; /* to the product of a matmul that is not batched; NULL: none */
    /* The chain that `node` begins (GM_FUSION_CHAIN), or NULL, and its gm_fusion.unstored. */
    const struct gm_node *group;
    uint32_t group_count, group_unstored;
    uint32_t later_count;   /* nodes behind `node` in its program, for looking ahead */
    void *const *pointers;  /* where each value of the program lies */
    unsigned char *scratch; /* as many bytes as scratch_bytes said, aligned to 64 */
};

struct gm_cpu_fast {
    /* NULL: the operation runs by its lowering. */
    void (*run)(const struct gm_cpu_call *call);
    /* NULL: no scratch memory. */
    size_t (*scratch_bytes)(const struct gm_cpu_call *call);
    /* The operation it can do as well where that comes next, and alone reads this one's output, as
       its last operand. 0: none. */
    uint32_t then;
};

struct gm_cpu_ops {
    const char *name; /* "scalar", "avx2", ...; "reference" */
    enum gm_cpu_level level;
    gm_cpu_kernel *const *kernels;  /* GM_KERNEL_COUNT */
    const struct gm_cpu_fast *fast; /* GM_OP_LIMIT; NULL: none */
    const struct gm_gemm_level *tc; /* the multiplication by rule `tc`, at tc - 1 */
};

/* A term that a mask hides, or padding, in an operand of a product. By the dot rule a zero is as
   good as none, unless it meets an infinity: lines that end as NaN are then computed again by the
   reference. Tensor cores align all terms of a step to what a zero meets, so they are told. */
static inline float gm_cpu_absent(const struct gm_cpu_call *call)
{
    return call->node->tc != 0 ? gm_bits_f32(GM_TC_ABSENT_BITS) : 0.0f;
}

/* The table of this name, or NULL when it is not compiled in or the processor lacks it. */
const struct gm_cpu_ops *gm_cpu_ops_find(const char *name);
/* The fastest one here. */
const struct gm_cpu_ops *gm_cpu_ops_best(void);
/* Names of all that run here, "reference, scalar, avx2", into the caller's buffer. */
void gm_cpu_ops_names(char *out, size_t size);

/* Runs one operation by its lowering. */
void gm_cpu_launch_all(const struct gm_cpu_call *call);
/* Scratch memory that one operation needs, by whichever way it will run. */
size_t gm_cpu_scratch_bytes(const struct gm_cpu_call *call);
void gm_cpu_call_run(const struct gm_cpu_call *call);
/* gm_cpu_fast.then, 0 where an operation runs by its lowering. */
uint32_t gm_cpu_call_then(const struct gm_cpu_call *call);

#endif
