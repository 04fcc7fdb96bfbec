#include "verification/proof/audit/audit_ground.h"

#include <inttypes.h>

struct run {
    struct gm_audit_ground *ground;
    const struct gm_cone *cone;
    uint64_t iteration;
    bool read_failed;
};

static enum gm_status opened_read(struct gm_audit_ground *ground,
                                  const struct gm_audit_origin *origin,
                                  const struct gm_region *region, void *out, struct gm_error *err)
{
    const struct gm_audit_need *need =
        gm_audit_need_find(ground->needs, origin->iteration, origin->value);
    if (need == NULL)
        return gm_error_set(err, GM_INTERNAL, "audit: value %" PRIu32 " was not opened",
                            origin->value);
    enum gm_status status = gm_region_unpack(&ground->view->program->values[origin->value], region,
                                             &need->runs, need->data, out, err);
    ground->opened_badly |= status == GM_INVALID;
    return status;
}

static enum gm_status leaf_read(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                                struct gm_error *err)
{
    struct run *run = ctx;
    uint32_t count;
    gm_value value = gm_cone_leaves(run->cone, &count)[leaf].value;
    struct gm_audit_ground *ground = run->ground;
    struct gm_audit_origin origin = gm_audit_origin_of(ground->view, run->iteration, value);
    enum gm_status status =
        origin.is_record ? opened_read(ground, &origin, region, out, err)
                         : gm_audit_input_read(ground->task, ground->view->program, ground->known,
                                               origin.iteration, origin.value, region, out, err);
    run->read_failed |= status != GM_OK;
    return status;
}

static enum gm_status check_cost(const struct gm_cone *cone, struct gm_error *err)
{
    if (gm_cone_bytes(cone) > GM_AUDIT_TILE_MEMORY_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: a tile takes %" PRIu64 " bytes to compute",
                            gm_cone_bytes(cone));
    if (gm_cone_flops(cone) > GM_AUDIT_TILE_FLOPS_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: a tile takes %" PRIu64 " operations to compute",
                            gm_cone_flops(cone));
    return GM_OK;
}

/* An index that points outside its table: no honest run went on from there. */
static enum gm_status ended(struct run *run, enum gm_status status)
{
    run->ground->opened_badly |= status == GM_UNTRUSTED && !run->read_failed;
    return status;
}

enum gm_status gm_audit_run(struct gm_audit_ground *ground, uint64_t iteration,
                            const struct gm_cone *cone, uint8_t chunk[static GM_TILE_BYTES],
                            struct gm_error *err)
{
    struct run run = {.ground = ground, .cone = cone, .iteration = iteration};
    const struct gm_cone_source source = {.ctx = &run, .leaf = leaf_read};
    GM_TRY(check_cost(cone, err));
    return ended(&run, gm_cone_run(cone, &source, chunk, err));
}

enum gm_status gm_audit_run_stage(struct gm_audit_ground *ground, uint64_t iteration,
                                  const struct gm_cone *cone, uint8_t *state, struct gm_error *err)
{
    struct run run = {.ground = ground, .cone = cone, .iteration = iteration};
    const struct gm_cone_source source = {.ctx = &run, .leaf = leaf_read};
    GM_TRY(check_cost(cone, err));
    return ended(&run, gm_cone_stage_run(cone, &source, state, err));
}

enum gm_status gm_audit_run_end(struct gm_audit_ground *ground, uint64_t iteration,
                                const struct gm_cone *cone, const uint8_t *states,
                                uint8_t chunk[static GM_TILE_BYTES], struct gm_error *err)
{
    struct run run = {.ground = ground, .cone = cone, .iteration = iteration};
    const struct gm_cone_source source = {.ctx = &run, .leaf = leaf_read};
    GM_TRY(check_cost(cone, err));
    return ended(&run, gm_cone_end_run(cone, &source, states, chunk, err));
}
