/* Questions about the broker's state that billing, scheduling and verification all ask. */
#ifndef GM_BROKER_STATE_QUERY_H
#define GM_BROKER_STATE_QUERY_H

#include "broker/state/state.h"

/* Flops of one run of a job's task; at least 1. */
uint64_t gm_broker_task_flops(const struct gm_broker_job *job, struct gm_task_id id);
uint64_t gm_broker_lease_flops(const struct gm_broker_job *job,
                               const struct gm_broker_lease *lease);
/* The result still waits for a replay or a replica. */
bool gm_broker_task_unconfirmed(const struct gm_broker_task *task);
/* A replica's lease is known to the task: it runs, or the two differ. */
bool gm_broker_replica_open(const struct gm_broker_task *task);
/* The UPDATE that made the running state, while the optimizer's tensors are still on their way;
   else NULL. The results that it was made of stay until then. */
const struct gm_broker_task *gm_broker_job_behind(const struct gm_broker_job *job);

/* A result that this update has read, and reads again if it has to be repeated. */
bool gm_broker_task_awaited(const struct gm_broker_job *job, const struct gm_broker_task *task);

/* Its weights may depend on a wrong result (provenance.h). */
bool gm_broker_job_doubtful(const struct gm_broker_job *job);
/* No task is leased, or waits for a verdict or a replay, and no segment keeps it from moving. */
bool gm_broker_job_idle(const struct gm_broker_job *job);

enum { GM_BROKER_LOSS_CURVE_BLOCK = 512 }; /* points that are stored together */
uint32_t gm_broker_loss_curve_blocks(const struct gm_broker_job *job);

/* Waits for its result: LIVE or COMMITTED. */
bool gm_broker_lease_open(const struct gm_broker_lease *lease);
/* It holds its own inputs while it is open, and its job's task does not wait for it. */
bool gm_broker_lease_apart(const struct gm_broker_lease *lease);
/* An answer, or its check, is still to come. */
bool gm_broker_audit_open(const struct gm_broker_lease *lease);
/* Its worker left an audit challenge unanswered, and a trusted worker has yet to replay it. */
bool gm_broker_unanswered(const struct gm_broker_lease *lease);
/* Whether some result of this key has such a challenge. */
bool gm_broker_unanswered_key(const struct gm_broker *broker, const struct gm_key_public *key);

/* The key has not verified work for config.replay_first tasks of this size. */
bool gm_broker_key_is_new(const struct gm_broker *broker, const struct gm_key_public *key,
                          uint64_t flops);
/* Whether a silence since that time is still within what the broker tolerates. */
bool gm_broker_is_recent(const struct gm_broker *broker, uint64_t heard_mono_ms, uint64_t mono_ms);
/* Whether the device waits for a task, or has a lease whose heartbeats are not overdue. */
bool gm_broker_slot_is_at_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t number, uint64_t mono_ms);
/* Whether the device was heard within three heartbeats, or is at work. */
bool gm_broker_slot_heard(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                          uint32_t number, uint64_t mono_ms);

/* Fresh bytes from the event's randomness. */
void gm_broker_draw(struct gm_broker *broker, uint8_t *out, size_t size_bytes);
/* A job of this key; everybody's, for a trusted worker's key and the broker's own. */
bool gm_broker_job_visible(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key);
/* An open lease that was challenged and has not uploaded its answer. */
bool gm_broker_answer_due(const struct gm_broker_lease *lease);
/* Something was asked for, or will be replayed as too much would have to be asked for, and has not
   come: if the lease ends now, an answer is owed. */
bool gm_broker_challenge_is_open(const struct gm_broker_lease *lease);

#endif
