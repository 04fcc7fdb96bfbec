#include "features/pool/train.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "features/buying/options.h"
#include "features/call/option_list.h"
#include "features/pool/job_needs.h"
#include "features/pool/results.h"
#include "features/pool/ssh/link.h"
#include "features/pool/sweep_check.h"
#include "features/sweep/calls.h"
#include "features/sweep/record.h"
#include "features/train/resume.h"
#include "features/verify/calls.h"
#include "features/weights/calls.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/private_folder.h"

struct run {
    struct gm_call *call;
    const char *job_path, *out;
    char folder[GM_PATH_MAX]; /* The pool's folder holds the job until it is done. */
    size_t host_count;
    size_t hosts_needed; /* One host that is vouched for stands for this many. */
    bool is_sweep, is_quote;
    bool has_ended;    /* Nothing is left to continue, although a job may have failed. */
    bool is_foreign;   /* The folder has a job with other settings, which must be left alone. */
    bool is_new;       /* The output folder had no pool before this run. */
    bool is_continued; /* It had one, and this is no dry run. */
    /* The folder has a sweep that had ended, and this run has restored its submission files. */
    bool is_revived;
    bool has_submitted;
    struct gm_run_needs needs;
    struct gm_private_pool pool;
    struct gm_pool_results results;
};

static enum gm_status pool_call_status(struct run *run, gradmill_status status,
                                       struct gm_error *err)
{
    return gm_private_pool_status_convert(&run->pool, status, err);
}

static json_t *last_call_result_json(const struct run *run)
{
    return gradmill_context_result(run->pool.context)->object;
}

static bool has_file(const char *folder, const char *name)
{
    char path[GM_PATH_MAX] = "";
    gm_text_append(path, sizeof path, "%s/%s", folder, name);
    return gm_path_exists(path);
}

/* ---- checks before the first SSH login ---- */

static enum gm_status options_check(const struct gm_args *args, struct gm_error *err)
{
    static const char usable[] =
        "--out --set --ssh --vouch --resume --sweep --dry-run --merge --half --device --threads";
    for (size_t i = 0; i < args->repeat_count; i++) {
        const char *name = args->repeats[i].name;
        if (gm_args_has(args, "--sweep") && gm_text_word_find("--merge --half", name) != NULL)
            return gm_error_set(err, GM_USAGE,
                                "%s cannot be combined with --sweep: gradmill merge takes the job "
                                "that you choose",
                                name);
        if (gm_text_word_find(usable, name) != NULL)
            continue;
        const char *why =
            strcmp(name, "--overwrite") == 0 ? "remove the folder of --out, or name another"
            : gm_text_word_find("--for --until --grace", name) != NULL
                ? "the hosts' last upload has no time limit; SIGUSR1 stops the run with exit code "
                  "75"
            : strcmp(name, "--keep-checkpoints") == 0
                ? "the newest five checkpoints are fetched at the end"
            : strstr(name, "--profile") == name ? "it measures this machine, which trains nothing"
                                                : "only --device and --threads reach the hosts";
        return gm_error_set(err, GM_USAGE, "%s cannot be combined with --ssh: %s", name, why);
    }
    return GM_OK;
}

/* Describes whatever is in the --out folder that this command must not overwrite, or returns
   NULL. */
static const char *out_folder_conflict(const struct run *run)
{
    const char *out = run->out;
    if (gm_train_ssh_run_exists(out))
        return run->is_sweep && has_file(out, GM_SUBMISSION_FILE) ? "an unfinished single job"
               : !run->is_sweep && has_file(out, "sweep.json")    ? "an unfinished sweep"
                                                                  : NULL;
    return gm_pool_has_model(out)                          ? "a model"
           : has_file(out, GM_SUBMISSION_FILE)             ? "a job at another broker"
           : has_file(out, "state/checkpoint.cbor")        ? "a stopped local run"
           : !run->is_sweep && has_file(out, "sweep.json") ? "a sweep"
                                                           : NULL;
}

