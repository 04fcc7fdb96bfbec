#include "verification/proof/answer/answer_cost.h"

#include "foundations/base/mem.h"

/* Adds up the bytes that the challenged tiles read from each input. The broker has neither the
   training state nor the gradients, so the answer must reveal those bytes too. */
static enum gm_status opened_input_bytes_add(const struct gm_answer_shape *shape,
                                             uint64_t *opened_bytes, struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    for (uint32_t i = 0; i < shape->tiles.count; i++) {
        const struct gm_audit_tile *tile = &shape->tiles.tiles[i];
        struct gm_cone *cone;
        uint32_t count;
        GM_TRY(gm_cone_outline_new(program, program->nodes[tile->node].output_first + tile->output,
                                   tile->chunk, tile->strip, GM_CONE_WHOLE, NULL, &cone, err));
        for (const struct gm_cone_leaf *leaf = gm_cone_leaves(cone, &count); count-- > 0; leaf++) {
            if (leaf->value < program->input_count && !leaf->sparse)
                opened_bytes[leaf->value] +=
                    gm_region_count(&leaf->region) *
                    gm_dtype_size_bytes(program->values[leaf->value].dtype);
        }
        gm_cone_free(cone);
    }
    return GM_OK;
}

static enum gm_status shape_cost(const struct gm_answer_shape *shape, struct gm_evidence_cost *cost,
                                 struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    uint64_t *opened_bytes = gm_mem_new(program->input_count, sizeof *opened_bytes);
    if (opened_bytes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = opened_input_bytes_add(shape, opened_bytes, err);
    cost->size_bytes = gm_answer_size(shape) + (uint64_t)program->input_count * GM_HASH_SIZE;
    for (uint32_t i = 0; i < shape->needs.count; i++)
        cost->hashed_bytes += shape->needs.needs[i].layout.data_bytes;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        const uint64_t whole_bytes = gm_tensor_size_bytes(&input->desc);
        if (input->source != GM_SOURCE_TENSOR || input->frozen || opened_bytes[i] == 0)
            continue;
        cost->size_bytes += opened_bytes[i] < whole_bytes ? opened_bytes[i] : whole_bytes;
        cost->hashed_bytes += whole_bytes;
    }
    gm_mem_free(opened_bytes);
    return status;
}

enum gm_status gm_answer_cost(const struct gm_program *program,
                              const struct gm_challenge_token *challenge,
                              struct gm_evidence_cost *out, struct gm_error *err)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {.program = program,
                                        .task = &task,
                                        .attestation = &attestation,
                                        .challenge = challenge,
                                        .bounded = true};
    struct gm_answer_shape shape;
    *out = (struct gm_evidence_cost){0};
    GM_TRY(gm_answer_shape_init(&shape, &audit, err));
    const enum gm_status status = shape_cost(&shape, out, err);
    gm_answer_shape_fini(&shape);
    return status;
}
