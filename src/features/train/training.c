#include "features/train/training.h"

#include <math.h>

#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/job/diloco.h"
#include "training/model/adapter.h"

/* Returns the base model of the job's adapter, or NULL if the job trains the whole model. */
static const struct gm_model *base_of(const struct gm_training *train)
{
    return train->composed.model->base;
}

static json_int_t step_count(const struct gm_training *train)
{
    return train->replay != NULL ? train->replay->record->step : train->composed.recipe.step_count;
}

bool gm_training_is_done(const struct gm_training *train)
{
    if (train->replay != NULL)
        return train->local->step >= step_count(train);
    if (train->composed.prompts != NULL)
        return train->local->step >= gm_reward_last_step(&train->rewards, train->local->best);
    return train->local->step >= gm_best_last_step(&train->evaluations, train->local->best);
}

bool gm_training_has_rounds(const struct gm_training *train)
{
    return gm_diloco_is_outer(&train->composed.recipe);
}

uint32_t gm_training_job_steps(const struct gm_training *train, uint32_t steps)
{
    return gm_training_has_rounds(train)
               ? gm_diloco_steps_after(&train->composed.recipe.diloco, steps)
               : steps;
}

/* ---- events and the result ---- */

json_t *gm_training_diloco_fields_add(const struct gm_training *train, json_t *object)
{
    return gm_value_diloco_add(object, &train->composed.recipe.diloco);
}

json_t *gm_preference_rewards_json(const struct gm_rewards *rewards)
{
    if (isnan(rewards->accuracy))
        return NULL;
    return json_pack("{s:o, s:o, s:o, s:o}", "chosen", gm_value_number(rewards->chosen), "rejected",
                     gm_value_number(rewards->rejected), "margin",
                     gm_value_number(rewards->chosen - rewards->rejected), "accuracy",
                     gm_value_number(rewards->accuracy));
}

bool gm_training_has_rollouts(const struct gm_training *train)
{
    return train->composed.prompts != NULL;
}

static json_t *rollout_metrics_add(const struct gm_training *train, json_t *object)
{
    if (!gm_training_has_rollouts(train) || train->local->step == train->start_step)
        return object;
    (void)json_object_set_new(object, "reward_std", gm_value_number(train->rollouts.reward_std));
    return gm_reward_step_metrics_add(object, &train->rewards.history, train->local->step, false);
}

json_t *gm_training_folder_json(const struct gm_training *train, const char *name)
{
    char *path = gm_path_join(train->dir.path, name);
    json_t *value = path != NULL && gm_path_exists(path) ? gm_value_text(path) : json_null();
    gm_mem_free(path);
    return value;
}

/* Returns how many shards each device has computed, by name, or NULL if there is only one
   device. */
static json_t *shards_json(const struct gm_training *train)
{
    const struct gm_placement *placement = &train->devices.placement;
    struct gm_data_parallel *parallel = train->local->parallel;
    json_t *shards = parallel != NULL ? json_object() : NULL;
    for (uint32_t i = 0; shards != NULL && i < placement->used_count; i++)
        (void)json_object_set_new(
            shards, placement->devices[i].name,
            json_integer((json_int_t)gm_data_parallel_shard_count(parallel, i)));
    return shards;
}

double gm_training_steps_taken(const struct gm_training *train)
{
    if (!gm_training_has_rounds(train))
        return train->local->step - train->start_step;
    return (double)atomic_load(&train->local->inner_steps) / train->composed.recipe.diloco.replicas;
}

double gm_training_tokens_taken(const struct gm_training *train)
{
    return gm_training_has_rollouts(train)
               ? train->answer_tokens
               : gm_training_steps_taken(train) * (double)gm_composed_step_tokens(&train->composed);
}

double gm_tokens_per_s(double tokens, uint64_t since_ns)
{
    const double seconds = (double)(gm_clock_monotonic_ns() - since_ns) * 1e-9;
    return seconds > 0 ? tokens / seconds : NAN;
}

