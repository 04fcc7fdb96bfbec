/* Implements gradmill_train, which trains a whole job in this process. */
#include "features/train/train.h"

#include <math.h>
#include <stdio.h>

#include "features/call/version.h"
#include "features/train/dry_run.h"
#include "features/train/finished.h"
#include "features/train/loss_log.h"
#include "features/train/options.h"
#include "features/train/origin.h"
#include "features/train/outdir.h"
#include "features/train/resume.h"
#include "features/train/rewards.h"
#include "features/train/states.h"
#include "features/train/train_devices.h"
#include "features/train/train_profile.h"
#include "features/train/training.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"
#include "training/trainer/local/exported_precision.h"
#include "training/trainer/local/local_job.h"
#include "training/trainer/local/local_rollouts.h"
#include "training/trainer/local/refusal.h"
#include "training/trainer/local/saver.h"

enum { CHECKPOINT_S = 20 };

/* ---- the run ---- */

static bool has_limit(const struct gm_training *train)
{
    return train->deadline->state.limit.given;
}

static uint64_t since_ms(uint64_t begin_ns)
{
    return (gm_clock_monotonic_ns() - begin_ns) / 1000000 + 1;
}

/* Checkpoints are due by elapsed time, not by steps, since time is what a crash costs the user.
   They change no result. Under a time limit the first step is saved too, to measure how long saving
   takes. */
static bool checkpoint_due(const struct gm_training *train)
{
    return (since_ms(train->saved_ns) > (uint64_t)CHECKPOINT_S * 1000 ||
            (has_limit(train) && train->save_ms == 0)) &&
           !gm_training_is_done(train);
}

static enum gm_status checkpoint_save(struct gm_training *train, struct gm_error *err)
{
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    if (gm_training_has_rollouts(train))
        GM_TRY(gm_json_lines_sync(&train->rewards.own, err));
    GM_TRY(gm_states_save(train->saver.states, train->dir.state, err));
    GM_TRY(gm_local_save(train->local, train->dir.checkpoint, err));
    train->saved_ns = gm_clock_monotonic_ns();
    train->unsaved = false;
    train->save_ms = gm_u64_max(train->save_ms, since_ms(begin_ns));
    gm_deadline_save_time_set(train->deadline, train->save_ms);
    return GM_OK;
}

/* Call this before work that cannot be interrupted. It saves the state if the grace period requires
   that, and returns GM_CANCELLED if the run must stop instead of starting the work. */
static enum gm_status deadline_check(struct gm_training *train, uint64_t work_ms,
                                     struct gm_error *err)
{
    if (train->unsaved && gm_deadline_outlasts_grace(&train->deadline->state, work_ms))
        GM_TRY(checkpoint_save(train, err));
    return gm_deadline_must_stop(train->deadline, work_ms)
               ? gm_error_set(err, GM_CANCELLED, "stopped")
               : GM_OK;
}

static enum gm_status model_checkpoint_save(struct gm_training *train, struct gm_error *err)
{
    char name[32];
    if (train->saver.keep == 0)
        return GM_OK;
    GM_TRY(gm_saver_checkpoint_write(&train->saver, err));
    (void)snprintf(name, sizeof name, "checkpoint-%u", train->local->step);
    gm_call_event_emit(train->call, json_pack("{s:s, s:I, s:o}", "event", "checkpoint", "step",
                                              (json_int_t)train->local->step, "path",
                                              gm_training_folder_json(train, name)));
    return GM_OK;
}

/* Estimates an evaluation's duration. Until one has been measured, each of its tasks is assumed to
   take as long as a shard of a step. */
static uint64_t evaluation_estimate_ms(const struct gm_training *train)
{
    const struct gm_recipe *recipe = &train->composed.recipe;
    const uint64_t shards =
        gm_training_has_rounds(train) ? recipe->diloco.inner_steps : recipe->shard_count;
    return train->evaluation_ms != 0 ? train->evaluation_ms
                                     : train->step_ms * gm_evaluation_task_count(recipe) / shards;
}

