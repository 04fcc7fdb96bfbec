/* gradmill train: a whole job in this process. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/mem.h"
#include "cli/figure.h"
#include "cli/local/dry_run.h"
#include "cli/local/loss_log.h"
#include "cli/local/outdir.h"
#include "cli/local/profile.h"
#include "cli/local/train_devices.h"
#include "cli/progress.h"
#include "cli/stop.h"
#include "cli/verb.h"
#include "train/local_job.h"
#include "train/refusal.h"
#include "train/result_files.h"

enum { CHECKPOINT_S = 20 };

struct train {
    const struct gm_args *args;
    struct gm_outdir dir;
    struct gm_blob_store *store;
    struct gm_composed composed;
    struct gm_train_devices devices;
    struct gm_local *local;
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

/* By time, not by steps: what a crash may cost is a person's time. It changes no result. */
static bool checkpoint_due(const struct train *train)
{
    return gm_clock_monotonic_ns() - train->saved_ns > (uint64_t)CHECKPOINT_S * 1000000000u &&
           train->local->step < train->composed.recipe.step_count;
}

static enum gm_status checkpoint_save(struct train *train, struct gm_error *err)
{
    GM_TRY(gm_local_save(train->local, train->dir.checkpoint, err));
    train->saved_ns = gm_clock_monotonic_ns();
    return GM_OK;
}

static enum gm_status evaluate(struct train *train, struct gm_error *err)
{
    GM_TRY(gm_local_evaluate(train->local, err));
    gm_loss_log_add(&train->log, train->local->step, true, train->local->loss_validation);
    return GM_OK;
}

static enum gm_status steps_run(struct train *train, struct gm_error *err)
{
    const struct gm_recipe *recipe = &train->composed.recipe;
    struct gm_local *local = train->local;
    while (local->step < recipe->step_count) {
        if (gm_graph_evaluates(recipe, local->step))
            GM_TRY(evaluate(train, err));
        GM_TRY(gm_local_step(local, err));
        gm_loss_log_add(&train->log, local->step, false, local->loss_last);
        if (local->step < recipe->step_count) /* the last one is shown with its evaluation */
            figures_show(train, false);
        bool asked = atomic_load(&train->stop.asked);
        if (asked || checkpoint_due(train))
            GM_TRY(checkpoint_save(train, err));
        if (asked)
            return gm_error_set(err, GM_CANCELLED,
                                "stopped after step %u of %u; --resume continues from there",
                                local->step, recipe->step_count);
    }
    if (recipe->evaluate_every > 0)
        GM_TRY(evaluate(train, err));
    figures_show(train, true);
    return GM_OK;
}

