/* Steps of a cone: a rule's answer is looked over, so that no mistake in one reads or writes beyond
   a tensor, and turned into wants. */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>

#include "backends/common/lower/lower.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"

static enum gm_status wrong_rule(const struct gm_part *part, const char *what, struct gm_error *err)
{
    return gm_error_set(err, GM_INTERNAL, "part rule of %s: %s", part->desc->name, what);
}

/* [first, + count) lies within [0, limit). */
static bool within(uint64_t first, uint64_t count, uint64_t limit)
{
    return first <= limit && count <= limit - first && count > 0;
}

static bool fits(const struct gm_region *region, uint64_t rows, uint64_t cols)
{
    return within(region->row_first, region->row_count, rows) &&
           within(region->col_first, region->col_count, cols);
}

static enum gm_status check_operand(const struct gm_cone_step *step, struct gm_part_operand *o,
                                    const struct gm_tensor_desc *values, struct gm_error *err)
{
    const struct gm_part *part = &step->part;
    uint32_t slots = step->node->input_count + part->desc->output_count;
    bool to_input = o->slot < step->node->input_count || gm_part_is_direct(part);
    if (o->slot >= slots || (to_input && o->to >= part->small.input_count))
        return wrong_rule(part, "an operand of no input", err);
    const struct gm_tensor_desc *value = &values[gm_node_slot_value(step->node, o->slot)];
    uint64_t rows = o->view_cols == 0 ? 0 : gm_tensor_count(value) / o->view_cols;
    if (rows * o->view_cols != gm_tensor_count(value) || !fits(&o->region, rows, o->view_cols))
        return wrong_rule(part, "an operand beyond its value", err);
    const struct gm_tensor_desc *small = &part->shapes[gm_cone_target(step, o)];
    if (o->entry.rows > 0) {
        const struct gm_tensor_desc *index = &part->shapes[o->index_slot];
        bool right = part->known[o->slot] && o->view_cols == gm_tensor_cols(value) &&
                     o->index_slot < part->small.input_count && index->dtype == GM_DTYPE_U32 &&
                     within(o->entry.first, o->entry.count, o->entry.rows) &&
                     gm_tensor_count(index) * o->entry.count == gm_tensor_rows(small) &&
                     o->region.col_count == gm_tensor_cols(small) &&
                     o->region.row_count == gm_tensor_rows(value);
        return right ? GM_OK : wrong_rule(part, "a table of another shape", err);
    }
    uint64_t count = gm_tensor_count(small);
    uint64_t cols = o->at_cols == 0 ? gm_tensor_cols(small) : o->at_cols;
    const struct gm_region place = {o->at_row, o->region.row_count, o->at_col, o->region.col_count};
    if (small->dtype != gm_quant_decoded(value).dtype || count % cols != 0 ||
        !fits(&place, count / cols, cols))
        return wrong_rule(part, "an operand beyond its tensor", err);
    return GM_OK;
}

static enum gm_status check_runs(const struct gm_part *part, const struct gm_lowered *lowered,
                                 struct gm_error *err)
{
    for (uint32_t i = 0; i < part->run_count; i++) {
        const struct gm_part_run *run = &part->runs[i];
        if (run->launch >= lowered->launch_count ||
            !within(run->first, run->count, lowered->launches[run->launch].count) ||
            !within(run->row_first, run->row_count, lowered->launches[run->launch].rows))
            return wrong_rule(part, "a run beyond its launch", err);
    }
    return GM_OK;
}

static uint64_t operand_bytes(const struct gm_part *part)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < part->small.input_count; i++)
        bytes = gm_u64_saturating_add(bytes, gm_tensor_size_bytes(&part->shapes[i]));
    return bytes;
}