static enum gm_status out_folder_check(struct run *run, struct gm_error *err)
{
    GM_TRY(gm_args_required(&run->call->args, "--out", &run->out, err));
    if (strlen(run->out) >= GM_PATH_MAX / 2)
        return gm_error_set(err, GM_USAGE, "--out: the path is too long");
    const char *content = out_folder_conflict(run);
    run->is_new = !gm_train_ssh_pool_find(run->out, run->folder);
    run->is_continued = !run->is_new;
    if (run->is_new && has_file(run->out, GM_SUBMISSION_FILE))
        GM_TRY(gm_private_folder_check(run->out, err));
    if (content != NULL)
        return gm_error_set(err, GM_EXISTS, "%s has %s already: name another --out", run->out,
                            content);
    if (run->is_new && gm_args_has(&run->call->args, "--resume"))
        return gm_error_set(err, GM_NOT_FOUND, "--resume: %s has no unfinished run over SSH",
                            run->out);
    if (run->is_new) {
        GM_TRY(gm_private_folder_make(run->out, run->folder, err));
        gm_text_append(run->folder, sizeof run->folder, "/pool");
    }
    return GM_OK;
}

/* ---- who confirms the steps ---- */

static const char *job_folder_path(const struct run *run, const struct gm_job_needs *job,
                                   char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s%s%s", run->out, run->is_sweep ? "/" : "", job->name);
    return out;
}

static enum gm_status submitted_twins_report(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_job_view view;
    uint8_t id[GM_ID_BYTES];
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY, id, err));
    GM_TRY(gm_job_view_get(&buyer->market, id, &view, err));
    return gm_call_result(buyer->call, json_pack("{s:b}", "twins", view.twins), err);
}

/* A job that was submitted keeps its terms, which an earlier release chose otherwise. */
static bool job_has_twins(const struct run *run, const struct gm_job_needs *job)
{
    char folder[GM_PATH_MAX];
    if (run->is_continued && has_file(job_folder_path(run, job, folder), GM_SUBMISSION_FILE) &&
        gm_buyer_run(run->pool.context, run->pool.broker, "status", NULL, NULL, folder,
                     submitted_twins_report) == GRADMILL_OK)
        return json_is_true(json_object_get(last_call_result_json(run), "twins"));
    return job->has_twins;
}

static bool host_is_vouched(const struct run *run, size_t index)
{
    return run->pool.hosts != NULL ? gm_hosts_is_vouched(run->pool.hosts, index)
                                   : gm_args_has(&run->call->args, "--vouch");
}

/* The result names the host, so that a caller who can ask the user may try again with --vouch. */
static enum gm_status lone_host_refuse(const struct run *run, struct gm_error *err)
{
    const char *name = gm_args_given(&run->call->args, "--ssh");
    GM_TRY(
        gm_call_result(run->call, json_pack("{s:o}", "unvouched_host", gm_text_json(name)), err));
    return gm_error_set(
        err, GM_USAGE,
        "a single host could forge the weights: add --vouch if you trust it, or a "
        "second --ssh of another owner to repeat every step%s",
        run->is_continued ? "" : ", or --set verify.replicate=0 to accept spot checks alone");
}

/* Decides how many hosts the jobs need. For a continued run, the pool's broker must be running. */
static enum gm_status confirmation_check(struct run *run, struct gm_error *err)
{
    size_t with_twins = 0, vouched = 0;
    for (size_t i = 0; i < run->needs.count; i++)
        with_twins += job_has_twins(run, &run->needs.jobs[i]);
    for (size_t i = 0; i < run->host_count; i++)
        vouched += host_is_vouched(run, i);
    run->hosts_needed = with_twins > 0 ? 2 : 1;
    if (vouched == 0 && run->host_count < run->hosts_needed)
        return lone_host_refuse(run, err);
    if (vouched < run->host_count && with_twins < run->needs.count)
        gm_call_log(run->call, GM_LOG_WARN,
                    "without twins, %s only audited, which deters skipping work but rarely finds a "
                    "forgery",
                    run->host_count == 1 ? "the host is" : "the hosts are");
    return GM_OK;
}

/* ---- the hosts ---- */

static bool jobs_fit(const struct gm_run_needs *needs, const struct gm_host_devices *devices)
{
    for (const struct gm_job_needs *job = needs->jobs; job < needs->jobs + needs->count; job++) {
        if (!job->lacks_base && !gm_job_needs_fit_devices(job, devices))
            return false;
    }
    return true;
}

/* Returns the profile of a job that these devices would have to emulate, or the exact one. */
static enum gm_profile emulated_profile(const struct gm_run_needs *needs,
                                        const struct gm_host_devices *devices)
{
    for (const struct gm_job_needs *job = needs->jobs; job < needs->jobs + needs->count; job++) {
        if (devices->gpu_count > 0 && job->native != GM_PROFILE_EXACT &&
            job->native != devices->native)
            return job->native;
    }
    return GM_PROFILE_EXACT;
}

/* Fails if too few hosts have the memory and the tensor cores for the job. Without this check, the
   broker would leave the whole job to this machine's CPU. */
