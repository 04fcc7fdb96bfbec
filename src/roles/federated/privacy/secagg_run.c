/* Runs the two tasks of secure aggregation that follow the sites' masked results: HELP, in which a
   site reveals its shares, and TAKE, which adds up the results and unmasks the sum. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/federated/privacy/secagg.h"
#include "roles/federated/privacy/secagg_keys.h"
#include "roles/federated/privacy/secagg_rules.h"
#include "roles/federated/state.h"
#include "training/job/graph.h"
#include "training/job/secagg.h"

struct sum_run {
    const struct gm_site_place *place;
    const struct gm_task *task;
    struct gm_program *program; /* Describes the task's inputs and outputs (job/secagg.h). */
    uint8_t *shares[GM_SECAGG_SITES_MAX], *help[GM_SECAGG_SITES_MAX];
    uint64_t size; /* The total number of elements in all gradients. */
    uint32_t *numbers;
};

/* ---- inputs ---- */

static enum gm_status program_make(struct sum_run *run, struct gm_error *err)
{
    const struct gm_task *task = run->task;
    const struct gm_task_source *source = &run->place->source;
    struct gm_program *gradient = NULL;
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = source->program(source->ctx, &task->program, &bytes, err);
    if (status == GM_OK)
        status = gm_program_decode(gm_buf_view(&bytes), &gradient, err);
    gm_buf_fini(&bytes);
    if (status == GM_OK)
        status = gm_secagg_program(gradient, &task->sum, &run->program, err);
    gm_program_free(gradient);
    return status == GM_OK ? gm_task_check(task, run->program, err) : status;
}

static enum gm_status input_read(const struct sum_run *run, uint32_t input, void *out,
                                 struct gm_error *err)
{
    struct gm_executor *executor = run->place->executor;
    const struct gm_hash *root = &run->task->inputs[input].root;
    const struct gm_tensor_desc *desc = &run->program->inputs[input].desc;
    GM_TRY(gm_executor_load(executor, root, desc, err));
    const enum gm_status status = gm_executor_get(executor, root, desc, out, err);
    gm_executor_release(executor, root, desc);
    return status;
}

/* Reads one tensor for each site, from the inputs first, first + apart, first + 2 apart, and so
   on. */
static enum gm_status rows_read(const struct sum_run *run, uint32_t first, uint32_t apart,
                                uint8_t **out, struct gm_error *err)
{
    for (uint32_t i = 0; i < run->task->sum.count; i++) {
        const uint32_t input = first + i * apart;
        out[i] = gm_mem_new(gm_tensor_size_bytes(&run->program->inputs[input].desc), 1);
        if (out[i] == NULL)
            return gm_error_no_memory_for(err, "the private data");
        GM_TRY(input_read(run, input, out[i], err));
    }
    return GM_OK;
}

/* ---- outputs ---- */

static enum gm_status output_tensor_store(const struct sum_run *run, void *data,
                                          struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_output *output = &run->program->outputs[out->output_count];
    const struct gm_tensor tensor = {run->program->values[output->value], data};
    return gm_site_output_store(run->place, &tensor, out, err);
}

static enum gm_status revealed_shares_make(struct gm_site *site, const struct gm_site_dataset *set,
                                           struct sum_run *run, uint8_t *help, struct gm_error *err)
{
    struct gm_task_secagg sum;
    GM_TRY(gm_site_policy_check(set, run->task, err));
    GM_TRY(gm_secagg_round_derive(run->task, &sum, err));
    GM_TRY(rows_read(run, 0, 1, run->shares, err));
    GM_TRY(
        gm_secagg_shares_reveal(&sum, &site->key, (const uint8_t *const *)run->shares, help, err));
    GM_TRY(gm_site_unmasking_record(site, set, run->task, &sum.round, err));
    return gm_site_witness_await(site, set, run->place->device, err);
}

static enum gm_status revealed_shares_output(struct gm_site *site,
                                             const struct gm_site_dataset *set, struct sum_run *run,
                                             struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_task_secagg *sum = &run->task->sum;
    uint8_t *help =
        gm_mem_new(gm_secagg_unmask_row_count(sum->count), gm_secagg_unmask_row_bytes(sum->count));
    enum gm_status status = help != NULL ? GM_OK : gm_error_no_memory_for(err, "the private data");
    if (status == GM_OK && set != NULL)
        status = revealed_shares_make(site, set, run, help, err);
    if (status == GM_OK)
        status = output_tensor_store(run, help, out, err);
    gm_mem_free(help);
    return status;
}