static enum gm_status evaluate(struct gm_training *train, struct gm_error *err)
{
    struct gm_local *local = train->local;
    if (!gm_graph_evaluates(&train->composed.recipe, local->step))
        return GM_OK;
    /* If the run stops now, NaN makes a resumed run evaluate first. */
    local->loss_validation = NAN;
    GM_TRY(deadline_check(train, evaluation_estimate_ms(train), err));
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    GM_TRY(gm_local_evaluate(local, err));
    train->evaluation_ms = gm_u64_max(train->evaluation_ms, since_ms(begin_ns));
    train->unsaved = local->step > 0;
    if (local->step != train->start_step || !train->log.evaluated)
        gm_loss_log_evaluation(&train->log, local->step, local->loss_validation, &local->rewards);
    if (local->step == 0)
        train->saver.loss_start = local->loss_validation;
    const bool best = local->step > 0 && local->best.step == local->step;
    if (best)
        GM_TRY(gm_saver_best_write(&train->saver, err));
    gm_call_event_emit(train->call,
                       json_pack("{s:s, s:I, s:o, s:b, s:b, s:o*}", "event", "evaluation", "step",
                                 (json_int_t)local->step, "loss_validation",
                                 gm_value_number(local->loss_validation), "best", best, "last",
                                 gm_training_is_done(train), "rewards",
                                 gm_preference_rewards_json(&local->rewards)));
    return GM_OK;
}

/* Generates a GRPO batch and gets its rewards, and trains on it unless it belongs to an
   evaluation. */
static enum gm_status batch_run(struct gm_training *train, uint32_t validation,
                                struct gm_error *err)
{
    const struct gm_rollout_batch batch = {train->local->step, validation};
    struct gm_rollouts rollouts;
    enum gm_status status =
        gm_reward_source_sample(&train->rewards, train->local, batch, &rollouts, err);
    if (status == GM_OK && validation == 0) {
        train->rollouts = gm_rollouts_metrics(&rollouts);
        train->answer_tokens += (double)train->rollouts.answer_tokens * rollouts.count;
        status = gm_local_rollouts_step(train->local, &rollouts, err);
    }
    gm_local_rollouts_fini(&rollouts);
    return status;
}

static enum gm_status step_run(struct gm_training *train, struct gm_error *err)
{
    struct gm_local *local = train->local;
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    const uint32_t end = gm_training_job_steps(train, local->step + 1);
    const double tokens_before = gm_training_tokens_taken(train);
    const struct gm_program *update = gm_diloco_inner_programs(&train->composed.programs).update;
    GM_TRY(gm_training_has_rollouts(train) ? batch_run(train, 0, err) : gm_local_step(local, err));
    train->step_ms = gm_u64_max(train->step_ms, since_ms(begin_ns));
    train->unsaved = true;
    gm_deadline_progress_note(train->deadline);
    const struct gm_step_metrics figures = {
        .loss = local->loss_last,
        .learning_rate = gm_graph_learning_rate(update, end - 1),
        .grad_norm = local->grad_norm,
        .tokens_per_s =
            (float)gm_tokens_per_s(gm_training_tokens_taken(train) - tokens_before, begin_ns),
        .reward_std = train->rollouts.reward_std,
    };
    gm_loss_log_step(&train->log, local->step, figures);
    gm_training_step_emit(train, &figures);
    if (train->part.stepped != NULL)
        train->part.stepped(train->part.ctx, local->step);
    if (train->replay != NULL)
        GM_TRY(gm_states_check(train->replay->record->states, local, err));
    else if (local->step % train->composed.recipe.checkpoint_every == 0)
        GM_TRY(gm_states_append(train->saver.states, local, err));
    return GM_OK;
}

static bool model_checkpoint_due(const struct gm_training *train)
{
    const uint32_t save_every = train->composed.recipe.save_every;
    return save_every != 0 && train->local->step % save_every == 0;
}

