/* A planned program as one list of kernel launches, made once when it is prepared: what a device
   whose memory the host does not see has to run. Pointers are named by value, so that the list
   stays when buffers change. */
#ifndef GM_BACKENDS_COMMON_STEPS_H
#define GM_BACKENDS_COMMON_STEPS_H

#include "backends/common/lower/lower.h"
#include "backends/common/transfers.h"
#include "foundations/tensors/plan.h"
#include "foundations/tensors/profile.h"
#include "foundations/trust/hash.h"

/* A plain kernel's first argument, its count, is not among the arguments. */
struct gm_step {
    /* It takes a root of bytes that nothing in this run writes again, with scratch memory that only
       such steps use: in order among themselves, and after the step before it that is none, they
       may run beside those that follow. */
    bool aside;
    bool root;              /* it takes a root, and is no part of what its operation computes */
    uint64_t scratch_bytes; /* where the scratch memory of its operation, or of its root, ends */
    enum gm_kernel kernel;
    uint64_t count; /* as in struct gm_launch */
    uint64_t rows;
    /* It is launched in at least so many parts, so that none trips the watchdog of a GPU that
       drives a display. 0 means one. */
    uint32_t parts;
    uint32_t node; /* that it belongs to */
    uint32_t arg_first;
    uint32_t arg_count;
};

/* Fault word i speaks of this operation's indices. */
struct gm_step_check {
    uint32_t node;
    uint64_t limit;
};

struct gm_steps {
    const struct gm_plan *plan;       /* not owned */
    const struct gm_program *program; /* the plan's */
    uint32_t count;
    struct gm_step *steps; /* run in order; each sees what those before it wrote */
    struct gm_launch_arg *args;
    uint32_t transfer_count;
    struct gm_transfer_step *transfers; /* their operations have no steps */
    uint32_t check_count;
    struct gm_step_check *checks; /* one per fault word */
    uint64_t scratch_bytes;
    uint64_t roots_bytes;                                  /* of plan->records */
    uint32_t capacity, arg_capacity, arg_total, root_next; /* while the list is made */
    uint64_t reserved_bytes; /* likewise: for the steps that come next */
    bool measures;           /* likewise: no step is kept, as only scratch_bytes is wanted */
};

/* Indices are looked at on the device before they are used: an operation reads a checked copy, so a
   bad one reads nothing beyond its table, and is reported when the device is waited for. The device
   sets the fault words to 0xffffffff before the first run since it was last waited for, and not
   between two runs: the second would forget what the first found. Of a traced plan every
   operation is followed by the steps that take the roots of what it wrote and the trace holds:
   later ones may write over it. Free with gm_steps_fini, after failure too. */
enum gm_status gm_steps_init(struct gm_steps *steps, const struct gm_plan *plan,
                             const struct gm_tuning *tuning, struct gm_error *err) GM_MUST_USE;
void gm_steps_fini(struct gm_steps *steps);
/* Finds only the scratch memory of those steps, which takes no memory and much less time. */
uint64_t gm_steps_scratch_bytes(const struct gm_plan *plan, const struct gm_tuning *tuning);

/* The step's struct of arguments (kernels/arguments.def), if its kernel has a role. */
static inline void *gm_step_fields(const struct gm_steps *steps, const struct gm_step *step)
{
    return &steps->args[step->arg_first];
}

/* The largest part of a grid of groups that is launched at once. */
struct gm_step_part {
    uint64_t columns, rows;
};
struct gm_step_part gm_step_part_of(const struct gm_step *step, uint64_t columns, uint64_t rows);

/* GM_INVALID, naming operation and position, when a fault word (check_count of them) was set. */
enum gm_status gm_steps_faults(const struct gm_steps *steps, const uint32_t *words,
                               struct gm_error *err) GM_MUST_USE;

/* The roots of plan->records from what the steps left, roots_bytes of words. */
void gm_steps_roots(const struct gm_steps *steps, const uint32_t *words, struct gm_hash *out);

#endif
