#include "features/train/resume.h"

#include <stdio.h>
#include <string.h>

#include "features/train/finished.h"
#include "features/train/rewards.h"
#include "features/train/states.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/job/diloco.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_job.h"

static const char run_file[] = "run.json";

enum gm_status gm_resume_folder_open(struct gm_args *args, const char *out, bool continues,
                                     struct gm_outdir *dir, struct gm_error *err)
{
    const bool resume = gm_args_has(args, "--resume"), overwrite = gm_args_has(args, "--overwrite");
    if (resume && overwrite)
        return gm_error_set(err, GM_USAGE, "give only one of --resume and --overwrite");
    GM_TRY(gm_train_no_ssh_run_check(out, err));
    const bool stopped = gm_pretrained_has(out, "state/checkpoint.cbor");
    const bool used = stopped || gm_finished_run_exists(out);
    GM_TRY(gm_outdir_open(dir, out,
                          continues && used ? GM_OUTDIR_CONTINUE
                          : resume          ? GM_OUTDIR_RESUME
                          : overwrite       ? GM_OUTDIR_OVERWRITE
                                            : GM_OUTDIR_NEW,
                          err));
    return continues && (used || gm_pretrained_has(dir->state, run_file))
               ? gm_args_default(args, "--resume", "", err)
               : GM_OK;
}

struct gm_job_rules gm_resume_rules_find(const char *out)
{
    struct gm_result_job result;
    struct gm_json *run = gm_json_find(out, "state/run.json");
    struct gm_job_rules rules;
    if (gm_finished_run_exists(out)) {
        gm_result_job_read(out, &result);
        rules = gm_job_recorded_rules(result.job, "");
        gm_result_job_fini(&result);
    } else if (run != NULL || gm_pretrained_has(out, "state/checkpoint.cbor")) {
        const json_t *job = run != NULL ? json_object_get(run->root, "job") : NULL;
        rules = gm_job_recorded_rules(job, "");
    } else {
        rules = gm_reward_folder_job_rules(out);
    }
    gm_json_free(run);
    return rules;
}

struct gm_job_source gm_resume_job_source_adjust(const struct gm_args *args,
                                                 const struct gm_outdir *dir,
                                                 struct gm_job_source source)
{
    const bool resumes = gm_args_has(args, "--resume");
    const struct gm_job_rules begun = resumes ? gm_resume_rules_find(dir->path) : source.rules;
    source.rules = begun.version != 0 ? begun : source.rules;
    source.as_released =
        resumes && gm_path_exists(dir->checkpoint) && !gm_pretrained_has(dir->state, run_file);
    source.uncorrected_prompts = resumes && gm_reward_folder_is_uncorrected(dir->path);
    source.has_rewards = true;
    return source;
}

enum gm_status gm_resume_clear(struct gm_call *call, const struct gm_outdir *dir,
                               const struct gm_saver *saver, struct gm_error *err)
{
    struct gm_warnings kept = {0};
    GM_TRY(gm_saver_clear(saver, &kept, err));
    gm_call_warn(call, &kept);
    gm_reward_record_remove(dir->path);
    return gm_result_file_remove(dir->state, gm_path_name(dir->checkpoint), err);
}

/* Writes run.json. The options are spelled as in the Python package, which reads them from
   there. */
static enum gm_status run_json_write(const struct gm_outdir *dir, const struct gm_saver *saver,
                                     struct gm_error *err)
{
    const struct gm_job *job = saver->local->composed->job;
    json_t *run =
        json_pack("{s:o, s:O, s:{s:b, s:b, s:I}}", "job_file", gm_value_text(job->source.path),
                  "job", job->doc->root, "options", "merge", saver->merge, "half", saver->half,
                  "keep_checkpoints", (json_int_t)saver->keep);
    char *text = json_dumps(run, 0), *path = gm_path_join(dir->state, run_file);
    const enum gm_status status =
        text == NULL || path == NULL
            ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
            : gm_file_write(path, 0644, (struct gm_bytes){(uint8_t *)text, strlen(text)}, err);
    gm_mem_free(path);
    gm_mem_free(text);
    json_decref(run);
    return status;
}

