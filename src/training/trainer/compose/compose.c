#include "training/trainer/compose/compose.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/secagg.h"
#include "training/model/description.h"
#include "training/model/families/exported.h"
#include "training/model/job/job_base.h"
#include "training/rollout/reward_history.h"
#include "training/trainer/compose/compose_batches.h"
#include "training/trainer/compose/compose_classes.h"
#include "training/trainer/compose/compose_data.h"
#include "training/trainer/compose/compose_documents.h"
#include "training/trainer/compose/compose_exported.h"
#include "training/trainer/compose/compose_feeds.h"
#include "training/trainer/compose/compose_prompts.h"
#include "training/trainer/compose/compose_sites.h"
#include "training/trainer/compose/compose_validation.h"
#include "training/trainer/compose/compose_weights.h"
#include "training/trainer/result/result_files.h"

enum {
    TASK_INPUT_BYTES = 34, /* of a root in a task's encoding */
    TASK_HEAD_BYTES = 128,
};
/* Of gradients that an update adds up itself: the house's machines need that much more memory. */
static const uint64_t UPDATE_OPERANDS_BYTES = (uint64_t)512 << 20;

/* ---- blobs ---- */

enum gm_status gm_composed_blob_add(struct gm_composed *out, const struct gm_hash *root,
                                    struct gm_error *err)
{
    struct gm_hash *blobs = gm_mem_resize(out->blobs, out->blob_count + 1, sizeof *blobs);
    if (blobs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    out->blobs = blobs;
    out->blobs[out->blob_count++] = *root;
    return GM_OK;
}

uint64_t gm_composed_blob_bytes(const struct gm_composed *composed, const struct gm_hash *root)
{
    const struct gm_dataset *data = &composed->dataset;
    uint64_t size_bytes;
    for (uint32_t i = 0; composed->documents != NULL && i < 4; i++) {
        const struct gm_dataset_field *field = i < 2 ? &data->fields[i] : &data->validation[i - 2];
        if (gm_hash_equal(root, &field->root))
            return gm_tensor_count(&field->desc) * sizeof(uint32_t);
    }
    return gm_blob_store_has(composed->store, root, &size_bytes) ? size_bytes : 0;
}

static enum gm_status bytes_put(struct gm_composed *out, struct gm_bytes bytes,
                                struct gm_hash *name, struct gm_error *err)
{
    GM_TRY(gm_blob_store_put(out->store, bytes, name, err));
    return gm_composed_blob_add(out, name, err);
}

static enum gm_status program_put(struct gm_composed *out, const struct gm_program *program,
                                  struct gm_hash *name, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = gm_program_encode(program, &bytes);
    if (status != GM_OK)
        (void)gm_error_set(err, status, "a program is too long to be sent");
    else
        status = bytes_put(out, gm_buf_view(&bytes), name, err);
    gm_buf_fini(&bytes);
    return status;
}

/* ---- programs ---- */

/* Whether a task that names the tensors of so many results, and others, is a short one. */
static bool task_fits(const struct gm_composed *out, uint32_t result_count, uint32_t other_count)
{
    uint64_t tensors = out->model->param_count + GM_OUTPUT_GRADIENTS;
    return (result_count * tensors + other_count) * TASK_INPUT_BYTES + TASK_HEAD_BYTES <=
           GM_TASK_SHORT_MAX;
}

static uint32_t fanin_choose(const struct gm_composed *out)
{
    uint32_t fanin = GM_RECIPE_FANIN;
    while (fanin > 2 && !task_fits(out, fanin, 0))
        fanin /= 2;
    return fanin;
}

/* What the update adds up itself is a task and an upload less between two steps. */
static uint32_t update_fanin_choose(const struct gm_composed *out, enum gm_compose_aim aim)
{
    bool one = aim == GM_COMPOSE_GRADIENTS || out->recipe.shard_count == 1 || out->prompts != NULL;
    uint32_t fanin = one ? 1 : out->recipe.fanin;
    while (fanin > 1 && (fanin * gm_model_size_bytes(out->model) > UPDATE_OPERANDS_BYTES ||
                         !task_fits(out, fanin, out->recipe.state_count)))
        fanin /= 2;
    return fanin;
}

static enum gm_status reduction_make(struct gm_composed *out, uint32_t count, struct gm_error *err)
{
    if (count < 2 || out->programs.reduce[count] != NULL)
        return GM_OK;
    GM_TRY(gm_train_reduce_program(out->model, count, &out->programs.reduce[count], err));
    return program_put(out, out->programs.reduce[count], &out->recipe.reduce_programs[count], err);
}

static enum gm_status reductions_make(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(&out->recipe), *recipe = &inner;
    if (recipe->keys != NULL)
        return gm_secagg_programs(recipe, &out->programs, err);
    /* A step of GRPO may have any number of shards up to the recipe's. */
    for (uint32_t k = 2;
         out->prompts != NULL && k <= gm_u64_min(recipe->fanin, recipe->shard_count); k++)
        GM_TRY(reduction_make(out, k, err));
    for (uint32_t level = 1; level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            GM_TRY(reduction_make(out, gm_graph_operands(recipe, id).count, err));
        }
    }
    return GM_OK;
}

