#include "training/trainer/compose/compose_validation.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/warnings.h"
#include "training/data/held_out.h"
#include "training/job/evaluation.h"
#include "training/model/families/exported.h"

/* The defaults for validation in version 3 of the job file. */
enum {
    SAMPLES_MAX = 512, /* the most samples that are held out and evaluated */
    COST_PERCENT = 5,  /* the evaluations' share of the job's operations */
    /* Limits on the number of evaluations, not counting that of the untrained weights. Each may
       write a checkpoint and end a worker's segment, so there is a maximum even if they are
       cheap. */
    EVALUATIONS_MIN = 4,
    STOPPING_EVALUATIONS_MIN = 10,
    EVALUATIONS_MAX = 100,
};
enum { LEAK_PERCENT = 5 };
/* An evaluation task may be larger than a gradient task by this factor, because it keeps nothing
   for a backward pass. */
static const double TASK_GROWTH = 1.25;

static uint32_t sequences_per_sample(const struct gm_job *job)
{
    return job->data.batched && job->objective == GM_OBJECTIVE_DPO ? 2 : 1;
}

/* ---- the split ---- */

uint64_t gm_compose_holdout_count(const struct gm_job *job, uint64_t count)
{
    const uint64_t share = gm_split_held_out(count, job->data.validation);
    return job->traits->caps_validation && job->data.validation_open
               ? gm_u64_min(share, SAMPLES_MAX)
               : share;
}

static enum gm_status held_out_share_mark(const struct gm_job *job,
                                          const struct gm_split_samples *all, bool *held,
                                          struct gm_error *err)
{
    const uint64_t wanted = gm_compose_holdout_count(job, all->count);
    const struct gm_repeats_draw draw = {all->digests, all->count, wanted, all->spared,
                                         job->train.seed};
    if (job->data.held_out != GM_HELD_OUT_SHUFFLED || wanted == all->count)
        memset(held + all->count - wanted, true, wanted);
    else if (!job->traits->keeps_repeats_together)
        gm_held_out_mark(held, all->count, wanted, job->train.seed);
    else
        return gm_repeats_hold_out(&draw, held, err);
    return GM_OK;
}

static enum gm_status leak_refuse(const struct gm_job *job, uint64_t leaked, uint64_t count,
                                  struct gm_error *err)
{
    (void)gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                       "%" PRIu64 " of the %" PRIu64 " validation samples are also trained on, "
                       "which hides overfitting; validate on other data, or set this to 0",
                       leaked, count);
    return gm_check_refuse(GM_CHECK_LEAKED_VALIDATION, err);
}

/* Takes the samples that are also trained on out of the validation set, where they would reward
   overfitting. Before version 3, the job's version fixes which samples a share has. */
static enum gm_status leaks_clear(struct gm_composed *out, const struct gm_split_samples *all,
                                  bool *held, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    uint64_t *cleared = &out->split.unheld_count;
    if ((job->allowed & GM_CHECK_LEAKED_VALIDATION) != 0 ||
        (job->data.held_out != GM_HELD_OUT_FILES && !job->traits->keeps_repeats_together))
        return GM_OK;
    GM_TRY(gm_repeats_leaks_clear(all->digests, held, all->end, cleared, err));
    return *cleared > 0 && memchr(held, true, all->end) == NULL
               ? leak_refuse(job, *cleared, *cleared, err)
               : GM_OK;
}

enum gm_status gm_compose_held_out_mark(struct gm_composed *out, const struct gm_split_samples *all,
                                        bool *held, struct gm_error *err)
{
    GM_TRY(held_out_share_mark(out->job, all, held, err));
    memset(held + all->count, true, all->end - all->count);
    out->split = (struct gm_job_split){.sample_count = all->end};
    GM_TRY(leaks_clear(out, all, held, err));
    for (uint64_t i = 0; i < all->count; i++)
        out->split.held_count += held[i];
    return gm_repeats_count(all->digests, held, all->end, &out->split.repeats, err);
}

