#include "features/pool/sweep_cancel.h"

#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "features/sweep/compare.h"
#include "features/sweep/grid.h"
#include "features/sweep/record.h"
#include "features/train/rewards.h"
#include "foundations/base/text.h"
#include "training/trainer/result/provenance.h"

/* Returns the job's loss or reward curves, or NULL. A broker never sees GRPO's rewards, so they are
   read from the job's folder. */
static json_t *curves_get(struct gm_buyer *buyer, const struct gm_job_view *view)
{
    struct gm_reward_history rewards = {.count = 0};
    struct gm_buf points;
    json_t *curves = NULL;
    gm_buf_init(&points, SIZE_MAX);
    if (view->fed == GM_FED_NOTHING &&
        gm_job_points_get(&buyer->market, view->job, 0, &points, NULL) == GM_OK)
        curves = gm_sweep_loss_curves(gm_buf_view(&points));
    if (view->fed == GM_FED_ROWS_AND_PROMPTS &&
        gm_reward_record_read(buyer->operand, &rewards, NULL) == GM_OK)
        curves = gm_sweep_reward_curves(&rewards);
    gm_reward_history_fini(&rewards);
    gm_buf_fini(&points);
    return curves;
}

/* Sets the call's result to a description of the job as it will be once cancelled, and returns the
   job's outcome as a status. */
static enum gm_status cancelled_job_describe(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_job_view view;
    uint8_t id[GM_ID_BYTES];
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY, id, err));
    GM_TRY(gm_job_view_get(&buyer->market, id, &view, err));
    if (view.state == GM_JOB_RUNNING) {
        view.state = GM_JOB_CANCELLED;
        view.text[0] = '\0';
    }
    json_t *job = gm_job_view_json(&view);
    (void)json_object_set_new(job, "curves", curves_get(buyer, &view));
    if (view.state != GM_JOB_DONE)
        (void)json_object_del(job, "assurance");
    GM_TRY(gm_call_result(buyer->call, job, err));
    return gm_job_view_outcome(&view, err);
}

static const char *job_folder_path(const char *out, json_t *job, char folder[static GM_PATH_MAX])
{
    folder[0] = '\0';
    gm_text_append(folder, GM_PATH_MAX, "%s/%s", out, gm_sweep_job_field_text(job, "name"));
    return folder;
}

/* Ends a job that this pool's broker does not know, because it ended in an earlier pool or was
   never submitted. It is marked as cancelled unless it has a final state already. */
static enum gm_status unknown_job_cancel(struct gm_call *call, json_t *job, struct gm_error *err)
{
    const char *state = gm_sweep_job_field_text(job, "state");
    struct gm_error why;
    if (state[0] != '\0' && strcmp(state, "running") != 0)
        return GM_OK;
    (void)gm_error_set(&why, GM_CANCELLED, "the job is cancelled before its first step");
    return gm_sweep_job_state_set(call, job, "cancelled", &why, err);
}

/* Cancels one job of a sweep, and notes its final state in `job`. A "fingerprint" keeps the sweep
   from submitting the job again. Any value will do, since it is only compared with what a broker
   reports, and no broker will know this job again. */
static enum gm_status job_end(const struct gm_pool_results *results, const char *folder,
                              json_t *job, struct gm_error *err)
{
    struct gm_private_pool *pool = results->pool;
    struct gm_error why;
    if (!gm_job_of_folder(folder, (uint8_t[GM_ID_BYTES]){0}))
        return unknown_job_cancel(pool->call, job, err);
    const enum gm_status outcome =
        gm_private_pool_status_convert(pool,
                                       gm_buyer_run(pool->context, pool->broker, "cancel", NULL,
                                                    NULL, folder, cancelled_job_describe),
                                       &why);
    json_t *end = gradmill_context_result(pool->context)->object;
    if (json_object_get(end, "state") == NULL)
        return outcome == GM_NOT_FOUND ? unknown_job_cancel(pool->call, job, err)
                                       : gm_error_set(err, outcome, "%s", why.text);
    gm_sweep_fields_copy(job, end,
                         "step replicas loss_last cost currency assurance single_steps "
                         "doubtful_steps disputed_steps curves");
    json_t *model = json_object_get(results->models, folder);
    if (model != NULL)
        gm_sweep_fields_copy(job, model,
                             "step params loss_validation best_loss_validation reward_validation "
                             "best_reward_validation best_step");
    if (gm_pool_has_model(folder) || outcome == GM_DIVERGED)
        (void)json_object_set_new(job, "fingerprint", json_string("cancelled"));
    const char *state = outcome == GM_UNTRUSTED  ? "doubtful"
                        : outcome == GM_DIVERGED ? "diverged"
                                                 : gm_sweep_job_field_text(end, "state");
    return gm_sweep_job_state_set(pool->call, job, state, outcome != GM_OK ? &why : NULL, err);
}

static void lines_log(struct gm_call *call, const char *text)
{
    for (size_t length; *text != '\0'; text += length + (text[length] != '\0')) {
        length = strcspn(text, "\n");
        gm_call_log(call, GM_LOG_INFO, "%.*s", (int)length, text);
    }
}

static enum gm_status jobs_end(const struct gm_pool_results *results, const char *out, json_t *jobs,
                               json_t *summary, struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    json_t *job, *comparison = NULL;
    size_t index;
    if (!json_is_array(jobs) || json_array_size(jobs) > GM_SWEEP_JOBS_MAX)
        return gm_error_set(err, GM_INVALID, "%s/sweep.json is not the record of a sweep", out);
    /* Reading the record fails if a newer release wrote it. */
    GM_TRY(gm_sweep_record_read(out, jobs, err));
    json_array_foreach(jobs, index, job)
    {
        GM_TRY(job_end(results, job_folder_path(out, job, folder), job, err));
    }
    GM_TRY(gm_sweep_record_write(out, jobs, err));
    GM_TRY(gm_sweep_compare(out, jobs, &comparison, err));
    gm_sweep_fields_copy(summary, comparison, "jobs page text");
    lines_log(results->pool->call, gm_sweep_job_field_text(comparison, "text"));
    json_decref(comparison);
    json_array_foreach(jobs, index, job)
    {
        if (json_object_get(job, "fingerprint") == NULL)
            (void)gm_pool_submissions_move(job_folder_path(out, job, folder), GM_SUBMISSION_FILE,
                                           NULL);
    }
    return GM_OK;
}

enum gm_status gm_pool_sweep_cancel(const struct gm_pool_results *results, const char *out,
                                    json_t *summary, struct gm_error *err)
{
    json_t *record;
    enum gm_status status = gm_provenance_load(out, "sweep.json", &record, err);
    if (status == GM_OK)
        status = jobs_end(results, out, json_object_get(record, "jobs"), summary, err);
    json_decref(record);
    if (status != GM_INVALID)
        return status;
    /* A damaged sweep.json must not keep the run from being cancelled. */
    gm_call_log(results->pool->call, GM_LOG_WARN, "the jobs are not compared: %s", err->text);
    return GM_OK;
}
