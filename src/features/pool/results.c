#include "features/pool/results.h"

#include <stdio.h>

#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/trainer/result/result_files.h"

enum { CHECKPOINTS_KEPT = 5 /* as many as a broker keeps */, WORD_CHARS = 64 };

bool gm_pool_has_model(const char *folder)
{
    char *weights = gm_result_weights_path(folder);
    const bool found = weights != NULL && gm_path_exists(weights);
    gm_mem_free(weights);
    return found;
}

static json_t *last_call_result_json(const struct gm_pool_results *results)
{
    return gradmill_context_result(results->pool->context)->object;
}

static unsigned long long json_count_get(const json_t *object, const char *name)
{
    return (unsigned long long)json_integer_value(json_object_get(object, name));
}

/* ---- remembering --half and --merge ---- */

/* An empty file with one of these names in the pool records that the option was given. */
static const char half_mark[] = "wants-half", merge_mark[] = "wants-merge";

static enum gm_status marker_file_set(const struct gm_pool *pool, const char *name, bool is_set,
                                      struct gm_error *err)
{
    char path[GM_PATH_MAX];
    if (gm_path_exists(gm_pool_path(pool, name, path)) == is_set)
        return GM_OK;
    return is_set ? gm_file_write(path, 0600, (struct gm_bytes){0}, err)
                  : gm_path_remove(path, err);
}

enum gm_status gm_pool_format_remember(const struct gm_pool_results *results, struct gm_error *err)
{
    GM_TRY(marker_file_set(&results->pool->pool, half_mark, results->half, err));
    return marker_file_set(&results->pool->pool, merge_mark, results->merge, err);
}

void gm_pool_format_recall(struct gm_pool_results *results)
{
    char path[GM_PATH_MAX];
    results->half |= gm_path_exists(gm_pool_path(&results->pool->pool, half_mark, path));
    results->merge |= gm_path_exists(gm_pool_path(&results->pool->pool, merge_mark, path));
}

/* ---- one job ---- */

static enum gm_status weights_fetch_to_folder(const struct gm_pool_results *results,
                                              const char *job, const char *below,
                                              const char *option, bool is_fed, struct gm_error *err)
{
    struct gm_private_pool *pool = results->pool;
    char out[GM_PATH_MAX + WORD_CHARS] = "", rewards[GM_PATH_MAX + WORD_CHARS] = "";
    const char *options[5] = {out};
    size_t count = 1;
    gm_text_append(out, sizeof out, "out=%s%s", job, below);
    gm_text_append(rewards, sizeof rewards, "rewards=%s", job);
    if (results->half)
        options[count++] = "half";
    if (is_fed)
        options[count++] = rewards;
    options[count] = option;
    GM_TRY(gm_private_pool_status_convert(
        pool, gm_job_fetch_call(pool->context, pool->broker, job, options), err));
    (void)json_array_append_new(results->written, gm_text_json(out + sizeof "out"));
    return GM_OK;
}

enum gm_status gm_pool_weights_fetch(const struct gm_pool_results *results, const char *job,
                                     const char *below, const char *option, struct gm_error *err)
{
    return weights_fetch_to_folder(results, job, below, option, false, err);
}

/* Fetches one step's weights. If the broker no longer has them, this only warns, so that the other
   steps are still fetched. */
