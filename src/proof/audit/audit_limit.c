#include "proof/audit/audit_limit.h"

#include "proof/cone/cone.h"

static bool fits(const struct gm_cone *cone)
{
    return gm_cone_leaf_bytes(cone) <= GM_AUDIT_TILE_OPEN_MAX &&
           gm_cone_bytes(cone) <= GM_AUDIT_TILE_MEMORY_MAX &&
           gm_cone_flops(cone) <= GM_AUDIT_TILE_FLOPS_MAX;
}

/* A long sum is checked stage by stage, and a fraud proof holds one stage, or the end with all
   states. So only these parts must keep to a tile's limits. All stages are opened: the worker
   writes its states when it knows the draw, and would put its lie into one that is not. */
static enum gm_status parts_fit(const struct gm_program *program, gm_value value,
                                const struct gm_audit_tile *tile, bool *out, struct gm_error *err)
{
    const struct gm_cone_stages stages = gm_cone_stages(program, value, tile->chunk, tile->strip);
    uint64_t flops = 0;
    *out =
        stages.count > 0 && (uint64_t)stages.count * stages.state_bytes <= GM_AUDIT_TILE_OPEN_MAX;
    for (uint32_t s = 0; s <= stages.count && *out; s++) {
        struct gm_cone *cone;
        GM_TRY(s < stages.count
                   ? gm_cone_stage_new(program, value, tile->chunk, tile->strip, s, &cone, err)
                   : gm_cone_end_new(program, value, tile->chunk, tile->strip, &cone, err));
        flops += gm_cone_flops(cone);
        *out = fits(cone) && flops <= GM_AUDIT_SUM_FLOPS_MAX;
        gm_cone_free(cone);
    }
    return GM_OK;
}

enum gm_status gm_audit_tile_too_expensive(const struct gm_program *program,
                                           const struct gm_audit_tile *tile,
                                           enum gm_challenge_draw draw, bool *out,
                                           struct gm_error *err)
{
    const gm_value value = program->nodes[tile->node].output_first + tile->output;
    struct gm_cone *cone = NULL;
    enum gm_status status = gm_cone_strip_new(program, value, tile->chunk, tile->strip, &cone, err);
    bool allowed = status == GM_OK && fits(cone);
    if (status == GM_OK && !allowed && draw >= GM_CHALLENGE_BY_OUTPUTS &&
        gm_cone_leaf_bytes(cone) <= GM_AUDIT_SUM_OPEN_MAX)
        status = parts_fit(program, value, tile, &allowed, err);
    gm_cone_free(cone);
    *out = status != GM_OK || !allowed;
    return status == GM_LIMIT ? GM_OK : status;
}