static enum gm_status devices_check(const struct run *run, struct gm_error *err)
{
    char size[GM_TEXT_SIZE_CHARS];
    const char *name;
    size_t fitting = 0, index = 0;
    bool emulates = false;
    for (size_t at = 0; (name = gm_args_next(&run->call->args, "--ssh", &at)) != NULL; index++) {
        const struct gm_host_devices *devices = gm_hosts_devices(run->pool.hosts, index);
        const enum gm_profile emulated = emulated_profile(&run->needs, devices);
        emulates |= emulated != GM_PROFILE_EXACT;
        if (emulated != GM_PROFILE_EXACT)
            gm_call_log(run->call, GM_LOG_WARN,
                        "%s: its %s would emulate %s, which takes --set allow=emulation", name,
                        devices->name, gm_profile_name(emulated));
        else if (jobs_fit(&run->needs, devices))
            fitting += host_is_vouched(run, index) ? run->hosts_needed : 1;
        else
            gm_call_log(run->call, GM_LOG_WARN, "%s: %s job does not fit the %s of its %s", name,
                        run->is_sweep ? "a" : "the", gm_text_from_size(size, devices->memory_bytes),
                        devices->name);
    }
    return fitting >= run->hosts_needed
               ? GM_OK
               : gm_error_set(err, GM_LIMIT,
                              "too few hosts have the %s for this job; gradmill init --ssh "
                              "writes one that fits",
                              emulates ? "cards" : "memory");
}

/* Downloads the base model to this machine. The hosts download it at the same time, so neither
   download waits for the other. */
static enum gm_status base_model_pull(struct run *run, const struct gm_job_needs *job,
                                      struct gm_error *err)
{
    char name[GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE], size[GM_TEXT_SIZE_CHARS];
    (void)snprintf(name, sizeof name, "%s@%s", job->base.name, job->base.revision);
    gm_call_log(run->call, GM_LOG_INFO,
                "fetching %s (%s) from the Hub, since this machine audits the hosts with it",
                job->base.name, gm_text_from_size(size, job->weights_bytes));
    GM_TRY(pool_call_status(run, gm_pull_call(run->pool.context, name, NULL), err));
    GM_TRY(gm_run_needs_find(run->call, run->job_path, &run->needs, err));
    GM_TRY(gm_run_needs_disks_check(&run->needs, run->folder, err));
    GM_TRY(gm_hosts_disks_check(run->pool.hosts, &gm_run_needs_largest(&run->needs)->host, err));
    return devices_check(run, err);
}

static enum gm_status hosts_prepare(struct run *run, struct gm_error *err)
{
    struct gm_private_pool *pool = &run->pool;
    const struct gm_job_needs *largest = gm_run_needs_largest(&run->needs);
    const char *out = gm_args_given(&run->call->args, "--out");
    struct gm_host_need need = largest->host;
    char time[GM_HOST_WORD_CHARS], planned[GM_PATH_MAX] = "";
    if (run->is_quote) /* A dry run makes the same checks, but no host downloads the base model. */
        need.base.name[0] = '\0';
    gm_text_append(planned, sizeof planned, "%s/pool", out != NULL ? out : ".");
    if (!run->is_continued)
        GM_TRY(confirmation_check(run, err));
    GM_TRY(gm_private_pool_open(pool, run->call, run->folder, &need, err));
    if (run->is_continued)
        GM_TRY(confirmation_check(run, err));
    GM_TRY(gm_hosts_check(pool->hosts, pool->processes.line, err));
    GM_TRY(gm_run_needs_disks_check(&run->needs, run->is_quote ? planned : pool->pool.folder, err));
    GM_TRY(devices_check(run, err));
    GM_TRY(gm_hosts_serve(pool->hosts, run->hosts_needed, pool->context, err));
    for (size_t i = 0; i < run->needs.count; i++) {
        if (run->needs.jobs[i].lacks_base)
            GM_TRY(base_model_pull(run, &run->needs.jobs[i], err));
    }
    largest = gm_run_needs_largest(&run->needs);
    if (largest->host.base.name[0] == '\0' && largest->host.tunnel_bytes >= 1 << 20)
        gm_call_log(run->call, GM_LOG_INFO,
                    "each host gets the model through its tunnel (%s), since only the public "
                    "base of an adapter can come from the Hub",
                    gm_host_upload_time(largest->host.tunnel_bytes, time));
    return gm_hosts_workers_await(pool->hosts, err);
}

