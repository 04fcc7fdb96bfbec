/* gradmill train: a whole job in this process. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/job_options.h"
#include "api/local/loss_log.h"
#include "api/local/outdir.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/mem.h"
#include "cli/figure.h"
#include "cli/local/dry_run.h"
#include "cli/local/profile.h"
#include "cli/local/train_devices.h"
#include "cli/progress.h"
#include "cli/stop.h"
#include "cli/verb.h"
#include "train/local_job.h"
#include "train/refusal.h"
#include "train/saver.h"

enum { CHECKPOINT_S = 20 };

struct train {
    const struct gm_args *args;
    struct gm_outdir dir;
    struct gm_blob_store *store;
    struct gm_composed composed;
    struct gm_train_devices devices;
    struct gm_local *local;
    struct gm_saver saver;
    struct gm_stop stop;
    struct gm_progress progress;
    struct gm_loss_log log;
    struct gm_profiler profilers[GM_DEVICES_MAX]; /* in the order of the placement */
    bool json;
    bool stopping; /* the signal thread runs */
    uint64_t start_ns;
    uint64_t saved_ns;
    uint32_t start_step;
};

/* What the job trains an adapter for; NULL: it trains the whole model. */
static const struct gm_model *base_of(const struct train *train)
{
    return train->composed.model->base;
}

static void figures_show(struct train *train, bool last)
{
    const struct gm_recipe *recipe = &train->composed.recipe;
    double seconds = (double)(gm_clock_monotonic_ns() - train->start_ns) * 1e-9;
    double tokens = (double)(train->local->step - train->start_step) * recipe->samples_per_step *
                    recipe->tokens_per_sample;
    struct gm_progress_figures figures = {
        .step = train->local->step,
        .loss = train->local->loss_last,
        .loss_validation = train->local->loss_validation,
        .tokens_per_s = seconds > 0 ? tokens / seconds : 0,
    };
    gm_progress_show(&train->progress, &figures, last);
}

/* ---- the run ---- */

static bool is_done(const struct train *train)
{
    return train->local->step >= gm_best_last_step(&train->composed.recipe, train->local->best);
}

/* By time, not by steps: what a crash may cost is a person's time. It changes no result. */
static bool checkpoint_due(const struct train *train)
{
    return gm_clock_monotonic_ns() - train->saved_ns > (uint64_t)CHECKPOINT_S * 1000000000u &&
           !is_done(train);
}

static enum gm_status checkpoint_save(struct train *train, struct gm_error *err)
{
    GM_TRY(gm_local_save(train->local, train->dir.checkpoint, err));
    train->saved_ns = gm_clock_monotonic_ns();
    return GM_OK;
}

static enum gm_status evaluate(struct train *train, struct gm_error *err)
{
    struct gm_local *local = train->local;
    if (!gm_graph_evaluates(&train->composed.recipe, local->step))
        return GM_OK;
    GM_TRY(gm_local_evaluate(local, err));
    gm_loss_log_evaluation(&train->log, local->step, local->loss_validation, &local->rewards);
    return local->step > 0 && local->best.step == local->step ? gm_saver_best(&train->saver, err)
                                                              : GM_OK;
}

static enum gm_status step_run(struct train *train, struct gm_error *err)
{
    const struct gm_recipe *recipe = &train->composed.recipe;
    struct gm_local *local = train->local;
    const uint64_t begin_ns = gm_clock_monotonic_ns();
    GM_TRY(gm_local_step(local, err));
    const double seconds = (double)(gm_clock_monotonic_ns() - begin_ns) * 1e-9;
    const double tokens = (double)recipe->samples_per_step * recipe->tokens_per_sample;
    const struct gm_step_figures figures = {
        .loss = local->loss_last,
        .learning_rate = gm_graph_learning_rate(train->composed.programs.update, local->step - 1),
        .grad_norm = local->grad_norm,
        .tokens_per_s = seconds > 0 ? (float)(tokens / seconds) : NAN,
    };
    gm_loss_log_step(&train->log, local->step, figures);
    const bool last = is_done(train); /* unless its evaluation is the best one */
    if (!last)
        figures_show(train, false);
    GM_TRY(evaluate(train, err));
    if (last) /* with that evaluation */
        figures_show(train, is_done(train));
    return GM_OK;
}

