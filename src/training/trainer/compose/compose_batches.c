#include "training/trainer/compose/compose_batches.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/data/batch_tasks.h"
#include "training/job/diloco.h"
#include "training/model/job/job_base.h"
#include "training/trainer/compose/compose_documents.h"
#include "training/trainer/compose/compose_validation.h"

enum {
    /* Each epoch is packed differently, so each is stored. A job that exceeds both of these limits
       repeats the stored epochs. */
    STORED_EPOCHS = 16,
    STORED_TOKENS = 1 << 24,
    ESTIMATE_SAMPLES = 4096,
};

static uint32_t sequences_per_sample(const struct gm_job *job)
{
    return job->objective == GM_OBJECTIVE_DPO ? 2 : 1;
}

/* ---- what the job asks for ---- */

/* Measures the FLOPs per token, of attention and of the head on small programs, so that no model
   family has to describe its costs. The precision is left out, so that it does not change which
   samples share a step. */
static enum gm_status costs_measure(const struct gm_composed *composed,
                                    const struct gm_job_traits *traits,
                                    struct gm_batching_costs *out, struct gm_error *err)
{
    enum { LENGTH = 128, TOKENS = 4 * LENGTH, HEAD = GM_PACKED_BLOCK, REPEATS = TOKENS / 2 };
    const struct gm_dpo dpo = {composed->job->beta, gm_job_has_reference_copy(composed->job),
                               false};
    const uint32_t pairs = sequences_per_sample(composed->job) - 1;
    /* The last shape measures what prefix sharing saves. Its head has as many positions as the
       first shape's. */
    const struct gm_packed_shape shapes[] = {{4, LENGTH, HEAD, pairs, 1, 0},
                                             {2, 2 * LENGTH, HEAD, pairs, 1, 0},
                                             {4, LENGTH, 2 * HEAD, pairs, 1, 0},
                                             {4, LENGTH, 2 * HEAD, pairs, 1, TOKENS - REPEATS}};
    const int count = traits->shares_prefixes ? 4 : 3;
    uint64_t flops[4] = {0};
    for (int i = 0; i < count; i++) {
        struct gm_program *program;
        GM_TRY(gm_train_packed_program(composed->model, pairs > 0 ? &dpo : NULL,
                                       GM_LOSS_WITH_GRADIENTS, &shapes[i], &program, err));
        flops[i] = gm_program_operations(program);
        gm_program_free(program);
    }
    const uint64_t attention = flops[1] - gm_u64_min(flops[0], flops[1]);
    const uint64_t head = flops[2] - flops[0];
    const uint64_t saved = (flops[0] - gm_u64_min(flops[0], flops[3])) / REPEATS;
    *out = (struct gm_batching_costs){.token = (flops[0] - attention - 2 * head) / TOKENS,
                                      .attention = attention / TOKENS / LENGTH,
                                      .head = head / HEAD};
    out->repeat = out->token - gm_u64_min(out->token, saved);
    return GM_OK;
}

static struct gm_batching_request request_make(const struct gm_job *job,
                                               const struct gm_job_traits *traits,
                                               const struct gm_sample_size *sizes, uint64_t count)
{
    const struct gm_job_train *train = &job->train;
    return (struct gm_batching_request){.sizes = sizes,
                                        .count = (uint32_t)gm_u64_min(count, UINT32_MAX),
                                        .pairs = sequences_per_sample(job) == 2,
                                        .batch = (uint32_t)train->batch,
                                        .shards = (uint32_t)train->shards,
                                        .shards_max = train->shards_open ? GM_DILOCO_SHARDS_MAX
                                                                         : (uint32_t)train->shards,
                                        .seed = train->seed,
                                        .splits_pairs = traits->splits_pairs,
                                        .seeks_cheapest_shape = traits->seeks_cheapest_shape,
                                        .shares_prefixes = traits->shares_prefixes};
}

struct gm_batching_request gm_compose_batching_request(const struct gm_job *job,
                                                       const struct gm_sample_size *sizes,
                                                       uint64_t count)
{
    return request_make(job, job->traits, sizes, count);
}

