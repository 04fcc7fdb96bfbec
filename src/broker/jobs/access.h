/* Who may read which blob. */
#ifndef GM_BROKER_JOBS_ACCESS_H
#define GM_BROKER_JOBS_ACCESS_H

#include "broker/jobs/job.h"
#include "broker/state/state.h"

/* Whether a job of this key names the blob: among its files and data, or as a state of it. */
bool gm_broker_jobs_name(const struct gm_broker *broker, const struct gm_key_public *key,
                         const struct gm_hash *root);
void gm_broker_job_checkpoints(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx);
/* What a job needs (access.c). Its inputs are all that it was submitted with and still uses; of a
   job that is not loaded only the recipe is known. */
void gm_broker_job_inputs(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx);
/* Uploaded results that are still to be used or audited. */
void gm_broker_job_results(const struct gm_broker *broker, const struct gm_broker_job *job,
                           gm_broker_visit visit, void *ctx);

#endif