enum gm_status gm_composed_loss_program(const struct gm_composed *composed,
                                        enum gm_loss_outputs outputs, uint64_t samples,
                                        enum gm_profile profile, struct gm_program **out,
                                        struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    const struct gm_dpo dpo = {job->beta, gm_job_has_reference_copy(job),
                               profile == GM_PROFILE_INT8};
    const struct gm_dpo *pairs = job->objective == GM_OBJECTIVE_DPO ? &dpo : NULL;
    const struct gm_batching *batching = outputs == GM_LOSS_WITH_GRADIENTS
                                             ? &composed->batches.training
                                             : &composed->batches.evaluation;
    if (job->data.batched)
        GM_TRY(
            gm_train_packed_program(composed->model, pairs, outputs, &batching->shape, out, err));
    else if (job->objective == GM_OBJECTIVE_GRPO)
        GM_TRY(gm_train_weighted_program(composed->model,
                                         job->grpo.only_answers ? 1 : job->grpo.temperature,
                                         samples, job->train.seq, out, err));
    else if (gm_exported_of(composed->model) != NULL)
        GM_TRY(gm_compose_exported_program(composed, outputs, samples, out, err));
    else
        GM_TRY(gm_train_loss_program(composed->model, pairs, outputs, samples, job->train.seq, out,
                                     err));
    gm_composed_profile_set(composed, *out, profile);
    return GM_OK;
}

static enum gm_status update_make(struct gm_composed *out, struct gm_error *err)
{
    struct gm_update_config *config = &out->job->train.update;
    const struct gm_recipe *recipe = &out->recipe;
    const struct gm_task_id update = {.kind = GM_TASK_UPDATE};
    config->shard_count = recipe->shard_count;
    GM_TRY(gm_train_judged_init_program(out->model, config->optimizer.kind, recipe->given_count > 0,
                                        recipe->judges ? recipe->shard_count : 0,
                                        &out->programs.init, err));
    return gm_train_update_program(out->model, config, gm_graph_operands(recipe, update).count,
                                   &out->programs.update, err);
}

