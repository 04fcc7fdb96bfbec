/* Estimates the share of a program's work that audits cannot check, because its tiles are too
   expensive to recompute. Quotes, reports and the broker's replay rate all use this estimate. */
#ifndef GM_PROOF_AUDIT_REACH_H
#define GM_PROOF_AUDIT_REACH_H

#include "verification/proof/audit/audit.h"

struct gm_audit_unreached {
    uint32_t ppm;
};

/* Estimates the chance that a tile sampled in proportion to its work is too expensive to audit, by
   testing a fixed set of the program's tiles. It spends at most GM_AUDIT_STEPS_MAX planning steps,
   and counts any tiles that are left by then as too expensive. */
enum gm_status gm_audit_unreached_share_estimate(const struct gm_program *program,
                                                 struct gm_audit_unreached *out,
                                                 struct gm_error *err) GM_MUST_USE;

#endif
