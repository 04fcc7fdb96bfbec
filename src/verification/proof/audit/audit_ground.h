/* Where a cone's leaves come from when a piece is computed again: opened chunks, the inputs that
   the task names, and those that are made from a seed or a number. */
#ifndef GM_PROOF_AUDIT_GROUND_H
#define GM_PROOF_AUDIT_GROUND_H

#include "verification/proof/audit/audit_need.h"

struct gm_audit_ground {
    const struct gm_audit_view *view;
    const struct gm_task *task;
    const struct gm_audit_needs *needs; /* with their data */
    const struct gm_audit_known *known;
    /* Set by a run: what was opened cannot be used, which is the fault of whoever opened it. */
    bool opened_badly;
};

/* Computes a piece of iteration `iteration`: gm_cone_run, gm_cone_stage_run and gm_cone_end_run. */
enum gm_status gm_audit_run(struct gm_audit_ground *ground, uint64_t iteration,
                            const struct gm_cone *cone, uint8_t chunk[static GM_TILE_BYTES],
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_audit_run_stage(struct gm_audit_ground *ground, uint64_t iteration,
                                  const struct gm_cone *cone, uint8_t *state,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_audit_run_end(struct gm_audit_ground *ground, uint64_t iteration,
                                const struct gm_cone *cone, const uint8_t *states,
                                uint8_t chunk[static GM_TILE_BYTES],
                                struct gm_error *err) GM_MUST_USE;

/* Region of an input as the task names it in `iteration`; row-major, compact. */
enum gm_status gm_audit_input_read(const struct gm_task *task, const struct gm_program *program,
                                   const struct gm_audit_known *known, uint64_t iteration,
                                   uint32_t input, const struct gm_region *region, void *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
