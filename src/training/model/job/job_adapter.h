/* Parses the job file's section "adapter", for jobs that train a LoRA adapter on a published
   model. */
#ifndef GM_MODEL_JOB_ADAPTER_H
#define GM_MODEL_JOB_ADAPTER_H

#include "training/model/job/job_file.h"

/* `object` is NULL if the job has no "adapter" section. */
enum gm_status gm_job_adapter_parse(struct gm_job *job, const json_t *object,
                                    struct gm_error *err) GM_MUST_USE;
/* Replaces *model with the job's adapter on that model. Afterwards the job also has the settings
   that come from the adapter named by "from". */
enum gm_status gm_job_adapt(struct gm_job *job, struct gm_model **model,
                            struct gm_error *err) GM_MUST_USE;

/* Returns a new list for "adapter.modules" with the kinds of linear layers that the model has, or
   NULL if memory runs out. */
json_t *gm_job_default_modules(const struct gm_model *base) GM_MUST_USE;

/* Validates "quantize" in the section "model". Call it after the adapter is parsed. */
enum gm_status gm_job_quantize_check(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;

/* A job that continues training an adapter inherits that adapter's overrides of the base model's
   config, except for the fields that it overrides itself. */
enum gm_status gm_job_overrides_inherit(struct gm_job *job, struct gm_error *err) GM_MUST_USE;

#endif
