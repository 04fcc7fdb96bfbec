#include "values.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"
#include "foundations/trust/merkle/tile.h"

enum gm_status values_show(struct gm_program *program, struct gm_error *err)
{
    uint32_t count = program->output_count + program->value_count;
    struct gm_output *outputs = gm_mem_new(count, sizeof *outputs);
    if (outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program's outputs");
    memcpy(outputs, program->outputs, program->output_count * sizeof *outputs);
    for (uint32_t v = 0; v < program->value_count; v++)
        outputs[program->output_count + v].value = v;
    gm_mem_free(program->outputs);
    program->outputs = outputs;
    program->output_count = count;
    return GM_OK;
}

const struct gm_tensor *values_of(const struct gm_program *program, const struct gm_tensor *outputs)
{
    return outputs + program->output_count - program->value_count;
}

bool value_is_committed(const struct gm_program *program, gm_value value)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        uint32_t output = value - node->output_first;
        if (value >= node->output_first && output < gm_op_find(node->op)->output_count)
            return node->commit >> output & 1;
    }
    return false;
}

static enum gm_status layout_of(const struct gm_tensor_desc *desc, struct gm_tile_layout *layout,
                                struct gm_error *err)
{
    return gm_tensor_layout(desc, layout, err);
}

uint64_t value_chunks(const struct gm_program *program, gm_value value)
{
    struct gm_tile_layout layout;
    return layout_of(&program->values[value], &layout, NULL) == GM_OK ? layout.tile_count : 0;
}

struct source {
    const struct gm_cone_leaf *leaves;
    const struct gm_tensor *values;
    uint64_t *bytes;
};

static enum gm_status give_leaf(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                                struct gm_error *err)
{
    (void)err;
    const struct source *source = ctx;
    const struct gm_tensor *tensor = &source->values[source->leaves[leaf].value];
    size_t element = gm_dtype_size_bytes(tensor->desc.dtype);
    uint64_t row_bytes = region->col_count * element;
    uint64_t cols = gm_tensor_cols(&tensor->desc);
    for (uint64_t row = 0; row < region->row_count; row++) {
        uint64_t at = (region->row_first + row) * cols + region->col_first;
        void *to = (uint8_t *)out + row * row_bytes;
        if (gm_dtype_is_quant(tensor->desc.dtype))
            gm_quant_decode(tensor->desc.dtype, tensor->data, at, region->col_count, to);
        else
            memcpy(to, (const uint8_t *)tensor->data + at * element, (size_t)row_bytes);
    }
    *source->bytes += region->row_count * row_bytes;
    return GM_OK;
}

static void tell_wrong(const struct gm_program *program, gm_value value, uint64_t chunk,
                       const uint8_t *got, const uint8_t *want)
{
    char text[GM_TENSOR_TEXT_CHARS];
    const char *name = "input";
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].output_first <= value)
            name = gm_op_find(program->nodes[n].op)->name;
    }
    uint32_t at = 0;
    while (at < GM_TILE_BYTES - 1 && got[at] == want[at])
        at++;
    (void)fprintf(stderr,
                  "wrong: value %" PRIu32 " of %s, %s, chunk %" PRIu64 ", byte %" PRIu32 "\n",
                  value, name, gm_tensor_desc_text(text, &program->values[value]), chunk, at);
}

/* Compares `words` of the chunk with what the cone gives; where `states` are given, at their end.
 */
static enum gm_status audit_words(const struct gm_program *program, const struct gm_tensor *values,
                                  const struct gm_cone *cone, gm_value value, uint64_t chunk,
                                  struct gm_cone_words words, const uint8_t *states,
                                  struct audit_cost *cost, struct gm_error *err)
{
    struct gm_tile_layout layout;
    uint32_t count;
    uint8_t want[GM_TILE_BYTES];
    uint8_t got[GM_TILE_BYTES];
    struct source source = {gm_cone_leaves(cone, &count), values, &cost->leaf_bytes};
    const struct gm_cone_source calls = {.ctx = &source, .leaf = give_leaf};
    memset(got, 0x5a, sizeof got);
    GM_TRY(layout_of(&program->values[value], &layout, err));
    gm_tile_pack(&layout, values[value].data, chunk * GM_TILE_BYTES, want, sizeof want);
    GM_TRY(states == NULL ? gm_cone_run(cone, &calls, got, err)
                          : gm_cone_end_run(cone, &calls, states, got, err));
    cost->tiles++;
    cost->flops += gm_cone_flops(cone);
    if (memcmp(want + 4 * words.first, got + 4 * words.first, 4 * words.count) != 0) {
        cost->wrong++;
        tell_wrong(program, value, chunk, got, want);
    }
    return GM_OK;
}