/* The small call: its outputs' shapes, cost and memory. */
static enum gm_status check_call(struct gm_cone_step *step, uint64_t *bytes, uint64_t *flops,
                                 struct gm_error *err)
{
    struct gm_part *part = &step->part;
    struct gm_node *small = &part->small;
    struct gm_tensor_desc *outputs = &part->shapes[small->input_count];
    struct gm_op_call call = {small->input_count, part->shapes, small->attrs, small->dim_count,
                              small->dims};
    small->output_first = small->input_count;
    *bytes = operand_bytes(part);
    if (gm_part_is_direct(part)) {
        *flops = part->flops;
        return GM_OK;
    }
    GM_TRY(gm_op_infer(part->desc, &call, outputs, err));
    const struct gm_tensor_desc *out = &outputs[part->output];
    if (part->out_cols == 0)
        part->out_cols = gm_tensor_cols(out);
    const struct gm_region place = {part->at_row, part->wanted.row_count, part->at_col,
                                    part->wanted.col_count};
    if (out->dtype != part->outputs[part->output].dtype ||
        !fits(&place, gm_tensor_count(out) / part->out_cols, part->out_cols))
        return wrong_rule(part, "its output has not what is wanted", err);
    for (uint32_t j = 0; j < part->desc->output_count; j++)
        *bytes = gm_u64_saturating_add(*bytes, gm_tensor_size_bytes(&outputs[j]));
    struct gm_lowered lowered;
    gm_lower(small, part->shapes, &lowered);
    *bytes = gm_u64_saturating_add(*bytes, lowered.scratch_bytes);
    *flops = part->flops != 0 ? part->flops : part->desc->flops(&call, outputs);
    return check_runs(part, &lowered, err);
}

static enum gm_status step_new(struct gm_cone_builder *b, struct gm_cone_step **out,
                               struct gm_error *err)
{
    struct gm_cone *cone = b->cone;
    if (cone->step_count == GM_CONE_STEPS_MAX)
        return gm_error_set(err, GM_LIMIT, "cone: over %d operations", GM_CONE_STEPS_MAX);
    if (b->scratch == NULL && cone->step_count == b->step_capacity) {
        uint32_t capacity = b->step_capacity == 0 ? 16 : b->step_capacity * 2;
        void *steps = gm_mem_resize(cone->steps, capacity, sizeof(struct gm_cone_step *));
        if (steps == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "no memory for a cone");
        cone->steps = steps;
        b->step_capacity = capacity;
    }
    *out = b->scratch;
    if (b->scratch == NULL)
        *out = cone->steps[cone->step_count] = gm_mem_new(1, sizeof **out);
    if (*out == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a cone");
    cone->step_count++;
    return gm_effort_spend(b->effort, GM_EFFORT_CALL, err);
}

enum gm_status gm_cone_step_add(struct gm_cone_builder *b, gm_value value,
                                const struct gm_region *region, struct gm_cone_goal goal,
                                struct gm_error *err)
{
    struct gm_cone_step *step = NULL;
    GM_TRY(step_new(b, &step, err));
    step->node = gm_program_writer(b->program, value);
    const uint32_t slots = step->node->input_count + gm_op_find(step->node->op)->output_count;
    for (uint32_t slot = 0; slot < slots; slot++) {
        const gm_value named = gm_node_slot_value(step->node, slot);
        if (b->first[named] == UINT32_MAX)
            b->known[named] = gm_cone_is_leaf(b->program, named);
    }
    struct gm_part *part = &step->part;
    gm_part_ask(b->program, step->node, value - step->node->output_first, region, b->known, part);
    if (goal.extent != GM_PART_ALL) {
        const struct gm_stages stages = gm_stages_of(b->program, value);
        gm_part_ask_stage(part, &stages, goal.extent, goal.stage);
    }
    gm_part_answer(part);
    uint64_t bytes, flops;
    GM_TRY(check_call(step, &bytes, &flops, err));
    for (uint32_t i = 0; i < part->operand_count; i++) {
        struct gm_part_operand *operand = &part->operands[i];
        GM_TRY(check_operand(step, operand, b->program->values, err));
        GM_TRY(
            gm_cone_want_operand(b, operand, gm_node_slot_value(step->node, operand->slot), err));
    }
    b->workspace_bytes = bytes > b->workspace_bytes ? bytes : b->workspace_bytes;
    b->cone->flops = gm_u64_saturating_add(b->cone->flops, flops);
    b->cone->bytes = gm_u64_saturating_add(b->cone->bytes,
                                           gm_cone_region_bytes(b->program, value, &part->wanted));
    return GM_OK;
}
