/* A program as audits see it: which operation writes a value, which output feeds an input on the
   next iteration, and so which tensor a value is, once the iteration is known. */
#ifndef GM_PROOF_AUDIT_VIEW_H
#define GM_PROOF_AUDIT_VIEW_H

#include "foundations/tensors/program.h"
#include "foundations/trust/merkle/tile.h"

#define GM_AUDIT_NOTHING UINT32_MAX

struct gm_audit_view {
    const struct gm_program *program; /* not owned */
    uint32_t *producers;              /* by value: its operation, NOTHING for inputs */
    uint32_t *carries;                /* by input: the output that feeds it, NOTHING */
    uint32_t record_count;            /* committed values: records of one iteration */
};

enum gm_status gm_audit_view_init(struct gm_audit_view *view, const struct gm_program *program,
                                  struct gm_error *err) GM_MUST_USE;
void gm_audit_view_fini(struct gm_audit_view *view);

bool gm_audit_committed(const struct gm_program *program, uint32_t node, uint32_t output);

/* Whether the input is a tensor that is not frozen. */
static inline bool gm_audit_input_changes(const struct gm_program *program, uint32_t input)
{
    return program->inputs[input].source == GM_SOURCE_TENSOR && !program->inputs[input].frozen;
}

/* Where the bits of `value` in `iteration` come from: a record of the trace, in this iteration or,
   of an input that is carried, in one before; or an input as the task names it. */
struct gm_audit_origin {
    bool is_record;
    uint64_t iteration; /* of the record */
    gm_value value;     /* the record's, or the input: inputs are the first values */
};

/* `value` is an input or a committed value. */
struct gm_audit_origin gm_audit_origin_of(const struct gm_audit_view *view, uint64_t iteration,
                                          gm_value value);

#endif