/* ---- the job ---- */

static enum gm_status job_submit(struct run *run, struct gm_error *err)
{
    struct gm_option_list options;
    gm_buyer_queue(run->pool.broker);
    enum gm_status status = gm_option_list_pick(&options, &run->call->args, gm_submit_options, err);
    if (status == GM_OK)
        status = pool_call_status(
            run,
            gm_broker_submit_call(run->pool.context, run->pool.broker, run->job_path, options.list),
            err);
    gm_option_list_fini(&options);
    const char *warning = json_string_value(json_object_get(last_call_result_json(run), "warning"));
    if (warning != NULL && warning[0] != '\0')
        gm_call_log(run->call, GM_LOG_WARN, "%s", warning);
    return status;
}

/* Fetches the best weights and the checkpoints that a local `train` would have written, because the
   pool is about to be deleted. `last` describes the job's result. */
static enum gm_status best_and_checkpoints_fetch(struct run *run, const struct gm_job_needs *needs,
                                                 const char *job, json_t *last,
                                                 struct gm_error *err)
{
    return needs->is_fed
               ? GM_OK
               : gm_pool_checkpoints_fetch(&run->results, job, needs->save_every, last, err);
}

/* Fetches the best weights and the checkpoints of a job that has diverged, since a local run leaves
   them too. */
static enum gm_status diverged_job_weights_fetch(struct run *run, const struct gm_job_needs *needs,
                                                 const char *job, struct gm_error *err)
{
    GM_TRY(
        pool_call_status(run, gm_job_status_call(run->pool.context, run->pool.broker, job), err));
    json_t *last = json_pack("{s:O?, s:i}", "step",
                             json_object_get(last_call_result_json(run), "step"), "best_step", 1);
    const enum gm_status status = best_and_checkpoints_fetch(run, needs, job, last, err);
    json_decref(last);
    return status;
}

/* Recomputes the steps that are disputed, or doubtful because their host was banned. A continued
   run must ask for this itself, since nobody else can reach its broker. Steps that stay doubtful
   are reported with the result. */
static enum gm_status doubtful_steps_recompute(struct run *run, struct gm_error *err)
{
    static const char *const options[] = {"wait", NULL};
    const struct gm_private_pool *pool = &run->pool;
    char folder[GM_PATH_MAX];
    for (size_t i = 0; i < run->needs.count; i++) {
        if (!has_file(job_folder_path(run, &run->needs.jobs[i], folder), GM_SUBMISSION_FILE) ||
            gm_job_status_call(pool->context, pool->broker, folder) != GRADMILL_OK)
            continue;
        const gradmill_record *job = gradmill_context_result(pool->context);
        if (gradmill_record_number(job, "usable") == 1 ||
            strcmp(gradmill_record_text(job, "state"), "done") != 0)
            continue;
        gm_call_log(run->call, GM_LOG_INFO, "recomputing the doubtful steps of %s", folder);
        const gradmill_status status =
            gm_job_recheck_call(pool->context, pool->broker, folder, options);
        if (status != GRADMILL_UNTRUSTED)
            GM_TRY(pool_call_status(run, status, err));
    }
    return GM_OK;
}

/* Fetches the remaining files of one job of a sweep. If the broker does not know the job, it ended
   in an earlier pool, and all of its files were fetched then. */
static enum gm_status sweep_job_finish(struct run *run, json_t *job, struct gm_error *err)
{
    const struct gm_job_needs *needs = run->needs.jobs;
    const char *state = gm_sweep_job_field_text(job, "state"),
               *id = gm_sweep_job_field_text(job, "job");
    char folder[GM_PATH_MAX];
    for (; strcmp(needs->name, gm_sweep_job_field_text(job, "name")) != 0; needs++)
        assert(needs + 1 < run->needs.jobs + run->needs.count);
    if (id[0] == '\0')
        return GM_OK;
    const gradmill_status status = gm_job_status_call(run->pool.context, run->pool.broker, id);
    if (status == GRADMILL_NOT_FOUND)
        return GM_OK;
    GM_TRY(pool_call_status(run, status, err));
    if (strcmp(gradmill_record_text(gradmill_context_result(run->pool.context), "state"),
               "running") == 0 ||
        strcmp(state, "doubtful") == 0)
        run->has_ended = false;
    if (gm_pool_has_model(job_folder_path(run, needs, folder)))
        return best_and_checkpoints_fetch(run, needs, folder, job, err);
    return strcmp(state, "diverged") == 0 ? diverged_job_weights_fetch(run, needs, folder, err)
                                          : GM_OK;
}

