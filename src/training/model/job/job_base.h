/* Handles job files that start from a published base model, and so may omit nearly all settings. */
#ifndef GM_MODEL_JOB_BASE_H
#define GM_MODEL_JOB_BASE_H

#include "training/model/job/job_file.h"

/* Refuses the fields of "model" that cannot be combined with "base". */
enum gm_status gm_job_base_begin(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* Adds defaults for fine-tuning to the document, wherever it has no value. `*train` may be NULL. */
enum gm_status gm_job_base_defaults(struct gm_job *job, const json_t **data, const json_t **train,
                                    struct gm_error *err) GM_MUST_USE;
/* Finds the base model's folder, either relative to the job file or among the pulled models. */
enum gm_status gm_job_base_find(struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* Works like gm_job_base_find, but also accepts a model in the Hub's cache that lacks its
   weights. */
enum gm_status gm_job_base_find_config(struct gm_job *job, struct gm_error *err) GM_MUST_USE;
uint64_t gm_job_base_seq(const struct gm_job *job, const struct gm_model *model);

/* Returns the default "seq" in version 2 of the job file, for samples that need `needed`
   positions. */
uint64_t gm_job_batched_seq(const struct gm_model *model, uint64_t needed);
/* Returns the number of steps of a version 2 job with `epoch_steps` steps in each epoch. */
uint64_t gm_job_total_step_count(const struct gm_job *job, uint64_t epoch_steps);

#endif