/* Both take the cone. */
static enum gm_status stage_run(struct gm_cone *cone, const struct gm_tensor *values,
                                uint8_t *state, struct audit_cost *cost, struct gm_error *err)
{
    uint32_t count;
    struct source source = {gm_cone_leaves(cone, &count), values, &cost->leaf_bytes};
    const struct gm_cone_source calls = {.ctx = &source, .leaf = give_leaf};
    enum gm_status status = gm_cone_stage_run(cone, &calls, state, err);
    gm_cone_free(cone);
    return status;
}

static enum gm_status end_compare(const struct gm_program *program, const struct gm_tensor *values,
                                  struct gm_cone *cone, gm_value value, uint64_t chunk,
                                  uint32_t strip, const uint8_t *states, struct audit_cost *cost,
                                  struct gm_error *err)
{
    enum gm_status status =
        audit_words(program, values, cone, value, chunk,
                    gm_cone_strip_words(program, value, chunk, strip), states, cost, err);
    gm_cone_free(cone);
    return status;
}

/* A long sum, stage by stage, from nothing but what each of them asks for: it ends in the same. */
static enum gm_status audit_stages(const struct gm_program *program, const struct gm_tensor *values,
                                   gm_value value, uint64_t chunk, uint32_t strip,
                                   struct audit_cost *cost, struct gm_error *err)
{
    const struct gm_cone_stages stages = gm_cone_stages(program, value, chunk, strip);
    if (stages.count == 0)
        return GM_OK;
    uint8_t *states = gm_mem_new(stages.count, stages.state_bytes), *state = states;
    struct gm_cone *cone = NULL;
    enum gm_status status = states == NULL ? GM_NO_MEMORY : GM_OK;
    for (uint32_t s = 0; s < stages.count && status == GM_OK; s++, state += stages.state_bytes) {
        if (s > 0)
            memcpy(state, state - stages.state_bytes, stages.state_bytes);
        status = gm_cone_stage_new(program, value, chunk, strip, s, &cone, err);
        if (status == GM_OK)
            status = stage_run(cone, values, state, cost, err);
    }
    if (status == GM_OK)
        status = gm_cone_end_new(program, value, chunk, strip, &cone, err);
    if (status == GM_OK)
        status = end_compare(program, values, cone, value, chunk, strip, states, cost, err);
    gm_mem_free(states);
    return status;
}

enum gm_status audit_strip(const struct gm_program *program, const struct gm_tensor *values,
                           gm_value value, uint64_t chunk, uint32_t strip, struct audit_cost *cost,
                           struct gm_error *err)
{
    struct gm_cone *cone = NULL;
    GM_TRY(gm_cone_strip_new(program, value, chunk, strip, &cone, err));
    enum gm_status status =
        audit_words(program, values, cone, value, chunk,
                    gm_cone_strip_words(program, value, chunk, strip), NULL, cost, err);
    gm_cone_free(cone);
    return status == GM_OK ? audit_stages(program, values, value, chunk, strip, cost, err) : status;
}

/* One element, another with every chunk. */
static enum gm_status audit_element(const struct gm_program *program,
                                    const struct gm_tensor *values, gm_value value, uint64_t chunk,
                                    struct audit_cost *cost, struct gm_error *err)
{
    uint32_t strip = GM_CONE_ELEMENTS + (uint32_t)(cost->tiles % (GM_TILE_BYTES / 4));
    return gm_cone_strip_exists(program, value, chunk, strip)
               ? audit_strip(program, values, value, chunk, strip, cost, err)
               : GM_OK;
}

/* The first and the last strip, and one between, another with every chunk. */
static enum gm_status audit_strips(const struct gm_program *program, const struct gm_tensor *values,
                                   gm_value value, uint64_t chunk, struct audit_cost *cost,
                                   struct gm_error *err)
{
    uint32_t strips = gm_cone_strips(program, value, chunk);
    GM_TRY(audit_strip(program, values, value, chunk, 0, cost, err));
    GM_TRY(audit_strip(program, values, value, chunk, strips - 1, cost, err));
    uint32_t between = (uint32_t)(cost->tiles % strips);
    return audit_strip(program, values, value, chunk, between, cost, err);
}

enum gm_status audit_chunk(const struct gm_program *program, const struct gm_tensor *values,
                           gm_value value, uint64_t chunk, struct audit_cost *cost,
                           struct gm_error *err)
{
    struct gm_cone *cone = NULL;
    GM_TRY(gm_cone_new(program, value, chunk, &cone, err));
    const struct gm_cone_words all = {0, GM_TILE_BYTES / 4};
    enum gm_status status = audit_words(program, values, cone, value, chunk, all, NULL, cost, err);
    gm_cone_free(cone);
    if (status == GM_OK)
        status = audit_element(program, values, value, chunk, cost, err);
    if (status != GM_OK)
        return status;
    if (gm_cone_strips(program, value, chunk) > 1)
        return audit_strips(program, values, value, chunk, cost, err);
    return audit_stages(program, values, value, chunk, 0, cost, err);
}
