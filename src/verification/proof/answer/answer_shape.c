/* From a challenge to everything that its answer must hold. */
#include "verification/proof/answer/answer.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "verification/proof/operation.h"

static enum gm_status list_records(struct gm_answer_shape *shape, uint64_t iterations,
                                   struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    if (!gm_u64_mul(shape->view.record_count, iterations, &shape->root_count) ||
        shape->root_count > GM_AUDIT_ANSWER_MAX / GM_HASH_SIZE)
        return gm_error_set(err, GM_LIMIT,
                            "audit: %" PRIu32 " records in %" PRIu64 " iterations are too many",
                            shape->view.record_count, iterations);
    shape->records = gm_mem_new(shape->view.record_count, sizeof *shape->records);
    if (shape->records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    for (gm_value v = program->input_count; v < program->value_count; v++) {
        uint32_t node = shape->view.producers[v];
        if (gm_audit_committed(program, node, v - program->nodes[node].output_first))
            shape->records[shape->record_count++] = v;
    }
    return GM_OK;
}

/* Where a diverged result says that it went wrong, if there is such a place. */
static void find_place(struct gm_answer_shape *shape, const struct gm_audit_case *audit)
{
    const struct gm_work *work = &audit->attestation->work;
    const struct gm_program *program = shape->view.program;
    if (work->status != GM_WORK_DIVERGED || !work->has_place ||
        work->bad_iteration >= audit->task->iterations || work->bad_op >= program->node_count)
        return;
    const struct gm_node *node = &program->nodes[work->bad_op];
    if (work->bad_output >= gm_op_find(node->op)->output_count ||
        !gm_audit_committed(program, (uint32_t)work->bad_op, (uint32_t)work->bad_output))
        return;
    gm_value value = node->output_first + (uint32_t)work->bad_output;
    if (work->bad_tile >= gm_tensor_layout_of(&program->values[value]).tile_count)
        return;
    shape->has_place = true;
    shape->place = (struct gm_audit_tile){.iteration = work->bad_iteration,
                                          .node = (uint32_t)work->bad_op,
                                          .output = (uint32_t)work->bad_output,
                                          .chunk = work->bad_tile};
}

static enum gm_status list_needs(struct gm_answer_shape *shape, struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    shape->needs.effort = &shape->effort;
    for (uint32_t i = 0; i < shape->tiles.count; i++)
        GM_TRY(gm_audit_needs_add_tile(&shape->needs, &shape->view, &shape->tiles.tiles[i], err));
    if (shape->has_place) {
        gm_value value = program->nodes[shape->place.node].output_first + shape->place.output;
        GM_TRY(gm_audit_needs_add(&shape->needs, &shape->view, shape->place.iteration, value,
                                  shape->place.chunk, 1, err));
    }
    if (shape->tiles.whole)
        GM_TRY(gm_operation_needs(&shape->needs, &shape->view, shape->tiles.whole_iteration,
                                  shape->tiles.whole_node, err));
    if (gm_answer_size(shape) > GM_AUDIT_ANSWER_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: an answer of more than %d MiB",
                            GM_AUDIT_ANSWER_MAX >> 20);
    return GM_OK;
}

enum gm_status gm_answer_shape_begin(struct gm_answer_shape *shape,
                                     const struct gm_audit_case *audit, struct gm_error *err)
{
    *shape = (struct gm_answer_shape){0};
    enum gm_status status = gm_audit_view_init(&shape->view, audit->program, err);
    if (status == GM_OK)
        status = list_records(shape, audit->task->iterations, err);
    if (status != GM_OK) {
        gm_answer_shape_fini(shape);
        return status;
    }
    find_place(shape, audit);
    return GM_OK;
}

enum gm_status gm_answer_shape_draw(struct gm_answer_shape *shape,
                                    const struct gm_audit_case *audit, struct gm_error *err)
{
    const struct gm_challenge_token *challenge = audit->challenge;
    struct gm_hash seed = gm_audit_seed(challenge->nonce, &challenge->attestation);
    const struct gm_audit_tile named = {.iteration = audit->task->iterations - 1,
                                        .node = challenge->node,
                                        .output = challenge->output,
                                        .chunk = challenge->chunk};
    shape->effort =
        gm_audit_effort(audit->bounded || gm_challenge_draw_is_bounded(challenge->draw));
    GM_TRY(challenge->kind == GM_CHALLENGE_CHUNK
               ? gm_audit_strips(audit->program, &named, &shape->effort, &shape->tiles, err)
               : gm_audit_draw_within(audit->program, audit->task->iterations, &seed, challenge,
                                      &shape->effort, &shape->tiles, err));
    shape->states_bytes = gm_answer_places_at(shape);
    if (shape->tiles.whole)
        shape->states_bytes +=
            GM_OPERATION_TILES * gm_operation_place_bytes(audit->program, shape->tiles.whole_node);
    return GM_OK;
}

enum gm_status gm_answer_shape_init(struct gm_answer_shape *shape,
                                    const struct gm_audit_case *audit, struct gm_error *err)
{
    GM_TRY(gm_answer_shape_begin(shape, audit, err));
    enum gm_status status = gm_answer_shape_draw(shape, audit, err);
    if (status == GM_OK)
        status = list_needs(shape, err);
    if (status != GM_OK)
        gm_answer_shape_fini(shape);
    return status;
}

void gm_answer_shape_fini(struct gm_answer_shape *shape)
{
    gm_audit_needs_fini(&shape->needs);
    gm_audit_tiles_fini(&shape->tiles);
    gm_mem_free(shape->records);
    gm_audit_view_fini(&shape->view);
    *shape = (struct gm_answer_shape){0};
}

enum gm_status gm_audit_answer_size(const struct gm_audit_case *audit, uint64_t *size_bytes,
                                    struct gm_error *err)
{
    struct gm_answer_shape shape;
    GM_TRY(gm_answer_shape_init(&shape, audit, err));
    *size_bytes = gm_answer_size(&shape);
    gm_answer_shape_fini(&shape);
    return GM_OK;
}

enum gm_status gm_audit_opened_size(const struct gm_audit_case *audit, uint64_t *size_bytes,
                                    struct gm_error *err)
{
    struct gm_answer_shape shape;
    GM_TRY(gm_answer_shape_begin(&shape, audit, err));
    shape.needs.with_inputs = true;
    enum gm_status status = gm_answer_shape_draw(&shape, audit, err);
    if (status == GM_OK)
        status = list_needs(&shape, err);
    *size_bytes = gm_answer_size(&shape);
    gm_answer_shape_fini(&shape);
    return status;
}
