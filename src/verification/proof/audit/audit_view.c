#include "verification/proof/audit/audit_view.h"

#include <assert.h>

#include "foundations/base/mem.h"

bool gm_audit_committed(const struct gm_program *program, uint32_t node, uint32_t output)
{
    return (program->nodes[node].commit >> output & 1) != 0;
}

static void fill(struct gm_audit_view *view)
{
    const struct gm_program *program = view->program;
    for (uint32_t v = 0; v < program->value_count; v++)
        view->producers[v] = GM_AUDIT_NOTHING;
    for (uint32_t i = 0; i < program->input_count; i++)
        view->carries[i] = GM_AUDIT_NOTHING;
    for (uint32_t n = 0; n < program->node_count; n++) {
        for (uint32_t j = 0; j < gm_node_output_count(&program->nodes[n]); j++) {
            view->producers[program->nodes[n].output_first + j] = n;
            view->record_count += gm_audit_committed(program, n, j);
        }
    }
    for (uint32_t c = 0; c < program->carry_count; c++)
        view->carries[program->carries[c].input] = program->carries[c].output;
}

enum gm_status gm_audit_view_init(struct gm_audit_view *view, const struct gm_program *program,
                                  struct gm_error *err)
{
    *view = (struct gm_audit_view){.program = program};
    view->producers = gm_mem_new(program->value_count, sizeof *view->producers);
    view->carries = gm_mem_new(program->input_count, sizeof *view->carries);
    if (view->producers == NULL || view->carries == NULL) {
        gm_audit_view_fini(view);
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    }
    fill(view);
    return GM_OK;
}

void gm_audit_view_fini(struct gm_audit_view *view)
{
    gm_mem_free(view->producers);
    gm_mem_free(view->carries);
    *view = (struct gm_audit_view){0};
}

/* The value that input `input` was in the iteration before; NONE when nothing feeds it. */
static gm_value fed_by(const struct gm_audit_view *view, gm_value input)
{
    uint32_t output = view->carries[input];
    return output == GM_AUDIT_NOTHING ? GM_VALUE_NONE : view->program->outputs[output].value;
}

/* Outputs may be inputs that are passed on, in circles even. After as many steps as there are
   inputs only a circle is left, and its whole turns change nothing. */
static void skip_turns(const struct gm_audit_view *view, gm_value value, uint64_t *iteration)
{
    uint64_t length = 1;
    for (gm_value v = fed_by(view, value); v != value; v = fed_by(view, v))
        length++;
    *iteration %= length;
}

struct gm_audit_origin gm_audit_origin_of(const struct gm_audit_view *view, uint64_t iteration,
                                          gm_value value)
{
    const uint32_t input_count = view->program->input_count;
    for (uint32_t steps = 0; value < input_count && iteration > 0; steps++) {
        gm_value before = fed_by(view, value);
        if (before == GM_VALUE_NONE)
            break;
        value = before;
        iteration--;
        if (steps == input_count && value < input_count)
            skip_turns(view, value, &iteration);
    }
    return (struct gm_audit_origin){
        .is_record = value >= input_count, .iteration = iteration, .value = value};
}
