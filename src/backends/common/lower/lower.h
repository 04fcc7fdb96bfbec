/* From operations to kernel launches: which kernels of kernels/ an operation runs, over how many
   work-items, with which arguments. One lowering serves every device, so that what an operation
   means is written once. A device may run an operation in a faster way of its own, with the same
   bits. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_H

#include "backends/common/kernel.h"
#include "backends/common/tuning.h"
#include "foundations/tensors/program.h"

enum { GM_LAUNCHES_MAX = 20 }; /* of one operation */

enum gm_launch_arg_kind {
    GM_ARG_U64, /* Its zero is also the null pointer. */
    GM_ARG_U32,
    GM_ARG_F32,
    GM_ARG_SCRATCH, /* pointer: `number` bytes into the scratch memory */
    GM_ARG_ROOTS,   /* pointer: `number` bytes into the roots of the trace (lower_hash.h) */
    /* The launches of an operation name its tensors in this way... */
    GM_ARG_INPUT,  /* pointer: the node's input `number` */
    GM_ARG_OUTPUT, /* pointer: the node's output `number` */
    /* ...and the steps of a program (steps.h) in this. */
    GM_ARG_VALUE,  /* pointer: value `number` of the program */
    GM_ARG_FAULTS, /* pointer: the fault words */
};

struct gm_launch_arg {
    enum gm_launch_arg_kind kind;
    union {
        uint64_t number;
        float f32;
    };
};

#define GM_FIELD(type, name) struct gm_launch_arg name;
#include "kernels/arguments.def"
#undef GM_FIELD

static inline bool gm_arg_is_null(struct gm_launch_arg arg)
{
    return arg.kind == GM_ARG_U64;
}

static inline struct gm_launch_arg gm_arg_u32(uint64_t number)
{
    return (struct gm_launch_arg){.kind = GM_ARG_U32, .number = (uint32_t)number};
}

static inline struct gm_launch_arg gm_arg_f32(float x)
{
    return (struct gm_launch_arg){.kind = GM_ARG_F32, .f32 = x};
}

static inline struct gm_launch_arg gm_arg_scratch(uint64_t offset_bytes)
{
    return (struct gm_launch_arg){.kind = GM_ARG_SCRATCH, .number = offset_bytes};
}

static inline struct gm_launch_arg gm_arg_output(uint32_t output)
{
    return (struct gm_launch_arg){.kind = GM_ARG_OUTPUT, .number = output};
}

/* `rows` by `count` work-items: id 0 runs below count, id 1 below rows. Of a group kernel: as many
   groups. Neither is 0. */
struct gm_launch {
    enum gm_kernel kernel;
    uint64_t count;
    uint64_t rows;
    uint32_t arg_count;
    /* After a plain kernel's own first one, `count`; a group kernel has none. */
    struct gm_launch_arg args[GM_LAUNCH_ARGS_MAX];
};

/* The launches run one after the other; each sees what those before it wrote. */
struct gm_lowered {
    uint32_t launch_count;
    struct gm_launch launches[GM_LAUNCHES_MAX];
    uint64_t scratch_bytes; /* contents undefined before, unused after */
};

/* The node must be one of a finished program; `values` are that program's. Empty tensors lower to
   fewer launches or none. */
void gm_lower(const struct gm_node *node, const struct gm_tensor_desc *values,
              struct gm_lowered *out);
/* The same for a device with group kernels, which give the same bits sooner. */
void gm_lower_tuned(const struct gm_tuning *tuning, const struct gm_node *node,
                    const struct gm_tensor_desc *values, struct gm_lowered *out);

/* Makes a copy of a node, and one of the tuning, what fast/1 lowers. Other profiles change
   neither. */
void gm_lower_fast_apply(struct gm_tuning *tuning, struct gm_node *node,
                         const struct gm_tensor_desc *values);

/* Indices that come from outside must be looked at before an operation reads by them: every element
   of input `input` is below `limit`, or is `exception` when that is not 0. */
struct gm_index_check {
    uint32_t input;
    uint64_t limit;
    uint32_t exception;
};

/* False: this node reads by no index. */
bool gm_lower_index_check(const struct gm_node *node, const struct gm_tensor_desc *values,
                          struct gm_index_check *out);
/* Whether `index` passes. */
static inline bool gm_index_allowed(const struct gm_index_check *check, uint32_t index)
{
    return index < check->limit || (check->exception != 0 && index == check->exception);
}

#endif
