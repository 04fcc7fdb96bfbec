/* Runs a DP-SGD step on private data. The program runs once for each sampled person, and then on
   blank records up to a fixed count, which hides the size of the sample. */
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/federated/dataset/appended.h"
#include "roles/federated/per_record.h"
#include "roles/federated/privacy/clip.h"
#include "roles/federated/privacy/discrete_gaussian.h"
#include "roles/federated/privacy/secagg.h"
#include "roles/federated/privacy/secagg_keys.h"
#include "roles/federated/state.h"
#include "training/job/graph.h"
#include "training/job/secagg.h"

enum { NAP_MS = 5, BLANKS = 6 /* Blank runs to time; the first is slow. */ };

struct run {
    /* NULL if the dataset is not here; the result is then zeros. */
    const struct gm_site_dataset *set;
    /* The tokenized rows of a text dataset, or NULL for other datasets. */
    struct gm_site_texts *texts;
    const uint32_t *first, *order; /* The rows grouped by person, as in struct gm_site_dataset. */
    struct gm_site_per_record trial;
    struct gm_site_step step;
    /* For local steps: the current weights, and those that the task began with. */
    float *weights, *start;
    /* The secret shares of the result's mask, or NULL without secure aggregation. */
    uint8_t *shares;
    struct gm_stream stream;
    /* The records' dropout seeds have their own random stream, so that drawing them does not change
       the samples and noise that `stream` gives. */
    struct gm_stream seeds;
};

static const struct gm_site_record_at nobody;

/* ---- people ---- */

static uint32_t appended_count(const struct run *run, uint32_t person)
{
    const uint32_t *first = run->step.joined.first;
    return first == NULL ? 0 : first[person + 1] - first[person];
}

/* Picks one of the person's records at random. A person whose texts have no target tokens has no
   record, and contributes nothing. */
static struct gm_site_record_at record_pick(struct run *run, uint32_t person)
{
    const uint32_t first = run->first[person], count = run->first[person + 1] - first;
    const uint64_t all = (uint64_t)count + appended_count(run, person);
    if (all == 0)
        return nobody;
    const uint32_t pick = (uint32_t)gm_uniform_draw(&run->stream, all);
    if (pick < count)
        return (struct gm_site_record_at){.there = true, .row = run->order[first + pick]};
    const struct gm_site_appended *joined = &run->step.joined;
    const uint32_t row = joined->order[joined->first[person] + pick - count];
    return (struct gm_site_record_at){.there = true, .joined = gm_site_appended_row(joined, row)};
}

/* Runs one record of each person that Poisson sampling selects. Everybody gets a dropout seed,
   sampled or not: otherwise one person's presence would shift the seeds, and so the gradients, of
   all who come later. */
static enum gm_status sampled_records_run(struct run *run, struct gm_error *err)
{
    const struct gm_site_dataset *set = run->set;
    const uint64_t chance =
        run->step.cost.rate >= 1 ? UINT64_MAX : (uint64_t)ldexp(run->step.cost.rate, 64);
    uint64_t done = 0;
    for (uint32_t person = 0; person < set->people; person++) {
        struct gm_site_record_at record = record_pick(run, person);
        record.seed = gm_stream_u64(&run->seeds);
        if (gm_poisson_sample(&run->stream, chance) && done < run->step.slots) {
            GM_TRY(gm_site_per_record_run(&run->trial, record, err));
            done++;
        }
    }
    for (; done < run->step.slots; done++)
        GM_TRY(gm_site_per_record_run(&run->trial, nobody, err));
    return GM_OK;
}

static void noise_add(struct run *run)
{
    for (uint64_t i = 0; i < run->trial.size; i++)
        run->trial.gradient[i] = gm_clip_sum_to_float(
            run->trial.sums[i] + gm_discrete_gaussian_draw(&run->stream, run->step.deviation),
            run->trial.task->clip);
}

/* ---- local steps (FedAvg) ---- */

