/* Keeps a slow device, such as the CPU beside the broker, from holding up a fast one with shards.
   Replays, updates and evaluations stay with trusted workers, however slow these are. Workers
   report their own speeds, so each rule limits the damage that a false speed can do. */
#ifndef GM_BROKER_JOBS_TAKEOVER_H
#define GM_BROKER_JOBS_TAKEOVER_H

#include "roles/broker/state/state.h"

/* Whether the slot gets no shard now, because the step ends sooner if faster devices compute it. */
bool gm_broker_shards_withheld(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request);

/* Whether a waiting provider gets a shard of the job before the trusted worker does. */
bool gm_broker_precedes_trusted(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *provider,
                                const struct gm_broker_parked *trusted);

/* Whether the slot may take this shard from the trusted worker that is computing it. */
bool gm_broker_may_take_over(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_task *task,
                             const struct gm_broker_parked *request);
/* Ends the lease of the trusted worker that is computing `task`, without blaming it. A new task
   takes the place of `task`. */
enum gm_status gm_broker_trusted_task_requeue(struct gm_broker *broker, struct gm_broker_job *job,
                                              struct gm_broker_task *task) GM_MUST_USE;

/* Gives up a step that has begun in shards, if a segment should compute it instead. */
enum gm_status gm_broker_takeover_tick(struct gm_broker *broker,
                                       struct gm_broker_job *job) GM_MUST_USE;

#endif
