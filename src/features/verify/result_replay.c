/* The verification level "all", which trains the job again in a folder of the verifier's own. That
   folder is in the cache, so a stopped replay resumes from its checkpoint. */
#include <stdio.h>
#include <string.h>

#include "features/call/cache.h"
#include "features/call/option_list.h"
#include "features/call/version.h"
#include "features/train/options.h"
#include "features/train/states.h"
#include "features/train/train.h"
#include "features/verify/result.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"
#include "training/trainer/result/result_finish.h"

enum { RUN_CHARS = GM_PATH_MAX + 16 };

static bool run_is_resumable(const char *run)
{
    return gm_pretrained_has(run, "state/checkpoint.cbor") &&
           !gm_pretrained_has(run, gm_adapter_weights_file) &&
           !gm_pretrained_has(run, "model.safetensors");
}

/* Returns whether the replay needs a separate merge. A `merge` that only added a vision tower does
   not count, since every local run adds the tower itself. */
static bool needs_separate_merge(const struct gm_provenance *record)
{
    return record->export.later_merge && json_object_get(record->job, "adapter") != NULL;
}

/* Builds the options of `train` that repeat the recorded merging and rounding, plus the caller's
   options for devices. */
static enum gm_status args_make(const struct gm_result_check *check, const char *run,
                                struct gm_option_list *devices, struct gm_args *out,
                                struct gm_error *err)
{
    static const struct gm_option table[] = {GM_DEVICES_OPTIONS, {NULL, NULL, NULL, NULL}};
    static const struct gm_verb_text verb = {.name = "verify", .options = gm_train_options};
    const struct gm_export *export = &check->record.export;
    GM_TRY(gm_option_list_pick(devices, &check->call->args, table, err));
    GM_TRY(gm_args_from_list(&verb, devices->list, out, err));
    GM_TRY(gm_args_default(out, "--out", run, err));
    if (run_is_resumable(run))
        GM_TRY(gm_args_default(out, "--resume", "", err));
    if (export->merge)
        GM_TRY(gm_args_default(out, "--merge", "", err));
    if (export->half || (export->later_half && !needs_separate_merge(&check->record)))
        GM_TRY(gm_args_default(out, "--half", "", err));
    return gm_args_default(out, "--keep-checkpoints", "0", err);
}

static enum gm_status job_train(struct gm_result_check *check, const char *run,
                                struct gm_replay *replay, struct gm_error *err)
{
    struct gm_call call = *check->call;
    struct gm_option_list devices = {.list = {NULL}};
    enum gm_status status = args_make(check, run, &devices, &call.args, err);
    if (status == GM_OK)
        status = gm_train_replay(&call, replay, err);
    gm_option_list_fini(&devices);
    return status;
}

static enum gm_status figures_compare(json_t *claimed, const json_t *own, struct gm_error *err)
{
    const char *name;
    json_t *value;
    json_object_foreach(claimed, name, value)
    {
        if (!json_equal(value, json_object_get(own, name)))
            return gm_error_set(err, GM_UNTRUSTED, "the recorded \"%.100s\" is not the replay's",
                                name);
    }
    return GM_OK;
}

static enum gm_status export_compare(const struct gm_result_check *check, const char *run,
                                     struct gm_error *err)
{
    char merged[RUN_CHARS + 16];
    struct gm_result_notes notes;
    struct gm_provenance own;
    struct gm_result_folder folder = {.is_open = false};
    const struct gm_merge_order order = {.adapter = run,
                                         .out = merged,
                                         .folder = &folder,
                                         .overwrite = true,
                                         .release = gm_release,
                                         .half = check->record.export.later_half};
    (void)snprintf(merged, sizeof merged, "%s/merged", run);
    if (needs_separate_merge(&check->record)) {
        const enum gm_status opened = gm_result_folder_open(&folder, merged, err);
        GM_TRY(gm_result_folder_close(
            &folder, opened == GM_OK ? gm_result_merge(&order, &notes, err) : opened, err));
    }
    GM_TRY(gm_provenance_read(needs_separate_merge(&check->record) ? merged : run, &own, err));
    enum gm_status status = gm_result_files_compare(check, own.files, true, err);
    if (status == GM_OK)
        status = figures_compare(check->record.figures, own.figures, err);
    gm_provenance_fini(&own);
    return status;
}

/* Reports that the replay differed at `step`, as the interval between the recorded states around
   that step. */
