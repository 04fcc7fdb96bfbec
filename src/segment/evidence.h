/* Evidence: a worker's reply to a query about a step, and how a broker checks it on a CPU. The
   broker has the job's data and frozen weights, but no state between a segment's ends, so the
   evidence opens whatever is read of those against the step's commit.
   docs/internals/format-segment.md.

   Pure. A check reads and computes for seconds. */
#ifndef GM_SEGMENT_EVIDENCE_H
#define GM_SEGMENT_EVIDENCE_H

#include "proof/audit/audit.h"
#include "segment/query.h"

/* What the broker knows before it reads the evidence. Nothing is owned. */
struct gm_evidence_case {
    const struct gm_recipe *recipe; /* the step's */
    const struct gm_recipe_programs *programs;
    struct gm_key_public worker;
    struct gm_hash before; /* the state root that the step began with */
    struct gm_step_commit commit;
    struct gm_query query;
};

struct gm_evidence_result {
    enum gm_audit_outcome outcome;
    uint32_t tile_count;
    bool idle; /* gm_audit_result.idle_forward of the gradient or evaluation */
    char text[GM_ERROR_TEXT_SIZE];
};

/* Of a query with challenges, or for answers. WRONG appends a fraud proof to `proof`. Evidence that
   is malformed, lacks an opening, or does not fit the commit (roots, losses, attestations) is
   UNANSWERED. Another status than GM_OK is the broker's own trouble, and nothing that a worker can
   cause. `known` is asked only for data and frozen weights. */
enum gm_status gm_evidence_check(const struct gm_evidence_case *evidence, struct gm_bytes bytes,
                                 const struct gm_audit_known *known, struct gm_evidence_result *out,
                                 struct gm_buf *proof, struct gm_error *err) GM_MUST_USE;

/* A round of a dispute: both sides' evidence for the same TRACE or CHUNKS query. */
struct gm_evidence_difference {
    bool valid[2]; /* it fits that side's commit; if one does not, the rest is not set */
    bool found;    /* false: they differ in nothing that a tile could decide */
    struct gm_query_place place; /* the first that differs; after TRACE without its chunk */
};
enum gm_status gm_evidence_compare(const struct gm_evidence_case cases[static 2],
                                   const struct gm_bytes bytes[static 2],
                                   struct gm_evidence_difference *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