static enum gm_status rounds_make(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job_train *train = &out->job->train;
    const struct gm_model *model = out->model;
    const struct gm_recipe inner = gm_diloco_inner(&out->recipe);
    const struct gm_task_id update = {.kind = GM_TASK_UPDATE};
    const struct gm_update_config optimizer = gm_job_inner_update(out->job);
    struct gm_program **own = out->programs.diloco;
    if (gm_diloco_outer_program(model, &train->diloco.outer, &out->programs.update, err) != GM_OK)
        return gm_error_at(
            err, err->status,
            "train.diloco: this model is too large for an outer step over %u replicas",
            out->recipe.diloco.replicas);
    GM_TRY(
        gm_diloco_outer_init_program(model, out->recipe.given_count > 0, &out->programs.init, err));
    GM_TRY(gm_diloco_inner_init_program(model, train->update.optimizer.kind, &own[GM_DILOCO_INIT],
                                        err));
    GM_TRY(gm_train_inner_update_program(model, &optimizer, gm_graph_operands(&inner, update).count,
                                         &own[GM_DILOCO_UPDATE], err));
    GM_TRY(gm_diloco_pack_program(model, &own[GM_DILOCO_PACK], err));
    GM_TRY(gm_diloco_apply_program(model, &own[GM_DILOCO_APPLY], err));
    for (int i = 0; i < GM_DILOCO_PROGRAMS; i++)
        GM_TRY(program_put(out, own[i], &out->recipe.diloco.programs[i], err));
    return GM_OK;
}

static enum gm_status feeds_prepare(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_recipe *recipe = &out->recipe;
    const struct gm_rollout_sampling sampling = {job->train.seed, (float)job->grpo.temperature,
                                                 (uint32_t)job->grpo.tokens};
    struct gm_buf description;
    if (recipe->save_every != 0)
        return gm_json_fail(
            job->doc, "train.save_every", GM_UNSUPPORTED, err,
            "a broker saves no chosen steps of a job that its buyer feeds; leave this out");
    recipe->fed = job->grpo.only_answers ? GM_FED_PROMPTS : GM_FED_ROWS_AND_PROMPTS;
    GM_TRY(gm_compose_feed_count(out, err));
    recipe->tariff = job->traits->pays_by_answers ? GM_TARIFF_ANSWERS : GM_TARIFF_LIMIT;
    if (recipe->tariff == GM_TARIFF_LIMIT)
        GM_TRY(gm_compose_price_warn(out, err));
    GM_TRY(gm_train_rollout_program(out->model, &sampling, job->train.batch / job->train.shards,
                                    job->train.seq, &out->programs.evaluate, err));
    gm_program_profile_set(out->programs.evaluate, recipe->profile);
    GM_TRY(program_put(out, out->programs.evaluate, &recipe->evaluate_program, err));
    gm_buf_init(&description, SIZE_MAX);
    enum gm_status status = gm_model_describe(out->model, &description, err);
    if (status == GM_OK)
        status = bytes_put(out, gm_buf_view(&description), &recipe->model, err);
    gm_buf_fini(&description);
    return status;
}

static enum gm_status programs_make(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job_train *train = &out->job->train;
    struct gm_recipe *recipe = &out->recipe;
    struct gm_recipe_programs *programs = &out->programs;
    const uint64_t samples = recipe->site_count > 0 ? 1 : train->batch / train->shards;
    GM_TRY(gm_composed_loss_program(out, GM_LOSS_WITH_GRADIENTS, samples, recipe->profile,
                                    &programs->gradient, err));
    GM_TRY(gm_diloco_is_outer(recipe) ? rounds_make(out, err) : update_make(out, err));
    if (recipe->second_first != 0) {
        GM_TRY(gm_composed_loss_program(out, GM_LOSS_WITH_GRADIENTS, samples,
                                        recipe->second_profile, &programs->second, err));
        GM_TRY(program_put(out, programs->second, &recipe->second_program, err));
    }
    GM_TRY(program_put(out, programs->init, &recipe->init_program, err));
    GM_TRY(program_put(out, programs->gradient, &recipe->gradient_program, err));
    GM_TRY(program_put(out, programs->update, &recipe->update_program, err));
    if (recipe->evaluate_every > 0) {
        GM_TRY(gm_composed_loss_program(out, GM_LOSS_ALONE, recipe->evaluate[0].count,
                                        recipe->profile, &programs->evaluate, err));
        GM_TRY(program_put(out, programs->evaluate, &recipe->evaluate_program, err));
    }
    if (out->prompts != NULL && out->job->source.feeds)
        GM_TRY(feeds_prepare(out, err));
    if (out->prompts != NULL && out->job->traits->has_length_classes)
        GM_TRY(gm_compose_classes(out, err));
    for (uint32_t i = 0; i < recipe->class_count; i++)
        GM_TRY(program_put(out, programs->classes[i], &recipe->classes[i].program, err));
    return reductions_make(out, err);
}

