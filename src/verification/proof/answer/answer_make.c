/* The worker's side: opens the chunks that were asked for, and computes the states of long sums out
   of them. */
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/answer/answer_open.h"
#include "verification/proof/audit/audit_ground.h"
#include "verification/proof/operation.h"

/* A state goes on from the one before it, in its own place. */
static enum gm_status tile_states_make(const struct gm_program *program,
                                       const struct gm_audit_tile *tile,
                                       struct gm_audit_ground *ground, uint8_t *out,
                                       struct gm_error *err)
{
    const struct gm_cone_stages stages = gm_answer_stages(program, tile);
    gm_value value = program->nodes[tile->node].output_first + tile->output;
    for (uint32_t s = 0; s < stages.count; s++, out += stages.state_bytes) {
        struct gm_cone *cone;
        if (s > 0)
            memcpy(out, out - stages.state_bytes, stages.state_bytes);
        GM_TRY(gm_cone_stage_new(program, value, tile->chunk, tile->strip, s, &cone, err));
        enum gm_status status = gm_audit_run_stage(ground, tile->iteration, cone, out, err);
        gm_cone_free(cone);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status states_make(const struct gm_answer_shape *shape,
                                  struct gm_audit_ground *ground, uint8_t *out,
                                  struct gm_error *err)
{
    for (uint32_t i = 0; i < shape->tiles.count; i++) {
        const struct gm_audit_tile *tile = &shape->tiles.tiles[i];
        const struct gm_cone_stages stages = gm_answer_stages(shape->view.program, tile);
        GM_TRY(tile_states_make(shape->view.program, tile, ground, out, err));
        out += (size_t)stages.count * stages.state_bytes;
    }
    return GM_OK;
}

/* Of the tiles of a whole product that its audit will look at. */
static enum gm_status places_make(const struct gm_answer_shape *shape,
                                  const struct gm_audit_case *audit, struct gm_audit_ground *ground,
                                  uint8_t *out, struct gm_error *err)
{
    const struct gm_audit_tiles *tiles = &shape->tiles;
    const struct gm_hash seed =
        gm_audit_seed(audit->challenge->nonce, &audit->challenge->attestation);
    uint64_t chunks[GM_OPERATION_TILES];
    uint64_t place_bytes =
        tiles->whole ? gm_operation_place_bytes(audit->program, tiles->whole_node) : 0;
    if (place_bytes == 0)
        return GM_OK;
    GM_TRY(
        gm_operation_tiles(ground, tiles->whole_iteration, tiles->whole_node, &seed, chunks, err));
    for (uint32_t i = 0; i < GM_OPERATION_TILES; i++, out += place_bytes) {
        const struct gm_audit_tile tile = {
            .iteration = tiles->whole_iteration, .node = tiles->whole_node, .chunk = chunks[i]};
        gm_store_u64(out, chunks[i]);
        GM_TRY(tile_states_make(audit->program, &tile, ground, out + sizeof(uint64_t), err));
    }
    return GM_OK;
}

static enum gm_status answer_make(struct gm_answer_shape *shape, const struct gm_audit_case *audit,
                                  const struct gm_record *records,
                                  const struct gm_audit_values *values,
                                  const struct gm_audit_known *known, struct gm_buf *out,
                                  struct gm_error *err)
{
    struct gm_audit_ground ground = {
        .view = &shape->view, .task = audit->task, .needs = &shape->needs, .known = known};
    const uint64_t roots_bytes = shape->root_count * GM_HASH_SIZE;
    enum gm_status status = gm_answer_open(&shape->needs, values, err);
    uint8_t *states = gm_mem_new(1, shape->states_bytes);
    uint8_t *roots = gm_mem_new(1, roots_bytes);
    if (status == GM_OK && (states == NULL || roots == NULL))
        status = gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory for an answer");
    if (status == GM_OK)
        status = states_make(shape, &ground, states, err);
    if (status == GM_OK)
        status = places_make(shape, audit, &ground, states + gm_answer_places_at(shape), err);
    for (uint64_t i = 0; i < shape->root_count && status == GM_OK; i++)
        memcpy(roots + i * GM_HASH_SIZE, records[i].root.bytes, GM_HASH_SIZE);
    if (status == GM_OK && gm_answer_encode(shape, (struct gm_bytes){states, shape->states_bytes},
                                            (struct gm_bytes){roots, roots_bytes}, out) != GM_OK)
        status = gm_error_set(err, out->status, "audit: no room for an answer");
    gm_mem_free(states);
    gm_mem_free(roots);
    return status;
}

enum gm_status gm_audit_answer_make(const struct gm_audit_case *audit,
                                    const struct gm_record *records, uint64_t record_count,
                                    const struct gm_audit_values *values,
                                    const struct gm_audit_known *known, struct gm_buf *out,
                                    struct gm_error *err)
{
    struct gm_answer_shape shape;
    GM_TRY(gm_answer_shape_init(&shape, audit, err));
    enum gm_status status = GM_OK;
    if (record_count != shape.root_count)
        status = gm_error_set(err, GM_INVALID,
                              "audit: %" PRIu64 " records, the program commits to %" PRIu64,
                              record_count, shape.root_count);
    if (status == GM_OK)
        status = answer_make(&shape, audit, records, values, known, out, err);
    gm_answer_close(&shape.needs);
    gm_answer_shape_fini(&shape);
    return status;
}