/* The state comes first, as who has sent the signal may not wait for long. */
static enum gm_status steps_stop(struct train *train, bool saved, struct gm_error *err)
{
    GM_TRY(checkpoint_save(train, err));
    if (!saved)
        GM_TRY(gm_saver_checkpoint(&train->saver, err));
    const uint32_t step = train->local->step;
    char model[GM_ERROR_TEXT_SIZE] = "";
    if (train->saver.keep != 0)
        (void)snprintf(model, sizeof model, ", and %s/checkpoint-%u loads as a model",
                       train->dir.path, step);
    return gm_error_set(err, GM_CANCELLED,
                        "stopped after step %u of %u; --resume continues from there%s", step,
                        train->composed.recipe.step_count, model);
}

/* A step's state is saved after its folders, so a run that was killed in between writes them again.
 */
static enum gm_status steps_run(struct train *train, struct gm_error *err)
{
    const uint32_t save_every = train->composed.recipe.save_every;
    if (train->local->step == 0)
        GM_TRY(evaluate(train, err));
    while (!is_done(train)) {
        GM_TRY(step_run(train, err));
        const bool saves = save_every != 0 && train->local->step % save_every == 0;
        if (saves)
            GM_TRY(gm_saver_checkpoint(&train->saver, err));
        if (atomic_load(&train->stop.asked))
            return steps_stop(train, saves, err);
        if (checkpoint_due(train))
            GM_TRY(checkpoint_save(train, err));
    }
    return GM_OK;
}

static enum gm_status state_begin(struct train *train, struct gm_error *err)
{
    if (!gm_args_has(train->args, "--resume"))
        return gm_local_start(train->local, err);
    enum gm_status status = gm_local_resume(train->local, train->dir.checkpoint, err);
    const uint32_t every = train->composed.recipe.evaluate_every;
    if (status == GM_OK && every != 0 && train->local->step > every && train->local->best.step == 0)
        (void)fprintf(stderr,
                      "gradmill train: warning: an earlier release interrupted this run, so the "
                      "best step is chosen only from step %u on\n",
                      train->local->step);
    /* Stopped before its first checkpoint: going on means starting. */
    return status == GM_NOT_FOUND ? gm_local_start(train->local, err) : status;
}

/* Who computed how many shards, if there were several devices. */
static void shares_print(const struct train *train)
{
    const struct gm_placement *placement = &train->devices.placement;
    if (train->local->replicas == NULL)
        return;
    (void)fputs(train->json ? ",\"shards\":{" : "shards  ", stdout);
    for (uint32_t i = 0; i < placement->used_count; i++) {
        const char *name = placement->devices[i].name;
        const uint64_t count = gm_replicas_shard_count(train->local->replicas, i);
        if (train->json)
            (void)printf("%s\"%s\":%" PRIu64, i > 0 ? "," : "", name, count);
        else
            (void)printf("%s%" PRIu64 " on %s", i > 0 ? ", " : "", count, name);
    }
    (void)fputs(train->json ? "}" : "\n", stdout);
}

static void losses_print(const struct train *train)
{
    const struct gm_local *local = train->local;
    const struct gm_recipe *recipe = &train->composed.recipe;
    (void)printf("loss    %.4f -> %.4f", (double)local->loss_first, (double)local->loss_last);
    if (recipe->evaluate_every != 0)
        (void)printf(", validation %.4f", (double)local->loss_validation);
    if (!isnan(local->rewards.accuracy))
        (void)printf(", reward accuracy %.2f and margin %.4f", (double)local->rewards.accuracy,
                     (double)(local->rewards.chosen - local->rewards.rejected));
    if (local->step < recipe->step_count)
        (void)printf("; stopped early, after step %u of %u", local->step, recipe->step_count);
    if (local->best.step != 0 && local->best.step != local->step) {
        (void)printf("\nbest    step %u was better, with a validation loss of %.4f",
                     local->best.step, (double)local->best.loss);
        char *folder = gm_path_join(train->dir.path, "best");
        if (folder != NULL && access(folder, F_OK) == 0)
            (void)printf(": %s", folder);
        gm_mem_free(folder);
    }
    (void)putchar('\n');
}