/* Returns the index of the longest sample, which stays in training. If it were held out, an
   evaluation could need longer rows than any training step has. */
static uint64_t longest_sample_find(const struct gm_samples *samples, uint32_t sides)
{
    uint64_t longest = UINT64_MAX, most = 0;
    for (uint64_t i = 0; samples->sequences.size_bytes > 0 && i < gm_samples_count(samples);
         i += sides) {
        uint64_t tokens = 0;
        for (uint32_t side = 0; side < sides; side++)
            tokens += gm_samples_at(samples, i + side)->length;
        longest = tokens > most ? i / sides : longest;
        most = gm_u64_max(most, tokens);
    }
    return longest;
}

enum gm_status gm_compose_held_out_samples_mark(struct gm_composed *out,
                                                const struct gm_samples *training,
                                                const struct gm_samples *files, bool **held,
                                                struct gm_error *err)
{
    const uint32_t sides = sequences_per_sample(out->job);
    const uint64_t count = gm_samples_count(training) / sides;
    const uint64_t end = count + (files != NULL ? gm_samples_count(files) / sides : 0);
    uint64_t *digests = gm_mem_new(end, sizeof *digests);
    *held = gm_mem_new(end, sizeof **held);
    enum gm_status status = digests != NULL && *held != NULL
                                ? gm_samples_digest(training, sides, digests, err)
                                : gm_error_no_memory_for(err, "the validation samples");
    if (status == GM_OK && files != NULL)
        status = gm_samples_digest(files, sides, digests + count, err);
    const struct gm_split_samples all = {digests, count, end, longest_sample_find(training, sides)};
    if (status == GM_OK)
        status = gm_compose_held_out_mark(out, &all, *held, err);
    gm_mem_free(digests);
    return status;
}

enum gm_status gm_compose_joined_repeats_check(struct gm_composed *out,
                                               const struct gm_split_samples *documents,
                                               struct gm_error *err)
{
    struct gm_repeats repeats;
    bool *held = gm_mem_new(documents->end, sizeof *held);
    if (held == NULL)
        return gm_error_no_memory_for(err, "the validation samples");
    memset(held + documents->count, true, documents->end - documents->count);
    const enum gm_status status =
        gm_repeats_count(documents->digests, held, documents->end, &repeats, err);
    gm_mem_free(held);
    GM_TRY(status);
    /* A joined document cannot be taken out of its rows. */
    if ((out->job->allowed & GM_CHECK_LEAKED_VALIDATION) == 0 &&
        gm_check_share_exceeds(repeats.leaked, documents->end - documents->count, LEAK_PERCENT))
        return leak_refuse(out->job, repeats.leaked, documents->end - documents->count, err);
    if (out->job->data.held_out == GM_HELD_OUT_FILES)
        out->split.repeats.leaked = repeats.leaked;
    else if (repeats.repeated > 0 && out->split.held_count > 0)
        gm_text_facts_note(&out->text, false,
                           GM_WARNING
                           "%" PRIu64 " of %" PRIu64
                           " documents repeat%s an earlier one, and joined texts can be both "
                           "held out and trained on, which hides overfitting; remove the repeats",
                           repeats.repeated, documents->end, repeats.repeated == 1 ? "s" : "");
    return GM_OK;
}

enum gm_status gm_compose_validation_hold_out(struct gm_composed *out,
                                              const struct gm_samples *training,
                                              const struct gm_samples *files, uint32_t *numbers,
                                              uint32_t *file_numbers, struct gm_error *err)
{
    const uint32_t count = (uint32_t)(gm_samples_count(training) / sequences_per_sample(out->job));
    bool *held;
    const enum gm_status status =
        gm_compose_held_out_samples_mark(out, training, files, &held, err);
    uint32_t next[2] = {0, count - (uint32_t)out->split.held_count};
    for (uint32_t i = 0; status == GM_OK && i < count; i++)
        numbers[next[held[i]]++] = i;
    const uint32_t file_count = (uint32_t)(out->split.sample_count - count);
    for (uint32_t i = file_count, at = file_count; status == GM_OK && i-- > 0;) {
        if (held[count + i])
            file_numbers[--at] = i;
    }
    gm_mem_free(held);
    if (status == GM_OK && out->split.held_count == count)
        return gm_json_fail(out->job->doc, "data.validation", GM_INVALID, err,
                            "holds out the only sample; add data, or set this to 0");
    return status;
}

