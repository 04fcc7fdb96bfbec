#include "training/trainer/local/exported_run.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "training/data/slice.h"
#include "training/model/families/exported.h"

static enum gm_status weight_load(struct gm_buffer *buffer, const struct gm_device_ops *ops,
                                  const struct gm_weights *weights, uint32_t index,
                                  struct gm_error *err)
{
    const uint64_t size_bytes = gm_tensor_size_bytes(&weights->model->params[index].desc);
    void *values = gm_mem_new(1, size_bytes);
    if (values == NULL)
        return gm_error_no_memory_for(err, "a model's weights");
    enum gm_status status = gm_weights_read(weights, index, values, err);
    if (status == GM_OK)
        status = ops->write(buffer, 0, values, size_bytes, err);
    gm_mem_free(values);
    return status;
}

/* Loads the trained or the frozen tensors, `part`, into the program's inputs from `first` on. */
static enum gm_status part_load(struct gm_exported_run *run, const struct gm_model *part,
                                uint32_t first, const char *path, struct gm_error *err)
{
    struct gm_weights *weights;
    enum gm_status status = gm_weights_open(part, path, &weights, err);
    for (uint32_t i = 0; status == GM_OK && i < part->param_count; i++)
        status = weight_load(run->inputs[first + i], run->device->ops, weights, i, err);
    gm_weights_close(weights);
    return status;
}

enum gm_status gm_exported_run_load(struct gm_exported_run *run, const char *path,
                                    struct gm_error *err)
{
    return part_load(run, run->composed->model, 0, path, err);
}

enum gm_status gm_exported_run_init(struct gm_exported_run *run, const struct gm_composed *composed,
                                    struct gm_device *device, struct gm_program *program,
                                    struct gm_error *err)
{
    const struct gm_exported *graph = gm_exported_of(composed->model);
    assert(program->input_count >= graph->tensor_count + GM_EXPORTED_ARRAYS);
    *run = (struct gm_exported_run){
        .composed = composed,
        .device = device,
        .program = program,
        .inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *)),
        .outputs = gm_mem_new(program->output_count, sizeof(struct gm_buffer *))};
    if (run->inputs == NULL || run->outputs == NULL)
        return gm_error_no_memory(err);
    for (uint32_t i = 0; i < graph->tensor_count + GM_EXPORTED_ARRAYS; i++)
        GM_TRY(device->ops->buffer_new(device, gm_tensor_size_bytes(&program->inputs[i].desc),
                                       &run->inputs[i], err));
    for (uint32_t i = 0; i < program->output_count; i++)
        GM_TRY(device->ops->buffer_new(device, gm_program_outputs_bytes(program, i, 1),
                                       &run->outputs[i], err));
    char *path = gm_job_start_path(composed->job);
    enum gm_status status =
        path != NULL ? gm_exported_run_load(run, path, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = part_load(run, &graph->frozen, graph->trained_count, path, err);
    gm_mem_free(path);
    return status;
}

void gm_exported_run_fini(struct gm_exported_run *run)
{
    gm_exec_free(run->exec);
    for (uint32_t i = 0; run->inputs != NULL && i < run->program->input_count; i++)
        run->device->ops->buffer_free(run->inputs[i]);
    for (uint32_t i = 0; run->outputs != NULL && i < run->program->output_count; i++)
        run->device->ops->buffer_free(run->outputs[i]);
    gm_mem_free(run->inputs);
    gm_mem_free(run->outputs);
    gm_program_free(run->program);
}

void gm_exported_run_unprepare(struct gm_exported_run *run)
{
    gm_exec_free(run->exec);
    run->exec = NULL;
}

static enum gm_status input_samples_load(struct gm_exported_run *run, uint32_t input,
                                         struct gm_slice slice, uint64_t position,
                                         struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &run->program->inputs[input].desc;
    const struct gm_slice_reader reader = {run->composed->store, gm_blob_store_reader};
    void *rows = gm_mem_new(1, gm_tensor_size_bytes(desc));
    if (rows == NULL)
        return gm_error_no_memory_for(err, "a batch");
    slice.position = position;
    slice.count = desc->dims[0];
    enum gm_status status = gm_slice_read(&slice, &reader, desc, rows, err);
    if (status == GM_OK)
        status =
            run->device->ops->write(run->inputs[input], 0, rows, gm_tensor_size_bytes(desc), err);
    gm_mem_free(rows);
    return status;
}

enum gm_status gm_exported_run_batch(struct gm_exported_run *run, const struct gm_slice *slices,
                                     uint64_t position, struct gm_error *err)
{
    const struct gm_program *program = run->program;
    if (run->exec == NULL)
        GM_TRY(gm_exec_new(run->device, program, program->profile, GM_TRACE_NONE, &run->exec, err));
    for (uint32_t i = 0; i < GM_EXPORTED_ARRAYS; i++)
        GM_TRY(input_samples_load(run, gm_model_value_count(run->composed->model) + i, slices[i],
                                  position, err));
    return gm_exec_run(run->exec, &(struct gm_exec_args){.seed = position, .iterations = 1},
                       run->inputs, run->outputs, NULL, err);
}

enum gm_status gm_exported_run_read(const struct gm_exported_run *run, uint32_t output, void *out,
                                    struct gm_error *err)
{
    return run->device->ops->read(run->outputs[output], 0, out,
                                  gm_program_outputs_bytes(run->program, output, 1), err);
}
