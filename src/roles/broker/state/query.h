/* Questions about the broker's state that billing, scheduling and verification all ask. */
#ifndef GM_BROKER_STATE_QUERY_H
#define GM_BROKER_STATE_QUERY_H

#include "roles/broker/state/state.h"

/* Flops of one run of a job's task; at least 1. */
uint64_t gm_broker_task_flops(const struct gm_broker_job *job, struct gm_task_id id);
uint64_t gm_broker_lease_flops(const struct gm_broker_job *job,
                               const struct gm_broker_lease *lease);
/* Returns whether the task's result still waits for a replay or for a second worker's run. */
bool gm_broker_task_unconfirmed(const struct gm_broker_task *task);
/* Returns whether a second worker's run of the task is in progress, or has given a different
   result. */
bool gm_broker_replica_open(const struct gm_broker_task *task);
/* Returns the UPDATE task that produced the current state, if its optimizer tensors are still being
   uploaded, and otherwise NULL. The results that it was computed from are kept until then. */
const struct gm_broker_task *gm_broker_job_behind(const struct gm_broker_job *job);

/* Returns whether the previous step's unfinished UPDATE has read this task's result, and would need
   it again if it had to be repeated. */
bool gm_broker_task_awaited(const struct gm_broker_job *job, const struct gm_broker_task *task);

/* Returns whether the job's weights may depend on a wrong result (provenance.h). */
bool gm_broker_job_doubtful(const struct gm_broker_job *job);
/* Returns whether no task is leased or waits for a verdict or a replay, and no segment keeps the
   job from moving to another step. */
bool gm_broker_job_idle(const struct gm_broker_job *job);

/* The loss curve is stored in blocks of this many points. */
enum { GM_BROKER_LOSS_CURVE_BLOCK = 512 };
uint32_t gm_broker_loss_curve_blocks(const struct gm_broker_job *job);

/* Returns whether the lease still waits for its result, in state LIVE or COMMITTED. */
bool gm_broker_lease_open(const struct gm_broker_lease *lease);
/* Returns whether the lease is detached from its job's task: it holds its own inputs while it is
   open, and the task does not wait for it. */
bool gm_broker_lease_apart(const struct gm_broker_lease *lease);
/* Returns whether the audit still waits for the worker's answer, or for the check of that
   answer. */
bool gm_broker_audit_open(const struct gm_broker_lease *lease);
/* Returns whether the lease's worker left an audit challenge unanswered, and a trusted worker has
   yet to replay the task. */
bool gm_broker_unanswered(const struct gm_broker_lease *lease);
/* Returns whether any result of this key has an unanswered audit challenge. */
bool gm_broker_key_has_unanswered_audit(const struct gm_broker *broker,
                                        const struct gm_key_public *key);

/* Returns whether the key's verified work is less than config.replay_first tasks of `flops`
   each. */
bool gm_broker_key_is_new(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key, uint64_t flops);
/* Returns whether a worker that was last heard at `heard_mono_ms` has not timed out yet. */
bool gm_broker_is_recent(const struct gm_broker *broker, uint64_t heard_mono_ms, uint64_t mono_ms);
/* Whether the device waits for a task, or has a lease whose heartbeats are not overdue. */
bool gm_broker_slot_is_at_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t number, uint64_t mono_ms);
/* Whether the device was heard within three heartbeats, or is at work. */
bool gm_broker_slot_heard(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                          uint32_t number, uint64_t mono_ms);

/* Fills `out` with fresh random bytes, which are derived from the current event's seed. */
void gm_broker_draw(struct gm_broker *broker, uint8_t *out, size_t size_bytes);
/* Returns whether the key may see the job: its owner may, and so may trusted workers and the
   broker's own key. */
bool gm_broker_job_visible(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key);
/* Returns whether the lease is open, and its worker has yet to answer an audit challenge. */
bool gm_broker_answer_due(const struct gm_broker_lease *lease);
/* Returns whether the lease would count as an unanswered challenge if it ended now. That is so
   while its upload is outstanding and it was chosen for an audit, even if a replay replaces the
   audit because the answer would be too large. */
bool gm_broker_challenge_is_open(const struct gm_broker_lease *lease);

#endif
