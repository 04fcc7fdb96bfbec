/* This header counts the work of planning an audit, in steps of a few nanoseconds. The count
   depends only on the program and the challenge, so worker, broker and verifier give up at the same
   point. It is part of the format (docs/internals/format-audit.md), so no number here may
   change. */
#ifndef GM_PROOF_EFFORT_H
#define GM_PROOF_EFFORT_H

#include "foundations/base/mem.h"
#include "foundations/base/status.h"

enum {
    /* Building a tile's dependency cone costs this many steps, plus one for every 8 values of the
       program up to the tile's own. */
    GM_EFFORT_CONE = 256,
    GM_EFFORT_CALL = 256, /* Each call of an operation in the cone costs this many steps. */
    GM_EFFORT_ITEM = 16, /* Each region, row of chunks or output that is visited costs this many. */
};

struct gm_effort {
    uint64_t spent, limit;
};

/* Returns whether the planning steps have run out, which tells this cause of GM_LIMIT from
   others. */
static inline bool gm_effort_is_exhausted(const struct gm_effort *effort)
{
    return effort != NULL && effort->spent > effort->limit;
}

/* Adds `steps` to the count, and returns GM_LIMIT once it exceeds the limit. If `effort` is NULL,
   nothing is counted. */
static inline enum gm_status gm_effort_spend(struct gm_effort *effort, uint64_t steps,
                                             struct gm_error *err)
{
    if (effort != NULL && !gm_u64_add(effort->spent, steps, &effort->spent))
        effort->spent = UINT64_MAX;
    return gm_effort_is_exhausted(effort)
               ? gm_error_set(err, GM_LIMIT, "audit: planning it takes too many steps")
               : GM_OK;
}

#endif
