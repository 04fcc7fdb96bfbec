/* Rechecks: after a ban, a job recomputes the steps that used the key's unverified results, each
   from the checkpoint before it. If a step gives the state root on record, all that follows stands.
   If not, the next step is in doubt in turn, until the job has replaced its newest state, which it
   keeps until then. docs/internals/market.md. */
#ifndef GM_BROKER_JOBS_RECHECK_H
#define GM_BROKER_JOBS_RECHECK_H

#include "broker/state/state.h"

/* The key was banned, or found wrong after an unanswered challenge: the steps of all jobs that used
   its unverified results are in doubt. Call it before the key's escrow is forfeited, which pays for
   the recheck of a finished job. NULL stands for all such keys, as after a restore. */
enum gm_status gm_broker_recheck_begin(struct gm_broker *broker,
                                       const struct gm_key_public *key) GM_MUST_USE;
/* The running step was computed again and gave another state than the one on record. *proven says
   whether that replaces the record; otherwise its results are replayed first. */
enum gm_status gm_broker_recheck_differs(struct gm_broker *broker, struct gm_broker_job *job,
                                         bool *proven) GM_MUST_USE;
/* This step's new state replaces the record. */
enum gm_status gm_broker_recheck_rewind(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;
/* The update of the running step waits for those replays. */
bool gm_broker_recheck_awaits_replays(const struct gm_broker_job *job);
/* Moves the job to the step at which it has to go on, once no work is under way. */
enum gm_status gm_broker_recheck_settle(struct gm_broker *broker,
                                        struct gm_broker_job *job) GM_MUST_USE;
/* Serves BUDGET with a choice about the job's doubtful or disputed steps. */
enum gm_status gm_broker_recheck_ask(struct gm_broker *broker,
                                     const struct gm_msg_budget *ask) GM_MUST_USE;
/* Whether the peer of the event is too old to be told that the state after `step` steps is in
   doubt. Its request is then answered with gm_broker_recheck_refuse. */
bool gm_broker_recheck_hidden(const struct gm_broker *broker, const struct gm_broker_job *job,
                              uint32_t step);
enum gm_status gm_broker_recheck_refuse(struct gm_broker *broker) GM_MUST_USE;
/* Whether a state that the peer of the event submits is a doubtful one of a job of its own. */
struct gm_move;
bool gm_broker_recheck_knows(const struct gm_broker *broker, const struct gm_move *move);
/* Adds to a job's status text whether its weights are in doubt, and what the buyer can do. */
/* Returns GM_REASON_WEIGHTS_WRONG if it says that. */
enum gm_reason gm_broker_recheck_tell(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char text[static GM_WIRE_TEXT_MAX]);

#endif