/* Returns the job's sequence length, and chooses one if the job file leaves it open. `sizes` is the
   list of a struct gm_record_sizes. */
static uint64_t seq_choose(const struct gm_composed *composed, const struct gm_buf *sizes)
{
    const struct gm_job *job = composed->job;
    const struct gm_batching_request request = gm_compose_batching_request(
        job, (const void *)sizes->data, sizes->size_bytes / sizeof(struct gm_sample_size));
    if (!job->train.seq_open)
        return job->train.seq;
    const uint32_t context = (uint32_t)gm_job_batched_seq(composed->model, UINT32_MAX);
    /* For DPO's pairs, the length limit also counts the last target token. */
    return gm_job_batched_seq(
        composed->model, (uint64_t)gm_batching_seq_untruncated(&request, context) + request.pairs);
}

/* ---- samples ---- */

struct source {
    struct gm_samples samples;
    uint32_t count;
    uint32_t *numbers; /* the samples' indexes, with the held-out ones last */
};

static void source_fini(struct source *source)
{
    gm_buf_fini(&source->samples.sequences);
    gm_mem_free(source->numbers);
}

static enum gm_status default_seq_length_set(struct gm_composed *out, struct gm_error *err)
{
    struct gm_record_sizes sizes;
    gm_buf_init(&sizes.list, SIZE_MAX);
    const enum gm_status status = gm_documents_measure(&out->documents->training, &sizes, err);
    out->job->train.seq = seq_choose(out, &sizes.list);
    gm_buf_fini(&sizes.list);
    return status;
}

static enum gm_status source_samples_make(struct gm_composed *out, const char *pattern,
                                          const struct gm_documents *documents,
                                          struct source *source, struct gm_error *err)
{
    struct gm_samples *samples = &source->samples;
    GM_TRY(gm_documents_cut(documents, out->job->train.seq, pattern, &out->text, samples, err));
    samples->data.store = out->store;
    samples->lengths_only = out->job->source.lengths_only;
    if (gm_samples_count(samples) > INT32_MAX)
        return gm_error_set(err, GM_LIMIT, "at most 2^31 - 1 samples can be packed");
    source->count = (uint32_t)gm_samples_count(samples) / sequences_per_sample(out->job);
    source->numbers = gm_mem_new(source->count, sizeof *source->numbers);
    if (source->numbers == NULL)
        return gm_error_no_memory_for(err, "packing the samples");
    for (uint32_t i = 0; i < source->count; i++)
        source->numbers[i] = i;
    return GM_OK;
}

/* ---- steps ---- */

enum gm_status gm_compose_step_batches_pack(const struct gm_sample_choice *choice,
                                            const struct gm_batching_request *request,
                                            uint64_t steps, struct gm_batching *batching,
                                            struct gm_dataset *out, struct gm_error *err)
{
    const uint32_t epochs = (uint32_t)((steps - 1) / batching->steps + 1);
    uint32_t *rows = gm_mem_new((size_t)epochs * request->count * batching->pieces, sizeof *rows);
    if (rows == NULL)
        return gm_error_no_memory_for(err, "packing the samples");
    enum gm_status status = gm_batching_rows_assign(request, epochs, batching, rows, err);
    if (status == GM_OK && choice != NULL)
        status = gm_batch_tasks_write(choice, batching, rows, steps, out, err);
    gm_mem_free(rows);
    return status;
}

static enum gm_status training_batches_pack(struct gm_composed *out,
                                            const struct gm_sample_choice *choice, uint32_t count,
                                            struct gm_error *err)
{
    struct gm_batching *plan = &out->batches.training;
    struct gm_batching_request request =
        gm_compose_batching_request(out->job, out->batches.sizes, count);
    request.costs = out->batches.costs;
    GM_TRY(gm_batching_choose(&request, plan, err));
    const uint64_t room = gm_packed_x_words(&plan->shape) * plan->shards * plan->steps;
    const uint64_t stored = gm_u64_max(STORED_EPOCHS, STORED_TOKENS / room) * plan->steps;
    return gm_compose_step_batches_pack(
        choice, &request, gm_u64_min(gm_job_total_step_count(out->job, plan->steps), stored), plan,
        &out->dataset, err);
}