static enum gm_status step_weights_fetch(const struct gm_pool_results *results, const char *job,
                                         const char *below, const char *option, bool is_fed,
                                         struct gm_error *err)
{
    const enum gm_status status = weights_fetch_to_folder(results, job, below, option, is_fed, err);
    if (status == GM_NOT_FOUND)
        gm_call_log(results->pool->call, GM_LOG_WARN, "%s%s is not written: %s", job, below,
                    err->text);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

/* Fetches the broker's `step` into checkpoint-`updates`. `updates` counts steps as `train` does,
   which differs for a job that its buyer feeds. */
static enum gm_status checkpoint_fetch(const struct gm_pool_results *results, const char *job,
                                       unsigned long long step, unsigned long long updates,
                                       bool is_fed, struct gm_error *err)
{
    char below[WORD_CHARS], option[WORD_CHARS];
    (void)snprintf(below, sizeof below, "/checkpoint-%llu", updates);
    (void)snprintf(option, sizeof option, "step=%llu", step);
    return step_weights_fetch(results, job, below, option, is_fed, err);
}

enum gm_status gm_pool_checkpoints_fetch(const struct gm_pool_results *results, const char *job,
                                         uint64_t save_every, json_t *last, struct gm_error *err)
{
    const uint64_t count = save_every != 0 ? json_count_get(last, "step") / save_every : 0;
    if (json_count_get(last, "best_step") != 0) {
        GM_TRY(step_weights_fetch(results, job, "/best", "best", false, err));
        (void)json_object_set(last, "best_path",
                              json_object_get(last_call_result_json(results), "model"));
    }
    for (uint64_t i = 0; i < CHECKPOINTS_KEPT && i < count; i++) {
        const uint64_t step = (count - i) * save_every;
        GM_TRY(checkpoint_fetch(results, job, step, step, false, err));
    }
    return GM_OK;
}

/* Fetches the final model. If merging fails, for lack of the base model or of disk, it fetches only
   the adapter, so that the run can still end. */
static enum gm_status model_fetch(const struct gm_pool_results *results, const char *job,
                                  bool is_fed, struct gm_error *err)
{
    enum gm_status status =
        weights_fetch_to_folder(results, job, "", results->merge ? "merge" : NULL, is_fed, err);
    if (results->merge && status != GM_OK && status != GM_CANCELLED) {
        const struct gm_error why = *err;
        status = weights_fetch_to_folder(results, job, "", NULL, is_fed, err);
        if (status == GM_OK)
            gm_call_log(results->pool->call, GM_LOG_WARN,
                        "%s has only the adapter, because --merge has failed (%s); merge it with: "
                        "gradmill merge %s --base MODEL --out DIR%s",
                        job, why.text, job, results->half ? " --half" : "");
    }
    if (status == GM_OK)
        (void)json_object_set_nocheck(results->models, job, last_call_result_json(results));
    return status;
}

/* Fetches all weights that the broker has kept of a job. The latest come first, since a batch
   scheduler may kill the process before all are written. */
static enum gm_status kept_weights_fetch(const struct gm_pool_results *results, const char *job,
                                         json_t *kept, bool is_over, struct gm_error *err)
{
    const bool is_fed = json_is_true(json_object_get(kept, "fed"));
    const uint64_t step = json_count_get(kept, "step"), updates = json_count_get(kept, "updates");
    const uint64_t every = is_fed ? 0 : json_count_get(kept, "save_every");
    if (!json_is_true(json_object_get(kept, "usable"))) {
        const uint64_t sound = json_count_get(kept, "sound_steps");
        gm_call_log(results->pool->call, GM_LOG_WARN,
                    "%s gets no weights from after step %llu, because they are in doubt", job,
                    (unsigned long long)sound);
        (void)json_array_append_new(results->doubted, gm_text_json(job));
        (void)json_object_set_new(kept, "step", json_integer((json_int_t)sound));
        if (json_count_get(kept, "best_step") > sound)
            (void)json_object_del(kept, "best_step");
    } else if (updates != 0 && !gm_pool_has_model(job)) {
        if (is_over)
            GM_TRY(model_fetch(results, job, is_fed, err));
        else if (every == 0 || step % every != 0)
            GM_TRY(checkpoint_fetch(results, job, step, updates, is_fed, err));
    }
    return is_fed ? GM_OK : gm_pool_checkpoints_fetch(results, job, every, kept, err);
}

static void withheld_steps_warn(const struct gm_pool_results *results, const char *job,
                                bool has_weights)
{
    struct gm_private_pool *pool = results->pool;
    if (gm_job_status_call(pool->context, pool->broker, job) != GRADMILL_OK)
        return;
    const unsigned long long withheld =
        json_count_get(last_call_result_json(results), "withheld_steps");
    if (withheld > 0 && has_weights)
        gm_call_log(
            pool->call, GM_LOG_WARN,
            "the weights in %s lack the last %llu steps, which no second host has confirmed", job,
            withheld);
    else if (withheld > 0)
        gm_call_log(pool->call, GM_LOG_WARN,
                    "%s gets no weights, because no second host has confirmed any that are stored",
                    job);
}

/* Skips a job that the pool does not know, because it ended in an earlier pool or was never
   submitted. */
static enum gm_status job_fetch(const struct gm_pool_results *results, const char *job,
                                bool is_over, struct gm_error *err)
{
    struct gm_private_pool *pool = results->pool;
    if (!gm_job_of_folder(job, (uint8_t[GM_ID_BYTES]){0}))
        return GM_OK;
    const gradmill_status asked = gm_job_checkpoints_call(pool->context, pool->broker, job);
    if (asked == GRADMILL_NOT_FOUND) {
        withheld_steps_warn(results, job, false);
        return GM_OK;
    }
    GM_TRY(gm_private_pool_status_convert(pool, asked, err));
    json_t *kept = json_incref(last_call_result_json(results));
    const enum gm_status status = kept_weights_fetch(results, job, kept, is_over, err);
    if (status == GM_OK)
        withheld_steps_warn(results, job, json_count_get(kept, "step") != 0);
    json_decref(kept);
    return status;
}

/* ---- all jobs ---- */

/* Returns the path of an entry of the folder `out`. The index after the last entry gives `out`
   itself. */
static const char *entry_path(const char *out, const struct gm_names *entries, size_t index,
                              char path[static GM_PATH_MAX])
{
    path[0] = '\0';
    gm_text_append(path, GM_PATH_MAX, "%s", out);
    if (index < entries->count)
        gm_text_append(path, GM_PATH_MAX, "/%s", entries->names[index]);
    return path;
}

enum gm_status gm_pool_unfinished_fetch(const struct gm_pool_results *results, const char *out,
                                        bool is_over, struct gm_error *err)
{
    char job[GM_PATH_MAX];
    struct gm_names entries;
    enum gm_status status = gm_dir_list(out, &entries, err);
    for (size_t i = 0; status == GM_OK && i <= entries.count; i++)
        status = job_fetch(results, entry_path(out, &entries, i, job), is_over, err);
    gm_names_fini(&entries);
    return status;
}

/* Subfolders are searched only in a sweep, since those of a single job may hold the user's other
   runs. */
bool gm_pool_submissions_move(const char *out, const char *from, const char *to)
{
    char old[GM_PATH_MAX] = "", new[GM_PATH_MAX];
    struct gm_names entries = {.count = 0};
    bool found = false;
    gm_text_append(old, sizeof old, "%s/sweep.json", out);
    if (gm_path_exists(old))
        (void)gm_dir_list(out, &entries, NULL);
    for (size_t i = 0; i <= entries.count; i++) {
        (void)entry_path(out, &entries, i, old);
        (void)entry_path(out, &entries, i, new);
        gm_text_append(old, sizeof old, "/%s", from);
        gm_text_append(new, sizeof new, "/%s", to != NULL ? to : "");
        found |= (to != NULL ? gm_path_rename(old, new, NULL) : gm_path_remove(old, NULL)) == GM_OK;
    }
    gm_names_fini(&entries);
    return found;
}

void gm_pool_submission_files_retire(const char *out, bool is_sweep)
{
    (void)gm_pool_submissions_move(out, GM_SUBMISSION_FILE, is_sweep ? GM_SUBMISSION_ENDED : NULL);
}