/* ---- what an evaluation reads ---- */

uint64_t gm_compose_evaluation_batch(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    const uint64_t shards =
        job->data.batched ? composed->batches.training.shards : job->train.shards;
    return composed->prompts != NULL || job->traits->evaluates_in_tasks
               ? job->train.batch
               : (job->train.batch - 1) / shards + 1;
}

static uint64_t evaluated_count(const struct gm_composed *composed, uint64_t validation_count)
{
    const struct gm_job *job = composed->job;
    return gm_u64_min(validation_count,
                      job->traits->caps_validation && job->train.eval_batches_open
                          ? SAMPLES_MAX
                          : gm_compose_evaluation_batch(composed) * job->train.eval_batches);
}

static enum gm_status tasks_check(const struct gm_job *job, uint64_t tasks, uint64_t samples,
                                  struct gm_error *err)
{
    if (tasks > GM_EVALUATION_TASKS_MAX)
        return gm_json_fail(job->doc, "train.eval_batches", GM_LIMIT, err,
                            "an evaluation of %" PRIu64 " samples would have %" PRIu64
                            " tasks, and %d are allowed; lower this, or leave it out",
                            samples, tasks, GM_EVALUATION_TASKS_MAX);
    return GM_OK;
}

/* ---- packed samples ---- */

static double task_flops(const struct gm_batching *plan, const struct gm_batching_costs *costs)
{
    return gm_batching_flops(plan, costs) / plan->steps / plan->shards;
}

/* Lowers the request's batch until its tasks are about as large as gradient tasks. Only a
   validation file can have a sample that is too long for that. */
static enum gm_status evaluation_batch_shrink(const struct gm_job_batches *batches,
                                              struct gm_batching_request *request,
                                              struct gm_error *err)
{
    const double most = TASK_GROWTH * task_flops(&batches->training, &batches->costs);
    while (request->batch > 1) {
        struct gm_batching plan;
        GM_TRY(gm_batching_choose(request, &plan, err));
        GM_TRY(gm_compose_step_batches_pack(NULL, request, plan.steps, &plan, NULL, err));
        const double share = most / task_flops(&plan, &batches->costs);
        if (share >= 1)
            break;
        request->batch = (uint32_t)fmax(1, request->batch * fmin(share, 0.875));
    }
    return GM_OK;
}

/* Packs the first evaluated_count() validation samples. The packer treats an evaluation as one
   epoch, and its tasks as steps of one shard each. */
static enum gm_status evaluation_batches_pack(struct gm_composed *out,
                                              struct gm_sample_choice *choice,
                                              struct gm_dataset *validation, struct gm_error *err)
{
    struct gm_job_batches *batches = &out->batches;
    struct gm_batching *plan = &batches->evaluation;
    choice->count = batches->evaluated_count = (uint32_t)evaluated_count(out, choice->count);
    struct gm_batching_request request =
        gm_compose_batching_request(out->job, batches->sizes + out->text.packed, choice->count);
    request.batch = choice->count;
    request.shards = request.shards_max = 1;
    request.costs = batches->costs;
    if (out->job->traits->evaluates_in_tasks) {
        const uint64_t tasks = (uint64_t)batches->training.steps * batches->training.shards;
        request.batch = (uint32_t)gm_u64_min(request.batch, (out->text.packed - 1) / tasks + 1);
        GM_TRY(evaluation_batch_shrink(batches, &request, err));
    }
    GM_TRY(gm_batching_choose(&request, plan, err));
    GM_TRY(tasks_check(out->job, plan->steps, choice->count, err));
    return gm_compose_step_batches_pack(choice, &request, plan->steps, plan, validation, err);
}

