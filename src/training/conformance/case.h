/* One operation with its tensors, drawn from a seed: what the conformance suite compares devices
   by. One description per operation (case_ops.c) drives all that is checked of it: bits, known
   answers, accuracy, gradients. */
#ifndef GM_CONFORMANCE_CASE_H
#define GM_CONFORMANCE_CASE_H

#include "backends/common/backend.h"
#include "training/conformance/draw.h"

/* Which shapes and values a case is made of. The first three are frozen: known answers are drawn
   with them. */
enum gm_case_flavour {
    GM_CASE_PLAIN,   /* small shapes, ordinary values */
    GM_CASE_LARGE,   /* beyond tiles, segments and blocks */
    GM_CASE_HOSTILE, /* sizes of 1, and NaN, infinity, subnormals, huge and tiny values among the
                        f32 */
    GM_CASE_EDGE,    /* sizes that kernels treat specially, by a list: on both sides of tiles,
                        segments and blocks. Any 28 seeds in a row hold the whole list */
    GM_CASE_EDGE_HOSTILE, /* the same with hostile values */
    GM_CASE_FLAVOUR_COUNT
};

struct gm_case {
    enum gm_op op;
    enum gm_case_flavour flavour;
    uint64_t seed; /* as given */
    struct gm_draw draw;
    uint32_t input_count;
    struct gm_tensor inputs[GM_OP_INPUTS_MAX];
    uint32_t attr_count;
    uint64_t attrs[GM_OP_ATTRS_MAX];
    uint32_t dim_count;
    uint64_t dims[GM_RANK_MAX];
    uint32_t edge_count; /* special sizes taken so far */
    uint32_t output_count;
    struct gm_tensor outputs[GM_OP_OUTPUTS_MAX]; /* filled by gm_case_run */
    struct gm_program *program;                  /* the operation alone */
    struct gm_error fault;                       /* while it is drawn: the first */
};

struct gm_case_op {
    enum gm_op op;
    void (*make)(struct gm_case *c);
    /* The largest error that is right in profile exact-f32/1, against the double reference, as a
       share of the greatest magnitude in the output; 0: equal after rounding to f32. */
    double tolerance;
    bool gradient; /* has one, tested by finite differences */
    /* Double precision; inputs and outputs as doubles, u32 included. */
    void (*reference)(const struct gm_case *c, double *const *in, double *const *out);
    const char *name; /* of a case apart: weights that are not f32; NULL: the operation's */
};
const char *gm_case_op_name(const struct gm_case_op *op);
/* Whether this profile has something to say of it: the tensor profiles of products alone. */
bool gm_case_is_of(const struct gm_case_op *op, enum gm_profile profile);
/* Makes its program one for the profile. Under int8/1 the right operand is frozen, and under
   int8/2 a product of any size is marked. */
void gm_case_profile_set(struct gm_case *c, enum gm_profile profile);

/* In profile fast/1: what docs/internals/numerics.md allows. */
double gm_case_fast_tolerance(const struct gm_case_op *op);

extern const struct gm_case_op gm_case_ops[];
extern const uint32_t gm_case_op_count;

/* Draws shapes and values; builds the program. Free with gm_case_fini, after failure too. */
enum gm_status gm_case_init(struct gm_case *c, const struct gm_case_op *op,
                            enum gm_case_flavour flavour, uint64_t seed,
                            struct gm_error *err) GM_MUST_USE;
void gm_case_fini(struct gm_case *c);
/* Runs the program; with GM_OK the outputs hold what came out, NaN and infinities included. */
enum gm_status gm_case_run(struct gm_case *c, struct gm_device *device, enum gm_profile profile,
                           struct gm_error *err) GM_MUST_USE;
/* "large, seed 7: f32 (3, 4) f32 (4, 5); 0 1 0" for messages: shapes, then attributes in hex. */
enum { GM_CASE_TEXT_CHARS = 512 };
char *gm_case_text(char out[GM_CASE_TEXT_CHARS], const struct gm_case *c);

/* ---- for the descriptions ---- */

/* A dimension in [1, small], or up to `large` where the flavour is LARGE; often 1 where it is
   HOSTILE; one of the special sizes up to `large` where it is an EDGE. Empty tensors are no part of
   a program. */
uint64_t gm_case_dim(struct gm_case *c, uint64_t small, uint64_t large);
void gm_case_input(struct gm_case *c, enum gm_fill fill, uint64_t limit, uint32_t rank,
                   const uint64_t *dims);
/* Input `input` becomes one of bf16 or f16, of about the same values. */
void gm_case_halve(struct gm_case *c, uint32_t input, enum gm_dtype dtype);
/* The same for NF4 or Q8. In a hostile case the scales take the hostile values. */
void gm_case_quantize(struct gm_case *c, uint32_t input, enum gm_dtype dtype);
bool gm_case_is_edge(const struct gm_case *c);
void gm_case_attr(struct gm_case *c, uint64_t value);
void gm_case_attr_f32(struct gm_case *c, float value);

/* ---- for larger programs around a case ---- */

/* The builder's inputs for a case, and its node; returns the first output. */
gm_value gm_case_build(const struct gm_case *c, struct gm_builder *builder,
                       gm_value values[GM_OP_INPUTS_MAX]);
/* Type and shape of output `j`. */
const struct gm_tensor_desc *gm_case_output_desc(const struct gm_case *c, uint32_t j);

static inline double gm_case_attr_get(const struct gm_case *c, uint32_t i)
{
    return gm_attr_to_f32(c->attrs[i]);
}

#endif
