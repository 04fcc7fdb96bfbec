/* Jobs whose blobs are missing at a start. Such a job is `broken`: a running one is paused and a
   finished one does not expire, until the blobs are back. None of this is stored, because every
   start looks anew. */
#ifndef GM_BROKER_SCHEDULE_MISSING_H
#define GM_BROKER_SCHEDULE_MISSING_H

#include "broker/state/state.h"

/* Opens a job that was just loaded. It fails only with what passes (gm_broker_passes). */
enum gm_status gm_broker_missing_load(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t mono_ms, struct gm_error *err) GM_MUST_USE;
/* In the first step: takes back the leases of broken jobs, and blames no worker. */
enum gm_status gm_broker_missing_begin(struct gm_broker *broker) GM_MUST_USE;
/* Resumes the jobs whose blobs are back, and gives up those that have waited too long. */
enum gm_status gm_broker_missing_tick(struct gm_broker *broker) GM_MUST_USE;
/* Of a broken job: what it lacks, and what its owner can do. */
void gm_broker_missing_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX]);
/* The peer's job of this recipe that is paused, or was a short while ago; NULL if there is none. */
struct gm_broker_job *gm_broker_missing_find(const struct gm_broker *broker,
                                             const struct gm_hash *recipe);
/* The owner has submitted the job again. If its inputs are there, it goes on from the newest
   checkpoint that is complete, at the operator's cost. */
enum gm_status gm_broker_missing_resubmit(struct gm_broker *broker,
                                          struct gm_broker_job *job) GM_MUST_USE;

#endif
