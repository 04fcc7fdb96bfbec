/* Handles jobs whose blobs are missing when the broker starts. Such a job is `broken`: until the
   blobs are back, a running one is paused and a finished one does not expire. None of this is
   stored, because every start checks again. */
#ifndef GM_BROKER_SCHEDULE_MISSING_H
#define GM_BROKER_SCHEDULE_MISSING_H

#include "roles/broker/state/state.h"

/* Reads the recipe and programs of a job that was just loaded, and checks its blobs. It fails only
   with transient errors (gm_broker_passes). */
enum gm_status gm_broker_missing_load(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t mono_ms, struct gm_error *err) GM_MUST_USE;
/* Withdraws the leases of jobs with missing blobs, without blaming their workers. It runs in the
   broker's first step. */
enum gm_status gm_broker_missing_begin(struct gm_broker *broker) GM_MUST_USE;
/* Resumes the jobs whose blobs are back, and gives up those that have waited too long. */
enum gm_status gm_broker_missing_tick(struct gm_broker *broker) GM_MUST_USE;
/* Writes which blobs a broken job lacks, and what its owner can do. */
void gm_broker_missing_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX]);
/* Returns the sender's job with this recipe that is paused for missing blobs, or recently was.
   Returns NULL if there is none. */
struct gm_broker_job *gm_broker_missing_find(const struct gm_broker *broker,
                                             const struct gm_hash *recipe);
/* Handles the owner's new submission of a paused job. If its inputs are back, the job resumes from
   the newest complete checkpoint, at the operator's cost. */
enum gm_status gm_broker_missing_resubmit(struct gm_broker *broker,
                                          struct gm_broker_job *job) GM_MUST_USE;

#endif
