/* Where a job file comes from, and the settings that override its fields. */
#ifndef GM_MODEL_JOB_SOURCE_H
#define GM_MODEL_JOB_SOURCE_H

#include "training/model/json.h"

enum { GM_JOB_SETTINGS_MAX = 64 };

/* The rules by which a run reads its inputs. A command that goes on with a run takes them from its
   record, and a new run has zeros. */
struct gm_job_rules {
    uint64_t version; /* The job has this version if it names none; 0 stands for the latest. */
    /* The run began before the checks of base/input/checks.h, so none of them applies. */
    bool allows_all;
};

struct gm_job_source {
    const char *path;
    /* Unless it is NULL, this is used as the file's content, so the file need not exist yet. */
    const char *text;
    size_t setting_count;
    /* Each override has the form "train.epochs=2". A value that is not JSON is a string, and null
       removes a field. */
    const char *settings[GM_JOB_SETTINGS_MAX];
    struct gm_job_rules rules;
    /* The job resumes a run that an earlier release began, so its data is read as it was then,
       without the "Corrected results" of docs/reference/upgrading.md. */
    bool as_released;
    /* A resumed GRPO run reads its prompts and answers as an earlier release did
       (rollout/prompts.h). */
    bool uncorrected_prompts;
    bool has_rewards; /* The caller can compute rewards, and so can run GRPO. */
    bool feeds;       /* The caller runs GRPO by supplying each step's data to a job at a broker. */
    /* The job is only being planned, so its packed steps are measured but not written. */
    bool lengths_only;
    bool is_draft; /* The caller mends or refuses a job whose adapter cannot learn to stop. */
    uint32_t thread_count; /* This many threads tokenize the job's text. 0 counts as 1. */
    /* Unless it is NULL, this callback reports how many records of text have been read
       (data/dataset.h). */
    void (*on_records)(void *ctx, uint64_t count);
    void *ctx;
};

/* Reads the file and applies the settings in order. Returns GM_USAGE for a malformed setting. */
enum gm_status gm_job_source_load(const struct gm_job_source *source, struct gm_json **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Gives the source the next older rules that a run without a record may have had: version 3 if
   the job names no version, then no checks, and then version 1 if it names none. Returns false if
   there are none. */
bool gm_job_source_step_back(struct gm_job_source *source);
/* Writes the source's rules into a loaded job, so that all records of the job state them: its
   version, and "allow" unless the run began before that field. */
enum gm_status gm_job_rules_add(const struct gm_job_source *source, struct gm_json *doc,
                                struct gm_error *err) GM_MUST_USE;
/* Returns the rules that a run's untrusted record states, in its fields "version" and "allow" with
   `prefix` before their names. `record` may be NULL. */
struct gm_job_rules gm_job_recorded_rules(const json_t *record, const char *prefix);
/* Returns the job version that a run's record means by this untrusted value. `stated` is NULL if
   the record has none, which is how earlier releases recorded version 1. */
uint64_t gm_job_recorded_version(const json_t *stated);
/* Adds that version to a recorded job, so that it can be compared with a new one. */
void gm_job_recorded_version_add(json_t *recorded);

#endif
