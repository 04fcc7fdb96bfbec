#include "features/sweep/local.h"

#include <stdio.h>
#include <string.h>

#include "features/call/dir_lock.h"
#include "features/sweep/compare.h"
#include "features/sweep/grid.h"
#include "features/sweep/record.h"
#include "features/train/dry_run.h"
#include "features/train/finished.h"
#include "features/train/job_options.h"
#include "features/train/loss_log.h"
#include "features/train/resume.h"
#include "features/train/rewards.h"
#include "features/train/train.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"

struct sweep {
    struct gm_call *call;
    const char *folder;
    struct gm_job_source shared;
    struct gm_deadline deadline;
    json_t *records;
    /* The longest time that any job has needed for its preparation and its first step. */
    uint64_t start_ms;
    /* The set of `inputs` hashes whose files were already reread to verify a finished job. */
    json_t *checked;
    struct gm_outlines outlines;

    /* The remaining fields describe the current job. */
    size_t index;
    json_t *job;
    char job_folder[GM_PATH_MAX];
    struct gm_sweep_source source;
    /* The hash of the job file's sections that can name input files. */
    char inputs[GM_HASH_HEX_SIZE];
    uint64_t begin_ms; /* when the job started, or 0 once its first step is done */
};

static bool job_has_state(const struct sweep *sweep, const char *state)
{
    return strcmp(gm_sweep_job_field_text(sweep->job, "state"), state) == 0;
}

static enum gm_status jobs_visit(struct sweep *sweep,
                                 enum gm_status (*visit)(struct sweep *, struct gm_error *),
                                 struct gm_error *err)
{
    json_array_foreach(sweep->records, sweep->index, sweep->job)
    {
        const char *name = gm_sweep_job_field_text(sweep->job, "name");
        if (snprintf(sweep->job_folder, GM_PATH_MAX, "%s/%s", sweep->folder, name) >= GM_PATH_MAX)
            return gm_error_set(err, GM_USAGE, "--out: the path is too long");
        enum gm_status status =
            gm_sweep_source_make(&sweep->shared, sweep->job, &sweep->source, err);
        if (status == GM_OK)
            status = visit(sweep, err);
        json_decref(sweep->source.texts);
        if (status != GM_OK)
            return gm_error_at(err, status, "%s", name);
    }
    return GM_OK;
}

/* ---- before the first job ---- */

static bool settings_hash(const struct sweep *sweep, const json_t *settings, struct gm_hash *out)
{
    const bool options[] = {gm_args_has(&sweep->call->args, "--merge"),
                            gm_args_has(&sweep->call->args, "--half")};
    struct gm_blake3 hasher;
    char *text = json_dumps(settings, JSON_SORT_KEYS);
    if (text == NULL)
        return false;
    gm_blake3_init(&hasher);
    gm_blake3_update(&hasher, options, sizeof options);
    gm_blake3_update(&hasher, text, strlen(text));
    gm_mem_free(text);
    *out = gm_blake3_final(&hasher);
    return true;
}

/* Hashes the job's settings and the options that affect its result, but not the contents of its
   files. It also sets sweep->inputs. */
static enum gm_status fingerprint_make(struct sweep *sweep, json_t **out, struct gm_error *err)
{
    struct gm_json *file;
    struct gm_hash whole, inputs;
    GM_TRY(gm_job_source_load(&sweep->source.job, &file, err));
    bool hashed = settings_hash(sweep, file->root, &whole);
    (void)json_object_del(file->root, "train");
    hashed = hashed && settings_hash(sweep, file->root, &inputs);
    gm_json_free(file);
    if (!hashed)
        return gm_error_no_memory(err);
    (void)gm_hash_hex(sweep->inputs, &inputs);
    *out = gm_json_hex(whole.bytes, GM_HASH_SIZE);
    return GM_OK;
}

