#include "verification/proof/fraud/fraud_piece.h"

#include <inttypes.h>

#include "verification/proof/fraud/fraud_file.h"
#include "verification/proof/operation.h"

enum gm_status gm_fraud_piece_valid(const struct gm_fraud_piece *piece,
                                    const struct gm_program *program, uint64_t iterations,
                                    struct gm_error *err)
{
    const struct gm_audit_tile *tile = &piece->tile;
    if (!gm_fraud_has_tile(piece->kind))
        return GM_OK;
    bool exists = tile->iteration < iterations && tile->node < program->node_count &&
                  tile->output < gm_op_find(program->nodes[tile->node].op)->output_count &&
                  gm_audit_committed(program, tile->node, tile->output);
    if (!exists ||
        tile->chunk >=
            gm_tensor_layout_of(&program->values[gm_audit_tile_value(program, tile)]).tile_count ||
        (tile->strip != 0 && !gm_cone_strip_exists(program, gm_audit_tile_value(program, tile),
                                                   tile->chunk, tile->strip)))
        return gm_error_set(err, GM_INVALID, "fraud proof: the trace has no such tile");
    uint32_t stages = gm_answer_stages(program, tile).count;
    if (gm_fraud_has_stated(piece->kind) && piece->stage >= stages)
        return gm_error_set(err, GM_INVALID,
                            "fraud proof: stage %" PRIu32 " of a value with %" PRIu32, piece->stage,
                            stages);
    return GM_OK;
}

enum gm_status gm_fraud_piece_cone(const struct gm_fraud_piece *piece,
                                   const struct gm_program *program, struct gm_cone **out,
                                   struct gm_error *err)
{
    gm_value value = gm_audit_tile_value(program, &piece->tile);
    uint64_t chunk = piece->tile.chunk;
    *out = NULL;
    switch (piece->kind) {
    case GM_FRAUD_TILE:
        return gm_cone_strip_new(program, value, chunk, piece->tile.strip, out, err);
    case GM_FRAUD_STAGE:
        return gm_cone_stage_new(program, value, chunk, piece->tile.strip, piece->stage, out, err);
    case GM_FRAUD_SUM:
        return gm_cone_end_new(program, value, chunk, piece->tile.strip, out, err);
    default:
        return GM_OK;
    }
}

enum gm_status gm_fraud_piece_needs(const struct gm_fraud_piece *piece,
                                    const struct gm_audit_view *view, struct gm_audit_needs *needs,
                                    struct gm_error *err)
{
    const struct gm_audit_tile *tile = &piece->tile;
    struct gm_cone *cone;
    if (!gm_fraud_has_tile(piece->kind))
        return GM_OK;
    if (piece->kind != GM_FRAUD_STAGE)
        GM_TRY(gm_audit_needs_add(needs, view, tile->iteration,
                                  gm_audit_tile_value(view->program, tile), tile->chunk, 1, err));
    GM_TRY(gm_fraud_piece_cone(piece, view->program, &cone, err));
    if (cone == NULL)
        return GM_OK;
    enum gm_status status = gm_audit_needs_add_cone(needs, view, tile->iteration, cone, err);
    gm_cone_free(cone);
    return status;
}

/* States that stand before those that a proof of this kind needs. */
static uint32_t states_skipped(const struct gm_fraud_piece *piece)
{
    return piece->kind == GM_FRAUD_STAGE && piece->stage > 0 ? piece->stage - 1 : 0;
}

/* All up to those that it needs. */
static uint32_t states_end(const struct gm_fraud_piece *piece, const struct gm_cone_stages *stages)
{
    return piece->kind == GM_FRAUD_STAGE ? piece->stage + 1 : stages->count;
}

/* A whole product's tile has a place among those that the worker states. */
static enum gm_status point_stated(const struct gm_fraud_piece *piece,
                                   const struct gm_answer_shape *shape,
                                   const struct gm_cone_stages *stages, uint64_t *at,
                                   uint64_t *size_bytes, struct gm_error *err)
{
    const struct gm_audit_tiles *tiles = &shape->tiles;
    uint64_t place_bytes = gm_operation_place_bytes(shape->view.program, piece->tile.node);
    if (!tiles->whole || tiles->whole_node != piece->tile.node || place_bytes == 0 ||
        tiles->whole_iteration != piece->tile.iteration || piece->tile.output != 0 ||
        piece->point > GM_OPERATION_TILES)
        return gm_error_set(err, GM_INVALID,
                            "fraud proof: the challenge does not ask for this matmul");
    *at = gm_answer_states_at(shape, tiles->count) + (piece->point - 1) * place_bytes;
    *size_bytes = sizeof(uint64_t) + (uint64_t)states_end(piece, stages) * stages->state_bytes;
    return GM_OK;
}

enum gm_status gm_fraud_piece_stated(const struct gm_fraud_piece *piece,
                                     const struct gm_answer_shape *shape, uint64_t *at,
                                     uint64_t *size_bytes, struct gm_error *err)
{
    const struct gm_cone_stages stages = gm_answer_stages(shape->view.program, &piece->tile);
    uint32_t index = 0;
    if (piece->point > 0)
        return point_stated(piece, shape, &stages, at, size_bytes, err);
    while (index < shape->tiles.count &&
           gm_audit_tiles_order(&shape->tiles.tiles[index], &piece->tile) != 0)
        index++;
    if (index == shape->tiles.count)
        return gm_error_set(err, GM_INVALID,
                            "fraud proof: the challenge does not ask for this tile");
    uint32_t first = states_skipped(piece);
    *at = gm_answer_states_at(shape, index) + (uint64_t)first * stages.state_bytes;
    *size_bytes = (uint64_t)(states_end(piece, &stages) - first) * stages.state_bytes;
    return GM_OK;
}

static enum gm_status check_stated(const struct gm_fraud_piece *piece,
                                   struct gm_audit_ground *ground, const uint8_t *stated,
                                   struct gm_audit_finding *finding, struct gm_error *err)
{
    const uint32_t state_bytes = gm_answer_stages(ground->view->program, &piece->tile).state_bytes;
    if (piece->point > 0) {
        if (gm_load_u64(stated) != piece->tile.chunk)
            return gm_error_set(err, GM_INVALID, "fraud proof: the states are another tile's");
        stated += sizeof(uint64_t) + (size_t)states_skipped(piece) * state_bytes;
    }
    if (piece->kind == GM_FRAUD_SUM)
        return gm_audit_sum_check(ground, &piece->tile, stated, finding, err);
    if (piece->stage == 0)
        return gm_audit_stage_check(ground, &piece->tile, 0, NULL, stated, finding, err);
    return gm_audit_stage_check(ground, &piece->tile, piece->stage, stated, stated + state_bytes,
                                finding, err);
}

enum gm_status gm_fraud_piece_check(const struct gm_fraud_piece *piece,
                                    struct gm_audit_ground *ground, const uint8_t *stated,
                                    struct gm_audit_finding *finding, struct gm_error *err)
{
    switch (piece->kind) {
    case GM_FRAUD_TILE:
        return gm_audit_tile_check(ground, &piece->tile, finding, err);
    case GM_FRAUD_STAGE:
    case GM_FRAUD_SUM:
        return check_stated(piece, ground, stated, finding, err);
    case GM_FRAUD_PLACE:
        gm_audit_place_check(ground, &piece->tile, finding);
        return GM_OK;
    default:
        return gm_error_set(err, GM_INTERNAL, "fraud proof: no piece of this kind");
    }
}
