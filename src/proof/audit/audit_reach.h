/* How much of a program's work audits cannot reach, because its tiles are too expensive to check.
   Quotes, reports and the broker's replays all take the share from here. */
#ifndef GM_PROOF_AUDIT_REACH_H
#define GM_PROOF_AUDIT_REACH_H

#include "proof/audit/audit.h"

struct gm_audit_unreached {
    uint32_t ppm;       /* by the samples of bounded draws */
    uint32_t older_ppm; /* by draws that take no large sums; at least as much */
};

/* Estimates the chance that a sample by cost must be drawn again, from fixed tiles of the program.
   It takes at most GM_AUDIT_STEPS_MAX steps, and what it has not seen by then counts as unreached.
 */
enum gm_status gm_audit_unreached_find(const struct gm_program *program,
                                       struct gm_audit_unreached *out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