void gm_resume_options_adopt(const struct gm_args *args, const struct gm_outdir *dir,
                             struct gm_saver *saver)
{
    const bool adopts = gm_args_has(args, "--resume") && !gm_args_has(args, "--forget-options");
    struct gm_json *run = adopts ? gm_json_find(dir->state, run_file) : NULL;
    const json_t *options = run != NULL ? json_object_get(run->root, "options") : NULL;
    const json_t *keep = json_object_get(options, "keep_checkpoints");
    saver->merge |= json_is_true(json_object_get(options, "merge"));
    saver->half |= json_is_true(json_object_get(options, "half"));
    if (json_is_integer(keep) && !gm_args_chosen(args, "--keep-checkpoints"))
        saver->keep = (uint32_t)json_integer_value(keep);
    gm_json_free(run);
}

/* ---- explaining how the job has changed ---- */

static void value_append(struct gm_buf *out, const char *before, const json_t *value)
{
    char *text =
        value != NULL ? json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) : NULL;
    char part[128];
    (void)snprintf(part, sizeof part, "%s%.80s", before, text != NULL ? text : "not set");
    gm_buf_append(out, part, strlen(part));
    gm_mem_free(text);
}

static void changes_list(const char *path, json_t *was, json_t *is, struct gm_buf *out)
{
    char inner[GM_JSON_PATH_CHARS];
    const char *name;
    json_t *value;
    if (json_is_object(was) && json_is_object(is)) {
        json_object_foreach(was, name, value)
            changes_list(gm_json_path(inner, path, name), value, json_object_get(is, name), out);
        json_object_foreach(is, name, value)
        {
            if (json_object_get(was, name) == NULL)
                changes_list(gm_json_path(inner, path, name), NULL, value, out);
        }
    } else if (!json_equal(was, is)) {
        gm_buf_append(out, "; ", out->size_bytes > 0 ? 2 : 0);
        gm_buf_append(out, path, strlen(path));
        value_append(out, " was ", was);
        value_append(out, " and is ", is);
    }
}

/* Rewrites the error of a failed resumption to list the job's changed fields. A job with other
   tensors cannot even read the checkpoint, so any failure may be due to a change. */
static enum gm_status failure_explain(const struct gm_outdir *dir, const struct gm_json *run,
                                      const struct gm_job *job, struct gm_error *err)
{
    static const char same[] = "no field differs, so its data or its weights have changed";
    struct gm_buf changes;
    gm_buf_init(&changes, SIZE_MAX);
    gm_job_recorded_version_add(json_object_get(run->root, "job"));
    changes_list("", json_object_get(run->root, "job"), job->doc->root, &changes);
    if (changes.size_bytes == 0 && err->status == GM_STALE)
        gm_buf_append(&changes, same, strlen(same));
    if (changes.size_bytes > 0 && (err->status == GM_STALE || err->status == GM_INVALID))
        (void)gm_error_set(err, err->status,
                           "%s: belongs to another job (%.*s); undo that, or remove its "
                           "folder to start anew",
                           dir->checkpoint,
                           (int)(changes.size_bytes < 250 ? changes.size_bytes : 250),
                           (const char *)changes.data);
    gm_buf_fini(&changes);
    return err->status;
}

/* ---- starting or resuming ---- */

static void start_over_warn(struct gm_call *call, const struct gm_outdir *dir,
                            const struct gm_saver *saver, const struct gm_error *why)
{
    const uint32_t newest = gm_checkpoint_newest_step(dir->path);
    char unused[256] = "";
    if (newest != 0)
        (void)snprintf(unused, sizeof unused,
                       "; checkpoint-%u is not used, because it has no optimizer state that "
                       "Gradmill reads, but a new job "
                       "can start from it as \"%s\"",
                       newest,
                       saver->local->composed->model->base != NULL ? "adapter.from" : "model.base");
    const bool damaged = gm_path_exists(dir->checkpoint);
    gm_call_log(call, GM_LOG_WARN, "%s%s, so the run starts from step 0%s",
                damaged ? why->text : dir->path, damaged ? "" : " has no state to resume", unused);
}

