/* Which tiles are too expensive to be drawn. The limits are in proof/audit/audit.h. */
#ifndef GM_PROOF_AUDIT_LIMIT_H
#define GM_PROOF_AUDIT_LIMIT_H

#include "proof/audit/audit.h"

/* Depends on the program's shapes alone. The tile must exist. */
enum gm_status gm_audit_tile_too_expensive(const struct gm_program *program,
                                           const struct gm_audit_tile *tile,
                                           enum gm_challenge_draw draw, bool *out,
                                           struct gm_error *err) GM_MUST_USE;

#endif