static enum gm_status difference_explain(struct gm_result_check *check, uint32_t step,
                                         struct gm_error *err)
{
    const struct gm_provenance *record = &check->record;
    uint32_t from = step > 0 ? step - 1 : 0, to = step;
    while (from > 0 && gm_states_find(record->states, from) == NULL)
        from--;
    while (to < record->step && gm_states_find(record->states, to) == NULL)
        to++;
    check->interval[0] = from;
    check->interval[1] = to;
    return gm_error_at(err, GM_UNTRUSTED,
                       "the first difference is in the interval from %s %u to %u",
                       check->rounds ? "round" : "step", from, to);
}

static enum gm_status run_replay(struct gm_result_check *check, const char *run,
                                 struct gm_error *err)
{
    struct gm_replay replay = {.source = check->source, .record = &check->record};
    char rollouts[GM_PATH_MAX];
    if (!run_is_resumable(run)) {
        if (gm_private_folder_find(run, rollouts))
            gm_tree_remove(rollouts);
        gm_tree_remove(run);
    }
    enum gm_status status = job_train(check, run, &replay, err);
    if (status == GM_OK)
        status = export_compare(check, run, err);
    /* These errors arise inside a step: a GRPO answer differs from the recorded one, or a number
       overflows. */
    const bool within_step = status == GM_STALE || status == GM_DIVERGED;
    if (status != GM_UNTRUSTED && !within_step)
        return status;
    return difference_explain(check,
                              replay.step + (within_step && replay.step < check->record.step), err);
}

static void replay_cost_log(const struct gm_result_check *check)
{
    const json_int_t steps = check->record.step;
    char size[GM_TEXT_SIZE_CHARS];
    gm_call_log(check->call, GM_LOG_INFO,
                "the replay takes %lld %s%s and %.3g operations%s, and disk space for the weights "
                "and %s of data; Ctrl-C stops it",
                steps, check->rounds ? "round" : "step", gm_text_s((uint64_t)steps),
                check->operations, check->samples ? " besides sampling" : "",
                gm_text_from_size(size, check->data_bytes));
}

/* Locks the replay's folder in the cache, and returns whether that worked. The folder's name is a
   hash of the record and of the verifier's paths, because a checkpoint does not fit a job with
   other paths. Only the data's paths are left out, since rows from Python move with every call. */
static bool replay_folder_lock(const struct gm_result_check *check, char folder[static GM_PATH_MAX],
                               struct gm_file **lock)
{
    json_t *job = json_loads(check->job_text, 0, NULL);
    (void)json_object_del(job, "data");
    json_t *key = json_pack("[O, o]", check->record.root, job);
    char hex[GM_HASH_HEX_SIZE], path[RUN_CHARS], *text = json_dumps(key, JSON_COMPACT);
    json_decref(key);
    if (text == NULL)
        return false;
    const struct gm_hash name = gm_blake3(text, strlen(text));
    gm_mem_free(text);
    if (gm_cache_path(folder, "replays", gm_hash_hex(hex, &name)) == NULL)
        return false;
    (void)snprintf(path, sizeof path, "%s/lock", folder);
    return gm_dir_make(folder, 0700, NULL) == GM_OK && gm_file_lock(path, lock, NULL) == GM_OK;
}

enum gm_status gm_result_replay(struct gm_result_check *check, struct gm_error *err)
{
    char folder[GM_PATH_MAX], run[RUN_CHARS], *scratch = NULL;
    struct gm_file *lock = NULL;
    replay_cost_log(check);
    if (!replay_folder_lock(check, folder, &lock)) {
        gm_call_log(check->call, GM_LOG_WARN,
                    "the cache folder is missing or in use, so a stopped replay will start anew");
        GM_TRY(gm_scratch_make(&scratch, err));
    }
    (void)snprintf(run, sizeof run, "%s/run", scratch != NULL ? scratch : folder);
    const enum gm_status status = run_replay(check, run, err);
    /* Keep the checkpoint only if it can be trusted; a damaged one would fail every later replay
       too. */
    const bool continues =
        scratch == NULL && status != GM_UNTRUSTED && status != GM_INVALID && run_is_resumable(run);
    if (status == GM_CANCELLED)
        (void)gm_error_set(err, status, "the replay was stopped%s%s",
                           continues ? "; the same command continues it from " : "",
                           continues ? folder : "");
    if (scratch == NULL && !continues)
        gm_tree_remove(folder);
    gm_file_close(&lock);
    gm_scratch_remove(scratch);
    return status;
}
