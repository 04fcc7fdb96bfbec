/* Inside the job file: jobs that start from a published model, which may leave out nearly all. */
#ifndef GM_MODEL_JOB_BASE_H
#define GM_MODEL_JOB_BASE_H

#include "model/job/job_file.h"

/* The model's other fields have no use beside a base. */
enum gm_status gm_job_base_begin(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* Adds to the document what suits fine-tuning, where nothing is said. `train` may be NULL. */
enum gm_status gm_job_base_defaults(struct gm_job *job, const json_t **data, const json_t **train,
                                    struct gm_error *err) GM_MUST_USE;
/* Sets the base's folder: one beside the job file, or one that was pulled. */
enum gm_status gm_job_base_find(struct gm_job *job, struct gm_error *err) GM_MUST_USE;
/* The same, but a model in the Hub's cache may lack its weights. */
enum gm_status gm_job_base_find_config(struct gm_job *job, struct gm_error *err) GM_MUST_USE;
uint64_t gm_job_base_seq(const struct gm_job *job, const struct gm_model *model);

/* Version 2's default for "seq", where the samples need so many positions. */
uint64_t gm_job_batched_seq(const struct gm_model *model, uint64_t needed);
/* The steps of a job of version 2 whose epochs have so many. */
uint64_t gm_job_batched_steps(const struct gm_job *job, uint64_t epoch_steps);

#endif