/* Stops the run in an orderly way. The state is saved first, since whoever cancelled may not wait
   for long. Under a time limit no model folder is written after it, because no time was reserved
   for that. */
static enum gm_status early_stop_save(struct gm_training *train, struct gm_error *err)
{
    const uint32_t step = train->local->step;
    const bool has_model = step > 0 && !has_limit(train);
    if (train->unsaved || !has_limit(train))
        GM_TRY(checkpoint_save(train, err));
    if (has_model && !model_checkpoint_due(train))
        GM_TRY(model_checkpoint_save(train, err));
    json_t *result = json_pack("{s:I, s:I}", "step", (json_int_t)step, "steps",
                               (json_int_t)train->composed.recipe.step_count);
    GM_TRY(gm_call_result(train->call, gm_training_diloco_fields_add(train, result), err));
    char model[GM_ERROR_TEXT_SIZE] = "";
    if (has_model && train->saver.keep != 0)
        (void)snprintf(model, sizeof model, ", and %s/checkpoint-%u loads as a model",
                       train->dir.path, step);
    return gm_error_set(err, GM_CANCELLED, "stopped after %s %u of %u; %s continues from there%s",
                        gm_training_has_rounds(train) ? "round" : "step", step,
                        train->composed.recipe.step_count,
                        train->continues ? "the same command" : "--resume", model);
}

/* Handles a failure of GRPO's sampling or rewards. The state is still the one before the step, so
   it is saved for --resume. */
static enum gm_status rollout_failure_handle(struct gm_training *train, bool evaluates,
                                             struct gm_error *err)
{
    const struct gm_error why = *err;
    const bool saved = train->local->step > 0 && checkpoint_save(train, NULL) == GM_OK;
    return gm_error_set(
        err, why.status, "%s %u: %s%s", evaluates ? "the evaluation after step" : "step",
        train->local->step + !evaluates, why.text,
        saved && why.status != GM_STALE && train->replay == NULL ? "; --resume continues from there"
                                                                 : "");
}

/* Runs GRPO's evaluation if one is due. A run can stop in the middle of it, so a resumed run
   repeats it for the step that it starts from. */
static enum gm_status rewards_evaluate(struct gm_training *train, struct gm_error *err)
{
    const struct gm_reward_history *history = &train->rewards.history;
    const uint32_t step = train->local->step;
    if (!gm_training_has_rollouts(train) || !gm_graph_evaluates(&train->evaluations, step))
        return GM_OK;
    for (uint32_t i = 1; i <= gm_composed_schedule(&train->composed).eval_batches; i++) {
        const enum gm_status status = batch_run(train, i, err);
        if (status != GM_OK)
            return status == GM_CANCELLED && step > 0 ? early_stop_save(train, err)
                                                      : rollout_failure_handle(train, true, err);
    }
    gm_loss_log_validation_reward(&train->log, step);
    if (gm_best_update_if_lower(&train->local->best, step,
                                -gm_reward_history_mean_at(history, step, true)))
        GM_TRY(gm_saver_best_write(&train->saver, err));
    gm_reward_evaluation_emit(&train->rewards, step, train->local->best.step,
                              gm_training_is_done(train));
    return GM_OK;
}

/* Evaluates after a step, and writes its model folders. The state is saved only after those
   folders, or else marked as not evaluated, so a run that was killed in between writes them
   again. */
static enum gm_status step_conclude(struct gm_training *train, struct gm_error *err)
{
    const enum gm_status status = evaluate(train, err);
    if (status != GM_OK)
        return status == GM_CANCELLED ? early_stop_save(train, err) : status;
    return train->local->step > 0 && model_checkpoint_due(train) ? model_checkpoint_save(train, err)
                                                                 : GM_OK;
}

