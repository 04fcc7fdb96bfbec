#include "features/sweep/record.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "features/call/record.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "foundations/base/text.h"
#include "foundations/http/server/report.h"
#include "roles/client/jobs.h"
#include "training/model/job/job_source.h"
#include "training/model/job/job_traits.h"

enum { RECORD_VERSION = 1 };

static const char record_name[] = "sweep.json";

const char *gm_sweep_job_field_text(json_t *job, const char *name)
{
    return gradmill_record_text(&(gradmill_record){.object = job}, name);
}

uint64_t gm_sweep_job_field_nano(json_t *job, const char *name)
{
    uint64_t nano;
    return gm_text_credits(name, gm_sweep_job_field_text(job, name), &nano, NULL) == GM_OK ? nano
                                                                                           : 0;
}

void gm_sweep_fields_copy(json_t *to, json_t *from, const char *names)
{
    for (size_t length; *names != '\0'; names += length + (names[length] != '\0')) {
        length = strcspn(names, " ");
        json_t *value = json_object_getn(from, names, length);
        (void)(value != NULL ? json_object_setn(to, names, length, value)
                             : json_object_deln(to, names, length));
    }
}

enum gm_status gm_sweep_job_state_set(struct gm_call *call, json_t *job, const char *state,
                                      const struct gm_error *why, struct gm_error *err)
{
    if (json_object_update_new(job,
                               json_pack("{s:s, s:s, s:o}", "state", state, "status",
                                         gm_status_name(why != NULL ? why->status : GM_OK), "error",
                                         why != NULL ? gm_text_json(why->text) : json_null())) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_call_event_emit(call, json_pack("{s:s, s:s, s:O*, s:s, s:O}", "event", "sweep_job", "name",
                                       gm_sweep_job_field_text(job, "name"), "job",
                                       json_object_get(job, "job"), "state", state, "error",
                                       json_object_get(job, "error")));
    return GM_OK;
}

bool gm_sweep_failure_is_job_specific(enum gm_status status, const struct gm_error *why)
{
    const bool own = status == GM_INVALID || status == GM_UNSUPPORTED || status == GM_LIMIT ||
                     status == GM_NOT_FOUND || status == GM_REFUSED || status == GM_NO_MEMORY ||
                     status == GM_UNTRUSTED;
    return own && (why->reason == GM_REASON_NONE || why->reason == GM_REASON_NO_JOB ||
                   why->reason == GM_REASON_JOB_LOST);
}

json_t *gm_sweep_progress_json(json_t *jobs, size_t ended, uint64_t step, uint64_t step_count,
                               const char *waiting)
{
    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "event", "sweep_progress", "jobs",
                     (json_int_t)json_array_size(jobs), "ended", (json_int_t)ended, "step",
                     (json_int_t)step, "steps", (json_int_t)step_count, "waiting",
                     gm_text_json(waiting));
}

static enum gm_status status_of(json_t *job)
{
    const char *name = gm_sweep_job_field_text(job, "status");
    for (enum gm_status status = GM_OK; status <= GM_PREEMPTED; status++) {
        if (strcmp(name, gm_status_name(status)) == 0)
            return status;
    }
    return GM_INVALID;
}

enum gm_status gm_sweep_outcome(json_t *jobs, struct gm_error *err)
{
    json_t *worst = NULL, *job;
    size_t count = 0, index;
    json_array_foreach(jobs, index, job)
    {
        if (status_of(job) == GM_OK)
            continue;
        count++;
        if (worst == NULL || (status_of(job) == GM_UNTRUSTED && status_of(worst) != GM_UNTRUSTED))
            worst = job;
    }
    return worst == NULL
               ? GM_OK
               : gm_error_set(err, status_of(worst), "%zu of %zu jobs did not end well; %s: %s",
                              count, json_array_size(jobs), gm_sweep_job_field_text(worst, "name"),
                              gm_sweep_job_field_text(worst, "error"));
}

/* ---- reading and writing sweep.json ---- */

static bool is_local(json_t *job)
{
    return json_is_true(json_object_get(job, "local"));
}

static bool has_folder(const char *folder, json_t *job)
{
    char path[GM_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s/%s", folder, gm_sweep_job_field_text(job, "name"),
                   is_local(job) ? "." : GM_SUBMISSION_FILE);
    return gm_path_exists(path);
}

