/* Evidence is a worker's reply to the broker's query about a training step. This module checks it
   on a CPU. The broker has the job's data and frozen weights, but no training state from inside a
   segment. So the evidence reveals whatever the check reads of that state, with Merkle proofs
   against the step's commit. See docs/internals/format-segment.md.

   The functions are pure, but a check reads and computes for seconds. */
#ifndef GM_SEGMENT_EVIDENCE_H
#define GM_SEGMENT_EVIDENCE_H

#include "verification/proof/audit/audit.h"
#include "verification/segment/query.h"

/* Holds what the broker knows before it reads the evidence. All pointers are borrowed. */
struct gm_evidence_case {
    const struct gm_recipe *recipe; /* the recipe of this step */
    const struct gm_recipe_programs *programs;
    struct gm_key_public worker;
    struct gm_hash before; /* the Merkle root of the state that the step began with */
    struct gm_step_commit commit;
    struct gm_query query;
};

struct gm_evidence_result {
    enum gm_audit_outcome outcome;
    uint32_t tile_count;
    bool idle; /* The audited forward pass was mostly zeros (gm_audit_result.idle_forward). */
    char text[GM_ERROR_TEXT_SIZE];
};

/* Checks the evidence for a query with challenges, or for sampled answers. The outcome
   GM_AUDIT_WRONG appends a fraud proof to `proof`. Evidence that is malformed, lacks a Merkle
   opening, or does not match the commit (roots, losses, attestations) gives GM_AUDIT_UNANSWERED.
   Any status but GM_OK is the broker's own problem, which a worker cannot cause. `known` is asked
   only for data and frozen weights. */
enum gm_status gm_evidence_check(const struct gm_evidence_case *evidence, struct gm_bytes bytes,
                                 const struct gm_audit_known *known, struct gm_evidence_result *out,
                                 struct gm_buf *proof, struct gm_error *err) GM_MUST_USE;

/* The result of one round of a dispute, which compares both workers' evidence for the same TRACE or
   CHUNKS query. */
struct gm_evidence_difference {
    /* Each side's evidence matches its commit. Unless both do, the other fields are not set. */
    bool valid[2];
    bool found; /* The two sides differ in something that recomputing one tile can decide. */
    /* the first place that differs; its `chunk` is not yet known after a TRACE round */
    struct gm_query_place place;
};
enum gm_status gm_evidence_compare(const struct gm_evidence_case cases[static 2],
                                   const struct gm_bytes bytes[static 2],
                                   struct gm_evidence_difference *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
