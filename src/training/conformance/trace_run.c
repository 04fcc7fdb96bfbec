#include "training/conformance/trace_run.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "no memory for a traced run");
}

static enum gm_status found_init(struct gm_trace_found *found, const struct gm_trace_case *c,
                                 uint32_t value_count, struct gm_error *err)
{
    *found = (struct gm_trace_found){
        .record_count = (uint64_t)value_count * c->args.iterations,
        .records = gm_mem_new((uint64_t)value_count * c->args.iterations, sizeof(struct gm_record)),
        .value_count = value_count,
        .values = gm_mem_new(value_count, sizeof(struct gm_tensor))};
    return found->records != NULL && found->values != NULL ? GM_OK : no_memory(err);
}

void gm_trace_found_fini(struct gm_trace_found *found)
{
    if (found->values != NULL)
        gm_host_tensors_fini(found->values, found->value_count);
    gm_mem_free(found->values);
    gm_mem_free(found->records);
    *found = (struct gm_trace_found){0};
}

/* ---- what a device says ---- */

struct run {
    struct gm_device *device;
    const struct gm_trace_case *c;
    struct gm_plan *plan; /* for its list of records */
    struct gm_exec *exec;
    struct gm_buffer **in;
    struct gm_buffer **out;
};

static enum gm_status exec_make(struct run *run, enum gm_trace trace, struct gm_error *err)
{
    struct gm_plan *plan;
    if (!run->c->least_memory)
        return gm_exec_new(run->device, run->c->program, GM_PROFILE_EXACT, trace, &run->exec, err);
    GM_TRY(gm_plan_nearest(run->c->program, trace, (struct gm_plan_limits){0, 0, 0}, &plan, err));
    return gm_exec_planned(run->device, plan, GM_PROFILE_EXACT, &run->exec, err);
}

static enum gm_status buffers_make(struct run *run, struct gm_error *err)
{
    const struct gm_program *program = run->c->program;
    const struct gm_device_ops *ops = run->device->ops;
    uint32_t given = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        uint64_t size = gm_tensor_size_bytes(&input->desc);
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        GM_TRY(ops->buffer_new(run->device, size, &run->in[i], err));
        GM_TRY(ops->write(run->in[i], 0, run->c->inputs[given++].data, size, err));
    }
    for (uint32_t j = 0; j < program->output_count; j++) {
        uint64_t size = gm_tensor_size_bytes(&program->values[program->outputs[j].value]);
        GM_TRY(ops->buffer_new(run->device, size, &run->out[j], err));
    }
    return GM_OK;
}

/* As an opening asks for some of a value: in two parts. */
static enum gm_status value_read(struct gm_exec *exec, gm_value value,
                                 const struct gm_tensor *tensor, struct gm_error *err)
{
    uint64_t size = gm_tensor_size_bytes(&tensor->desc);
    uint64_t half = size / 8 * 4;
    if (half > 0)
        GM_TRY(gm_exec_value_read(exec, value, 0, tensor->data, half, err));
    return gm_exec_value_read(exec, value, half, (char *)tensor->data + half, size - half, err);
}

/* Every committed value that can be read: outputs always, others where they are kept. */
static enum gm_status values_read(struct run *run, struct gm_trace_found *found,
                                  struct gm_error *err)
{
    for (uint32_t r = 0; r < run->plan->record_count; r++) {
        gm_value value = run->plan->records[r].value;
        struct gm_tensor *tensor = &found->values[r];
        if (run->plan->trace != GM_TRACE_KEPT && run->plan->values[value].place != GM_PLACE_OUTPUT)
            continue;
        GM_TRY(gm_host_tensor_new(&run->c->program->values[value], tensor, err));
        GM_TRY(value_read(run->exec, value, tensor, err));
    }
    return GM_OK;
}

static enum gm_status run_whole(struct run *run, enum gm_trace trace, struct gm_trace_found *found,
                                struct gm_error *err)
{
    const struct gm_program *program = run->c->program;
    run->in = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    run->out = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (run->in == NULL || run->out == NULL)
        return no_memory(err);
    GM_TRY(gm_plan_new(program, trace, &run->plan, err));
    GM_TRY(found_init(found, run->c, run->plan->record_count, err));
    GM_TRY(exec_make(run, trace, err));
    GM_TRY(buffers_make(run, err));
    uint32_t bad;
    enum gm_status status = gm_exec_run(run->exec, &run->c->args, run->in, run->out, &bad, err);
    if (status != GM_OK && status != GM_DIVERGED)
        return status;
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    assert(count == found->record_count);
    if (count > 0)
        memcpy(found->records, records, count * sizeof *records);
    return values_read(run, found, err);
}