static void result_print(const struct train *train, const struct gm_hash *name)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_local *local = train->local;
    if (!train->json) {
        const bool adapter = base_of(train) != NULL && !gm_args_has(train->args, "--merge");
        (void)printf("model   %s\nparams  %s\n", adapter ? train->dir.adapter : train->dir.model,
                     gm_hash_hex(hex, name));
        losses_print(train);
        shares_print(train);
        return;
    }
    (void)printf("{\"event\":\"done\",\"params\":\"%s\",\"profile\":\"%s\",\"step\":%u",
                 gm_hash_hex(hex, name), gm_profile_name(train->composed.recipe.profile),
                 local->step);
    gm_figure_print("loss_first", local->loss_first);
    gm_figure_print("loss_last", local->loss_last);
    gm_figure_print("loss_validation", local->loss_validation);
    gm_figure_print_best(local->best.step, local->best.loss);
    (void)printf(",\"stopped_early\":%s",
                 local->step < train->composed.recipe.step_count ? "true" : "false");
    shares_print(train);
    (void)printf("}\n");
}

static enum gm_status results_write(struct train *train, struct gm_error *err)
{
    struct gm_hash name;
    GM_TRY(gm_saver_result(&train->saver, &name, err));
    result_print(train, &name);
    return GM_OK;
}

static enum gm_status train_prepare(struct train *train, struct gm_error *err)
{
    const char *out, *job_path = train->args->operands[0];
    const struct gm_placed *first = &train->devices.placement.devices[0];
    uint64_t keep;
    GM_TRY(gm_args_required(train->args, "--out", &out, err));
    GM_TRY(gm_args_u64(train->args, "--keep-checkpoints", 0, UINT32_MAX, &keep, err));
    GM_TRY(gm_outdir_open(&train->dir, out, gm_args_has(train->args, "--resume"), err));
    GM_TRY(gm_stop_start(&train->stop, (struct gm_stop_calls){.ctx = NULL}, err));
    train->stopping = true;
    GM_TRY(gm_blob_store_open(train->dir.blobs, 0, &train->store, err));
    const struct gm_job_source source = gm_args_job(train->args, job_path);
    GM_TRY(gm_compose_source(&source, GM_COMPOSE_OUTLINE, train->store, &train->composed, err));
    const struct gm_model *whole = base_of(train) != NULL ? base_of(train) : train->composed.model;
    const bool merge = gm_args_has(train->args, "--merge");
    if (merge && whole == train->composed.model)
        return gm_error_set(err, GM_USAGE, "--merge: the job trains no adapter");
    if (!gm_args_has(train->args, "--resume") && (merge || whole == train->composed.model))
        GM_TRY(gm_outdir_config_check(&train->dir, whole->config_text, err));
    GM_TRY(gm_train_devices_open(&train->devices, train->args, &train->composed, err));
    if (!train->json)
        gm_dry_run_tell(&train->composed, first->device, &first->memory);
    else
        gm_dry_run_warn(&train->composed);
    if (!first->memory.fits)
        return gm_local_refuse(job_path, &train->composed, first->device, &first->memory, err);
    GM_TRY(gm_composed_complete(job_path, &train->composed, err));
    GM_TRY(gm_local_new(&train->composed, first->device, &train->local, err));
    train->saver = (struct gm_saver){.local = train->local,
                                     .out = train->dir.path,
                                     .scratch = train->dir.state,
                                     .keep = (uint32_t)keep,
                                     .merge = merge,
                                     .half = gm_args_has(train->args, "--half")};
    GM_TRY(gm_saver_begin(&train->saver, err));
    return gm_local_spread(train->local, &train->devices.placement, gm_clock_monotonic_ns, err);
}

static enum gm_status profile_begin(struct train *train, struct gm_error *err)
{
    const struct gm_placement *placement = &train->devices.placement;
    const char *path = gm_args_value(train->args, "--profile-out");
    if (path == NULL && !gm_args_has(train->args, "--profile"))
        return GM_OK;
    GM_TRY(gm_profiler_init(&train->profilers[0], path, err));
    for (uint32_t i = 1; i < placement->used_count; i++)
        GM_TRY(gm_profiler_init_beside(&train->profilers[i], &train->profilers[0], err));
    for (uint32_t i = 0; i < placement->used_count; i++)
        placement->devices[i].device->watch = &train->profilers[i].watch;
    return GM_OK;
}