static enum gm_status steps_run(struct gm_training *train, struct gm_error *err)
{
    const struct gm_local *local = train->local;
    if (local->step == 0 ||
        (gm_graph_evaluates(&train->composed.recipe, local->step) && isnan(local->loss_validation)))
        GM_TRY(step_conclude(train, err));
    GM_TRY(rewards_evaluate(train, err));
    while (!gm_training_is_done(train)) {
        const uint32_t before = local->step;
        enum gm_status status = deadline_check(train, train->step_ms, err);
        if (status == GM_OK)
            status = step_run(train, err);
        const bool intact = local->step == before && local->state_held;
        if (status == GM_CANCELLED && intact && (before > 0 || !gm_training_has_rollouts(train)))
            return early_stop_save(train, err);
        if (status != GM_OK && intact && gm_training_has_rollouts(train))
            return rollout_failure_handle(train, false, err);
        GM_TRY(status);
        GM_TRY(step_conclude(train, err));
        GM_TRY(rewards_evaluate(train, err));
        if (atomic_load(train->call->cancelled))
            return early_stop_save(train, err);
        if (checkpoint_due(train))
            GM_TRY(checkpoint_save(train, err));
    }
    if (!train->continues)
        return GM_OK;
    /* Stop if no time is left to write the result. Merging takes about as long as the preparation,
       since both go through the whole base. Otherwise save the last step's state, so that a run
       which is killed while it writes its result repeats no step. */
    if (gm_deadline_must_stop(train->deadline, train->deadline->state.save_ms +
                                                   (train->saver.merge ? train->prepare_ms : 0)))
        return early_stop_save(train, err);
    return train->unsaved ? checkpoint_save(train, err) : GM_OK;
}

/* ---- before the first step ---- */

static enum gm_status folder_open(struct gm_training *train, struct gm_error *err)
{
    const struct gm_outdir *dir = &train->dir;
    const char *trace = gm_args_value(train->args, "--profile-out");
    if (trace != NULL)
        GM_TRY(gm_own_file_check(trace, "{\"traceEvents\":?\n*", err));
    GM_TRY(gm_resume_folder_open(&train->call->args, train->part.out, train->continues, &train->dir,
                                 err));
    struct gm_error why;
    if (gm_args_has(train->args, "--resume") && gm_private_folder_check(dir->path, &why) != GM_OK)
        gm_call_log(train->call, GM_LOG_WARN, "%s", why.text);
    train->replaces = gm_args_has(train->args, "--overwrite") &&
                      (gm_path_exists(dir->checkpoint) || gm_result_is_in(dir->path) ||
                       gm_finished_run_exists(dir->path) || gm_pretrained_has(dir->path, "best") ||
                       gm_checkpoint_newest_step(dir->path) != 0);
    GM_TRY(gm_blob_store_open(dir->blobs, 0, &train->store, err));
    gm_blob_store_cancel_on(train->store, train->deadline->interrupted);
    const struct gm_job_source source =
        train->replay != NULL ? train->part.source
                              : gm_resume_job_source_adjust(train->args, dir, train->part.source);
    return gm_compose_source(&source, GM_COMPOSE_OUTLINE, train->store, &train->composed, err);
}

