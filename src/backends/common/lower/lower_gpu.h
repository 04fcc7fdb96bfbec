/* The rules for GPUs: which group kernels of kernels/groups/ an operation runs. Each returns false,
   having lowered nothing, where they do not fit the shapes at hand. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_GPU_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_GPU_H

#include "backends/common/lower/lower_rules.h"

typedef bool gm_lower_gpu_rule(const struct gm_tuning *tuning, struct gm_lowering *l);

/* Any operation. */
gm_lower_gpu_rule gm_lower_gpu;

gm_lower_gpu_rule gm_lower_gpu_map;
gm_lower_gpu_rule gm_lower_gpu_scale;
gm_lower_gpu_rule gm_lower_gpu_adamw;
gm_lower_gpu_rule gm_lower_gpu_permute;
gm_lower_gpu_rule gm_lower_gpu_matmul;
gm_lower_gpu_rule gm_lower_gpu_sum;
gm_lower_gpu_rule gm_lower_gpu_columns; /* sum_rows, gradients of norms' weights */
gm_lower_gpu_rule gm_lower_gpu_layernorm;
gm_lower_gpu_rule gm_lower_gpu_rmsnorm;
gm_lower_gpu_rule gm_lower_gpu_norm_grad_x;
gm_lower_gpu_rule gm_lower_gpu_softmax; /* and its gradient */
gm_lower_gpu_rule gm_lower_gpu_attention;
gm_lower_gpu_rule gm_lower_gpu_attention_grad;
gm_lower_gpu_rule gm_lower_gpu_attention_cached; /* on tensor cores too */
gm_lower_gpu_rule gm_lower_gpu_cross_entropy;
gm_lower_gpu_rule gm_lower_gpu_cross_entropy_grad;
gm_lower_gpu_rule gm_lower_gpu_embedding_grad;
gm_lower_gpu_rule gm_lower_gpu_delta_rule; /* and the gradients of q, k and v */
gm_lower_gpu_rule gm_lower_gpu_conv;       /* and its gradients, on tensor cores too */
gm_lower_gpu_rule gm_lower_gpu_conv2d;     /* likewise */

/* Transposes each matrix (rows, cols) of an input with fewer than 2^31 elements, and returns the
   result's offset in scratch memory. */
uint64_t gm_lower_gpu_transposed(struct gm_lowering *l, uint32_t input, uint64_t rows,
                                 uint64_t cols);

/* Whether the node multiplies one row by weights that the device then reads as they are stored. */
bool gm_lower_is_matvec(const struct gm_tuning *tuning, const struct gm_node *node,
                        const struct gm_tensor_desc *values);
gm_lower_gpu_rule gm_lower_matvec; /* of such a node */

/* A matmul in f32, by the vendor's library. */
gm_lower_gpu_rule gm_lower_library_matmul;

/* On tensor cores, of nodes whose products they add up. */
gm_lower_gpu_rule gm_lower_gpu_tensor_matmul;
gm_lower_gpu_rule gm_lower_gpu_tensor_attention;
gm_lower_gpu_rule gm_lower_gpu_tensor_attention_grad;

/* An operand for tensor cores: of input `input`, which is (batch, terms / run, rows, run), `count`
   terms from `first` on, in bf16 in scratch memory: (batch, rows, words). */
struct gm_lower_gpu_operand {
    uint32_t input;
    uint64_t run, batch, rows, terms, first, count;
};
uint64_t gm_lower_gpu_operand(struct gm_lowering *l, const struct gm_lower_gpu_operand *operand);
/* Of a row of so many terms: rows are whole blocks of 32, +0 behind the last. */
uint64_t gm_lower_gpu_words(uint64_t terms);

/* Whether tensor cores get the weights of this matmul, which are not f32, without slices. */
bool gm_lower_gpu_takes_whole(const struct gm_tuning *tuning, const struct gm_node *node,
                              const struct gm_tensor_desc *values);

/* A kernel of kernels/tensor.def, its tiles for one result, and the time of the whole launch. */
struct gm_lower_gpu_tiles {
    enum gm_kernel kernel;
    uint64_t count;
    double cost;
};
/* Chooses the cheapest matmul of a role that `can` what is asked, for `count` results (m, n) of so
   many terms. If the device has none, this names one that gm_lower_tuned then does without. */
struct gm_lower_gpu_tiles gm_lower_gpu_tiles_choose(const struct gm_tuning *tuning,
                                                    enum gm_kernel_role role, unsigned can,
                                                    uint64_t m, uint64_t n, uint64_t count,
                                                    uint64_t terms);

/* A product of such operands: a (batch, m, k), or one for all, and b (batch, n, k). */
struct gm_lower_gpu_cores {
    uint64_t batch, m, n, k;
    uint64_t a, b; /* in scratch memory */
    bool one_a;
    bool turned_a, turned_b; /* it is (batch, k, m), (batch, k, n) */
    bool b_given;            /* it is input 1 as it lies */
    bool bias;               /* input 2, (n) */
};
/* Output 0, which is matrices of (m, n), from the one at `first` on. */
void gm_lower_gpu_cores(struct gm_lowering *l, const struct gm_tuning *tuning,
                        const struct gm_lower_gpu_cores *p, uint64_t first);
/* The chains of `count` segments of k from `first` on, to `part` in scratch memory: (count, m, n).
 */
void gm_lower_gpu_chains(struct gm_lowering *l, const struct gm_tuning *tuning,
                         const struct gm_lower_gpu_cores *p, uint64_t part, uint64_t first,
                         uint64_t count);

/* Time of so many tiles of `size` results each, in multiply-adds of one compute unit. `rate`: how
   fast it is with such tiles. */
double gm_lower_gpu_tiles_cost(uint64_t size, double rate, uint64_t tiles, uint64_t terms,
                               uint64_t units);

/* ---- products that decode their weights (lower_experts.c) ---- */

gm_lower_gpu_rule gm_lower_gpu_experts;
/* A matmul of few rows with quantized weights, on tensor cores. */
bool gm_lower_is_few_rows(const struct gm_tuning *tuning, const struct gm_node *node,
                          const struct gm_tensor_desc *values);
gm_lower_gpu_rule gm_lower_few_rows;

/* ---- products whose segments of k go to groups of their own ---- */

/* How many of `count` things of `size` elements at a time, so that scratch memory holds them, in at
   most so many rounds. */
uint64_t gm_lower_gpu_at_once(const struct gm_tuning *tuning, uint64_t count, uint64_t size,
                              uint64_t rounds_max);
/* The same of segments, where all results have a part in each. */
uint64_t gm_lower_gpu_parts(const struct gm_tuning *tuning, uint64_t results, uint64_t terms);
/* What writing the parts and adding them up costs, in multiply-adds of one compute unit. */
double gm_lower_gpu_parts_cost(uint64_t results, uint64_t terms, uint64_t units);
/* Output 0 = its parts added up: `count` of them, that of segment `first` on. With `bias` input 2,
   (n), is added after the last, which is `terms`'. */
struct gm_lower_gpu_totals {
    uint64_t part; /* in scratch memory */
    uint64_t results, n, terms;
    bool bias;
};
void gm_lower_gpu_totals(struct gm_lowering *l, const struct gm_lower_gpu_totals *t, uint64_t first,
                         uint64_t count);

#endif
