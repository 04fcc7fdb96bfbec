#include "verification/proof/audit/audit_limit.h"

#include "verification/proof/cone/cone.h"

struct question {
    const struct gm_program *program;
    const struct gm_audit_tile *tile;
    gm_value value;
    struct gm_audit_limits limits;
    struct gm_effort *effort;
};

struct cost {
    /* The cone (all that the tile is computed from) could be built within its limits on size and
       planning steps. */
    bool exists;
    bool fits; /* The cone keeps to a tile's limits on bytes, memory and flops. */
    uint64_t leaf_bytes, flops;
};

/* Finds the cost of recomputing the tile, or one `part` of it. If q->limits.bounded is set, the
   planning is limited to `steps` steps. */
static enum gm_status tile_cost_find(const struct question *q, uint32_t part, uint64_t steps,
                                     struct cost *out, struct gm_error *err)
{
    const uint64_t left = q->effort != NULL ? q->effort->limit - q->effort->spent : UINT64_MAX;
    struct gm_effort own = {.limit = q->limits.bounded ? gm_u64_min(steps, left) : left};
    struct gm_cone *cone = NULL;
    const enum gm_status status = gm_cone_outline_new(q->program, q->value, q->tile->chunk,
                                                      q->tile->strip, part, &own, &cone, err);
    *out = (struct cost){.exists = status == GM_OK};
    if (out->exists) {
        out->leaf_bytes = gm_cone_leaf_bytes(cone);
        out->flops = gm_cone_flops(cone);
        out->fits = out->leaf_bytes <= GM_AUDIT_TILE_OPEN_MAX &&
                    gm_cone_bytes(cone) <= GM_AUDIT_TILE_MEMORY_MAX &&
                    out->flops <= GM_AUDIT_TILE_FLOPS_MAX;
    }
    gm_cone_free(cone);
    return status == GM_OK || status == GM_LIMIT ? gm_effort_spend(q->effort, own.spent, err)
                                                 : status;
}

/* Sets *out to whether each stage of a long sum is cheap enough to audit. A fraud proof holds just
   one stage, or the end with all partial sums, so only these parts of a `large` sum must keep to a
   tile's limits. All stages are checked, because the worker writes its partial sums after it sees
   the challenge, and would hide a lie in an unchecked stage. Each part gets an equal share of the
   planning steps, so a sum that needs too many usually fails at its first part. */
static enum gm_status sum_stages_fit(const struct question *q, bool large, bool *out,
                                     struct gm_error *err)
{
    const struct gm_cone_stages stages =
        gm_cone_stages(q->program, q->value, q->tile->chunk, q->tile->strip);
    const uint64_t count = stages.count > 0 ? (uint64_t)stages.count + 1 : 0;
    uint64_t flops = 0;
    *out = !large ||
           (count > 0 && (uint64_t)stages.count * stages.state_bytes <= GM_AUDIT_TILE_OPEN_MAX);
    for (uint64_t part = 0; part < count && *out; part++) {
        struct cost cost;
        GM_TRY(tile_cost_find(q, (uint32_t)part, GM_AUDIT_STAGES_STEPS_MAX / count, &cost, err));
        flops += cost.flops;
        *out = large ? cost.fits && flops <= GM_AUDIT_SUM_FLOPS_MAX : cost.exists;
    }
    return GM_OK;
}

enum gm_status gm_audit_tile_classify(const struct gm_program *program,
                                      const struct gm_audit_tile *tile,
                                      struct gm_audit_limits limits, struct gm_effort *effort,
                                      enum gm_audit_tile_class *out, struct gm_error *err)
{
    const struct question q = {
        program, tile, program->nodes[tile->node].output_first + tile->output, limits, effort};
    struct cost whole;
    GM_TRY(tile_cost_find(&q, GM_CONE_WHOLE, GM_AUDIT_TILE_STEPS_MAX, &whole, err));
    const bool large = whole.exists && !whole.fits && limits.large_sums &&
                       whole.leaf_bytes <= GM_AUDIT_SUM_OPEN_MAX;
    bool allowed = whole.fits;
    if (large || (whole.fits && limits.bounded))
        GM_TRY(sum_stages_fit(&q, large, &allowed, err));
    *out = !allowed ? GM_AUDIT_TILE_TOO_EXPENSIVE
           : large  ? GM_AUDIT_TILE_LARGE_SUM
                    : GM_AUDIT_TILE_PLAIN;
    return GM_OK;
}

enum gm_status gm_audit_tile_too_expensive(const struct gm_program *program,
                                           const struct gm_audit_tile *tile,
                                           enum gm_challenge_draw draw, bool *out,
                                           struct gm_error *err)
{
    enum gm_audit_tile_class found;
    GM_TRY(gm_audit_tile_classify(program, tile, gm_audit_limits_of(draw), NULL, &found, err));
    *out = found == GM_AUDIT_TILE_TOO_EXPENSIVE;
    return GM_OK;
}
