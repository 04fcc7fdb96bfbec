#include "features/pool/folder.h"

#include <string.h>

#include "features/buying/calls.h"
#include "features/buying/options.h"
#include "features/pool/keys.h"
#include "features/pool/results.h"
#include "features/pool/sweep_cancel.h"
#include "features/sweep/record.h"
#include "features/train/resume.h"
#include "features/verify/calls.h"
#include "features/verify/verify.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"

struct visit {
    const char *folder; /* This is the path as the user gave it. */
    gradmill_options options;
    enum gm_status (*work)(struct visit *visit, struct gm_error *err);
    bool only_looks;
    bool has_doubt;        /* Some weights were not written, because they are in doubt. */
    char out[GM_PATH_MAX]; /* This is the --out of the run. */
    struct gm_private_pool pool;
};

static bool run_folder_find(const char *folder, char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    if (folder == NULL || folder[0] == '\0')
        return false;
    gm_text_append(out, GM_PATH_MAX, "%s", folder);
    if (gm_train_ssh_run_exists(out))
        return true;
    char above[GM_PATH_MAX] = "";
    gm_text_append(above, sizeof above, "%s/..", folder);
    return gm_pretrained_has(folder, GM_SUBMISSION_FILE) &&
           gm_pretrained_has(above, "sweep.json") && gm_train_ssh_run_exists(above) &&
           gm_path_resolve(above, out, NULL) == GM_OK;
}

bool gm_pool_folder_has_run(const char *folder)
{
    return run_folder_find(folder, (char[GM_PATH_MAX]){0});
}

static bool is_sweep(const struct visit *visit)
{
    return gm_pretrained_has(visit->folder, "sweep.json");
}

static enum gm_status submitted_job_check(const struct visit *visit, struct gm_error *err)
{
    if (is_sweep(visit))
        return gm_error_set(err, GM_USAGE, "%s is a sweep: name the subfolder of one of its jobs",
                            visit->folder);
    return gm_job_of_folder(visit->folder, (uint8_t[GM_ID_BYTES]){0})
               ? GM_OK
               : gm_error_set(err, GM_NOT_FOUND, "the run in %s has not submitted this job yet",
                              visit->out);
}

/* Passes the status and the result of a request to the pool's broker on to the outer call. There
   may be a result even after a failure. */
static enum gm_status broker_result_forward(struct visit *visit, gradmill_status status,
                                            struct gm_error *err)
{
    json_t *result = gradmill_context_result(visit->pool.context)->object;
    if (result != NULL)
        GM_TRY(gm_call_result(visit->pool.call, json_incref(result), err));
    return gm_private_pool_status_convert(&visit->pool, status, err);
}

/* Replaces a stopped job's status text. The broker would explain which workers it waits for, but it
   really waits for its train command. */
static void stopped_job_text_set(json_t *job)
{
    if (strcmp(gm_sweep_job_field_text(job, "state"), "running") == 0 &&
        gm_sweep_job_field_text(job, "waiting")[0] == '\0' &&
        json_integer_value(json_object_get(job, "doubtful_steps")) == 0 &&
        json_integer_value(json_object_get(job, "disputed_steps")) == 0)
        (void)json_object_set_new(job, "text", json_string("waits for its train command"));
}

static enum gm_status status_get(struct visit *visit, struct gm_error *err)
{
    struct gm_private_pool *pool = &visit->pool;
    if (pool->has_supervisor)
        gm_call_log(pool->call, GM_LOG_INFO,
                    "the run in %s is stopped; its train command continues it, and gradmill cancel "
                    "ends it",
                    visit->out);
    if (!is_sweep(visit))
        GM_TRY(submitted_job_check(visit, err));
    const gradmill_status status =
        is_sweep(visit) ? gm_buyer_run(pool->context, pool->broker, "status", NULL, NULL, NULL,
                                       gm_buyer_jobs_list)
                        : gm_job_status_call(pool->context, pool->broker, visit->folder);
    if (status == GRADMILL_OK && pool->has_supervisor) {
        json_t *result = gradmill_context_result(pool->context)->object;
        const json_t *jobs = json_object_get(result, "jobs");
        stopped_job_text_set(result);
        for (size_t i = 0; i < json_array_size(jobs); i++)
            stopped_job_text_set(json_array_get(jobs, i));
    }
    return broker_result_forward(visit, status, err);
}

static enum gm_status job_verify(struct visit *visit, struct gm_error *err)
{
    struct gm_private_pool *pool = &visit->pool;
    GM_TRY(submitted_job_check(visit, err));
    return broker_result_forward(
        visit, gm_job_verify_call(pool->context, pool->broker, visit->folder, visit->options), err);
}

static enum gm_status weights_write(struct visit *visit, bool half, bool is_over,
                                    struct gm_error *err)
{
    struct gm_pool_results results = {.pool = &visit->pool, .half = half, .written = json_array()};
    json_t *summary = json_pack("{s:o}", "folders", results.written);
    GM_TRY(gm_call_result(visit->pool.call, summary, err));
    gm_pool_format_recall(&results);
    results.models = json_object();
    results.doubted = json_array();
    enum gm_status status = gm_pool_unfinished_fetch(&results, visit->folder, is_over, err);
    if (status == GM_OK && is_over && is_sweep(visit))
        status = gm_pool_sweep_cancel(&results, visit->folder, summary, err);
    visit->has_doubt = json_array_size(results.doubted) > 0;
    json_decref(results.doubted);
    json_decref(results.models);
    return status;
}