enum gm_status gm_trace_run(struct gm_device *device, const struct gm_trace_case *c,
                            enum gm_trace trace, struct gm_trace_found *out, struct gm_error *err)
{
    struct run run = {.device = device, .c = c};
    *out = (struct gm_trace_found){0};
    enum gm_status status = run_whole(&run, trace, out, err);
    for (uint32_t i = 0; run.in != NULL && i < c->program->input_count; i++)
        device->ops->buffer_free(run.in[i]);
    for (uint32_t j = 0; run.out != NULL && j < c->program->output_count; j++)
        device->ops->buffer_free(run.out[j]);
    gm_mem_free(run.in);
    gm_mem_free(run.out);
    gm_exec_free(run.exec);
    gm_plan_free(run.plan);
    return status;
}

/* ---- what the values say ---- */

struct wanting {
    struct gm_device *reference;
    const struct gm_trace_case *c;
    struct gm_plan *plan;
    struct gm_program all; /* the program with every value an output; `outputs` is its own */
    struct gm_tensor *values;
};

static enum gm_status root_of(const struct gm_tensor *tensor, struct gm_hash *out,
                              struct gm_error *err)
{
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(&tensor->desc, &layout, err));
    *out = gm_tensor_root(&layout, tensor->data);
    return GM_OK;
}

/* The values of `iteration`: a run that ends with it. */
static enum gm_status iteration_want(struct wanting *w, uint32_t iteration,
                                     struct gm_trace_found *found, struct gm_error *err)
{
    const struct gm_program *program = w->c->program;
    struct gm_exec_args args = w->c->args;
    args.iterations = iteration + 1;
    enum gm_status status =
        gm_host_run(w->reference, &w->all, GM_PROFILE_EXACT, &args, w->c->inputs, w->values, err);
    if (status != GM_OK && status != GM_DIVERGED)
        return status;
    bool last = iteration + 1 == w->c->args.iterations;
    status = GM_OK;
    for (uint32_t r = 0; status == GM_OK && r < w->plan->record_count; r++) {
        const struct gm_plan_record *at = &w->plan->records[r];
        struct gm_tensor *tensor = &w->values[program->output_count + at->value];
        struct gm_record *record = &found->records[(uint64_t)iteration * w->plan->record_count + r];
        *record = (struct gm_record){.iteration = iteration,
                                     .op = at->node,
                                     .output = at->output,
                                     .dtype = tensor->desc.dtype,
                                     .rank = tensor->desc.rank};
        memcpy(record->dims, tensor->desc.dims, tensor->desc.rank * sizeof *record->dims);
        status = root_of(tensor, &record->root, err);
        if (last) {
            found->values[r] = *tensor;
            *tensor = (struct gm_tensor){0};
        }
    }
    gm_host_tensors_fini(w->values, w->all.output_count);
    return status;
}

static enum gm_status want_whole(struct wanting *w, struct gm_trace_found *found,
                                 struct gm_error *err)
{
    const struct gm_program *program = w->c->program;
    uint32_t all_count = program->output_count + program->value_count;
    w->all = *program;
    w->all.outputs = gm_mem_new(all_count, sizeof *w->all.outputs);
    w->values = gm_mem_new(all_count, sizeof *w->values);
    if (w->all.outputs == NULL || w->values == NULL)
        return no_memory(err);
    memcpy(w->all.outputs, program->outputs, program->output_count * sizeof *w->all.outputs);
    for (uint32_t v = 0; v < program->value_count; v++)
        w->all.outputs[w->all.output_count++].value = v;
    GM_TRY(gm_plan_new(program, GM_TRACE_ROOTS, &w->plan, err));
    GM_TRY(found_init(found, w->c, w->plan->record_count, err));
    for (uint32_t i = 0; i < w->c->args.iterations; i++)
        GM_TRY(iteration_want(w, i, found, err));
    return GM_OK;
}

enum gm_status gm_trace_want(struct gm_device *reference, const struct gm_trace_case *c,
                             struct gm_trace_found *out, struct gm_error *err)
{
    struct wanting w = {.reference = reference, .c = c};
    *out = (struct gm_trace_found){0};
    enum gm_status status = want_whole(&w, out, err);
    gm_plan_free(w.plan);
    gm_mem_free(w.all.outputs);
    gm_mem_free(w.values);
    return status;
}
