/* Decides which tiles are too expensive to recompute, so that an audit must not pick them. The
   limits are in proof/audit/audit.h. */
#ifndef GM_PROOF_AUDIT_LIMIT_H
#define GM_PROOF_AUDIT_LIMIT_H

#include "verification/proof/audit/audit.h"

enum gm_audit_tile_class {
    GM_AUDIT_TILE_PLAIN,
    /* The tile is a sum that exceeds the cost limits, but each of its stages keeps to them. */
    GM_AUDIT_TILE_LARGE_SUM,
    GM_AUDIT_TILE_TOO_EXPENSIVE,
};

struct gm_audit_limits {
    bool large_sums; /* Large sums may be audited; otherwise they count as too expensive. */
    bool bounded;    /* A tile is also too expensive if planning its check takes too many steps. */
};

static inline struct gm_audit_limits gm_audit_limits_of(enum gm_challenge_draw draw)
{
    return (struct gm_audit_limits){gm_challenge_draw_tiles(draw) == GM_CHALLENGE_BY_OUTPUTS,
                                    gm_challenge_draw_is_bounded(draw)};
}

/* Decides whether a tile, which must exist, is cheap enough to audit. The result depends only on
   the program's shapes. Returns GM_LIMIT if the planning budget `effort` runs out; it may be
   NULL. */
enum gm_status gm_audit_tile_classify(const struct gm_program *program,
                                      const struct gm_audit_tile *tile,
                                      struct gm_audit_limits limits, struct gm_effort *effort,
                                      enum gm_audit_tile_class *out,
                                      struct gm_error *err) GM_MUST_USE;
/* Sets *out to whether the tile is too expensive to audit under the limits of this kind of draw. */
enum gm_status gm_audit_tile_too_expensive(const struct gm_program *program,
                                           const struct gm_audit_tile *tile,
                                           enum gm_challenge_draw draw, bool *out,
                                           struct gm_error *err) GM_MUST_USE;

#endif
