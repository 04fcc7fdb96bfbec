#include "features/pool/sweep_check.h"

#include "features/pool/results.h"
#include "features/sweep/grid.h"
#include "features/sweep/record.h"
#include "features/train/job_options.h"
#include "foundations/base/text.h"
#include "roles/client/jobs.h"
#include "training/model/job/job_base.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/provenance_inputs.h"

static bool fields_equal(const json_t *first, const json_t *second, const char *name)
{
    return json_equal(json_object_get(first, name), json_object_get(second, name)) != 0;
}

/* Returns whether the job's settings or data differ from those submitted from `folder`. If that
   cannot be determined, it returns false and leaves the check to the submission. */
static bool submitted_inputs_differ(struct gm_call *call, const struct gm_job_source *source,
                                    const char *folder)
{
    json_t *then = NULL, *now = NULL;
    struct gm_job *job = NULL;
    struct gm_error ignored;
    if (gm_provenance_load(folder, "submitted-inputs.json", &then, &ignored) != GM_OK)
        return false;
    gm_job_recorded_version_add(json_object_get(then, "job"));
    const bool differs = gm_job_open(source, &job, &ignored) == GM_OK &&
                         (job->model.base == NULL || gm_job_base_find(job, &ignored) == GM_OK) &&
                         gm_origin_record_make(job, call->cancelled, &now, &ignored) == GM_OK &&
                         !(fields_equal(then, now, "job") && fields_equal(then, now, "inputs"));
    gm_job_free(job);
    json_decref(then);
    json_decref(now);
    return differs;
}

static enum gm_status job_check(struct gm_call *call, const struct gm_job_source *shared,
                                json_t *job, const char *out, struct gm_error *err)
{
    char folder[GM_PATH_MAX] = "";
    struct gm_sweep_source source;
    gm_text_append(folder, sizeof folder, "%s/%s", out, gm_sweep_job_field_text(job, "name"));
    if (!gm_pretrained_has(folder, GM_SUBMISSION_FILE))
        return gm_pool_has_model(folder)
                   ? gm_error_set(err, GM_EXISTS, "%s has a model already: name another --out",
                                  folder)
                   : GM_OK;
    enum gm_status status = gm_sweep_source_make(shared, job, &source, err);
    if (status == GM_OK && submitted_inputs_differ(call, &source.job, folder))
        status = gm_error_set(
            err, GM_EXISTS, "%s has a sweep with other settings or data: name another --out", out);
    json_decref(source.texts);
    return status;
}

enum gm_status gm_pool_sweep_check(struct gm_call *call, const char *job_path, const char *out,
                                   struct gm_error *err)
{
    struct gm_job_source shared = gm_args_job(&call->args, job_path);
    json_t *jobs;
    shared.rules = gm_sweep_rules_find(out);
    shared.has_rewards = shared.feeds = true;
    GM_TRY(gm_sweep_grid_read(&call->args, &jobs, err));
    enum gm_status status = gm_sweep_record_read(out, jobs, err);
    for (size_t i = 0; status == GM_OK && i < json_array_size(jobs); i++)
        status = job_check(call, &shared, json_array_get(jobs, i), out, err);
    json_decref(jobs);
    return status;
}
