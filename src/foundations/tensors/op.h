/* What an operation is: one description, found by its number. */
#ifndef GM_TENSORS_OP_H
#define GM_TENSORS_OP_H

#include "foundations/tensors/tensor.h"

enum gm_op {
#define GM_OP(number, NAME, name) GM_OP_##NAME = (number),
#include "foundations/tensors/op.def"
#include "foundations/tensors/op_plan.def"
#undef GM_OP
    GM_OP_LIMIT = 128 /* numbers are below this */
};

enum {
    GM_OP_INPUTS_MAX = 8,
    GM_OP_OUTPUTS_MAX = 4,
    GM_OP_ATTRS_MAX = 16,
};

/* Of a layer, and of those that one row takes. */
enum { GM_EXPERTS_MAX = 4096, GM_EXPERTS_CHOSEN_MAX = 32 };

/* attention_cached's attributes. KEYS: of the longest sequence. A WINDOW of 0 hides none. */
enum { GM_CACHED_HEADS, GM_CACHED_KV_HEADS, GM_CACHED_SCALE, GM_CACHED_WINDOW, GM_CACHED_KEYS };

/* These are permute's attributes. */
enum { GM_PERMUTE_ROWS, GM_PERMUTE_COLS, GM_PERMUTE_INNER };

/* These are the attributes of repeat, combine and compare. sum_axis has the first two. */
enum { GM_BROADCAST_COUNT, GM_BROADCAST_INNER, GM_BROADCAST_NARROW, GM_BROADCAST_HOW };

/* learning_rate's attribute `kind`; numbers are stable. */
enum gm_schedule { GM_SCHEDULE_CONSTANT, GM_SCHEDULE_LINEAR, GM_SCHEDULE_COSINE };

/* pack_int4 gives a group of 128 elements one word with two scales, and 16 words of codes. */
enum { GM_INT4_GROUP = 128, GM_INT4_GROUP_WORDS = 17 };
static inline uint64_t gm_int4_words(uint64_t count)
{
    return (count + GM_INT4_GROUP - 1) / GM_INT4_GROUP * GM_INT4_GROUP_WORDS;
}

/* An attribute is 64 bits: a whole number, or the bits of an f32 in the low half. */
enum gm_attr_kind { GM_ATTR_U64, GM_ATTR_F32 };

struct gm_attr_desc {
    const char *name;
    enum gm_attr_kind kind;
    uint64_t max; /* U64: the greatest value allowed; F32: 0 (any finite value) */
};

/* The call of one operation, as shape rules and costs see it. */
struct gm_op_call {
    uint32_t input_count;
    const struct gm_tensor_desc *inputs;
    const uint64_t *attrs; /* as many as the description lists */
    uint32_t dim_count;    /* operations with `dims`: their number, else 0 */
    const uint64_t *dims;
};

struct gm_builder; /* tensors/program.h */
struct gm_program; /* tensors/program.h */
struct gm_node;    /* tensors/program.h */
struct gm_grad;    /* tensors/autodiff.h */

struct gm_op_desc {
    enum gm_op op;
    const char *name;
    uint32_t input_count_min;
    uint32_t input_count_max;
    uint32_t output_count;
    uint32_t attr_count;
    bool has_dims;       /* after the attributes stand 1 to 8 dimensions of the output */
    bool heavy;          /* matmul, attention, convolution: the dear work of an audit group */
    bool stops_gradient; /* Its outputs count as constants, whatever they are computed from. */
    bool planned;        /* of op_plan.def: it has no shape rule, and no program may hold it */
    /* Output j may take the place of input inplace[j] - 1 when that dies here; 0: never. Kernels of
       such operations read element i of that input before they write element i of the output, and
       not after. */
    uint8_t inplace[GM_OP_OUTPUTS_MAX];
    const char *inputs[GM_OP_INPUTS_MAX]; /* names of the operands, for messages */
    struct gm_attr_desc attrs[GM_OP_ATTRS_MAX];

    /* Checks inputs and attributes, writes the outputs' descriptions. Call it by gm_op_infer. */
    enum gm_status (*infer)(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                            struct gm_error *err);
    /* Floating-point operations, for prices and audits; never 0 for a call that computes.
       Version 2 of the job file chooses its packing by them, so a changed formula changes trained
       weights. tests/training/model/test_released.c pins them. */
    uint64_t (*flops)(const struct gm_op_call *call, const struct gm_tensor_desc *outputs);
    /* Adds the gradient's operations (tensors/autodiff.h). NULL: not differentiable; an operation
       whose output has a gradient and that has no rule is an error of the program. */
    enum gm_status (*grad)(struct gm_grad *grad, struct gm_error *err);
};

/* NULL for a number that is none. */
const struct gm_op_desc *gm_op_find(uint64_t number);
/* Whether its products add up as tensor cores add, where the profile says so. */
bool gm_op_multiplies(enum gm_op op);
/* Whether it is an attention, of any of the three kinds, with the optional last operand that gives
   each query a first key. */
bool gm_node_has_first(const struct gm_node *node);

/* Operations by their numbers: number n is bit n % 8 of byte n / 8. */
struct gm_op_set {
    uint8_t bytes[GM_OP_LIMIT / 8];
};
/* No operation has these numbers. In a set they stand for what is younger than its operation: the
   operand of gm_node_has_first, and slice_cols of u32, which tasks that share prefixes need. */
enum { GM_OP_SET_FIRST_KEY = 76, GM_OP_SET_SLICE_WORDS = 77 };
void gm_op_set_add(struct gm_op_set *set, enum gm_op op);
/* Adds all that one must know to run the program. */
void gm_op_set_add_program(struct gm_op_set *set, const struct gm_program *program);
/* Adds all that this program knows. */
void gm_op_set_add_known(struct gm_op_set *set);
/* Whether all of `part` are in `whole`. */
bool gm_op_set_holds(const struct gm_op_set *whole, const struct gm_op_set *part);

/* The whole check of one call: number of inputs and dimensions, kinds and bounds of attributes,
   then the operation's own rule. Nothing a call reads or writes may be empty. `call->attrs` holds
   attr_count entries; `outputs` has room for output_count. The text names the operation, the
   operand, its shape and what was expected. */
enum gm_status gm_op_infer(const struct gm_op_desc *desc, const struct gm_op_call *call,
                           struct gm_tensor_desc *outputs, struct gm_error *err) GM_MUST_USE;

static inline uint64_t gm_attr_from_f32(float value)
{
    union {
        float f;
        uint32_t u;
    } bits = {.f = value};
    return bits.u;
}

static inline float gm_attr_to_f32(uint64_t attr)
{
    union {
        uint32_t u;
        float f;
    } bits = {.u = (uint32_t)attr};
    return bits.f;
}

#endif
