/* The work of planning an audit, counted in steps of a few nanoseconds. The count follows from the
   program and the draw alone, so that worker, broker and verifier give up at the same point. It is
   part of the format (docs/internals/format-audit.md), and no figure here may change. */
#ifndef GM_PROOF_EFFORT_H
#define GM_PROOF_EFFORT_H

#include "base/mem.h"
#include "base/status.h"

enum {
    GM_EFFORT_CONE = 256, /* for a cone, beside one for every 8 values up to its own */
    GM_EFFORT_CALL = 256, /* for a call of an operation in a cone */
    GM_EFFORT_ITEM = 16,  /* for a region, a row of chunks, or an output */
};

struct gm_effort {
    uint64_t spent, limit;
};

/* This tells the end of the steps from the other limits, which have the same status. */
static inline bool gm_effort_is_over(const struct gm_effort *effort)
{
    return effort != NULL && effort->spent > effort->limit;
}

/* GM_LIMIT once the limit is passed. With NULL, nothing is counted. */
static inline enum gm_status gm_effort_spend(struct gm_effort *effort, uint64_t steps,
                                             struct gm_error *err)
{
    if (effort != NULL && !gm_u64_add(effort->spent, steps, &effort->spent))
        effort->spent = UINT64_MAX;
    return gm_effort_is_over(effort)
               ? gm_error_set(err, GM_LIMIT, "audit: planning it takes too many steps")
               : GM_OK;
}

#endif