static enum gm_status sweep_finish(struct run *run, const json_t *jobs, enum gm_status status,
                                   struct gm_error *err)
{
    const struct gm_error outcome = *err;
    run->has_ended = status != GM_UNTRUSTED;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const enum gm_status fetched = sweep_job_finish(run, json_array_get(jobs, i), err);
        run->has_ended &= fetched == GM_OK;
        GM_TRY(fetched);
    }
    *err = outcome;
    return status;
}

static enum gm_status job_watch(struct run *run, struct gm_error *err)
{
    const enum gm_status status = pool_call_status(
        run, gm_job_watch_call(run->pool.context, run->pool.broker, run->out), err);
    struct gm_error ignored;
    if (status == GM_DIVERGED)
        run->has_ended =
            diverged_job_weights_fetch(run, run->needs.jobs, run->out, &ignored) == GM_OK;
    return status;
}

/* Waits for the job, fetches its weights and verifies it. The output folder `run->out` identifies
   the job in these calls. */
static enum gm_status result_get(struct run *run, struct gm_error *err)
{
    struct gm_private_pool *pool = &run->pool;
    /* A job that this process feeds with data has already ended when its submission returns. */
    const enum gm_status watched = run->needs.jobs[0].is_fed ? GM_OK : job_watch(run, err);
    /* A ban explains doubtful weights best. */
    if (watched == GM_OK || watched == GM_UNTRUSTED)
        GM_TRY(gm_hosts_bans_check(pool->hosts, pool->context, err));
    GM_TRY(watched);
    GM_TRY(gm_pool_weights_fetch(&run->results, run->out, "", run->results.merge ? "merge" : NULL,
                                 err));
    json_t *result = last_call_result_json(run);
    GM_TRY(gm_call_result(run->call, json_incref(result), err));
    GM_TRY(best_and_checkpoints_fetch(run, run->needs.jobs, run->out, result, err));
    const gradmill_status status = gm_job_verify_call(pool->context, pool->broker, run->out, NULL);
    (void)json_object_set(result, "verify", last_call_result_json(run));
    return pool_call_status(run, status, err);
}

static enum gm_status job_run(struct run *run, struct gm_error *err)
{
    GM_TRY(gm_run_needs_find(run->call, run->job_path, &run->needs, err));
    if (run->results.merge && !run->needs.jobs[0].has_adapter)
        return gm_error_set(err, GM_USAGE, "--merge: the job trains no adapter");
    if (run->is_sweep && run->is_new) {
        run->is_revived =
            gm_pool_submissions_move(run->out, GM_SUBMISSION_ENDED, GM_SUBMISSION_FILE);
        GM_TRY(gm_pool_sweep_check(run->call, run->job_path, run->out, err));
    }
    GM_TRY(hosts_prepare(run, err));
    if (!run->is_quote)
        GM_TRY(doubtful_steps_recompute(run, err));
    if (!run->is_quote && !run->is_sweep && gm_pool_has_model(run->out)) {
        gm_call_log(run->call, GM_LOG_INFO, "%s has the weights of its job, which is checked again",
                    run->out);
        return result_get(run, err);
    }
    if (!run->is_quote && run->is_new)
        GM_TRY(gm_pool_format_remember(&run->results, err));
    run->has_submitted = true;
    const enum gm_status status = job_submit(run, err);
    run->is_foreign = status == GM_EXISTS;
    if (status == GM_OK && !run->is_quote && !run->is_sweep && !run->needs.jobs[0].only_answers)
        return result_get(run, err);
    json_t *result = last_call_result_json(run);
    if (result != NULL)
        (void)!gm_call_result(run->call, json_incref(result), NULL);
    if (run->is_sweep && !run->is_quote && json_object_get(result, "page") != NULL)
        return sweep_finish(run, json_object_get(result, "jobs"), status, err);
    return status;
}

/* ---- ending the run ---- */

/* Writes the weights of an unfinished job to the output folder. People stop when the loss is good
   enough, or lose their host, and may never continue the job. */