/* Adds one site's masked gradients, whose inputs begin at `first`, to the sum. */
static enum gm_status masked_gradients_accumulate(struct sum_run *run, uint32_t first,
                                                  uint32_t *one, struct gm_error *err)
{
    uint32_t *sums = run->numbers;
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < run->program->output_count; i++) {
        const uint64_t count = gm_tensor_count(&run->program->inputs[first + i].desc);
        GM_TRY(input_read(run, first + i, one, err));
        for (uint64_t j = 0; j < count; j++)
            *sums++ += one[j];
    }
    return GM_OK;
}

static enum gm_status sum_read(struct sum_run *run, uint32_t *people, struct gm_error *err)
{
    const struct gm_task_secagg *sum = &run->task->sum;
    const uint32_t each = run->program->output_count;
    uint32_t *one = gm_mem_new(run->size, sizeof *one);
    enum gm_status status = one != NULL ? GM_OK : gm_error_no_memory_for(err, "the private data");
    *people = 0;
    for (uint32_t i = 0; i < sum->count && status == GM_OK; i++) {
        if (!gm_secagg_site_responded(sum, run->shares[i], i))
            continue;
        status = masked_gradients_accumulate(run, i * each, one, err);
        *people += run->task->iterations;
    }
    gm_mem_free(one);
    return status;
}

/* Unmasks the sum and outputs it. If that fails, the output is zeros with a count of 0, and the job
   goes on as if no site had responded. */
static enum gm_status sum_unmask_and_output(struct sum_run *run, struct gm_task_result *out,
                                            struct gm_error *err)
{
    const struct gm_task_secagg *sum = &run->task->sum;
    const double unit = gm_secagg_fixed_point_unit(run->task);
    float loss = 0;
    uint32_t people;
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < run->program->output_count; i++)
        run->size += gm_tensor_count(&run->program->values[run->program->outputs[i].value]);
    run->numbers = gm_mem_new(run->size, sizeof *run->numbers);
    if (run->numbers == NULL)
        return gm_error_no_memory_for(err, "the private data");
    GM_TRY(rows_read(run, 0, run->program->output_count, run->shares, err));
    GM_TRY(rows_read(run, sum->count * run->program->output_count, 1, run->help, err));
    GM_TRY(sum_read(run, &people, err));
    const bool shown = gm_secagg_unmask(sum, (const uint8_t *const *)run->shares, run->help,
                                        run->numbers, run->size);
    people = shown ? people : 0;
    for (uint64_t i = 0; i < run->size; i++) {
        const float value = shown ? (float)((int32_t)run->numbers[i] * unit) : 0;
        memcpy(&run->numbers[i], &value, sizeof value);
    }
    GM_TRY(output_tensor_store(run, &loss, out, err));
    GM_TRY(output_tensor_store(run, &people, out, err));
    uint32_t *at = run->numbers;
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < run->program->output_count; i++) {
        GM_TRY(output_tensor_store(run, at, out, err));
        at += gm_tensor_count(&out->outputs[i].desc);
    }
    return GM_OK;
}

static enum gm_status secagg_task_execute(struct gm_site *site, const struct gm_site_dataset *set,
                                          struct sum_run *run, struct gm_task_result *out,
                                          struct gm_error *err)
{
    GM_TRY(program_make(run, err));
    out->first_kernel_ns = gm_clock_monotonic_ns();
    out->outputs = gm_mem_new(run->program->output_count, sizeof *out->outputs);
    if (out->outputs == NULL)
        return gm_error_no_memory_for(err, "the private data");
    GM_TRY(run->task->sum.part == GM_SECAGG_HELP ? revealed_shares_output(site, set, run, out, err)
                                                 : sum_unmask_and_output(run, out, err));
    GM_TRY(gm_task_inputs_root(run->task, run->program, &out->inputs_root));
    out->flops = gm_program_flops(run->program);
    out->root_ns = gm_clock_monotonic_ns();
    return gm_task_outputs_root(out->outputs, out->output_count, &out->outputs_root, err);
}

enum gm_status gm_site_secagg_run(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_site_place *place, const struct gm_task *task,
                                  struct gm_task_result *out, struct gm_error *err)
{
    struct sum_run run = {.place = place, .task = task};
    const enum gm_status status = secagg_task_execute(site, set, &run, out, err);
    for (int i = 0; i < GM_SECAGG_SITES_MAX; i++) {
        gm_mem_free(run.shares[i]);
        gm_mem_free(run.help[i]);
    }
    gm_program_free(run.program);
    gm_mem_free(run.numbers);
    return status;
}
