/* The parsers of a job file's larger sections, and what they share. Only job_*.c call them. */
#ifndef GM_MODEL_JOB_SECTIONS_H
#define GM_MODEL_JOB_SECTIONS_H

#include <stddef.h>

#include "training/model/hf_fields.h"
#include "training/model/job/job_file.h"

#define GM_JOB_TEXT(name_, type, required_)                                                        \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_TEXT, .offset = offsetof(type, name_),                    \
        .required = (required_)                                                                    \
    }
#define GM_FIELD_COUNT(fields) (sizeof(fields) / sizeof *(fields))

/* Refuses a field that Gradmill knows under another name or in another section, and names the right
   one. */
enum gm_status gm_job_hints_check(const struct gm_json *doc, struct gm_error *err) GM_MUST_USE;
/* Parses "objective", which is a name, or an object with a name and settings. `value` may be
   NULL. */
enum gm_status gm_job_objective_parse(struct gm_job *job, const json_t *value,
                                      struct gm_error *err) GM_MUST_USE;
/* Refuses settings that GRPO does not support. Call it before the defaults are added. */
enum gm_status gm_job_grpo_check(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_job_data_parse(struct gm_job *job, const json_t *object,
                                 struct gm_error *err) GM_MUST_USE;
/* Call this before parsing "train", because the defaults of "shards" and "batch" depend on the
   number of replicas. */
enum gm_status gm_job_diloco_parse(struct gm_job *job, const json_t *train,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_job_diloco_check(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* Parses "train". The job's model and data must have been parsed already. */
enum gm_status gm_job_train_parse(struct gm_job *job, const json_t *object,
                                  struct gm_error *err) GM_MUST_USE;

#endif