static enum gm_status profile_end(struct train *train, struct gm_error *err)
{
    const struct gm_placement *placement = &train->devices.placement;
    uint64_t elapsed_ns = gm_clock_monotonic_ns() - train->start_ns;
    if (placement->devices[0].device->watch == NULL)
        return GM_OK;
    for (uint32_t i = 0; i < placement->used_count; i++) {
        placement->devices[i].device->watch = NULL;
        if (placement->used_count > 1)
            (void)fprintf(stderr, "%s:\n", placement->devices[i].name);
        gm_profiler_print(&train->profilers[i], elapsed_ns, train->local->step - train->start_step);
    }
    return gm_profiler_write(train->profilers, placement->used_count, err);
}

/* An interrupted run has a profile as well. */
static enum gm_status steps_profiled(struct train *train, struct gm_error *err)
{
    GM_TRY(profile_begin(train, err));
    enum gm_status status = steps_run(train, err);
    if (status != GM_OK)
        gm_progress_break(&train->progress);
    enum gm_status profiled = profile_end(train, status == GM_OK ? err : NULL);
    return status == GM_OK ? profiled : status;
}

static enum gm_status train_do(struct train *train, struct gm_error *err)
{
    GM_TRY(train_prepare(train, err));
    GM_TRY(state_begin(train, err));
    gm_blob_store_sweep(train->store);
    gm_progress_init(&train->progress, train->composed.recipe.step_count, train->json);
    train->start_ns = gm_clock_monotonic_ns();
    train->saved_ns = train->start_ns;
    train->start_step = train->local->step;
    gm_loss_log_open(&train->log, train->dir.path, train->start_step);
    enum gm_status status = steps_profiled(train, err);
    gm_loss_log_close(&train->log, train->dir.path, train->composed.recipe.name);
    if (status == GM_OK)
        status = results_write(train, err);
    return status;
}

static void train_fini(struct train *train, bool done)
{
    gm_saver_fini(&train->saver);
    gm_local_free(train->local);
    for (uint32_t i = 0; i < train->devices.placement.used_count; i++)
        gm_profiler_fini(&train->profilers[i]);
    gm_devices_close(&train->devices.opened);
    if (train->store != NULL)
        gm_composed_fini(&train->composed);
    gm_blob_store_close(train->store);
    if (train->stopping)
        gm_stop_end(&train->stop);
    if (done)
        gm_outdir_clean(&train->dir);
    gm_outdir_fini(&train->dir);
}

static enum gm_status train_run(const struct gm_args *args, struct gm_error *err)
{
    if (gm_args_has(args, "--dry-run"))
        return gm_dry_run(args, err);
    struct train train = {.args = args, .json = gm_args_has(args, "--json")};
    enum gm_status status = train_do(&train, err);
    train_fini(&train, status == GM_OK);
    return status;
}

static const struct gm_option train_options[] = {
    {"--out", "DIR", "the output folder; it is created if needed", NULL},
    GM_SET_OPTION,
    {"--dry-run", NULL,
     "print steps, tokens, operations and peak memory, and train nothing; needs no weights and no "
     "--out, and --memory may be more than this machine has",
     NULL},
    {"--resume", NULL, "resume an interrupted run from its checkpoint in DIR", NULL},
    {"--keep-checkpoints", "N",
     "keep the newest N of the folders DIR/checkpoint-STEP; 0 writes none, and no DIR/best", "5"},
    {"--merge", NULL, "merge a LoRA adapter into its base model and write the full model", NULL},
    {"--half", NULL, "write the weights as bfloat16: half the size, lower precision", NULL},
    {"--json", NULL, "print one JSON object per step, and one with the result", NULL},
    {"--profile", NULL, "print where the time went, by operation and shape", NULL},
    {"--profile-out", "FILE", "also write that profile as a trace for ui.perfetto.dev", NULL},
    GM_DEVICES_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_train = {
    .text = {.name = "train",
             .usage = "JOB --out DIR [options]",
             .summary = "train or fine-tune a model on this machine",
             .details =
                 "JOB is a job file (docs/reference/job-file.md). DIR receives "
                 "model.safetensors and config.json, which transformers loads, the loss "
                 "curve in log.jsonl, loss.svg and runs/ (for TensorBoard), and the model with the "
                 "lowest validation loss in best/. Training is reproducible: the same job "
                 "gives the same bytes with any number of threads, on any machine and "
                 "through a broker, unless it asks for profile fast/1. Several devices "
                 "share the shards of each step; --device all takes every usable GPU, or "
                 "the CPU if there is none. Ctrl-C stops after "
                 "the current step and writes DIR/checkpoint-STEP; a second Ctrl-C stops at once.",
             .options = train_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = train_run,
};