/* Adds the tokens per second without padding to an event, whose other rates include padding. */
static json_t *unpadded_rate_add(const struct gm_training *train, double mean, json_t *event)
{
    (void)json_object_set_new(event, "real_tokens_per_s",
                              gm_value_number(mean * gm_composed_real_share(&train->composed)));
    return event;
}

void gm_training_inner_step_emit(void *ctx, uint32_t replica, uint32_t job_step, float loss)
{
    const struct gm_training *train = ctx;
    const uint32_t round = train->local->step;
    const double mean = gm_tokens_per_s(gm_training_tokens_taken(train), train->start_ns);
    json_t *event =
        json_pack("{s:s, s:I, s:I, s:I, s:I, s:o, s:o}", "event", "inner_step", "step",
                  (json_int_t)round, "steps", step_count(train), "replica", (json_int_t)replica + 1,
                  "inner_step", (json_int_t)job_step + 1 - gm_training_job_steps(train, round),
                  "loss", gm_value_number(loss), "mean_tokens_per_s", gm_value_number(mean));
    gm_call_event_emit(train->call,
                       gm_training_diloco_fields_add(train, unpadded_rate_add(train, mean, event)));
}

void gm_training_step_emit(struct gm_training *train, const struct gm_step_metrics *figures)
{
    const uint32_t step = train->local->step;
    const double mean = gm_tokens_per_s(gm_training_tokens_taken(train), train->start_ns);
    json_t *event = json_pack(
        "{s:s, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b}", "event", "step", "step",
        (json_int_t)step, "steps", step_count(train), "loss", gm_value_number(figures->loss),
        "learning_rate", gm_value_number(figures->learning_rate), "grad_norm",
        gm_value_number(figures->grad_norm), "tokens_per_s", gm_value_number(figures->tokens_per_s),
        "mean_tokens_per_s", gm_value_number(mean), "loss_validation",
        gm_value_number(train->local->loss_validation), "evaluates",
        gm_graph_evaluates(&train->evaluations, step), "last", gm_training_is_done(train));
    gm_call_event_emit(
        train->call, rollout_metrics_add(train, gm_training_diloco_fields_add(
                                                    train, unpadded_rate_add(train, mean, event))));
}

static json_t *result_json(const struct gm_training *train, const struct gm_hash *params)
{
    const struct gm_local *local = train->local;
    const struct gm_recipe *recipe = &train->composed.recipe;
    const bool adapter = base_of(train) != NULL && !train->saver.merge;
    const bool best = local->best.step != 0;
    char hex[GM_HASH_HEX_SIZE];
    return json_pack(
        "{s:s, s:s, s:o, s:s, s:I, s:I, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o*, s:o*}",
        "params", gm_hash_hex(hex, params), "profile", gm_profile_name(recipe->profile), "path",
        gm_value_text(train->dir.path), "weights",
        adapter ? gm_adapter_weights_file : "model.safetensors", "step", (json_int_t)local->step,
        "steps", (json_int_t)recipe->step_count, "stopped_early", local->step < recipe->step_count,
        "loss_first", gm_value_number(local->loss_first), "loss_last",
        gm_value_number(local->loss_last), "loss_validation",
        gm_value_number(local->loss_validation), "best_step",
        best ? json_integer(local->best.step) : json_null(), "best_loss_validation",
        gm_value_number(best && !gm_training_has_rollouts(train) ? local->best.loss : NAN),
        "best_path", best ? gm_training_folder_json(train, "best") : json_null(),
        "loss_validation_first", gm_value_number(train->saver.loss_start), "update_kept",
        gm_value_number(train->saver.notes.update_kept), "rewards",
        gm_preference_rewards_json(&local->rewards), "shards", shards_json(train));
}

json_t *gm_training_result_json(const struct gm_training *train, const struct gm_hash *params)
{
    json_t *result = rollout_metrics_add(
        train, gm_training_diloco_fields_add(train, result_json(train, params)));
    return gm_reward_summary_add(result, &train->rewards.history, train->local->step);
}