static void unfinished_weights_write(struct run *run)
{
    struct gm_error why;
    run->results.written = json_array();
    if (run->has_submitted && gm_pool_format_remember(&run->results, &why) != GM_OK)
        gm_call_log(run->call, GM_LOG_WARN, "--merge and --half are not noted: %s", why.text);
    if (gm_pool_unfinished_fetch(&run->results, run->out, false, &why) != GM_OK)
        gm_call_log(run->call, GM_LOG_WARN,
                    "not all weights are written (%s); gradmill fetch %s tries again", why.text,
                    run->out);
    else if (json_array_size(run->results.written) == 0 && !run->needs.jobs[0].only_answers &&
             !gm_pool_has_model(run->out))
        gm_call_log(run->call, GM_LOG_INFO,
                    "no weights are written, since none are confirmed or vouched for yet");
    for (size_t i = 0; i < json_array_size(run->results.written); i++)
        gm_call_log(run->call, GM_LOG_INFO, "wrote %s",
                    json_string_value(json_array_get(run->results.written, i)));
    json_decref(run->results.written);
    run->results.written = NULL;
}

static void run_end(struct run *run, enum gm_status status, struct gm_error *err)
{
    struct gm_private_pool *pool = &run->pool;
    const bool was_ours =
        !run->is_quote && (pool->is_ours || (run->is_new && pool->is_open && status != GM_BUSY));
    const bool is_used = !run->is_new || run->has_submitted;
    const bool is_foreign = run->is_foreign && !run->is_new;
    const bool has_job =
        was_ours && is_used && !(run->is_foreign && run->is_new) &&
        (has_file(run->out, GM_SUBMISSION_FILE) || has_file(run->out, "sweep.json"));
    const bool goes_on = status != GM_OK && has_job && !run->has_ended;
    /* GM_CANCELLED means a pause only if the run has not ended, since a finished sweep with a
       cancelled job also has that status. */
    const bool pauses = status == GM_CANCELLED && !run->is_quote && !run->has_ended;
    if (pauses && has_job && pool->has_supervisor)
        gm_call_log(run->call, GM_LOG_INFO,
                    "stopping; the hosts that can be reached hand in their steps first, unless you "
                    "press Ctrl-C again");
    const enum gm_hosts_end end = pauses || is_foreign ? GM_HOSTS_PAUSE
                                  : goes_on            ? GM_HOSTS_DRAIN
                                                       : GM_HOSTS_DONE;
    if (gm_private_pool_hosts_release(pool, end) && goes_on && !is_foreign)
        unfinished_weights_write(run);
    pool->is_spent = was_ours && !goes_on && !pauses && !is_foreign;
    gm_private_pool_close(pool, end);
    if ((pool->is_spent && is_used) || (run->is_revived && !gm_train_ssh_run_exists(run->out)))
        gm_pool_submission_files_retire(run->out, run->is_sweep);
    if (!run->is_quote)
        gm_private_folder_tidy(run->out);
    if (pool->is_spent || (!run->is_quote && run->is_new))
        (void)gm_dir_remove(run->out, NULL);
    if (is_foreign)
        (void)gm_error_set(err, status,
                           "%s has an unfinished run with other settings or data: repeat that "
                           "run's command, cancel it, or name another --out",
                           run->out);
    else if (goes_on)
        gm_text_append(err->text, sizeof err->text,
                       "; the job is kept in %s, and the same command continues it, also with "
                       "other hosts; gradmill cancel %s ends it",
                       run->folder, run->out);
}

static enum gm_status ssh_training_run(struct run *run, struct gm_error *err)
{
    const struct gm_args *args = &run->call->args;
    char *scratch = NULL;
    const char *name;
    for (size_t at = 0; (name = gm_args_next(args, "--ssh", &at)) != NULL; run->host_count++)
        GM_TRY(gm_ssh_name_check(name, err));
    run->is_sweep = gm_args_has(args, "--sweep");
    run->is_quote = gm_args_has(args, "--dry-run");
    run->pool.is_temporary = run->is_quote;
    run->results = (struct gm_pool_results){.pool = &run->pool,
                                            .half = gm_args_has(args, "--half"),
                                            .merge = gm_args_has(args, "--merge")};
    GM_TRY(options_check(args, err));
    GM_TRY(run->is_quote ? gm_scratch_make(&scratch, err) : out_folder_check(run, err));
    if (run->is_quote)
        (void)snprintf(run->folder, sizeof run->folder, "%s", scratch);
    const enum gm_status status = job_run(run, err);
    run_end(run, status, err);
    gm_scratch_remove(scratch);
    return status;
}

enum gm_status gm_train_over_ssh(struct gm_call *call, const char *job_path, struct gm_error *err)
{
    struct run *run = gm_mem_new(1, sizeof *run);
    if (run == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    run->call = call;
    run->job_path = job_path;
    const enum gm_status status = ssh_training_run(run, err);
    gm_mem_free(run);
    return status;
}
