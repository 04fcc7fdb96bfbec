/* A job file's "precision" and "profile". */
#ifndef GM_MODEL_JOB_PROFILE_H
#define GM_MODEL_JOB_PROFILE_H

#include "training/model/job/job_file.h"

enum { GM_JOB_SHARDS_MAX = 4096 };
/* This follows the choices f32, bf16 and int8, and means that the field is absent. */
enum { GM_JOB_PRECISION_ABSENT = 3 };

/* A job file's "precision" and "profile", before they are interpreted. */
struct gm_job_profile {
    uint32_t precision;
    enum gm_profile profile;
    /* "profile" may instead be this object, which divides the shards among several profiles. */
    const json_t *shares;
    bool f32_forward;
};

/* Refuses a precision that is written in the way of other trainers, and says what to write
   instead. */
enum gm_status gm_job_precision_check(const struct gm_json *doc, struct gm_error *err) GM_MUST_USE;
/* Without frozen weights, int8/1 would change nothing. The precision "int8" then means int8/2, and
   the profile is refused. Call it after the adapter is parsed. */
enum gm_status gm_job_int8_choose(struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* Finds the arithmetic profile that "f32", "bf16" or "int8" stands for. */
bool gm_precision_find(const char *name, enum gm_profile *out);
/* Sets the job's arithmetic profiles. If the file divides the shards among profiles, it also sets
   the number of shards. */
enum gm_status gm_job_profile_parse(struct gm_job *job, const struct gm_job_profile *given,
                                    const json_t *train, struct gm_error *err) GM_MUST_USE;

#endif