/* ---- recipe ---- */

enum { CHECKPOINTS_PER_JOB = 20 };

static void numbers_set(struct gm_composed *out, enum gm_compose_aim aim)
{
    const struct gm_job *job = out->job;
    struct gm_recipe *recipe = &out->recipe;
    (void)snprintf(recipe->name, sizeof recipe->name, "%s", job->name);
    /* An exported model brings its weights, and draws only while it trains. */
    recipe->seed = gm_exported_of(out->model) != NULL ? job->train.seed : job->model.init_seed;
    recipe->step_count = (uint32_t)job->train.steps;
    recipe->shard_count = (uint32_t)job->train.shards;
    recipe->samples_per_step = (uint32_t)job->train.batch;
    recipe->param_count = out->model->param_count;
    recipe->fanin = fanin_choose(out);
    recipe->state_count =
        out->model->param_count * (1 + gm_optimizer_state_count(job->train.update.optimizer.kind));
    recipe->update_fanin = update_fanin_choose(out, aim);
    recipe->checkpoint_every = recipe->step_count / CHECKPOINTS_PER_JOB + 1;
    recipe->save_every = (uint32_t)job->train.save_every;
    recipe->patience = (uint32_t)job->train.early_stopping;
    recipe->tokens_per_sample = job->train.seq > 0 ? (uint32_t)job->train.seq : 1;
    recipe->tokens_per_sample *= job->objective == GM_OBJECTIVE_DPO ? 2 : 1;
    if (job->data.batched) {
        recipe->samples_per_step = recipe->shard_count;
        recipe->tokens_per_sample = (uint32_t)gm_packed_x_words(&out->batches.training.shape);
    }
    recipe->profile = job->profile;
    recipe->second_first = (uint32_t)job->second_first;
    recipe->second_profile = job->second_profile;
    recipe->replay_ppm = (uint32_t)(job->verify.replay * GM_PPM);
    recipe->replicate_ppm = (uint32_t)(job->verify.replicate * GM_PPM);
    recipe->audit_samples = (uint32_t)job->verify.samples;
}

_Static_assert((int)GM_OUTER_REPLICAS_MAX == GM_DILOCO_REPLICAS_MAX &&
                   (int)GM_OUTER_UPDATES_KEPT == GM_DILOCO_UPDATES_KEPT,
               "the outer step is built as recipes describe it");

/* Turns the numbers of an ordinary job into those of the same job in rounds. */
static void rounds_set(struct gm_composed *out)
{
    struct gm_recipe *recipe = &out->recipe;
    const uint32_t replicas = (uint32_t)out->job->train.diloco.outer.replicas;
    const uint32_t steps = (uint32_t)out->job->train.diloco.inner_steps;
    recipe->shard_count /= replicas;
    recipe->state_count += GM_DILOCO_COUNTERS;
    recipe->diloco =
        (struct gm_diloco){.replicas = replicas,
                           .inner_steps = steps,
                           .step_count = recipe->step_count,
                           .shard_count = recipe->shard_count,
                           .update_fanin = update_fanin_choose(out, GM_COMPOSE_TRAINING),
                           .state_count = recipe->state_count};
    recipe->second_first /= recipe->shard_count;
    recipe->shard_count = recipe->update_fanin = replicas;
    recipe->step_count = gm_diloco_rounds(&recipe->diloco);
    recipe->samples_per_step *= steps;
    recipe->state_count = 3 * recipe->param_count + GM_DILOCO_UPDATES_KEPT;
    recipe->checkpoint_every = (recipe->step_count - 1) / CHECKPOINTS_PER_JOB + 1;
    recipe->evaluate_every = (recipe->evaluate_every + steps - 1) / steps;
    recipe->save_every = (recipe->save_every + steps - 1) / steps;
}

