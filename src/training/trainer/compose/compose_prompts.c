#include "training/trainer/compose/compose_prompts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/model/job/job_profile.h"
#include "training/rollout/reward_history.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/compose/compose_validation.h"

/* The default tokens per shard are few enough that a step's last shard wastes little, and enough
   for a GPU's matmuls. */
enum { SHARD_TOKENS = 1024 };
/* By default, training generates at least this many times as many batches as its evaluations. */
enum { TRAINING_TIMES = 5 };

static enum gm_status token_io_open(const struct gm_composed *composed, struct gm_token_io *out,
                                    struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const enum gm_status status =
        job->base != NULL ? gm_compose_files_open(job, &out->voice, err) : GM_NOT_FOUND;
    out->kind = gm_token_io_kind(status == GM_OK, composed->model->vocab);
    return status == GM_NOT_FOUND && job->chat_template == NULL ? GM_OK : status;
}

static enum gm_prompt_rules prompt_rules_choose(const struct gm_job *job)
{
    char *record = job->grpo.record != NULL ? gm_job_path(job, job->grpo.record) : NULL;
    const bool uncorrected =
        job->source.uncorrected_prompts || gm_reward_file_is_old_format(record);
    gm_mem_free(record);
    return job->traits->reads_prompts_as_records ? GM_PROMPTS_VERSION_2
           : uncorrected                         ? GM_PROMPTS_UNCORRECTED
                                                 : GM_PROMPTS_VERSION_1;
}