static bool fields_are_equal(json_t *first, json_t *second, const char *name)
{
    return json_equal(json_object_get(first, name), json_object_get(second, name)) != 0;
}

static enum gm_status recorded_jobs_restore(const char *folder, json_t *recorded, json_t *jobs,
                                            struct gm_error *err)
{
    for (size_t i = 0; i < json_array_size(recorded); i++) {
        json_t *old = json_array_get(recorded, i);
        size_t at = 0;
        if (!has_folder(folder, old))
            continue;
        while (at < json_array_size(jobs) &&
               !fields_are_equal(old, json_array_get(jobs, at), "name"))
            at++;
        const bool listed = fields_are_equal(old, json_array_get(jobs, at), "values");
        if (!listed && is_local(old) && json_object_get(old, "state") == NULL)
            continue; /* A local job that never started does not conflict with the new grid. */
        if (!listed)
            return gm_error_set(err, GM_EXISTS,
                                "%s belongs to another sweep, which has the job %.64s: repeat "
                                "its values, or give --out another folder",
                                folder, gm_sweep_job_field_text(old, "name"));
        (void)json_array_set(jobs, at, old);
    }
    return GM_OK;
}

/* Sets *out to NULL if the file is not JSON, and `why` then has the reason. */
static enum gm_status record_parse(const char *path, json_t **out, json_error_t *why,
                                   struct gm_error *err)
{
    struct gm_file *file;
    GM_TRY(gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, err));
    *out = json_loadf(gm_file_stdio(file), 0, why);
    gm_file_close(&file);
    return GM_OK;
}

static enum gm_status record_file_load(const char *folder, const char *path, json_t *jobs,
                                       struct gm_error *err)
{
    json_error_t why;
    json_t *record, *recorded = NULL;
    int version = 0;
    if (!gm_path_exists(path))
        return GM_OK;
    GM_TRY(record_parse(path, &record, &why, err));
    (void)json_unpack(record, "{s:i, s:o}", "version", &version, "jobs", &recorded);
    enum gm_status status;
    if (version > RECORD_VERSION)
        status = gm_error_set(err, GM_UNSUPPORTED, "%s is of a newer gradmill", path);
    else if (!json_is_array(recorded))
        status = gm_error_set(err, GM_INVALID, "%s is not the record of a sweep%s%s", path,
                              record == NULL ? ": " : "", record == NULL ? why.text : "");
    else
        status = recorded_jobs_restore(folder, recorded, jobs, err);
    json_decref(record);
    return status;
}

enum gm_status gm_sweep_record_read(const char *folder, json_t *jobs, struct gm_error *err)
{
    static const struct gm_own files[] = {{"sweep.html", .begins = GM_PAGE_REPORT_BEGINS},
                                          {.name = NULL}};
    GM_TRY(gm_own_check(folder, files, NULL, err));
    char *path = gm_path_join(folder, record_name);
    const enum gm_status status = path != NULL
                                      ? record_file_load(folder, path, jobs, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(path);
    return status;
}

struct gm_job_rules gm_sweep_rules_find(const char *folder)
{
    json_error_t why;
    json_t *record = NULL;
    char *path = folder != NULL && folder[0] != '\0' ? gm_path_join(folder, record_name) : NULL;
    const struct gm_job_rules rules =
        path != NULL && record_parse(path, &record, &why, NULL) == GM_OK
            ? gm_job_recorded_rules(record, "default_job_")
            : (struct gm_job_rules){.version = gm_job_version_latest};
    json_decref(record);
    gm_mem_free(path);
    return rules;
}

enum gm_status gm_sweep_record_write(const char *folder, json_t *jobs, struct gm_error *err)
{
    const struct gm_job_rules rules = gm_sweep_rules_find(folder);
    json_t *record =
        json_pack("{s:i, s:I, s:o*, s:O}", "version", RECORD_VERSION, "default_job_version",
                  (json_int_t)rules.version, "default_job_allow",
                  rules.allows_all ? NULL : json_array(), "jobs", jobs);
    char *text = json_dumps(record, JSON_COMPACT), *path = gm_path_join(folder, record_name);
    const enum gm_status status =
        text != NULL && path != NULL
            ? gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err)
            : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(path);
    gm_mem_free(text);
    json_decref(record);
    return status;
}