static enum gm_status training_pack(struct gm_composed *out, const struct source *source,
                                    uint32_t count, struct gm_error *err)
{
    struct gm_job_batches *batches = &out->batches;
    const struct gm_sample_choice choice = {&source->samples, sequences_per_sample(out->job),
                                            source->numbers, count};
    const struct gm_batching_request request =
        gm_compose_batching_request(out->job, batches->sizes, count);
    assert(choice.numbers != NULL);
    GM_TRY(gm_sample_choice_measure(&choice, batches->sizes, err));
    batches->seq = out->job->train.seq;
    batches->seq_for_batch = gm_batching_seq_for_batch(&request);
    out->text.packed = count;
    for (uint32_t i = 0; i < count; i++) {
        out->text.packed_tokens += batches->sizes[i].tokens;
        batches->cut_for_batch += batches->sizes[i].longer + request.pairs > batches->seq_for_batch;
    }
    for (uint32_t i = 0; i < GM_SHOWN_SEQUENCES && i / choice.sides < count; i++) {
        const uint32_t sequence =
            choice.numbers[i / choice.sides] * choice.sides + i % choice.sides;
        batches->shown[i].length =
            gm_samples_place(&source->samples, sequence, &batches->shown[i].first);
    }
    return training_batches_pack(out, &choice, count, err);
}

static enum gm_status sources_pack(struct gm_composed *out, struct source *training,
                                   const struct source *files, struct gm_dataset *validation,
                                   struct gm_error *err)
{
    struct gm_job_batches *batches = &out->batches;
    GM_TRY(gm_compose_validation_hold_out(out, &training->samples,
                                          files->count > 0 ? &files->samples : NULL,
                                          training->numbers, files->numbers, err));
    const uint32_t held_count = (uint32_t)out->split.held_count;
    const uint32_t train_count = training->count - held_count;
    batches->validation_count =
        files->count > 0 ? files->count - (uint32_t)out->split.unheld_count : held_count;
    batches->sizes =
        gm_mem_new((size_t)train_count + batches->validation_count, sizeof *batches->sizes);
    if (batches->sizes == NULL)
        return gm_error_no_memory_for(err, "packing the samples");
    GM_TRY(costs_measure(out, out->job->traits, &batches->costs, err));
    GM_TRY(training_pack(out, training, train_count, err));
    batches->validation_is_copy =
        gm_documents_equal(&out->documents->training, &out->documents->validation);
    if (batches->validation_count == 0)
        return GM_OK;
    const struct source *source = files->count > 0 ? files : training;
    const struct gm_sample_choice held = {
        &source->samples, sequences_per_sample(out->job),
        source->numbers + source->count - batches->validation_count, batches->validation_count};
    return gm_compose_evaluation_pack(out, &held, validation, err);
}

enum gm_status gm_compose_batches(struct gm_composed *out, const char *training_pattern,
                                  const char *validation_pattern, struct gm_dataset *validation,
                                  struct gm_error *err)
{
    struct source training = {0}, files = {0};
    GM_TRY(default_seq_length_set(out, err));
    enum gm_status status =
        source_samples_make(out, training_pattern, &out->documents->training, &training, err);
    if (status == GM_OK && validation_pattern != NULL)
        status =
            source_samples_make(out, validation_pattern, &out->documents->validation, &files, err);
    if (status == GM_OK)
        status = sources_pack(out, &training, &files, validation, err);
    source_fini(&training);
    source_fini(&files);
    return status;
}

enum gm_status gm_compose_batches_copy(struct gm_composed *out, const struct gm_composed *like,
                                       struct gm_error *err)
{
    const size_t count = like->text.packed + like->batches.validation_count;
    out->batches = like->batches;
    if (like->batches.sizes == NULL)
        return GM_OK;
    out->batches.sizes = gm_mem_new(count, sizeof *out->batches.sizes);
    if (out->batches.sizes == NULL)
        return gm_error_no_memory_for(err, "packing the samples");
    memcpy(out->batches.sizes, like->batches.sizes, count * sizeof *out->batches.sizes);
    return GM_OK;
}