/* The samples are shuffled by the job's seed, because a file may be sorted. */
enum gm_status gm_compose_evaluation_pack(struct gm_composed *out,
                                          const struct gm_sample_choice *held,
                                          struct gm_dataset *validation, struct gm_error *err)
{
    const struct gm_feistel order = gm_feistel_begin(out->job->train.seed, 0, held->count);
    uint32_t *numbers = gm_mem_new(held->count, sizeof *numbers);
    if (numbers == NULL)
        return gm_error_no_memory_for(err, "the validation samples");
    for (uint32_t i = 0; i < held->count; i++)
        numbers[i] = held->numbers[gm_feistel_at(&order, i)];
    struct gm_sample_choice choice = *held;
    choice.numbers = numbers;
    enum gm_status status =
        gm_sample_choice_measure(&choice, out->batches.sizes + out->text.packed, err);
    if (status == GM_OK)
        status = evaluation_batches_pack(out, &choice, validation, err);
    gm_mem_free(numbers);
    return status;
}

/* ---- rows ---- */

/* A task cannot have padding rows, so the rows per task must divide the number of rows. */
enum gm_status gm_compose_evaluation_rows_split(struct gm_composed *out, uint64_t validation_count,
                                                struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_exported *graph = gm_exported_of(out->model);
    uint64_t rows = evaluated_count(out, validation_count);
    uint64_t each = job->traits->evaluates_in_tasks ? job->train.batch / job->train.shards : rows;
    /* If the loss couples a batch's samples, smaller tasks would change its meaning. Drop the
       remaining rows instead. */
    if (graph != NULL && rows < graph->evaluation.samples_min)
        return gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                            "has %" PRIu64 " samples, but the model takes no fewer than %" PRIu64,
                            rows, graph->evaluation.samples_min);
    if (graph != NULL && rows > each &&
        (graph->evaluation.couples_samples || graph->evaluation.samples_min > 1))
        rows -= rows % each;
    while (rows % each != 0)
        each--;
    /* Shuffle rows that may be sorted, since the first ones would not be representative. Before
       version 3, rows that were held out at random are already in random order. */
    const bool sorted =
        out->dataset.validation[0].desc.rank > 0 || job->traits->keeps_repeats_together;
    for (uint32_t field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        struct gm_slice *slice = &out->recipe.evaluate[field];
        slice->count = each;
        slice->shuffle = sorted && rows < validation_count;
        slice->order_seed = slice->shuffle ? job->train.seed : 0;
    }
    out->recipe.evaluate_tasks = (uint32_t)(rows / each);
    return tasks_check(job, rows / each, rows, err);
}

/* ---- how often to evaluate ---- */

/* Returns an interval that gives about `wanted` evaluations in `steps` steps, and at least `least`
   if there are enough steps. */
static uint32_t eval_interval_steps(uint32_t steps, uint32_t wanted, uint32_t least)
{
    return (uint32_t)gm_u64_max(1, gm_u64_min((steps - 1) / wanted + 1, (steps - 1) / (least - 1)));
}

void gm_compose_evaluations_space(struct gm_composed *out)
{
    struct gm_job_train *train = &out->job->train;
    struct gm_recipe *recipe = &out->recipe;
    if (!out->job->traits->spaces_evaluations_by_cost || !train->eval_every_open ||
        recipe->evaluate_every == 0 || recipe->site_count > 0)
        return;
    const double training = gm_composed_training_operations(out);
    const double evaluation =
        (double)gm_program_operations(out->programs.evaluate) * gm_evaluation_task_count(recipe);
    const double affordable = round(training * COST_PERCENT / 100 / evaluation) - 1;
    const uint32_t least = recipe->patience != 0 ? STOPPING_EVALUATIONS_MIN : EVALUATIONS_MIN;
    recipe->evaluate_every = eval_interval_steps(
        recipe->step_count, (uint32_t)fmin(fmax(affordable, least), EVALUATIONS_MAX), least);
    train->eval_every = recipe->evaluate_every * gm_u64_max(1, recipe->diloco.inner_steps);
}
