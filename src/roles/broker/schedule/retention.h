/* How long an ended job is kept. The period of --keep-jobs begins when the job ends, and again when
   its owner first fetches it. A result waits longer for that fetch, while the disk has room.
 */
#ifndef GM_BROKER_SCHEDULE_RETENTION_H
#define GM_BROKER_SCHEDULE_RETENTION_H

#include "roles/broker/state/state.h"

/* Returns how long the job is kept from `ended_mono_ms` on if the disk has room, or 0 for good. */
uint64_t gm_broker_job_kept_ms(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Handles FETCHED. */
enum gm_status gm_broker_fetched(struct gm_broker *broker,
                                 const struct gm_msg_fetched *fetched) GM_MUST_USE;
/* Removes the jobs whose time is over. */
enum gm_status gm_broker_jobs_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