static enum gm_status step_count_record(void *ctx, const struct gm_composed *composed,
                                        struct gm_error *err)
{
    const struct sweep *sweep = ctx;
    json_t *facts =
        json_pack("{s:b, s:I}", "local", true, "steps", (json_int_t)composed->recipe.step_count);
    return json_object_update_new(sweep->job, facts) == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Validates a job and counts its steps, so that a bad value is rejected before anything is trained.
   A resumed sweep has done so already. */
static enum gm_status job_validate(struct sweep *sweep, struct gm_error *err)
{
    if (json_object_get(sweep->job, "budget") != NULL)
        return gm_error_set(
            err, GM_EXISTS,
            "it was submitted to a broker or over SSH: repeat that command, or give "
            "--out another folder");
    if (json_object_get(sweep->job, "steps") != NULL)
        return GM_OK;
    return gm_job_outline_visit(sweep->call, &sweep->source.job, &sweep->outlines,
                                step_count_record, sweep, err);
}

static enum gm_status job_folder_make(struct sweep *sweep, struct gm_error *err)
{
    return gm_dir_make(sweep->job_folder, 0777, err);
}

/* ---- a job ---- */

static void progress_report(const struct sweep *sweep, size_t ended, uint64_t step)
{
    uint64_t step_count = 0;
    for (size_t i = 0; i < json_array_size(sweep->records); i++) {
        const json_t *steps = json_object_get(json_array_get(sweep->records, i), "steps");
        step += i < ended ? (uint64_t)json_integer_value(steps) : 0;
        step_count += (uint64_t)json_integer_value(steps);
    }
    gm_call_event_emit(sweep->call,
                       gm_sweep_progress_json(sweep->records, ended, step, step_count, ""));
}

static void step_progress_record(void *ctx, uint32_t step)
{
    struct sweep *sweep = ctx;
    if (sweep->begin_ms != 0)
        sweep->start_ms = gm_u64_max(sweep->start_ms, gm_clock_monotonic_ms() - sweep->begin_ms);
    sweep->begin_ms = 0;
    (void)json_object_set_new(sweep->job, "step", json_integer(step));
    progress_report(sweep, sweep->index, step);
}

static void validation_record(void *ctx, const struct gm_composed *composed)
{
    const struct sweep *sweep = ctx;
    gm_sweep_validation_record(sweep->call, sweep->job, composed);
}

static enum gm_status state_set(struct sweep *sweep, const char *state, const struct gm_error *why,
                                struct gm_error *err)
{
    GM_TRY(gm_sweep_job_state_set(sweep->call, sweep->job, state, why, err));
    return gm_sweep_record_write(sweep->folder, sweep->records, err);
}

static enum gm_status curves_record(struct sweep *sweep, struct gm_error *err)
{
    struct gm_reward_history rewards = {.count = 0};
    struct gm_buf points;
    const bool rewarded = gm_reward_record_exists(sweep->job_folder);
    const enum gm_status status =
        rewarded ? gm_reward_record_read(sweep->job_folder, &rewards, err) : GM_OK;
    gm_buf_init(&points, SIZE_MAX);
    gm_loss_log_points(sweep->job_folder, &points);
    (void)json_object_set_new(sweep->job, "curves",
                              rewarded ? gm_sweep_reward_curves(&rewards)
                                       : gm_sweep_loss_curves(gm_buf_view(&points)));
    gm_reward_history_fini(&rewards);
    gm_buf_fini(&points);
    return status;
}

static enum gm_status job_train(struct sweep *sweep, struct gm_error *err)
{
    /* Use a copy, because the job may add --resume to the options. */
    struct gm_call call = *sweep->call;
    struct gm_error why = {.status = GM_OK};
    const struct gm_train_part part = {.source = sweep->source.job,
                                       .out = sweep->job_folder,
                                       .deadline = &sweep->deadline,
                                       .composed = validation_record,
                                       .stepped = step_progress_record,
                                       .ctx = sweep};
    const bool was_done = job_has_state(sweep, "done") && gm_finished_run_exists(sweep->job_folder);
    if (!was_done)
        GM_TRY(state_set(sweep, "running", NULL, err));
    sweep->begin_ms = gm_clock_monotonic_ms();
    why.status = gm_train_part_run(&call, &part, &why);
    if (why.status != GM_OK && why.status != GM_DIVERGED &&
        (was_done || !gm_sweep_failure_is_job_specific(why.status, &why))) {
        *err = why;
        return why.status;
    }
    if (was_done)
        return GM_OK;
    if (why.status == GM_OK)
        gm_sweep_fields_copy(sweep->job, gradmill_context_result(call.context)->object,
                             "step replicas params loss_last loss_validation best_loss_validation "
                             "reward_validation best_reward_validation best_step");
    GM_TRY(curves_record(sweep, err));
    return why.status == GM_OK
               ? state_set(sweep, "done", NULL, err)
               : state_set(sweep, why.status == GM_DIVERGED ? "diverged" : "failed", &why, err);
}

/* Returns whether the job can be skipped. A diverged job would only diverge again. A finished one
   is rerun to compare it with its inputs, but that reads the whole base model, so under a time
   limit only one job is checked for each set of inputs. */
static bool job_can_be_skipped(struct sweep *sweep)
{
    if (!job_has_state(sweep, "done") || !gm_finished_run_exists(sweep->job_folder))
        return job_has_state(sweep, "diverged");
    const bool is_checked = json_object_get(sweep->checked, sweep->inputs) != NULL;
    (void)json_object_set_new(sweep->checked, sweep->inputs, json_true());
    return is_checked && sweep->deadline.state.limit.given;
}

static enum gm_status job_run(struct sweep *sweep, struct gm_error *err)
{
    json_t *fingerprint = NULL;
    enum gm_status status = GM_OK;
    GM_TRY(fingerprint_make(sweep, &fingerprint, err));
    if (!json_equal(fingerprint, json_object_get(sweep->job, "fingerprint")) ||
        !job_can_be_skipped(sweep))
        status = atomic_load(sweep->call->cancelled) ||
                         gm_deadline_must_stop(&sweep->deadline, sweep->start_ms)
                     ? gm_error_set(err, GM_CANCELLED,
                                    "stopped before this job; the same command continues")
                     : job_train(sweep, err);
    if (status == GM_OK)
        (void)json_object_set(sweep->job, "fingerprint", fingerprint);
    json_decref(fingerprint);
    GM_TRY(status);
    progress_report(sweep, sweep->index + 1, 0);
    return gm_sweep_record_write(sweep->folder, sweep->records, err);
}

/* ---- a dry run ---- */

static enum gm_status job_plan(struct sweep *sweep, struct gm_error *err)
{
    GM_TRY(gm_dry_run(sweep->call, &sweep->source.job, &sweep->outlines, err));
    gm_sweep_fields_copy(sweep->job, gradmill_context_result(sweep->call->context)->object,
                         "steps tokens flops peak_bytes");
    return GM_OK;
}

static enum gm_status dry_run_report(struct sweep *sweep, struct gm_error *err)
{
    char text[GM_SWEEP_JOBS_MAX * 160] = "", size[GM_TEXT_SIZE_CHARS];
    GM_TRY(jobs_visit(sweep, job_plan, err));
    json_array_foreach(sweep->records, sweep->index, sweep->job)
    {
        const gradmill_record job = {.object = sweep->job};
        gm_text_append(
            text, sizeof text, "%s: %.0f steps, %.0f tokens, %s at the peak\n",
            gm_sweep_job_field_text(sweep->job, "name"), gradmill_record_number(&job, "steps"),
            gradmill_record_number(&job, "tokens"),
            gm_text_from_size(size, (uint64_t)gradmill_record_number(&job, "peak_bytes")));
    }
    return gm_call_result(
        sweep->call,
        json_pack("{s:s, s:O, s:s}", "event", "quote", "jobs", sweep->records, "text", text), err);
}

/* ---- running the whole sweep ---- */

static enum gm_status jobs_run(struct sweep *sweep, json_t **result, struct gm_error *err)
{
    GM_TRY(gm_sweep_record_read(sweep->folder, sweep->records, err));
    GM_TRY(jobs_visit(sweep, job_validate, err));
    gm_outlines_fini(&sweep->outlines);
    GM_TRY(jobs_visit(sweep, job_folder_make, err));
    GM_TRY(jobs_visit(sweep, job_run, err));
    GM_TRY(gm_sweep_compare(sweep->folder, sweep->records, result, err));
    return gm_sweep_outcome(sweep->records, err);
}

static enum gm_status locked_folder_run(struct sweep *sweep, struct gm_error *err)
{
    struct gm_dir_lock lock;
    json_t *result = NULL;
    GM_TRY(gm_train_no_ssh_run_check(sweep->folder, err));
    GM_TRY(gm_dir_make(sweep->folder, 0777, err));
    GM_TRY(gm_dir_lock_take(&lock, sweep->folder, err));
    const enum gm_status status = jobs_run(sweep, &result, err);
    gm_dir_lock_release(&lock);
    /* If the sweep has not ended, clear the last job's result so that it is not mistaken for the
       sweep's. */
    if (result == NULL && gradmill_context_result(sweep->call->context)->object != NULL)
        result = json_object();
    if (result != NULL)
        GM_TRY(gm_call_result(sweep->call, result, err));
    return status;
}

static enum gm_status sweep_command_run(struct sweep *sweep, struct gm_error *err)
{
    const struct gm_args *args = &sweep->call->args;
    GM_TRY(gm_sweep_grid_read(args, &sweep->records, err));
    if (gm_args_has(args, "--dry-run"))
        return dry_run_report(sweep, err);
    if (sweep->folder[0] == '\0')
        return gm_error_set(err, GM_USAGE, "--sweep needs --out, a folder for the jobs' results");
    if (gm_args_has(args, "--overwrite") || gm_args_has(args, "--profile-out"))
        return gm_error_set(err, GM_USAGE, "%s",
                            gm_args_has(args, "--overwrite")
                                ? "--overwrite cannot be combined with --sweep: remove the "
                                  "subfolder of a job to run it anew"
                                : "--profile-out cannot be combined with --sweep, since every job "
                                  "would write that file");
    GM_TRY(gm_deadline_start(&sweep->deadline, sweep->call, err));
    return gm_deadline_end(&sweep->deadline, locked_folder_run(sweep, err), err);
}

enum gm_status gm_sweep_run_locally(struct gm_call *call, const char *job_path,
                                    struct gm_error *err)
{
    struct sweep *sweep = gm_mem_new(1, sizeof *sweep);
    if (sweep == NULL)
        return gm_error_no_memory(err);
    sweep->call = call;
    sweep->checked = json_object();
    sweep->folder = gm_args_has(&call->args, "--out") ? gm_args_value(&call->args, "--out") : "";
    sweep->shared = gm_args_job(&call->args, job_path);
    sweep->shared.rules = gm_sweep_rules_find(sweep->folder);
    sweep->shared.has_rewards = true;
    const enum gm_status status = sweep_command_run(sweep, err);
    gm_outlines_fini(&sweep->outlines);
    json_decref(sweep->records);
    json_decref(sweep->checked);
    gm_mem_free(sweep);
    return status;
}