static enum gm_status weights_read(struct run *run, struct gm_error *err)
{
    run->weights = gm_mem_new(run->trial.size, sizeof *run->weights);
    run->start = gm_mem_new(run->trial.size, sizeof *run->start);
    if (run->weights == NULL || run->start == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
    float *at = run->weights;
    for (uint32_t i = 0; i < run->trial.one.input_count; i++) {
        const struct gm_tensor_desc *desc = &run->trial.program->inputs[i].desc;
        if (!gm_site_per_record_is_weight(&run->trial, i))
            continue;
        GM_TRY(gm_executor_get(run->trial.executor, &run->trial.one.inputs[i].root, desc, at, err));
        at += gm_tensor_count(desc);
    }
    memcpy(run->start, run->weights, run->trial.size * sizeof *run->start);
    return GM_OK;
}

/* Copies the updated weights to the device, for the next local step. */
static enum gm_status weights_write(struct run *run, struct gm_error *err)
{
    float *at = run->weights;
    for (uint32_t i = 0; i < run->trial.one.input_count; i++) {
        const struct gm_tensor tensor = {run->trial.program->inputs[i].desc, at};
        struct gm_hash *root = &run->trial.one.inputs[i].root, next;
        if (!gm_site_per_record_is_weight(&run->trial, i))
            continue;
        GM_TRY(gm_executor_put(run->trial.executor, &tensor, &next, err));
        GM_TRY(gm_executor_hold(run->trial.executor, &next, &tensor.desc));
        gm_executor_release(run->trial.executor, root, &tensor.desc);
        *root = next;
        at += gm_tensor_count(&tensor.desc);
    }
    return GM_OK;
}

/* Takes an SGD step on the noisy mean gradient, with FedProx's pull towards the starting
   weights. */
static void local_step_apply(struct run *run)
{
    const struct gm_local_steps *local = &run->trial.task->local;
    for (uint64_t i = 0; i < run->trial.size; i++) {
        const double mean = run->trial.gradient[i] / (double)run->trial.task->iterations;
        const double away = (double)run->weights[i] - run->start[i];
        run->weights[i] = (float)(run->weights[i] - local->lr * (mean + local->pull * away));
    }
}

/* Turns the total change of the weights into a pseudo-gradient. It is scaled like a sum over
   people, so that the job's optimizer can treat it as an ordinary gradient. */
static void pseudo_gradient_compute(struct run *run)
{
    for (uint64_t i = 0; i < run->trial.size; i++)
        run->trial.gradient[i] =
            (float)(((double)run->start[i] - run->weights[i]) * run->trial.task->iterations);
}

static enum gm_status steps_run(struct run *run, struct gm_error *err)
{
    const uint32_t count = run->trial.task->local.count;
    if (count == 0) {
        GM_TRY(sampled_records_run(run, err));
        noise_add(run);
        return GM_OK;
    }
    GM_TRY(weights_read(run, err));
    for (uint32_t i = 0; i < count; i++) {
        memset(run->trial.sums, 0, run->trial.size * sizeof *run->trial.sums);
        GM_TRY(sampled_records_run(run, err));
        noise_add(run);
        local_step_apply(run);
        GM_TRY(weights_write(run, err));
    }
    pseudo_gradient_compute(run);
    return GM_OK;
}

/* ---- releasing the result ---- */

/* Masks the result for secure aggregation, so that only its sum with the other sites' results
   reveals anything. */
static enum gm_status result_mask(const struct gm_site *site, struct run *run, struct gm_error *err)
{
    const struct gm_task *task = run->trial.task;
    const double unit = gm_secagg_fixed_point_unit(task);
    struct gm_blake3 hasher;
    struct gm_task_secagg sum;
    GM_TRY(gm_secagg_round_derive(task, &sum, err));
    uint32_t *numbers = gm_mem_new(run->trial.size, sizeof *numbers);
    if (numbers == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
    for (uint64_t i = 0; i < run->trial.size; i++)
        numbers[i] = gm_secagg_to_fixed_point(run->trial.gradient[i], unit, task->sum.count);
    gm_blake3_init_keyed(&hasher, run->set->secret);
    gm_blake3_update(&hasher, run->step.name.bytes, GM_HASH_SIZE);
    gm_blake3_update(&hasher, task->sum.round.bytes, GM_HASH_SIZE);
    struct gm_hash seed = gm_blake3_final(&hasher);
    const bool hidden =
        gm_secagg_mask(&sum, &site->key, seed.bytes, numbers, run->trial.size, run->shares);
    memcpy(run->trial.gradient, numbers, run->trial.size * sizeof *numbers);
    gm_mem_free(numbers);
    return hidden ? GM_OK
                  : gm_error_set(err, GM_INVALID, "private data: a site's key is not valid");
}

enum gm_status gm_site_output_store(const struct gm_site_place *place,
                                    const struct gm_tensor *tensor, struct gm_task_result *out,
                                    struct gm_error *err)
{
    struct gm_task_output *output = &out->outputs[out->output_count];
    output->desc = tensor->desc;
    GM_TRY(gm_executor_put(place->executor, tensor, &output->root, err));
    GM_TRY(gm_executor_hold(place->executor, &output->root, &output->desc));
    out->output_count++;
    return GM_OK;
}

static enum gm_status output_tensor_store(struct run *run, struct gm_task_result *out,
                                          uint32_t index, void *data, struct gm_error *err)
{
    const struct gm_tensor tensor = {*gm_site_per_record_output(&run->trial, index), data};
    return gm_site_output_store(run->trial.place, &tensor, out, err);
}

/* Stores the task's outputs. For privacy, the loss is 0, and the count is the expected sample size
   rather than the real one. */
static enum gm_status task_outputs_store(struct run *run, struct gm_task_result *out,
                                         struct gm_error *err)
{
    float loss = 0;
    uint32_t count = run->set == NULL ? 0 : run->trial.task->iterations;
    float *at = run->trial.gradient;
    out->outputs = gm_mem_new(run->trial.program->output_count, sizeof *out->outputs);
    if (out->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
    const struct gm_tensor shares = {gm_secagg_shares_desc(run->trial.task->sum.count),
                                     run->shares};
    GM_TRY(run->shares != NULL ? gm_site_output_store(run->trial.place, &shares, out, err)
                               : output_tensor_store(run, out, GM_OUTPUT_LOSS, &loss, err));
    GM_TRY(output_tensor_store(run, out, GM_OUTPUT_COUNT, &count, err));
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < run->trial.program->output_count; i++) {
        GM_TRY(output_tensor_store(run, out, i, at, err));
        at += gm_tensor_count(gm_site_per_record_output(&run->trial, i));
    }
    if (!gm_u64_mul(gm_program_flops(run->trial.program),
                    run->trial.task->iterations * gm_site_step_count(run->trial.task), &out->flops))
        out->flops = UINT64_MAX;
    GM_TRY(gm_task_inputs_root(run->trial.task, run->trial.program, &out->inputs_root));
    return gm_task_outputs_root(out->outputs, out->output_count, &out->outputs_root, err);
}

/* Waits until the elapsed time is a multiple of `period_ns`, which was measured on blank records,
   so that the timing reveals nothing about the data. */
static enum gm_status duration_pad(const struct run *run, uint64_t start_ns, uint64_t period_ns,
                                   struct gm_error *err)
{
    const uint64_t passed_ns = gm_clock_monotonic_ns() - start_ns;
    const uint64_t end_ns = start_ns + (passed_ns / period_ns + 1) * period_ns;
    while (gm_clock_monotonic_ns() < end_ns) {
        if (gm_device_is_stopped(run->trial.place->device))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(NAP_MS);
    }
    return GM_OK;
}

/* Computes the period to which a step's duration is padded. It uses the fastest of a few blank
   runs, since on a busy machine a single one may take a hundred times as long. */
static enum gm_status padding_period_measure(struct run *run, uint64_t *out_ns,
                                             struct gm_error *err)
{
    uint64_t least_ns = UINT64_MAX;
    for (int i = 0; i < BLANKS; i++) {
        const uint64_t start_ns = gm_clock_monotonic_ns();
        GM_TRY(gm_site_per_record_run(&run->trial, nobody, err));
        const uint64_t took_ns = gm_clock_monotonic_ns() - start_ns;
        least_ns = took_ns < least_ns ? took_ns : least_ns;
    }
    *out_ns =
        least_ns * (run->step.slots + run->step.slots / 2) * gm_site_step_count(run->trial.task) +
        1;
    return GM_OK;
}

/* Charges the step to the privacy budget, and seeds its random stream from the step's name. */
static enum gm_status step_begin(struct gm_site *site, struct run *run, struct gm_error *err)
{
    const struct gm_site_dataset *set = run->set;
    struct gm_blake3 hasher;
    GM_TRY(gm_site_task_admit(site, set, run->trial.task, gm_site_per_record_is_seeded(&run->trial),
                              run->trial.place->log, &run->step, err));
    gm_blake3_init_keyed(&hasher, set->secret);
    gm_blake3_update(&hasher, run->step.name.bytes, GM_HASH_SIZE);
    const struct gm_hash key = gm_blake3_final(&hasher);
    const struct gm_hash seeds_key =
        gm_blake3_derive("gradmill 2027-01-04 seeds of a step's records 1", &key, sizeof key);
    gm_stream_init(&run->stream, key.bytes);
    gm_stream_init(&run->seeds, seeds_key.bytes);
    return GM_OK;
}

static enum gm_status rows_find(struct gm_site *site, struct run *run, struct gm_error *err)
{
    const struct gm_site_dataset *set = run->set;
    run->trial.root = set->root;
    run->trial.data = &set->data;
    run->first = set->first;
    run->order = set->order;
    if (!set->card.text)
        return GM_OK;
    GM_TRY(gm_site_texts_acquire(site, set, run->trial.task, run->trial.place, &run->texts, err));
    run->trial.data = &run->texts->data;
    run->first = run->texts->first;
    run->order = run->texts->order;
    return GM_OK;
}

/* Allocates the secret shares for secure aggregation. They stay zero unless a result is masked. */
static enum gm_status shares_make(struct run *run, struct gm_error *err)
{
    const uint32_t sites = run->trial.task->sum.count;
    if (sites == 0)
        return GM_OK;
    run->shares = gm_mem_new(sites, gm_secagg_shares_bytes(sites));
    return run->shares != NULL ? GM_OK
                               : gm_error_set(err, GM_NO_MEMORY, "private data: not enough memory");
}

static enum gm_status private_task_execute(struct gm_site *site, struct run *run,
                                           struct gm_task_result *out, struct gm_error *err)
{
    uint64_t period_ns;
    GM_TRY(gm_site_per_record_load(&run->trial, err));
    GM_TRY(shares_make(run, err));
    out->root_ns = out->first_kernel_ns = gm_clock_monotonic_ns();
    if (run->set == NULL)
        return task_outputs_store(run, out, err);
    GM_TRY(rows_find(site, run, err));
    GM_TRY(gm_site_per_record_begin(&run->trial, err));
    GM_TRY(step_begin(site, run, err));
    GM_TRY(gm_site_per_record_open(&run->trial, err));
    GM_TRY(padding_period_measure(run, &period_ns, err));
    out->first_kernel_ns = gm_clock_monotonic_ns();
    GM_TRY(steps_run(run, err));
    if (run->shares != NULL)
        GM_TRY(result_mask(site, run, err));
    GM_TRY(task_outputs_store(run, out, err));
    GM_TRY(gm_site_witness_await(site, run->set, run->trial.place->device, err));
    GM_TRY(duration_pad(run, out->first_kernel_ns, period_ns, err));
    out->root_ns = gm_clock_monotonic_ns();
    out->busy_ns = out->root_ns - out->first_kernel_ns;
    return GM_OK;
}

static const struct gm_site_dataset *task_dataset_find(const struct gm_site *site,
                                                       const struct gm_task *task)
{
    for (uint32_t i = 0; i < task->input_count; i++) {
        for (size_t j = 0; j < site->set_count; j++) {
            if (task->inputs[i].kind == GM_TASK_INPUT_SLICE &&
                gm_hash_equal(&task->inputs[i].slice.root, &site->sets[j].root))
                return &site->sets[j];
        }
    }
    return NULL;
}

enum gm_status gm_site_buyer_check(const struct gm_site *site, const struct gm_task *task,
                                   const char *buyer, struct gm_error *err)
{
    const struct gm_site_dataset *set = site == NULL ? NULL : task_dataset_find(site, task);
    struct gm_key_public key;
    if (set == NULL || (gm_hex_decode(key.bytes, GM_KEY_SIZE, buyer) &&
                        gm_key_public_among(&key, set->policy.buyers, set->policy.buyer_count)))
        return GM_OK;
    return gm_error_set(
        err, GM_REFUSED,
        "dataset \"%s\": its policy %s (\"gradmill data buyers\" names them), so the "
        "site declines",
        set->card.name, set->policy.buyer_count == 0 ? "names no buyers" : "names other buyers");
}

enum gm_status gm_site_run(struct gm_site *site, const struct gm_site_place *place,
                           const struct gm_task *task, struct gm_task_result *out,
                           struct gm_error *err)
{
    struct run run = {.trial = {.place = place, .task = task},
                      .set = site == NULL ? NULL : task_dataset_find(site, task)};
    *out = (struct gm_task_result){0};
    const enum gm_status status = task->sum.part > GM_SECAGG_MASK
                                      ? gm_site_secagg_run(site, run.set, place, task, out, err)
                                      : private_task_execute(site, &run, out, err);
    gm_site_texts_release(site, run.texts);
    gm_site_per_record_fini(&run.trial);
    gm_site_appended_fini(&run.step.joined);
    gm_stream_wipe(&run.stream);
    gm_stream_wipe(&run.seeds);
    gm_mem_free(run.weights);
    gm_mem_free(run.start);
    gm_mem_free(run.shares);
    if (status != GM_OK)
        gm_task_result_drop(place->executor, out);
    return status;
}
