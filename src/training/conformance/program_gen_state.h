/* What the two halves of the generator share. */
#ifndef GM_CONFORMANCE_PROGRAM_GEN_STATE_H
#define GM_CONFORMANCE_PROGRAM_GEN_STATE_H

#include "training/conformance/program_gen.h"

enum { GM_GEN_POOL_MAX = 256, GM_GEN_INPUTS_MAX = 256 };

struct gm_gen {
    struct gm_builder *builder;
    uint64_t random;
    uint64_t elements_max;
    uint32_t pool_count;  /* differentiable f32 values that may be used again */
    uint32_t sink_count;  /* values for outputs only: u32, or without a gradient */
    uint32_t input_count; /* f32 inputs of source TENSOR: wanted by autodiff */
    gm_value pool[GM_GEN_POOL_MAX];
    gm_value sinks[GM_GEN_POOL_MAX];
    gm_value inputs[GM_GEN_INPUTS_MAX];
    uint32_t input_index[GM_GEN_INPUTS_MAX]; /* its number among all inputs */
    uint32_t name_count;
    gm_value step;
    gm_value seed;
};

/* 0 .. limit - 1 */
uint64_t gm_gen_random(struct gm_gen *gen, uint64_t limit);
float gm_gen_float(struct gm_gen *gen, float low, float high);
/* An odd size, at most `max`. */
uint64_t gm_gen_size(struct gm_gen *gen, uint64_t max);

struct gm_tensor_desc gm_gen_desc(const struct gm_gen *gen, gm_value value);
gm_value gm_gen_node(struct gm_gen *gen, enum gm_op op, uint32_t input_count,
                     const gm_value *inputs, const uint64_t *attrs);
/* An f32 value of this shape out of nothing: an input, or random numbers, or a constant. */
gm_value gm_gen_fresh(struct gm_gen *gen, uint32_t rank, const uint64_t *dims);
/* An input that needs no gradient. */
gm_value gm_gen_frozen(struct gm_gen *gen, uint32_t rank, const uint64_t *dims);
/* One from the pool. */
gm_value gm_gen_pick(struct gm_gen *gen);
/* As above, multiplied so that sums over `terms` products stay near unit size. */
gm_value gm_gen_tame(struct gm_gen *gen, gm_value value, uint64_t terms);
/* u32 below `limit`. */
gm_value gm_gen_index(struct gm_gen *gen, uint64_t limit, uint32_t rank, const uint64_t *dims);
void gm_gen_keep(struct gm_gen *gen, gm_value value);
void gm_gen_sink(struct gm_gen *gen, gm_value value);

/* One random forward operation, or a few that belong together. */
void gm_gen_any_op(struct gm_gen *gen);

#endif
