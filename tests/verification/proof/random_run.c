#include "random_run.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/conformance/host_run.h"
#include "training/conformance/program_gen.h"
#include "values.h"

enum { ELEMENTS_MAX = 600 };

static enum gm_status inputs_fill(struct random_run *run, struct gm_error *err)
{
    struct gm_draw draw = {.seed = run->seed ^ 0x73706f696c};
    for (uint32_t i = 0; i < run->program->input_count; i++) {
        const struct gm_input *input = &run->program->inputs[i];
        if (input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA)
            continue;
        struct gm_tensor *tensor = &run->inputs[run->input_count];
        GM_TRY(gm_host_tensor_new(&input->desc, tensor, err));
        run->input_count++;
        gm_program_gen_fill(run->program, i, run->seed, tensor->data);
        if (run->seed % 4 == 3)
            gm_draw_spoil(&draw, tensor);
    }
    return GM_OK;
}

enum gm_status random_run_init(struct random_run *run, uint64_t seed, uint32_t op_count,
                               struct gm_error *err)
{
    *run = (struct random_run){.seed = seed};
    const struct gm_program_gen_options options = {
        .seed = seed, .op_count = op_count, .elements_max = ELEMENTS_MAX};
    GM_TRY(gm_program_gen(&options, &run->program, err));
    GM_TRY(values_show(run->program, err));
    run->inputs = gm_mem_new(run->program->input_count, sizeof *run->inputs);
    run->outputs = gm_mem_new(run->program->output_count, sizeof *run->outputs);
    if (run->inputs == NULL || run->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a random program's tensors");
    return inputs_fill(run, err);
}

enum gm_status random_run_on(struct random_run *run, struct gm_device *device, struct gm_error *err)
{
    const struct gm_exec_args args = {.iterations = 1, .step = 2, .seed = run->seed};
    gm_host_tensors_fini(run->outputs, run->program->output_count);
    enum gm_status status =
        gm_host_run(device, run->program, GM_PROFILE_EXACT, &args, run->inputs, run->outputs, err);
    return status == GM_DIVERGED ? GM_OK : status;
}

void random_run_fini(struct random_run *run)
{
    if (run->inputs != NULL)
        gm_host_tensors_fini(run->inputs, run->input_count);
    if (run->outputs != NULL)
        gm_host_tensors_fini(run->outputs, run->program->output_count);
    gm_mem_free(run->inputs);
    gm_mem_free(run->outputs);
    gm_program_free(run->program);
}