static enum gm_status recipe_put(struct gm_composed *out, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, SIZE_MAX);
    enum gm_status status = gm_result_files_pack_job(out, NULL, &bytes, err);
    if (status == GM_OK)
        status = bytes_put(out, gm_buf_view(&bytes), &out->recipe.config, err);
    gm_buf_fini(&bytes);
    GM_TRY(status);
    GM_TRY(gm_recipe_check(&out->recipe, err));
    gm_buf_init(&bytes, GM_RECIPE_ENCODED_MAX);
    status = gm_recipe_encode(&out->recipe, &bytes);
    if (status != GM_OK)
        (void)gm_error_set(err, status, "the recipe is too long");
    else
        status = bytes_put(out, gm_buf_view(&bytes), &out->recipe_name, err);
    gm_buf_fini(&bytes);
    return status;
}

static void changes_apply(struct gm_job *job, const struct gm_compose_changes *changes)
{
    struct gm_job_train *train = &job->train;
    train->seq = changes->seq != 0 ? changes->seq : train->seq;
    train->shards = changes->shards != 0 ? changes->shards : train->shards;
    train->seq_open &= changes->seq == 0;
    train->shards_open &= changes->shards == 0;
    train->eval_batches = changes->eval_batches != 0 ? changes->eval_batches : train->eval_batches;
    job->model.quantize = changes->quantize != NULL ? changes->quantize : job->model.quantize;
}

/* Opens the job. One that repeats a GRPO record has that record's rules. */
static enum gm_status job_open(struct gm_job_source source, struct gm_job **out,
                               struct gm_error *err)
{
    GM_TRY(gm_job_open(&source, out, err));
    if ((*out)->grpo.record == NULL || source.rules.version != 0)
        return GM_OK;
    char *record = gm_job_path(*out, (*out)->grpo.record);
    source.rules = gm_reward_file_job_rules(record);
    gm_mem_free(record);
    if (source.rules.version == 0)
        return GM_OK;
    gm_job_free(*out);
    return gm_job_open(&source, out, err);
}

static enum gm_status compose(const struct gm_job_source *source, enum gm_compose_aim aim,
                              const struct gm_compose_changes *changes, struct gm_composed *out,
                              struct gm_error *err)
{
    GM_TRY(job_open(*source, &out->job, err));
    if (out->job->grpo.only_answers && !source->feeds)
        return gm_json_fail(
            out->job->doc, "objective", GM_UNSUPPORTED, err,
            "\"generate\" is for `submit`; on this machine, use `generate --prompts`");
    if (out->job->objective == GM_OBJECTIVE_GRPO && !source->has_rewards)
        return gm_json_fail(
            out->job->doc, "objective", GM_UNSUPPORTED, err,
            "a GRPO job gets its rewards while it runs, which only `train` and `submit` can do");
    changes_apply(out->job, changes);
    if (aim == GM_COMPOSE_OUTLINE && out->job->model.base != NULL)
        GM_TRY(gm_job_base_find_config(out->job, err));
    GM_TRY(gm_job_model_load(out->job, &out->model, err));
    if (out->job->data.kind == GM_DATA_PRIVATE) {
        numbers_set(out, aim);
        GM_TRY(gm_compose_sites(out, err));
        gm_compose_rounds(out);
    } else if (out->job->objective == GM_OBJECTIVE_GRPO) {
        GM_TRY(gm_compose_files_inherit(out, err));
        GM_TRY(gm_compose_prompts(out, err));
        numbers_set(out, aim);
        gm_compose_prompt_slices(out);
    } else {
        GM_TRY(gm_compose_files_inherit(out, err));
        GM_TRY(gm_compose_data_import(out, err));
        if (out->job->data.batched)
            gm_compose_batches_apply(out);
        else
            GM_TRY(gm_compose_split(out, err));
        if (out->job->train.steps > GM_JOB_STEPS_MAX)
            return gm_json_fail(out->job->doc, "train.epochs", GM_LIMIT, err,
                                "takes %llu steps, and a job can have %d",
                                (unsigned long long)out->job->train.steps, GM_JOB_STEPS_MAX);
        numbers_set(out, aim);
        /* The gradients of a whole batch are those of the job without replicas. */
        if (out->job->train.diloco.outer.replicas > 0 && aim != GM_COMPOSE_GRADIENTS)
            rounds_set(out);
    }
    /* Texts that are cut shorter may give more samples than the shared data has. */
    if (changes->seq != 0 && out->job->data.kind == GM_DATA_TEXT && !out->job->data.batched) {
        const struct gm_job_train *train = &out->job->train;
        out->recipe.evaluate[0].count =
            train->batch / train->shards *
            (out->job->traits->evaluates_in_tasks ? 1 : train->eval_batches);
    }
    GM_TRY(gm_compose_weights(out, aim, err));
    GM_TRY(programs_make(out, err));
    gm_compose_evaluations_space(out);
    return aim == GM_COMPOSE_OUTLINE && changes->seq != 0 ? GM_OK : recipe_put(out, err);
}