static enum gm_status doubt_report(const struct visit *visit, const char *deed,
                                   struct gm_error *err)
{
    return visit->has_doubt
               ? gm_error_set(err, GM_UNTRUSTED, "%s without the weights that are in doubt", deed)
               : GM_OK;
}

static enum gm_status job_fetch(struct visit *visit, struct gm_error *err)
{
    struct gm_private_pool *pool = &visit->pool;
    const struct gm_args *args = &pool->call->args;
    const bool half = gm_args_given(args, "--half") != NULL;
    if (!gm_args_has(args, "--out") && args->repeat_count == (half ? 1 : 0)) {
        GM_TRY(weights_write(visit, half, false, err));
        return doubt_report(visit, "the fetch has ended", err);
    }
    GM_TRY(submitted_job_check(visit, err));
    return broker_result_forward(
        visit, gm_job_fetch_call(pool->context, pool->broker, visit->folder, visit->options), err);
}

static enum gm_status hosts_clean(struct visit *visit, struct gm_error *err)
{
    struct gm_private_pool *pool = &visit->pool;
    struct gm_names arguments = {.count = 0};
    const enum gm_status recalled = gm_pool_hosts_recall(pool->pool.keys, &arguments, err);
    enum gm_status status = recalled;
    for (size_t i = 0; recalled == GM_OK && i < arguments.count; i++) {
        const struct gm_hosts_config config = {.names = {arguments.names[i]},
                                               .count = 1,
                                               .folder = pool->pool.keys,
                                               .log = &pool->log,
                                               .stop = pool->call->cancelled};
        const enum gm_status cleaned = gm_hosts_clean(&config, err);
        if (cleaned != GM_OK)
            gm_call_log(pool->call, GM_LOG_WARN, "%s", err->text);
        status = cleaned != GM_OK ? cleaned : status;
    }
    gm_names_fini(&arguments);
    return status;
}

/* Cancels a run. If a host cannot be cleaned, the first attempt keeps the run, because its keys are
   needed to clean a host that is only briefly unreachable. The second attempt cancels anyway, since
   a host whose rental has ended never answers. */
static enum gm_status run_cancel(struct visit *visit, struct gm_error *err)
{
    char tried[GM_PATH_MAX];
    if (strcmp(visit->folder, visit->out) != 0)
        return gm_error_set(err, GM_USAGE, "a sweep over SSH is cancelled as a whole: name %s",
                            visit->out);
    const enum gm_status status = hosts_clean(visit, err);
    if (status == GM_CANCELLED)
        return status;
    if (status != GM_OK && !gm_path_exists(gm_pool_path(&visit->pool.pool, "cancelling", tried))) {
        GM_TRY(gm_file_write(tried, 0600, (struct gm_bytes){0}, err));
        return gm_error_set(err, status,
                            "the run is kept, because a host was not cleaned. The same command "
                            "tries once more, and then cancels the run in any case");
    }
    GM_TRY(weights_write(visit, false, true, err));
    gm_pool_submission_files_retire(visit->out, is_sweep(visit));
    visit->pool.is_spent = true;
    return doubt_report(visit, "the run is cancelled", err);
}

static enum gm_status pool_open_and_run_action(struct gm_call *call, void *ctx,
                                               struct gm_error *err)
{
    struct visit *visit = ctx;
    char folder[GM_PATH_MAX] = "";
    if (!run_folder_find(visit->folder, visit->out) || !gm_train_ssh_pool_find(visit->out, folder))
        return gm_error_set(err, GM_NOT_FOUND, "%s has no unfinished run over SSH", visit->folder);
    enum gm_status status =
        gm_private_pool_open_broker_only(&visit->pool, call, folder, visit->only_looks, err);
    if (status == GM_OK)
        status = visit->work(visit, err);
    gm_private_pool_close(&visit->pool, GM_HOSTS_PAUSE);
    gm_private_folder_tidy(visit->out);
    return status;
}

gradmill_status gm_pool_folder_status(gradmill_context *context, const char *folder)
{
    struct visit visit = {.folder = folder, .work = status_get, .only_looks = true};
    return gm_call_run(context, "status", NULL, NULL, pool_open_and_run_action, &visit);
}

gradmill_status gm_pool_folder_verify(gradmill_context *context, const char *folder,
                                      gradmill_options options)
{
    struct visit visit = {.folder = folder, .options = options, .work = job_verify};
    return gm_call_run(context, "verify", gm_verify_job_options, options, pool_open_and_run_action,
                       &visit);
}

gradmill_status gm_pool_folder_fetch(gradmill_context *context, const char *folder,
                                     gradmill_options options)
{
    struct visit visit = {.folder = folder, .options = options, .work = job_fetch};
    return gm_call_run(context, "fetch", gm_fetch_options, options, pool_open_and_run_action,
                       &visit);
}

gradmill_status gm_pool_folder_cancel(gradmill_context *context, const char *folder)
{
    struct visit visit = {.folder = folder, .work = run_cancel};
    return gm_call_run(context, "cancel", NULL, NULL, pool_open_and_run_action, &visit);
}
