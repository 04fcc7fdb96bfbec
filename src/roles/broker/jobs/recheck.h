/* Rechecks: after a ban, a job recomputes the steps that used the banned key's unverified results,
   which are called doubtful, each from the checkpoint before it. If a step gives the recorded state
   root, all later steps stand. If not, the next step becomes doubtful too, and so on until the job
   has replaced its newest state, which it keeps until then. See docs/internals/market.md. */
#ifndef GM_BROKER_JOBS_RECHECK_H
#define GM_BROKER_JOBS_RECHECK_H

#include "roles/broker/state/state.h"

/* Marks the steps of all jobs that used the key's unverified results as doubtful, after the key was
   banned or found wrong after an unanswered challenge. Call it before the key's escrow is
   forfeited, since that pays for the recheck of a finished job. NULL stands for all such keys, as
   after a restore. */
enum gm_status gm_broker_recheck_begin(struct gm_broker *broker,
                                       const struct gm_key_public *key) GM_MUST_USE;
/* Handles a recomputed step whose state differs from the recorded one. *proven says whether the new
   state replaces the record; otherwise the step's results are replayed first. */
enum gm_status gm_broker_recheck_differs(struct gm_broker *broker, struct gm_broker_job *job,
                                         bool *proven) GM_MUST_USE;
/* Accepts that the recomputed `step` replaces the recorded one, so all later steps are
   recomputed. */
enum gm_status gm_broker_recheck_rewind(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;
/* Whether the update of a recomputed step waits for trusted workers to replay its results. */
bool gm_broker_recheck_awaits_replays(const struct gm_broker_job *job);
/* Moves the job to the step at which it has to go on, once no work is under way. */
enum gm_status gm_broker_recheck_settle(struct gm_broker *broker,
                                        struct gm_broker_job *job) GM_MUST_USE;
/* Handles a BUDGET request by which the buyer pays for a recheck of doubtful or disputed steps, or
   keeps the weights as they are. */
enum gm_status gm_broker_recheck_ask(struct gm_broker *broker,
                                     const struct gm_msg_budget *ask) GM_MUST_USE;
/* Returns what is held against the job's weights now. */
struct gm_broker_suspicion gm_broker_recheck_suspicion(const struct gm_broker *broker,
                                                       const struct gm_broker_job *job);
/* Whether the buyer has chosen to keep the weights in view of this very suspicion. */
bool gm_broker_recheck_is_kept(const struct gm_broker_job *job, struct gm_broker_suspicion now);
/* Whether the state that the sender submits to continue from is a doubtful state of one of its own
   jobs. */
struct gm_move;
bool gm_broker_recheck_knows(const struct gm_broker *broker, const struct gm_move *move);
/* Appends to a job's status text whether its weights are doubtful, and what the buyer can do.
   Returns GM_REASON_WEIGHTS_WRONG if a recheck has shown them to be wrong. */
enum gm_reason gm_broker_recheck_tell(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char text[static GM_WIRE_TEXT_MAX]);

/* Puts the steps in doubt whose second run cannot come any more, so that a recheck computes them.
 * The job may have ended, have lost their segment in a restore, or have inherited them from one
 * without twins. */
enum gm_status gm_broker_withheld_steps_doubt(const struct gm_broker *broker,
                                              struct gm_broker_job *job) GM_MUST_USE;

#endif
