#include "proof/audit/audit_limit.h"

#include "proof/cone/cone.h"

struct question {
    const struct gm_program *program;
    const struct gm_audit_tile *tile;
    gm_value value;
    struct gm_audit_limits limits;
    struct gm_effort *effort;
};

struct cost {
    bool exists; /* the cone has kept to its own limits, and to its steps */
    bool fits;   /* the limits of a tile */
    uint64_t leaf_bytes, flops;
};

/* A bounded draw gives the cone at most `steps`. */
static enum gm_status cost_find(const struct question *q, uint32_t part, uint64_t steps,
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

/* A long sum is checked stage by stage, and a fraud proof holds one stage, or the end with all
   states. So of a `large` one only these parts must keep to a tile's limits. All stages are opened:
   the worker writes its states when it knows the draw, and would put its lie into one that is not.
   The parts get equal shares of the steps, so the first mostly shows that these will not last. */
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
        GM_TRY(cost_find(q, (uint32_t)part, GM_AUDIT_STAGES_STEPS_MAX / count, &cost, err));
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
    GM_TRY(cost_find(&q, GM_CONE_WHOLE, GM_AUDIT_TILE_STEPS_MAX, &whole, err));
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