static enum gm_status state_begin(struct train *train, struct gm_error *err)
{
    if (!gm_args_has(train->args, "--resume"))
        return gm_local_start(train->local, err);
    enum gm_status status = gm_local_resume(train->local, train->dir.checkpoint, err);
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

static void result_print(const struct train *train, const struct gm_hash *name)
{
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_local *local = train->local;
    if (!train->json) {
        const bool adapter = base_of(train) != NULL && !gm_args_has(train->args, "--merge");
        (void)printf("model   %s\nparams  %s\n", adapter ? train->dir.adapter : train->dir.model,
                     gm_hash_hex(hex, name));
        (void)printf("loss    %.4f -> %.4f\n", (double)local->loss_first, (double)local->loss_last);
        shares_print(train);
        return;
    }
    (void)printf("{\"event\":\"done\",\"params\":\"%s\",\"profile\":\"%s\",\"step\":%u",
                 gm_hash_hex(hex, name), gm_profile_name(train->composed.recipe.profile),
                 local->step);
    gm_figure_print("loss_first", local->loss_first);
    gm_figure_print("loss_last", local->loss_last);
    gm_figure_print("loss_validation", local->loss_validation);
    shares_print(train);
    (void)printf("}\n");
}

static enum gm_status files_write(struct train *train, struct gm_error *err)
{
    const struct gm_job *job = train->composed.job;
    /* An adapter is to find a folder wherever it is used from. */
    char *base = job->base == NULL || job->base_pulled ? NULL : realpath(job->base, NULL);
    struct gm_buf files;
    gm_buf_init(&files, SIZE_MAX);
    enum gm_status status =
        gm_result_files_pack(train->composed.model->config_text, job->base, base, &files, err);
    if (status == GM_OK)
        status = gm_result_files_write(gm_buf_view(&files), train->dir.path, err);
    gm_buf_fini(&files);
    free(base); /* realpath's */
    return status;
}

static enum gm_status results_write(struct train *train, struct gm_error *err)
{
    struct gm_hash name;
    GM_TRY(files_write(train, err));
    GM_TRY(gm_local_write_model(
        train->local, base_of(train) != NULL ? train->dir.adapter : train->dir.model, &name, err));
    if (gm_args_has(train->args, "--merge"))
        GM_TRY(gm_result_files_merge(train->dir.path, err));
    if (gm_args_has(train->args, "--half"))
        GM_TRY(gm_result_files_halve(train->dir.path, err));
    result_print(train, &name);
    return GM_OK;
}

static enum gm_status train_prepare(struct train *train, struct gm_error *err)
{
    const char *out, *job_path = train->args->operands[0];
    const struct gm_placed *first = &train->devices.placement.devices[0];
    GM_TRY(gm_args_required(train->args, "--out", &out, err));
    GM_TRY(gm_outdir_open(&train->dir, out, gm_args_has(train->args, "--resume"), err));
    GM_TRY(gm_stop_start(&train->stop, (struct gm_stop_calls){.ctx = NULL}, err));
    train->stopping = true;
    GM_TRY(gm_blob_store_open(train->dir.blobs, 0, &train->store, err));
    GM_TRY(gm_compose(job_path, GM_COMPOSE_OUTLINE, train->store, &train->composed, err));
    const struct gm_model *whole = base_of(train) != NULL ? base_of(train) : train->composed.model;
    const bool merge = gm_args_has(train->args, "--merge");
    if (merge && whole == train->composed.model)
        return gm_error_set(err, GM_USAGE, "--merge: the job trains no adapter");
    if (!gm_args_has(train->args, "--resume") && (merge || whole == train->composed.model))
        GM_TRY(gm_outdir_config_check(&train->dir, whole->config_text, err));
    GM_TRY(gm_train_devices_open(&train->devices, train->args, &train->composed, err));
    if (!train->json)
        gm_dry_run_tell(&train->composed, first->device, &first->memory);
    if (!first->memory.fits)
        return gm_local_refuse(job_path, &train->composed, first->device, &first->memory, err);
    GM_TRY(gm_composed_complete(job_path, &train->composed, err));
    GM_TRY(gm_local_new(&train->composed, first->device, &train->local, err));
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
    gm_local_free(train->local);
    for (uint32_t i = 0; i < train->devices.placement.used_count; i++)
        gm_profiler_fini(&train->profilers[i]);
    gm_cli_devices_close(&train->devices.opened);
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
    {"--dry-run", NULL,
     "print steps, tokens, operations and peak memory, and train nothing; needs no weights and no "
     "--out, and --memory may be more than this machine has",
     NULL},
    {"--resume", NULL, "resume an interrupted run from its checkpoint in DIR", NULL},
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
             .details = "JOB is a job file (docs/reference/job-file.md). DIR receives "
                        "model.safetensors and config.json, which transformers loads, and the loss "
                        "curve in log.jsonl and loss.svg. Training is reproducible: the same job "
                        "gives the same bytes with any number of threads, on any machine and "
                        "through a broker, unless it asks for profile fast/1. Several devices "
                        "share the shards of each step; --device all takes every usable GPU, or "
                        "the CPU if there is none. Ctrl-C stops after "
                        "the current step and writes a checkpoint; a second Ctrl-C stops at once.",
             .options = train_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = train_run,
};