static enum gm_status train_prepare(struct gm_training *train, struct gm_error *err)
{
    const char *job_path = train->part.source.path;
    const struct gm_placed *first = &train->devices.placement.devices[0];
    uint64_t keep;
    GM_TRY(gm_args_u64(train->args, "--keep-checkpoints", 0, UINT32_MAX, &keep, err));
    if (gm_training_has_rollouts(train))
        GM_TRY(gm_reward_source_open(&train->rewards, train->call, &train->composed,
                                     train->dir.path, err));
    if (gm_args_has(train->args, "--merge") && train->composed.model->base == NULL)
        return gm_error_set(err, GM_USAGE, "--merge: the job trains no adapter");
    GM_TRY(gm_train_devices_open(&train->devices, train->call, &train->composed, err));
    /* A run that is resumed or replayed has passed these checks before. */
    if (train->replay == NULL && (train->replaces || !gm_path_exists(train->dir.checkpoint))) {
        GM_TRY(gm_train_devices_emulation_check(&train->devices, &train->composed, err));
        GM_TRY(gm_exported_precision_check(&train->composed, NULL, err));
    }
    gm_dry_run_events_send(train->call, &train->composed, first);
    if (!first->memory.fits)
        return gm_local_refuse_too_large(job_path, &train->composed, first->device, &first->memory,
                                         err);
    GM_TRY(gm_composed_complete(job_path, &train->composed, err));
    train->evaluations = gm_composed_evaluation_recipe(&train->composed);
    gm_blob_store_cancel_on(train->store, NULL); /* A cancelled run must still be able to save. */
    GM_TRY(gm_local_new(&train->composed, first->device, &train->local, err));
    train->local->watch =
        (struct gm_round_watch){train->deadline->interrupted, gm_training_inner_step_emit, train};
    train->saver = (struct gm_saver){.local = train->local,
                                     .folder = &train->dir.folder,
                                     .keep = (uint32_t)keep,
                                     .merge = gm_args_has(train->args, "--merge"),
                                     .release = gm_release,
                                     .states = json_array(),
                                     .rewards = &train->rewards.history,
                                     .half = gm_args_has(train->args, "--half")};
    gm_resume_options_adopt(train->args, &train->dir, &train->saver);
    train->saver.merge &= train->composed.model->base != NULL; /* The job may have changed. */
    if (train->replay == NULL)
        train->saver.origin = gm_origin_make_or_warn(train->call, &train->composed);
    if (train->continues)
        GM_TRY(gm_resume_torn_result_find(&train->dir, &train->composed, err));
    GM_TRY(gm_saver_begin(&train->saver, err));
    return gm_local_spread(train->local, &train->devices.placement, gm_clock_monotonic_ns, err);
}

/* Runs the steps under the profiler. The profile is reported even if the run is interrupted. */
static enum gm_status steps_run_profiled(struct gm_training *train, struct gm_error *err)
{
    const struct gm_placement *placement = &train->devices.placement;
    GM_TRY(gm_train_profile_begin(train->call, placement, train->profilers, err));
    enum gm_status status = steps_run(train, err);
    enum gm_status profiled = gm_train_profile_end(
        train->call, placement, train->profilers, gm_clock_monotonic_ns() - train->start_ns,
        (uint32_t)ceil(gm_training_steps_taken(train)), status == GM_OK ? err : NULL);
    return status == GM_OK ? profiled : status;
}

static enum gm_status train_prepare_and_run(struct gm_training *train, struct gm_error *err)
{
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    struct gm_hash params;
    enum gm_status status = folder_open(train, err);
    train->finds_result =
        status == GM_OK && train->continues && gm_finished_run_exists(train->dir.path);
    if (status == GM_OK)
        status = train->finds_result
                     ? gm_composed_complete(train->part.source.path, &train->composed, err)
                     : train_prepare(train, err);
    if (status == GM_CANCELLED)
        return gm_error_set(err, status, "stopped while the data and the weights were being read");
    GM_TRY(status);
    if (train->part.composed != NULL)
        train->part.composed(train->part.ctx, &train->composed);
    if (train->finds_result)
        return gm_finished_result_adopt(train->call, train->dir.path, &train->composed, err);
    /* The old result is cleared this late, so that a job which cannot start leaves it alone. */
    if (train->replaces)
        GM_TRY(gm_resume_clear(train->call, &train->dir, &train->saver, err));
    GM_TRY(gm_result_folder_clear(&train->dir.folder, NULL,
                                  err)); /* a torn result, or one without weights */
    GM_TRY(gm_resume_begin(train->call, &train->dir, &train->saver, err));
    if (gm_training_has_rollouts(train))
        GM_TRY(
            gm_reward_source_resume(&train->rewards, train->local->step, train->local->best, err));
    gm_blob_store_sweep(train->store);
    /* Until a save has been timed, its duration is estimated from that of loading the job. */
    train->prepare_ms = since_ms(begin_ns);
    gm_deadline_save_time_set(train->deadline, train->prepare_ms / 2);
    train->start_ns = gm_clock_monotonic_ns();
    train->saved_ns = train->start_ns;
    train->start_step = train->local->step;
    gm_loss_log_open(&train->log, train->dir.path, train->start_step);
    train->log.rounds = gm_training_has_rounds(train);
    train->log.rewards = &train->rewards.history;
    train->saver.loss_start = train->log.loss_start;
    status = steps_run_profiled(train, err);
    gm_loss_log_close(&train->log, train->dir.path, train->composed.recipe.name);
    GM_TRY(status);
    if (gm_training_has_rollouts(train))
        GM_TRY(gm_reward_source_end(&train->rewards, train->local->step, err));
    if (train->replay == NULL)
        GM_TRY(gm_states_append(train->saver.states, train->local, err));
    GM_TRY(gm_saver_result_write(&train->saver, &params, err));
    gm_deadline_progress_note(train->deadline);
    gm_call_warn(train->call, &train->saver.notes.warnings);
    return gm_call_result(train->call, gm_training_result_json(train, &params), err);
}

