/* Splits the chunk that an audit challenge names into strips, which are small enough to be
   recomputed one at a time. */
#include "foundations/base/mem.h"
#include "verification/proof/audit/audit_limit.h"
#include "verification/proof/audit/audit_view.h"
#include "verification/proof/cone/cone.h"

static bool chunk_exists(const struct gm_program *program, const struct gm_audit_tile *chunk)
{
    if (chunk->node >= program->node_count)
        return false;
    const struct gm_node *node = &program->nodes[chunk->node];
    return chunk->output < gm_op_find(node->op)->output_count &&
           gm_audit_committed(program, chunk->node, chunk->output) &&
           chunk->chunk <
               gm_tensor_layout_of(&program->values[node->output_first + chunk->output]).tile_count;
}

static enum gm_status chunk_cost_check(const struct gm_program *program, gm_value value,
                                       const struct gm_audit_tiles *tiles, struct gm_effort *effort,
                                       struct gm_error *err)
{
    /* The per-tile limit on planning steps is off, because only one of the two workers in a dispute
       may support it. */
    const struct gm_audit_limits limits = {.large_sums = true};
    uint64_t flops = 0;
    for (uint32_t i = 0; i < tiles->count; i++) {
        const struct gm_audit_tile *tile = &tiles->tiles[i];
        struct gm_cone *cone;
        enum gm_audit_tile_class found;
        GM_TRY(gm_audit_tile_classify(program, tile, limits, effort, &found, err));
        GM_TRY(gm_cone_outline_new(program, value, tile->chunk, tile->strip, GM_CONE_WHOLE, effort,
                                   &cone, err));
        const bool expensive =
            found == GM_AUDIT_TILE_TOO_EXPENSIVE || !gm_u64_add(flops, gm_cone_flops(cone), &flops);
        gm_cone_free(cone);
        if (expensive || flops > GM_AUDIT_CHUNK_FLOPS_MAX)
            return gm_error_set(err, GM_LIMIT, "audit: the chunk is too expensive to check");
    }
    return GM_OK;
}

enum gm_status gm_audit_strips(const struct gm_program *program, const struct gm_audit_tile *chunk,
                               struct gm_effort *effort, struct gm_audit_tiles *out,
                               struct gm_error *err)
{
    *out = (struct gm_audit_tiles){0};
    if (!chunk_exists(program, chunk))
        return gm_error_set(err, GM_INVALID, "audit: the trace has no such chunk");
    const gm_value value = program->nodes[chunk->node].output_first + chunk->output;
    const uint32_t count = gm_cone_strips(program, value, chunk->chunk);
    out->tiles = gm_mem_new(count, sizeof *out->tiles);
    if (out->tiles == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    for (; out->count < count; out->count++) {
        out->tiles[out->count] = *chunk;
        out->tiles[out->count].strip = out->count;
    }
    const enum gm_status status = chunk_cost_check(program, value, out, effort, err);
    if (status != GM_OK)
        gm_audit_tiles_fini(out);
    return status;
}
