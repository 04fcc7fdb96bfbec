/* Decides which tiles are too expensive to recompute, so that an audit must not pick them. The
   limits are in proof/audit/audit.h. */
#ifndef GM_PROOF_AUDIT_LIMIT_H
#define GM_PROOF_AUDIT_LIMIT_H

#include "proof/audit/audit.h"

enum gm_audit_tile_class {
    GM_AUDIT_TILE_PLAIN,
    GM_AUDIT_TILE_LARGE_SUM, /* it exceeds the limits of a tile, but each of its stages keeps them
                              */
    GM_AUDIT_TILE_TOO_EXPENSIVE,
};

struct gm_audit_limits {
    bool large_sums; /* they may be drawn; otherwise they are too expensive */
    bool bounded;    /* so is a tile whose cones take too many steps to find */
};

static inline struct gm_audit_limits gm_audit_limits_of(enum gm_challenge_draw draw)
{
    return (struct gm_audit_limits){gm_challenge_draw_tiles(draw) == GM_CHALLENGE_BY_OUTPUTS,
                                    gm_challenge_draw_is_bounded(draw)};
}

/* Depends on the program's shapes alone. The tile must exist. GM_LIMIT: `effort` has run out, which
   may be NULL. */
enum gm_status gm_audit_tile_classify(const struct gm_program *program,
                                      const struct gm_audit_tile *tile,
                                      struct gm_audit_limits limits, struct gm_effort *effort,
                                      enum gm_audit_tile_class *out,
                                      struct gm_error *err) GM_MUST_USE;
/* The same under a draw's own limits. */
enum gm_status gm_audit_tile_too_expensive(const struct gm_program *program,
                                           const struct gm_audit_tile *tile,
                                           enum gm_challenge_draw draw, bool *out,
                                           struct gm_error *err) GM_MUST_USE;

#endif
