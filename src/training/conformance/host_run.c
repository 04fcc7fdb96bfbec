#include "training/conformance/host_run.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/draw.h"

struct host_run {
    struct gm_device *device;
    const struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **in;
    struct gm_buffer **out;
};

static enum gm_status inputs_upload(struct host_run *run, const struct gm_tensor *inputs,
                                    struct gm_error *err)
{
    const struct gm_device_ops *ops = run->device->ops;
    uint32_t given = 0;
    for (uint32_t i = 0; i < run->program->input_count; i++) {
        const struct gm_input *input = &run->program->inputs[i];
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        uint64_t size = gm_tensor_size_bytes(&input->desc);
        GM_TRY(ops->buffer_new(run->device, size, &run->in[i], err));
        GM_TRY(ops->write(run->in[i], 0, inputs[given++].data, size, err));
    }
    return GM_OK;
}

/* The host's tensors, and buffers that hold what no operation should leave there. */
static enum gm_status outputs_make(struct host_run *run, struct gm_tensor *outputs,
                                   struct gm_error *err)
{
    const struct gm_device_ops *ops = run->device->ops;
    for (uint32_t j = 0; j < run->program->output_count; j++) {
        const struct gm_tensor_desc *desc = &run->program->values[run->program->outputs[j].value];
        uint64_t size = gm_tensor_size_bytes(desc);
        GM_TRY(gm_host_tensor_new(desc, &outputs[j], err));
        memset(outputs[j].data, 0xa5, (size_t)size);
        GM_TRY(ops->buffer_new(run->device, size, &run->out[j], err));
        GM_TRY(ops->write(run->out[j], 0, outputs[j].data, size, err));
    }
    return GM_OK;
}

static enum gm_status run_whole(struct host_run *run, enum gm_profile profile,
                                const struct gm_exec_args *args, const struct gm_tensor *inputs,
                                struct gm_tensor *outputs, struct gm_error *err)
{
    const struct gm_program *program = run->program;
    run->in = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    run->out = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (run->in == NULL || run->out == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to run a program");
    GM_TRY(gm_exec_new(run->device, program, profile, GM_TRACE_NONE, &run->exec, err));
    GM_TRY(inputs_upload(run, inputs, err));
    GM_TRY(outputs_make(run, outputs, err));
    uint32_t bad;
    enum gm_status status = gm_exec_run(run->exec, args, run->in, run->out, &bad, err);
    if (status != GM_OK && status != GM_DIVERGED)
        return status;
    for (uint32_t j = 0; j < program->output_count; j++)
        GM_TRY(
            run->device->ops->read(run->out[j], 0, outputs[j].data, run->out[j]->size_bytes, err));
    return status;
}

enum gm_status gm_host_run(struct gm_device *device, const struct gm_program *program,
                           enum gm_profile profile, const struct gm_exec_args *args,
                           const struct gm_tensor *inputs, struct gm_tensor *outputs,
                           struct gm_error *err)
{
    struct host_run run = {.device = device, .program = program};
    memset(outputs, 0, program->output_count * sizeof *outputs);
    enum gm_status status = run_whole(&run, profile, args, inputs, outputs, err);
    if (status != GM_OK && status != GM_DIVERGED)
        gm_host_tensors_fini(outputs, program->output_count);
    for (uint32_t i = 0; run.in != NULL && i < program->input_count; i++)
        device->ops->buffer_free(run.in[i]);
    for (uint32_t j = 0; run.out != NULL && j < program->output_count; j++)
        device->ops->buffer_free(run.out[j]);
    gm_mem_free(run.in);
    gm_mem_free(run.out);
    gm_exec_free(run.exec);
    return status;
}
