#include "verification/proof/part/part.h"

#include <assert.h>
#include <string.h>

#include "foundations/tensors/quant.h"

static gm_part_rule *const RULES[GM_OP_LIMIT] = {
#define GM_OP(number, NAME, name) [number] = gm_part_##name,
#include "foundations/tensors/op.def"
#undef GM_OP
};

void gm_part_ask(const struct gm_program *program, const struct gm_node *node, uint32_t output,
                 const struct gm_region *wanted, const bool *known, struct gm_part *part)
{
    memset(part, 0, sizeof *part);
    part->node = node;
    part->desc = gm_op_find(node->op);
    part->outputs = &program->values[node->output_first];
    part->output = output;
    part->wanted = *wanted;
    part->small = *node;
    part->small.output_first = node->input_count;
    for (uint32_t i = 0; i < node->input_count; i++) {
        part->inputs[i] = &program->values[node->inputs[i]];
        part->shapes[i] = gm_quant_decoded(part->inputs[i]);
        part->small.inputs[i] = i;
        part->known[i] = known[node->inputs[i]];
    }
    for (uint32_t j = 0; j < part->desc->output_count; j++)
        part->known[node->input_count + j] = known[node->output_first + j] && j != output;
}

void gm_part_ask_stage(struct gm_part *part, const struct gm_stages *stages,
                       enum gm_part_extent extent, uint32_t stage)
{
    part->extent = extent;
    part->stages = *stages;
    part->stage = stage;
    part->small.input_count = part->node->input_count + part->desc->output_count;
    for (uint32_t slot = 0; slot < part->small.input_count; slot++)
        gm_part_shape(part, slot, 1, (uint64_t[]){1});
}

void gm_part_answer(struct gm_part *part)
{
    if (part->extent != GM_PART_ALL) {
        part->stages.answer(part);
        return;
    }
    assert(RULES[part->node->op] != NULL);
    RULES[part->node->op](part);
}

struct gm_part_operand *gm_part_operand(struct gm_part *part, uint32_t slot,
                                        struct gm_region region, uint64_t at_row, uint64_t at_col)
{
    assert(part->operand_count < GM_PART_OPERANDS_MAX);
    struct gm_part_operand *operand = &part->operands[part->operand_count++];
    *operand = (struct gm_part_operand){.slot = slot,
                                        .to = slot,
                                        .view_cols = gm_tensor_cols(gm_part_slot_desc(part, slot)),
                                        .region = region,
                                        .at_row = at_row,
                                        .at_col = at_col};
    return operand;
}

void gm_part_shape(struct gm_part *part, uint32_t slot, uint32_t rank, const uint64_t *dims)
{
    part->shapes[slot] =
        gm_tensor_desc_make(gm_quant_decoded(gm_part_slot_desc(part, slot)).dtype, rank, dims);
}

void gm_part_take(struct gm_part *part, uint32_t slot, struct gm_region region)
{
    const uint64_t dims[2] = {region.row_count, region.col_count};
    bool vector = gm_part_slot_desc(part, slot)->rank == 1;
    gm_part_shape(part, slot, vector ? 1 : 2, vector ? dims + 1 : dims);
    gm_part_operand(part, slot, region, 0, 0);
}

void gm_part_take_flat(struct gm_part *part, uint32_t slot, uint64_t first, uint64_t count)
{
    gm_part_shape(part, slot, 1, &count);
    struct gm_part_operand *operand =
        gm_part_operand(part, slot, (struct gm_region){0, 1, first, count}, 0, 0);
    operand->view_cols = gm_tensor_count(gm_part_slot_desc(part, slot));
}

void gm_part_take_whole(struct gm_part *part, uint32_t slot)
{
    gm_part_operand(part, slot, gm_region_whole(gm_part_slot_desc(part, slot)), 0, 0);
}

void gm_part_whole(struct gm_part *part)
{
    for (uint32_t i = 0; i < part->node->input_count; i++)
        gm_part_take_whole(part, i);
    part->at_row = part->wanted.row_first;
    part->at_col = part->wanted.col_first;
}

void gm_part_run(struct gm_part *part, uint32_t launch, uint64_t first, uint64_t count,
                 uint64_t row_first, uint64_t row_count)
{
    assert(part->run_count < GM_PART_RUNS_MAX && count > 0 && row_count > 0);
    part->runs[part->run_count++] =
        (struct gm_part_run){launch, first, count, row_first, row_count};
}