enum gm_status gm_compose(const char *job_path, enum gm_compose_aim aim,
                          struct gm_blob_store *store, struct gm_composed *out,
                          struct gm_error *err)
{
    return gm_compose_source(&(struct gm_job_source){.path = job_path}, aim, store, out, err);
}

enum gm_status gm_compose_source(const struct gm_job_source *source, enum gm_compose_aim aim,
                                 struct gm_blob_store *store, struct gm_composed *out,
                                 struct gm_error *err)
{
    *out = (struct gm_composed){.store = store};
    enum gm_status status = compose(source, aim, &(struct gm_compose_changes){0}, out, err);
    if (status != GM_OK)
        gm_composed_fini(out);
    return status;
}

/* With `repacks`, batched data is packed anew from the shared documents, but only as a plan. */
static enum gm_status compose_like(struct gm_job_source source, enum gm_compose_aim aim,
                                   const struct gm_composed *like, bool repacks,
                                   const struct gm_compose_changes *changes,
                                   struct gm_composed *out, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    *out = (struct gm_composed){.store = like->store,
                                .text = like->text,
                                .split = like->split,
                                .prompts = like->prompts,
                                .documents = like->documents,
                                .sinks = like->sinks,
                                .upgrade_gain = like->upgrade_gain};
    if (out->prompts != NULL)
        out->prompts->holds++;
    if (out->documents != NULL)
        out->documents->holds++;
    if (repacks && like->job->data.batched) {
        source.lengths_only = true;
    } else {
        out->dataset = like->dataset;
        status = gm_compose_batches_copy(out, like, err);
    }
    for (uint32_t i = 0; i < out->dataset.field_count; i++)
        (void)gm_blob_store_hold(out->store, &out->dataset.fields[i].root);
    if (status == GM_OK)
        status = compose(&source, aim, changes, out, err);
    if (status != GM_OK)
        gm_composed_fini(out);
    return status;
}

enum gm_status gm_compose_variant(const char *job_path, const struct gm_composed *like,
                                  const struct gm_compose_changes *changes, struct gm_composed *out,
                                  struct gm_error *err)
{
    const bool repacks = changes->seq + changes->shards + changes->eval_batches != 0;
    struct gm_job_source source = like->job->source;
    source.path = job_path;
    return compose_like(source, GM_COMPOSE_OUTLINE, like, repacks, changes, out, err);
}

enum gm_status gm_compose_again(const struct gm_job_source *source, const struct gm_composed *like,
                                bool repacks, struct gm_composed *out, struct gm_error *err)
{
    return compose_like(*source, GM_COMPOSE_OUTLINE, like, repacks, &(struct gm_compose_changes){0},
                        out, err);
}

