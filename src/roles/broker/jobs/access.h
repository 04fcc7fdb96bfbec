/* Who may read which blob. */
#ifndef GM_BROKER_JOBS_ACCESS_H
#define GM_BROKER_JOBS_ACCESS_H

#include "roles/broker/jobs/job.h"
#include "roles/broker/state/state.h"

/* Whether one of this key's jobs refers to the blob, as a file, as data or as a checkpoint. */
bool gm_broker_jobs_name(const struct gm_broker *broker, const struct gm_key_public *key,
                         const struct gm_hash *root);
/* Answers a worker that asks which of its cached datasets it may delete. */
enum gm_status gm_broker_unneeded_ask(struct gm_broker *broker,
                                      const struct gm_msg_unneeded_ask *ask) GM_MUST_USE;
void gm_broker_job_checkpoints(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx);
/* Visits the blobs that the job was submitted with and still uses. If the job is not loaded, only
   its recipe is known. */
void gm_broker_job_inputs(const struct gm_broker_job *job, gm_broker_visit visit, void *ctx);
/* Visits the job's uploaded results that are still to be used or audited. */
void gm_broker_job_results(const struct gm_broker *broker, const struct gm_broker_job *job,
                           gm_broker_visit visit, void *ctx);

#endif