void gm_compose_batches_apply(struct gm_composed *out)
{
    struct gm_job_train *train = &out->job->train;
    struct gm_recipe *recipe = &out->recipe;
    const bool evaluates = out->batches.evaluated_count > 0;
    const struct gm_split split = {.train_count = out->dataset.fields[0].desc.dims[0],
                                   .validation_count = out->batches.evaluation.steps};
    train->seq = out->batches.seq;
    train->shards = out->batches.training.shards;
    train->steps = gm_job_total_step_count(out->job, out->batches.training.steps);
    gm_job_complete(out->job, 0);
    for (uint32_t field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        recipe->train[field] = gm_dataset_slice(&out->dataset, &split, 0, false, field, 0);
        recipe->train[field].shuffle = false;
        recipe->evaluate[field] = gm_dataset_slice(&out->dataset, &split, 0, evaluates, field, 0);
    }
    recipe->evaluate_tasks = out->batches.evaluation.steps;
    recipe->evaluate_every = evaluates ? (uint32_t)train->eval_every : 0;
}

/* ---- estimating what an unpacked job would gain from packing ---- */

/* Truncates the sample sizes to `seq`, and subsamples them in place: the longest stays, and evenly
   spaced others. Returns how many stay; `all_count` gets how many they represent. */
static uint32_t sizes_subsample(struct gm_buf *buffer, uint32_t seq, uint64_t *all_count)
{
    struct gm_sample_size *sizes = (void *)buffer->data, longest = {0};
    const uint64_t count = buffer->size_bytes / sizeof *sizes,
                   stride = count / ESTIMATE_SAMPLES + 1;
    uint32_t kept = 0;
    *all_count = 0;
    for (uint64_t i = 0; i < count; i++) {
        const struct gm_sample_size size = gm_sample_size_truncate(sizes[i], seq);
        if (size.targets == 0)
            continue;
        longest = size.tokens > longest.tokens ? size : longest;
        if ((*all_count)++ % stride == 0)
            sizes[kept++] = size;
    }
    if (stride > 1)
        sizes[0] = longest;
    return kept;
}

enum gm_status gm_compose_packing_gain_estimate(struct gm_composed *out, struct gm_buf *sizes,
                                                struct gm_error *err)
{
    const struct gm_job *job = out->job;
    /* The warning recommends the latest version, so the samples are packed by its rules. */
    const struct gm_job_traits *latest = gm_job_traits_get(gm_job_version_latest);
    uint64_t all_count;
    const uint32_t count = sizes_subsample(sizes, (uint32_t)seq_choose(out, sizes), &all_count);
    struct gm_batching_request request =
        request_make(job, latest, (const void *)sizes->data, count);
    struct gm_batching packed;
    /* Concatenated texts have no padding, so packing would save nothing. */
    if (count == 0 || out->text.joined)
        return GM_OK;
    GM_TRY(costs_measure(out, latest, &request.costs, err));
    GM_TRY(gm_batching_choose(&request, &packed, err));
    GM_TRY(gm_compose_step_batches_pack(NULL, &request, 1, &packed, NULL, err));
    const struct gm_batching row = {
        .steps = 1,
        .shards = 1,
        .shape = {.rows = sequences_per_sample(job), .length = (uint32_t)job->train.seq}};
    /* Truncation is assumed to remove target tokens first, so `all_count` misses some multi-turn
       conversations. Without "packing", there are at least as many samples as rows. */
    const uint64_t rows = out->dataset.fields[0].desc.dims[0];
    const uint64_t samples = job->data.packing ? out->text.packed : gm_u64_max(all_count, rows);
    const double rows_per_sample = (double)rows / (double)samples;
    out->upgrade_gain = rows_per_sample * count * gm_batching_flops(&row, &request.costs) /
                        gm_batching_flops(&packed, &request.costs);
    return GM_OK;
}
