/* Inside the job file: "adapter", for jobs that train an adapter beside a published model. */
#ifndef GM_MODEL_JOB_ADAPTER_H
#define GM_MODEL_JOB_ADAPTER_H

#include "model/job/job_file.h"

/* `object` NULL: the job has none. */
enum gm_status gm_job_adapter_parse(struct gm_job *job, const json_t *object,
                                    struct gm_error *err) GM_MUST_USE;
/* Puts the adapter of *model in its place. What the job left to "from" is known afterwards. */
enum gm_status gm_job_adapt(struct gm_job *job, struct gm_model **model,
                            struct gm_error *err) GM_MUST_USE;

/* Of "quantize" in "model", once the adapter is parsed. */
enum gm_status gm_job_quantize_check(const struct gm_job *job, struct gm_error *err) GM_MUST_USE;

/* A job that continues an adapter has its overrides of the base's config, unless it names others.
 */
enum gm_status gm_job_overrides_inherit(struct gm_job *job, struct gm_error *err) GM_MUST_USE;

#endif