enum gm_status gm_composed_complete(const char *job_path, struct gm_composed *composed,
                                    struct gm_error *err)
{
    struct gm_composed whole;
    struct gm_job_source source = composed->job->source;
    source.path = job_path;
    assert(!source.lengths_only);
    if (composed->recipe.frozen_count + composed->recipe.given_count == 0)
        return GM_OK;
    GM_TRY(compose_like(source, GM_COMPOSE_TRAINING, composed, false,
                        &(struct gm_compose_changes){0}, &whole, err));
    if (whole.documents != NULL) { /* the steps have the tokens now */
        gm_dataset_fini(&whole.documents->training.data);
        gm_dataset_fini(&whole.documents->validation.data);
    }
    gm_composed_fini(composed);
    *composed = whole;
    return GM_OK;
}

void gm_composed_fini(struct gm_composed *composed)
{
    /* The data set releases its own blobs. */
    for (size_t i = 0; i < composed->blob_count; i++) {
        bool data = false;
        for (uint32_t f = 0; f < composed->dataset.field_count; f++)
            data = data || gm_hash_equal(&composed->blobs[i], &composed->dataset.fields[f].root);
        if (!data)
            gm_blob_store_release(composed->store, &composed->blobs[i]);
    }
    gm_mem_free(composed->blobs);
    gm_base_manifest_fini(&composed->base);
    gm_dataset_fini(&composed->dataset);
    gm_job_documents_release(composed->documents);
    gm_mem_free(composed->batches.sizes);
    gm_job_prompts_release(composed->prompts);
    gm_recipe_programs_fini(&composed->programs);
    gm_recipe_fini(&composed->recipe);
    gm_model_free(composed->model);
    gm_job_free(composed->job);
    *composed = (struct gm_composed){0};
}

struct gm_sample_counts gm_composed_sample_counts(const struct gm_composed *composed)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_job_train *train = &composed->job->train;
    if (composed->prompts != NULL) {
        const struct gm_prompt_split *split = &composed->prompts->split;
        return (struct gm_sample_counts){
            split->training_count, split->validation_count,
            gm_u64_min(split->validation_count, train->eval_batches * train->batch)};
    }
    if (composed->job->data.batched)
        return (struct gm_sample_counts){composed->text.packed, composed->batches.validation_count,
                                         composed->batches.evaluated_count};
    if (recipe->evaluate_every == 0)
        return (struct gm_sample_counts){.training = recipe->train[0].samples_total};
    return (struct gm_sample_counts){recipe->train[0].samples_total,
                                     recipe->evaluate[0].samples_total,
                                     recipe->evaluate[0].count * gm_evaluation_task_count(recipe)};
}

uint64_t gm_composed_step_tokens(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    return (job->data.batched ? job->train.shards : job->train.batch) *
           composed->recipe.tokens_per_sample;
}

double gm_composed_real_share(const struct gm_composed *composed)
{
    const struct gm_job_data *data = &composed->job->data;
    const struct gm_text_facts *text = &composed->text;
    if (data->kind != GM_DATA_TEXT || composed->prompts != NULL)
        return 1;
    const uint64_t room = data->batched
                              ? composed->batches.training.steps * gm_composed_step_tokens(composed)
                              : gm_tensor_count(&composed->dataset.fields[0].desc);
    return (double)(text->packed > 0 ? text->packed_tokens : text->real_tokens) / (double)room;
}

double gm_composed_training_operations(const struct gm_composed *composed)
{
    const struct gm_job_train *train = &composed->job->train;
    return (double)gm_program_operations(composed->programs.gradient) *
           (double)(train->shards * train->steps);
}

uint64_t gm_composed_state_bytes(const struct gm_composed *composed)
{
    const enum gm_optimizer kind = composed->job->train.update.optimizer.kind;
    return gm_model_size_bytes(composed->model) * (1 + gm_optimizer_state_count(kind));
}