static enum gm_status missing_columns_find(struct gm_job_prompts *prompts, struct gm_error *err)
{
    const char *name;
    json_t *value, *left = json_copy(prompts->read.columns);
    int failed = left == NULL || (prompts->validation_lacks = json_array()) == NULL;
    for (size_t i = prompts->validation_first; i < gm_prompts_count(&prompts->read); i++) {
        json_object_foreach(json_array_get(prompts->read.records, i), name, value)
        {
            if (!json_is_null(value))
                (void)json_object_del(left, name);
        }
    }
    json_object_foreach(left, name, value) failed |=
        json_array_append_new(prompts->validation_lacks, json_string(name));
    json_decref(left);
    return failed == 0 ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static enum gm_status files_read(struct gm_job_prompts *prompts,
                                 const struct gm_prompt_options *options, const char *training,
                                 const char *validation, struct gm_error *err)
{
    GM_TRY(gm_prompts_read(training, options, &prompts->read, err));
    if (validation == NULL)
        return GM_OK;
    GM_TRY(gm_dataset_files_apart(training, validation, err));
    prompts->validation_first = gm_prompts_count(&prompts->read);
    struct gm_prompt_options whole = *options;
    whole.subset.count = 0;
    GM_TRY(gm_prompts_read(validation, &whole, &prompts->read, err));
    return missing_columns_find(prompts, err);
}

/* Marks the prompts that are held out. `digests` and `held` must have room for all prompts. */
static enum gm_status held_out_prompts_mark(struct gm_composed *out, uint64_t *digests, bool *held,
                                            struct gm_error *err)
{
    const struct gm_prompts *read = &out->prompts->read;
    const size_t count = gm_prompts_count(read), first = out->prompts->validation_first;
    for (size_t i = 0; i < count; i++) {
        const struct gm_prompt *prompt = gm_prompts_at(read, i);
        const struct gm_hash hash = gm_blake3(read->tokens.data + prompt->first * sizeof(uint32_t),
                                              prompt->count * sizeof(uint32_t));
        digests[i] = gm_load_u64(hash.bytes);
    }
    const struct gm_split_samples all = {digests, first > 0 ? first : count, count, count};
    return gm_compose_held_out_mark(out, &all, held, err);
}

static enum gm_status prompts_split(struct gm_composed *out, bool skips, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_job_prompts *prompts = out->prompts;
    const struct gm_prompt_split *split = &prompts->split;
    const size_t count = gm_prompts_count(&prompts->read);
    uint64_t *digests = gm_mem_new(count, sizeof *digests);
    bool *held = gm_mem_new(count, sizeof *held);
    const struct gm_prompt_split_rules rules = {
        held, prompts->validation_first > 0 ? prompts->validation_first : count,
        skips && job->train.seq == 0};
    enum gm_status status = digests != NULL && held != NULL
                                ? held_out_prompts_mark(out, digests, held, err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (status == GM_OK)
        status = gm_prompt_split_make(&prompts->read, &rules, &prompts->split, err);
    gm_mem_free(digests);
    gm_mem_free(held);
    GM_TRY(status);
    const bool validates = prompts->validation_first > 0 || job->data.validation > 0;
    if (split->training_count > 0 && (split->validation_count > 0 || !validates))
        return GM_OK;
    return gm_json_fail(job->doc, "data", GM_INVALID, err,
                        "no prompt is left for %s: of %zu, %zu are held out, and %zu have more "
                        "than %u tokens (\"seq\" in \"train\")",
                        split->training_count == 0 ? "training" : "validation", count,
                        split->validation_count, split->skipped_count, split->limit);
}

/* Returns whether a prompt is plain text rather than a chat. A string with special tokens is not,
   since it may have been through the chat template before it was written to the file. */
static bool prompt_is_plain(const struct gm_job_prompts *prompts, size_t index)
{
    const struct gm_tokenizer *tokenizer = prompts->speech.voice.tokenizer;
    const struct gm_decode_request prompt = gm_prompts_request(&prompts->read, index, 0, 0, 0);
    for (uint32_t i = 1; tokenizer != NULL && i < prompt.count; i++) {
        if (gm_tokenizer_is_special(tokenizer, prompt.tokens[i]))
            return false;
    }
    return !gm_prompts_at(&prompts->read, index)->chat;
}

static void prompt_settings_tally(struct gm_composed *out)
{
    const struct gm_prompts *prompts = &out->prompts->read;
    struct gm_prompting_tally tally = {0};
    for (size_t i = 0; i < gm_prompts_count(prompts); i++) {
        const json_t *prompt = json_object_get(json_array_get(prompts->records, i), "prompt");
        json_t *settings =
            gm_prompts_at(prompts, i)->chat ? gm_conversation_settings(prompt, NULL) : NULL;
        gm_prompting_tally_add(&tally, settings, prompt_is_plain(out->prompts, i));
        json_decref(settings);
    }
    gm_prompting_tally_end(&tally, out->job->data.system, NULL, &out->text.prompting);
}

/* Records the statistics that the dry run shows, and the end-of-turn token that the model has to
   generate. */
static void prompt_stats_record(struct gm_composed *out)
{
    const struct gm_prompts *prompts = &out->prompts->read;
    struct gm_text_facts *facts = &out->text;
    for (size_t i = 0; i < gm_prompts_count(prompts); i++)
        gm_text_facts_length_add(facts, gm_prompts_at(prompts, i)->count);
    facts->tokens = prompts->tokens.size_bytes / sizeof(uint32_t);
    facts->dropped = out->prompts->split.skipped_count;
    facts->turn_end = prompts->turn_end;
    prompt_settings_tally(out);
    if (prompts->turn_end >= out->model->vocab || out->job->grpo.only_answers)
        return;
    const struct gm_bytes name =
        gm_tokenizer_token_text(out->prompts->speech.voice.tokenizer, prompts->turn_end);
    struct gm_text_mark *mark = &facts->marks[facts->mark_count++];
    mark->id = prompts->turn_end;
    (void)snprintf(mark->name, sizeof mark->name, "%.*s", (int)name.size_bytes,
                   (const char *)name.data);
}

/* Reads and splits the prompts. A completion's last token is only a target, so prompt and
   completion may have one token more than "seq". */
static enum gm_status prompts_read(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const uint32_t most = out->model->kept_positions;
    struct gm_job_prompts *prompts = out->prompts = gm_mem_new(1, sizeof *prompts);
    if (prompts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    prompts->holds = 1;
    if (job->train.seq > most)
        return gm_json_fail(job->doc, "train.seq", GM_INVALID, err,
                            "the model answers in at most %u positions", most);
    GM_TRY(token_io_open(out, &prompts->speech, err));
    const struct gm_prompt_options options = {
        .model = out->model,
        .speech = &prompts->speech,
        .columns = job->data.columns,
        .subset = {job->data.sample, job->data.sample_seed},
        .defaults = gm_compose_record_defaults(job),
        .tools = {job->grpo.tools, job->grpo.tool_turns, job->grpo.result_bytes},
        .rules = prompt_rules_choose(job),
        .long_advice = job->grpo.only_answers ? NULL : "; \"version\": 3 skips such prompts",
        .rewarded = !job->grpo.only_answers,
        .allowed = job->allowed,
        .takes_long = job->traits->skips_long_prompts && !job->grpo.only_answers,
        .positions = job->train.seq != 0 ? (uint32_t)gm_u64_min(job->train.seq + 1, most) : most,
        .thread_count = job->source.thread_count,
        .stop = gm_blob_store_cancelled(out->store)};
    const char *held = job->data.validation_path;
    char *training = gm_compose_files_pattern(job, "path");
    char *validation = held != NULL ? gm_compose_files_pattern(job, "validation") : NULL;
    const enum gm_status status = training != NULL && (held == NULL || validation != NULL)
                                      ? files_read(prompts, &options, training, validation, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(training);
    gm_mem_free(validation);
    GM_TRY(status);
    GM_TRY(prompts_split(out, options.takes_long, err));
    prompt_stats_record(out);
    return GM_OK;
}

/* ---- default settings ---- */

static uint64_t training_answer_count(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    return job->grpo.only_answers ? composed->prompts->split.training_count * job->grpo.answers
                                  : job->train.steps * job->train.batch;
}

static uint64_t shards_choose(const struct gm_job_train *train)
{
    uint64_t rows = gm_u64_min(train->batch, gm_u64_max(1, SHARD_TOKENS / train->seq));
    while (rows > 1 && train->batch % rows != 0)
        rows--;
    uint64_t shards = gm_u64_min(rows > 1 ? train->batch / rows : train->batch, GM_JOB_SHARDS_MAX);
    while (shards > 1 && train->batch % shards != 0)
        shards--;
    return shards;
}

enum gm_status gm_compose_prompts(struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job = out->job;
    struct gm_job_train *train = &job->train;
    GM_TRY(gm_decode_profile_check(job->profile, err));
    if (train->batch % job->grpo.answers != 0)
        return gm_json_fail(
            job->doc, "train.batch", GM_INVALID, err,
            "counts answers, so it must be a multiple of objective.answers, %" PRIu64,
            job->grpo.answers);
    if (out->prompts == NULL)
        GM_TRY(prompts_read(out, err));
    const struct gm_job_prompts *prompts = out->prompts;
    const json_t *said = json_object_get(job->doc->root, "train");
    const bool sharded = json_object_get(said, "shards") != NULL;
    if (job->grpo.only_answers && !sharded) /* Unused rows of a batch would be paid for too. */
        train->batch = gm_u64_min(train->batch, training_answer_count(out));
    if (train->seq == 0)
        train->seq = gm_u64_max(2, gm_u64_min(prompts->split.longest + job->grpo.tokens,
                                              prompts->read.positions)) -
                     1;
    if (train->shards == 1 && !sharded)
        train->shards = shards_choose(train);
    if (job->grpo.only_answers)
        train->steps = (training_answer_count(out) + train->batch - 1) / train->batch;
    gm_job_complete(job, prompts->split.training_count * job->grpo.answers);
    if (json_object_get(said, "eval_every") == NULL)
        train->eval_every = gm_u64_max(
            train->eval_every, (uint64_t)TRAINING_TIMES * gm_composed_schedule(out).eval_batches);
    if (train->steps > GM_JOB_STEPS_MAX || train->steps * train->batch > UINT32_MAX)
        return gm_json_fail(job->doc, "train", GM_LIMIT, err,
                            "a job has at most %d steps and %u answers", GM_JOB_STEPS_MAX,
                            UINT32_MAX);
    return GM_OK;
}

/* ---- slices ---- */

static void word_hash(struct gm_blake3 *hasher, uint32_t word)
{
    uint8_t bytes[sizeof word];
    gm_store_u32(bytes, word);
    gm_blake3_update(hasher, bytes, sizeof bytes);
}

static void list_hash(struct gm_blake3 *hasher, const uint32_t *words, uint32_t count)
{
    word_hash(hasher, count);
    for (uint32_t i = 0; i < count; i++)
        word_hash(hasher, words[i]);
}

/* Hashes the GRPO settings. Those left at their defaults add nothing, so that existing jobs keep
   their hashes. */
static void settings_hash(struct gm_blake3 *hasher, const struct gm_job_grpo *grpo)
{
    if (grpo->mask_truncated || grpo->reward_weights != NULL)
        word_hash(hasher, grpo->mask_truncated);
    for (size_t i = 0; i < json_array_size(grpo->reward_weights); i++) {
        const double weight = json_number_value(json_array_get(grpo->reward_weights, i));
        uint64_t bits;
        memcpy(&bits, &weight, sizeof bits);
        list_hash(hasher, (uint32_t[]){(uint32_t)bits, (uint32_t)(bits >> 32)}, 2);
    }
    if (grpo->tools != NULL) /* The tools' schemas are hashed as part of the prompts. */
        list_hash(hasher,
                  (uint32_t[]){(uint32_t)json_array_size(grpo->tools), (uint32_t)grpo->tool_turns,
                               (uint32_t)grpo->result_bytes},
                  3);
}

/* Makes a slice whose root is a hash of the prompts and settings. It omits the temperature, which
   is in the gradient program, and the seed, which is a member of the slice. */
static struct gm_slice slice_make(const struct gm_composed *composed, bool validation)
{
    const struct gm_job *job = composed->job;
    const struct gm_prompt_split *split = &composed->prompts->split;
    const size_t *indices = split->indices + (validation ? split->training_count : 0);
    const uint64_t count = validation ? split->validation_count : split->training_count;
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, "gradmill 2026-12-29 prompts 1");
    word_hash(&hasher, (uint32_t)(validation ? job->train.early_stopping : job->grpo.answers));
    for (size_t i = 0; i < count; i++) {
        const struct gm_decode_request request = gm_prompts_request(
            &composed->prompts->read, indices[i], (uint32_t)job->grpo.tokens, 0, 1);
        list_hash(&hasher, request.tokens, request.count);
        list_hash(&hasher, request.ends->tokens, request.ends->count);
        word_hash(&hasher, request.tokens_max);
    }
    settings_hash(&hasher, &job->grpo);
    return (struct gm_slice){
        .kind = GM_SLICE_ROWS,
        .root = gm_blake3_final(&hasher),
        .desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){count, job->train.seq}),
        .samples_total = count,
        .count = 1,
        .shuffle = validation ? gm_composed_sample_counts(composed).evaluated < count
                              : !job->grpo.only_answers,
        .order_seed = job->train.seed};
}

/* No task reads these slices, so the second evaluation slice is used to carry the evaluation
   schedule to `fetch`. That works even through a broker that knows nothing of held-out prompts. */
void gm_compose_prompt_slices(struct gm_composed *out)
{
    const struct gm_rollout_schedule schedule = gm_composed_schedule(out);
    struct gm_recipe *recipe = &out->recipe;
    recipe->train[0] = recipe->train[1] = slice_make(out, false);
    recipe->evaluate[0] = recipe->evaluate[1] =
        schedule.eval_every != 0 ? slice_make(out, true) : recipe->train[0];
    if (schedule.eval_every == 0)
        return;
    recipe->evaluate[1].position = schedule.eval_every;
    recipe->evaluate[1].count = schedule.eval_batches;
    recipe->patience = 0;
}

struct gm_rollout_schedule gm_recipe_schedule(const struct gm_recipe *recipe)
{
    const uint32_t every = (uint32_t)recipe->evaluate[1].position;
    struct gm_rollout_schedule schedule = {0, every,
                                           every != 0 ? (uint32_t)recipe->evaluate[1].count : 0};
    schedule.steps = gm_rollout_update_count(&schedule, recipe->step_count);
    return schedule;
}

/* ---- batches ---- */

struct gm_rollout_schedule gm_composed_schedule(const struct gm_composed *composed)
{
    const struct gm_job_train *train = &composed->job->train;
    const uint64_t count = gm_composed_sample_counts(composed).evaluated;
    return (struct gm_rollout_schedule){(uint32_t)train->steps,
                                        count > 0 ? (uint32_t)train->eval_every : 0,
                                        (uint32_t)((count + train->batch - 1) / train->batch)};
}

struct gm_recipe gm_composed_evaluation_recipe(const struct gm_composed *composed)
{
    struct gm_recipe view = composed->recipe;
    if (composed->prompts != NULL) {
        view.step_count = (uint32_t)composed->job->train.steps;
        view.evaluate_every = gm_composed_schedule(composed).eval_every;
        view.patience = (uint32_t)composed->job->train.early_stopping;
    }
    return view;
}

uint32_t gm_composed_first_answer_number(const struct gm_composed *composed,
                                         struct gm_rollout_batch batch)
{
    return (batch.validation > 0 ? batch.validation - 1 : batch.updates) *
           (uint32_t)composed->job->train.batch;
}

uint32_t gm_composed_answer_count(const struct gm_composed *composed, struct gm_rollout_batch batch)
{
    const uint64_t all = batch.validation > 0 ? gm_composed_sample_counts(composed).evaluated
                                              : training_answer_count(composed);
    return (uint32_t)gm_u64_min(
        composed->job->train.batch,
        all - gm_u64_min(all, gm_composed_first_answer_number(composed, batch)));
}

uint32_t gm_composed_group_size(const struct gm_composed *composed, struct gm_rollout_batch batch)
{
    return batch.validation > 0 ? 1 : (uint32_t)composed->job->grpo.answers;
}

struct gm_decode_request gm_composed_decode_request(const struct gm_composed *composed,
                                                    struct gm_rollout_batch batch, uint32_t place,
                                                    uint64_t *index)
{
    const struct gm_prompt_split *split = &composed->prompts->split;
    const uint32_t group = gm_composed_group_size(composed, batch);
    const uint32_t number = gm_composed_first_answer_number(composed, batch) + place;
    const uint64_t at =
        batch.validation > 0
            ? split->training_count + gm_slice_sample(&composed->recipe.evaluate[0], number)
            : gm_slice_sample(&composed->recipe.train[0], number / group);
    *index = split->indices[at];
    return gm_prompts_request(&composed->prompts->read, *index,
                              (uint32_t)composed->job->grpo.tokens, number - number % group, group);
}

void gm_job_prompts_release(struct gm_job_prompts *prompts)
{
    if (prompts == NULL || --prompts->holds > 0)
        return;
    gm_prompts_fini(&prompts->read);
    json_decref(prompts->validation_lacks);
    gm_mem_free(prompts->split.indices);
    gm_token_io_close(&prompts->speech);
    gm_mem_free(prompts);
}
