/* From an attestation to an accepted result, or to a ban. */
#ifndef GM_BROKER_VERIFY_RESULT_H
#define GM_BROKER_VERIFY_RESULT_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_attest(struct gm_broker *broker,
                                const struct gm_msg_attest *attest) GM_MUST_USE;
/* All that gradients need of an UPDATE is there: the job goes on while the rest comes. */
enum gm_status gm_broker_early(struct gm_broker *broker,
                               const struct gm_msg_early *early) GM_MUST_USE;
enum gm_status gm_broker_uploaded(struct gm_broker *broker,
                                  const struct gm_msg_uploaded *uploaded) GM_MUST_USE;
enum gm_status gm_broker_verdict_ask(struct gm_broker *broker,
                                     const struct gm_msg_verdict_ask *ask) GM_MUST_USE;

/* What replays and replicas are due to a result that was just attested, drawn with the event's
   randomness. */
void gm_broker_replay_draw(struct gm_broker *broker, struct gm_broker_job *job,
                           const struct gm_broker_lease *lease, struct gm_broker_task *task);
/* Accepts an uploaded result as soon as all that was due to it first has come. `task` may be gone
   afterwards, here and below. */
enum gm_status gm_broker_consider(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task) GM_MUST_USE;
/* A replay agreed. */
enum gm_status gm_broker_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_task *task) GM_MUST_USE;
/* Drops a task of an earlier step that nothing is due to any more. */
enum gm_status gm_broker_task_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_task *task) GM_MUST_USE;

#endif
