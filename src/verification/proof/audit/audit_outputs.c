/* Outputs root out of the trace: both are signed, and must agree. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_piece.h"

/* An input that is a slice or a number, handed through as an output: its root is made. */
static enum gm_status made_root(const struct gm_audit_view *view, const struct gm_task *task,
                                const struct gm_audit_known *known,
                                const struct gm_audit_origin *origin, struct gm_hash *out,
                                struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &view->program->inputs[origin->value].desc;
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    struct gm_region whole = gm_region_whole(desc);
    if (layout.data_bytes > GM_AUDIT_TILE_MEMORY_MAX)
        return gm_error_set(err, GM_LIMIT, "audit: an output that is a slice is too large");
    void *tensor = gm_mem_new(1, layout.data_bytes);
    if (tensor == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    enum gm_status status = gm_audit_input_read(task, view->program, known, origin->iteration,
                                                origin->value, &whole, tensor, err);
    if (status == GM_OK)
        *out = gm_tensor_root(&layout, tensor);
    gm_mem_free(tensor);
    return status;
}

static enum gm_status output_root(const struct gm_answer_shape *shape, const struct gm_task *task,
                                  const struct gm_audit_known *known, struct gm_bytes roots,
                                  uint32_t output, struct gm_hash *out, struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    struct gm_audit_origin origin =
        gm_audit_origin_of(&shape->view, task->iterations - 1, program->outputs[output].value);
    if (origin.is_record) {
        *out = gm_answer_root(shape, roots, origin.iteration, origin.value);
        return GM_OK;
    }
    if (task->inputs[origin.value].kind == GM_TASK_INPUT_TENSOR) {
        *out = task->inputs[origin.value].root;
        return GM_OK;
    }
    return made_root(&shape->view, task, known, &origin, out, err);
}

enum gm_status gm_audit_outputs_root(const struct gm_answer_shape *shape,
                                     const struct gm_task *task, const struct gm_audit_known *known,
                                     struct gm_bytes roots, struct gm_hash *out,
                                     struct gm_error *err)
{
    const struct gm_program *program = shape->view.program;
    struct gm_record *records = gm_mem_new(program->output_count, sizeof *records);
    if (records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    enum gm_status status = GM_OK;
    for (uint32_t j = 0; j < program->output_count && status == GM_OK; j++) {
        const struct gm_tensor_desc *desc = &program->values[program->outputs[j].value];
        records[j] = (struct gm_record){.output = j, .dtype = desc->dtype, .rank = desc->rank};
        memcpy(records[j].dims, desc->dims, sizeof records[j].dims);
        status = output_root(shape, task, known, roots, j, &records[j].root, err);
    }
    if (status == GM_OK)
        status = gm_tensor_list_root(records, program->output_count, out, err);
    gm_mem_free(records);
    return status;
}
