/* Programs from requesters: whatever is accepted is whole, and keeps its name, and can be planned.
 */
#include "again.h"
#include "foundations/tensors/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

/* Every value is written before it is read, and lies within the arena. */
static void plan_check(const struct gm_plan *plan)
{
    const struct gm_program *program = plan->program;
    for (uint32_t n = 0; n < program->node_count; n++) {
        for (uint32_t i = 0; i < program->nodes[n].input_count; i++)
            assert(program->nodes[n].inputs[i] < program->nodes[n].output_first);
    }
    for (uint32_t j = 0; j < program->output_count; j++)
        assert(program->outputs[j].value < program->value_count);
    for (gm_value v = 0; v < program->value_count; v++) {
        const struct gm_plan_value *at = &plan->values[v];
        assert(at->place == GM_PLACE_INPUT || at->place == GM_PLACE_OUTPUT ||
               at->offset_bytes + gm_tensor_size_bytes(&program->values[v]) <= plan->arena_bytes);
    }
}

/* The least plan, and then one that the search has to find. */
static void plans_try(const struct gm_program *program)
{
    struct gm_plan *least, *plan;
    if (gm_plan_least(program, GM_TRACE_ROOTS, UINT64_MAX, &least, NULL) != GM_OK)
        return;
    plan_check(least);
    const struct gm_plan_limits limits = {gm_plan_device_bytes(least), UINT64_MAX, 0};
    gm_plan_free(least);
    if (gm_plan_nearest(program, GM_TRACE_ROOTS, limits, &plan, NULL) != GM_OK)
        return;
    plan_check(plan);
    assert(gm_plan_device_bytes(plan) <= limits.device_bytes);
    gm_plan_free(plan);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_bytes input = {data, size_bytes};
    struct gm_error err = {0};
    struct gm_program *program = NULL;
    enum gm_status status = gm_program_decode(input, &program, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return 0;
    }
    struct gm_buf out;
    gm_buf_init(&out, size_bytes);
    status = gm_program_encode(program, &out);
    fuzz_same(status, &out, input);
    assert(program->value_count >= program->input_count);
    (void)gm_program_flops(program);
    plans_try(program);
    gm_program_free(program);
    return 0;
}