static void train_fini(struct gm_training *train, enum gm_status status, struct gm_error *err)
{
    const bool done = status == GM_OK;
    gm_reward_source_close(&train->rewards);
    gm_saver_fini(&train->saver);
    gm_local_free(train->local);
    for (uint32_t i = 0; i < train->devices.placement.used_count; i++)
        gm_profiler_fini(&train->profilers[i]);
    gm_devices_close(&train->devices.opened);
    if (train->store != NULL)
        gm_composed_fini(&train->composed);
    gm_blob_store_close(train->store);
    if (train->finds_result ? !gm_path_exists(train->dir.checkpoint) : done)
        gm_outdir_clean(&train->dir);
    if (train->replaces && done)
        gm_private_folder_tidy(train->dir.path);
    (void)gm_outdir_close(&train->dir, status, err);
}

static enum gm_status training_session_run(struct gm_call *call, const struct gm_train_part *part,
                                           bool continues, struct gm_replay *replay,
                                           struct gm_error *err)
{
    struct gm_training *train =
        gm_mem_new(1, sizeof *train); /* on the heap, as the caller's stack may be small */
    if (train == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    train->call = call;
    train->args = &call->args;
    train->part = *part;
    train->deadline = part->deadline;
    train->continues = continues;
    train->replay = replay;
    const enum gm_status status = train_prepare_and_run(train, err);
    if (replay != NULL && train->local != NULL)
        replay->step = train->local->step;
    train_fini(train, status, err);
    gm_mem_free(train);
    return status;
}

static enum gm_status train_with_own_deadline(struct gm_call *call, struct gm_job_source source,
                                              struct gm_replay *replay, struct gm_error *err)
{
    struct gm_deadline deadline;
    struct gm_train_part part = {.source = source, .deadline = &deadline};
    GM_TRY(gm_args_required(&call->args, "--out", &part.out, err));
    GM_TRY(gm_deadline_start(&deadline, call, err));
    return gm_deadline_end(
        &deadline, training_session_run(call, &part, deadline.state.limit.given, replay, err), err);
}

enum gm_status gm_train_part_run(struct gm_call *call, const struct gm_train_part *part,
                                 struct gm_error *err)
{
    return training_session_run(call, part, true, NULL, err);
}

enum gm_status gm_train_replay(struct gm_call *call, struct gm_replay *replay, struct gm_error *err)
{
    return train_with_own_deadline(call, replay->source, replay, err);
}

enum gm_status gm_train_locally(struct gm_call *call, const struct gm_job_source *job,
                                struct gm_error *err)
{
    return train_with_own_deadline(call, *job, NULL, err);
}

const struct gm_option gm_train_options[] = {
    GM_TRAIN_OPTIONS,
    GM_PROFILE_OPTIONS,
    GM_DEVICES_OPTIONS,
    {NULL, NULL, NULL, NULL},
};
