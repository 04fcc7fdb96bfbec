/* A job file's "precision" and "profile". */
#ifndef GM_MODEL_JOB_PROFILE_H
#define GM_MODEL_JOB_PROFILE_H

#include "model/job/job_file.h"

enum { GM_JOB_SHARDS_MAX = 4096 };
enum { GM_JOB_PRECISION_ABSENT = 3 }; /* after f32, bf16 and int8 */

/* The two fields as they were read. */
struct gm_job_profile {
    uint32_t precision;
    enum gm_profile profile;
    const json_t *shares; /* in place of `profile`: an object that divides the shards */
};

/* Refuses a precision where other trainers have it, with what to write instead. */
enum gm_status gm_job_precision_check(const struct gm_json *doc, struct gm_error *err) GM_MUST_USE;
/* Refuses int8 where nothing is frozen; once the adapter is known. */
enum gm_status gm_job_int8_check(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* The profile that "f32", "bf16" or "int8" stands for. */
bool gm_precision_find(const char *name, enum gm_profile *out);
/* Sets the job's profiles, and its number of shards where they are divided. */
enum gm_status gm_job_profile_parse(struct gm_job *job, const struct gm_job_profile *given,
                                    const json_t *train, struct gm_error *err) GM_MUST_USE;

#endif