static void resumption_log(struct gm_call *call, const struct gm_local *local)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    gm_call_log(call, GM_LOG_INFO, "resuming after %s %u of %u",
                gm_diloco_is_outer(recipe) ? "round" : "step", local->step, recipe->step_count);
    if (recipe->evaluate_every != 0 && local->step > recipe->evaluate_every &&
        local->best.step == 0)
        gm_call_log(call, GM_LOG_WARN,
                    "an earlier release interrupted this run, so the best step is "
                    "chosen only from step %u on",
                    local->step);
}

static enum gm_status state_resume(struct gm_call *call, const struct gm_outdir *dir,
                                   const struct gm_saver *saver, const struct gm_json *run,
                                   struct gm_error *err)
{
    const enum gm_status status = gm_local_resume(saver->local, dir->checkpoint, err);
    if (status != GM_OK && status != GM_NOT_FOUND)
        return run != NULL ? failure_explain(dir, run, saver->local->composed->job, err) : status;
    if (status == GM_OK) {
        gm_states_load(saver->states, dir->state, saver->local->step);
        resumption_log(call, saver->local);
        return GM_OK;
    }
    start_over_warn(call, dir, saver, err);
    return gm_local_start(saver->local, err);
}

enum gm_status gm_resume_begin(struct gm_call *call, const struct gm_outdir *dir,
                               const struct gm_saver *saver, struct gm_error *err)
{
    struct gm_json *run = gm_json_find(dir->state, run_file);
    const enum gm_status status = gm_args_has(&call->args, "--resume")
                                      ? state_resume(call, dir, saver, run, err)
                                      : gm_local_start(saver->local, err);
    gm_json_free(run);
    GM_TRY(status);
    const struct gm_job *job = saver->local->composed->job;
    if (!job->source.as_released)
        return run_json_write(dir, saver, err);
    if (job->base != NULL)
        gm_call_log(call, GM_LOG_WARN,
                    "an earlier release began this run, so its files are read as they were then, "
                    "without the changelog's corrections, and it has not noted --merge or --half");
    return GM_OK;
}

enum gm_status gm_resume_torn_result_find(struct gm_outdir *dir, const struct gm_composed *composed,
                                          struct gm_error *err)
{
    const struct gm_hash *job = &composed->recipe_name;
    const uint32_t last = composed->recipe.step_count;
    if (!composed->job->source.rules.allows_all ||
        !gm_local_state_is_behind(dir->checkpoint, job, last) ||
        gm_local_state_is_behind(dir->checkpoint, job, last - 1))
        return gm_outdir_result_check(dir, GM_OUTDIR_RESUME, err);
    dir->folder.replaces = dir->folder.has_torn_result = true;
    return GM_OK;
}

bool gm_train_ssh_pool_find(const char *out, char pool[static GM_PATH_MAX])
{
    char room[GM_PATH_MAX];
    pool[0] = '\0';
    gm_text_append(pool, GM_PATH_MAX, "%s/pool",
                   gm_private_file_locate(out, "pool/" GM_PRIVATE_POOL_MARK, room));
    return gm_pretrained_has(pool, GM_PRIVATE_POOL_MARK);
}

bool gm_train_ssh_run_exists(const char *out)
{
    return gm_train_ssh_pool_find(out, (char[GM_PATH_MAX]){0});
}

enum gm_status gm_train_no_ssh_run_check(const char *out, struct gm_error *err)
{
    if (!gm_train_ssh_run_exists(out))
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "%s has an unfinished run over SSH: repeat its command with --ssh, or name "
                        "another --out",
                        out);
}
