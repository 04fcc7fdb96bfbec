/* What has to be opened: chunks of committed values, by iteration and value. Inputs that the task
   names are in no list: the verifier has them. */
#ifndef GM_PROOF_AUDIT_NEED_H
#define GM_PROOF_AUDIT_NEED_H

#include "verification/proof/audit/audit.h"
#include "verification/proof/audit/audit_view.h"
#include "verification/proof/cone/cone.h"

struct gm_audit_need {
    uint64_t iteration;
    gm_value value;
    struct gm_tile_layout layout;
    struct gm_chunk_runs runs; /* which chunks */
    /* Set by whoever has them; not owned. data: the runs' chunks one after the other. */
    struct gm_bytes data, siblings;
};

/* Ascending by (iteration, value). */
struct gm_audit_needs {
    uint32_t count;
    uint32_t capacity;
    struct gm_audit_need *needs;
    uint64_t chunk_count; /* in all runs */
    bool with_inputs; /* tensors that are not frozen are listed too, unless rows are looked up */
    struct gm_effort *effort; /* may be NULL */
};

void gm_audit_needs_fini(struct gm_audit_needs *needs);

/* Adds what an opened value needs: these chunks. GM_LIMIT when all of it would be more than an
   answer may hold. */
enum gm_status gm_audit_needs_add(struct gm_audit_needs *needs, const struct gm_audit_view *view,
                                  uint64_t iteration, gm_value value, uint64_t first,
                                  uint64_t count, struct gm_error *err) GM_MUST_USE;
/* The committed leaves of a cone. */
enum gm_status gm_audit_needs_add_cone(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view, uint64_t iteration,
                                       const struct gm_cone *cone,
                                       struct gm_error *err) GM_MUST_USE;
/* The same of the tile's cone, or of a part of it as in gm_cone_outline_new. */
enum gm_status gm_audit_needs_add_part(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view,
                                       const struct gm_audit_tile *tile, uint32_t part,
                                       struct gm_error *err) GM_MUST_USE;
/* A tile and everything that it is computed from, by stages too. */
enum gm_status gm_audit_needs_add_tile(struct gm_audit_needs *needs,
                                       const struct gm_audit_view *view,
                                       const struct gm_audit_tile *tile,
                                       struct gm_error *err) GM_MUST_USE;

/* NULL when nothing of the value is needed. */
const struct gm_audit_need *gm_audit_need_find(const struct gm_audit_needs *needs,
                                               uint64_t iteration, gm_value value);

static inline uint64_t gm_audit_need_siblings(const struct gm_audit_need *need)
{
    return gm_opening_sibling_count(need->layout.tile_count, need->runs.runs, need->runs.count);
}

static inline uint64_t gm_audit_need_chunks(const struct gm_audit_need *need)
{
    return need->runs.chunk_count;
}

#endif
