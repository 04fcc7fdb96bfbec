/* A job file, and the settings that replace its own. */
#ifndef GM_MODEL_JOB_SOURCE_H
#define GM_MODEL_JOB_SOURCE_H

#include "model/json.h"

enum { GM_JOB_SETTINGS_MAX = 64 };

struct gm_job_source {
    const char *path;
    const char *text; /* NULL, or the content of a file that is not written yet */
    size_t setting_count;
    /* Such as "train.epochs=2". A value that is not JSON is a string, and null removes a field. */
    const char *settings[GM_JOB_SETTINGS_MAX];
    /* Resumes a run that an earlier release began, so its files are read as they were then: without
       the "Corrected results" of docs/reference/upgrading.md. */
    bool as_released;
    bool uncorrected_prompts; /* the same of a GRPO run's prompts and answers (rollout/prompts.h) */
    bool has_rewards;         /* whoever opens the job can run GRPO */
    bool feeds;               /* it does so by feeding a job at a broker */
    bool lengths_only;        /* the job is only planned, so its packed steps are not written */
    uint32_t thread_count;    /* that tokenize its text; 0 counts as 1 */
    /* NULL, or what hears how many records of its text have been read (data/dataset.h). */
    void (*on_records)(void *ctx, uint64_t count);
    void *ctx;
};

/* Reads the file and applies the settings in order. GM_USAGE names one that is malformed. */
enum gm_status gm_job_source_load(const struct gm_job_source *source, struct gm_json **out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
