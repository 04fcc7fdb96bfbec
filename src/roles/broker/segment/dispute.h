/* Disputes between a segment and a second run that differs (docs/internals/segments.md#disputes).
   Only a fraud proof leads to a ban. A side that misses a deadline or contradicts itself loses the
   disputed pay and its weight in draws of checkers, and for a claim of NaN also its trust. Internal
   to this folder. */
#ifndef GM_BROKER_SEGMENT_DISPUTE_H
#define GM_BROKER_SEGMENT_DISPUTE_H

#include "roles/broker/state/state.h"

/* Handles a difference between an adopted segment and a delivered second run. In this function and
   the next two, *changed is set if a decision was taken; any run of the job may then have been
   freed. */
enum gm_status gm_broker_run_mismatch_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *segment,
                                             struct gm_broker_segment *second,
                                             bool *changed) GM_MUST_USE;
enum gm_status gm_broker_dispute_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute,
                                        bool *changed) GM_MUST_USE;
/* Ends a worker's claim of NaN that no segment contradicts. If trusted workers have computed that
   step in shards, there is no tile to dispute, and the key is penalized as if it had not answered a
   dispute. */
enum gm_status gm_broker_nan_claim_close(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *claim) GM_MUST_USE;
/* Pays, voids or keeps a dispute's rerun whose lease is no longer open. */
enum gm_status gm_broker_rerun_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *rerun, bool *changed) GM_MUST_USE;

/* Handles a step that a dispute's rerun has just committed. The rerun is not freed, even if the
   step decides the dispute. */
enum gm_status gm_broker_rerun_commit_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *rerun,
                                             const struct gm_step_commit *commit) GM_MUST_USE;
/* Whether a dispute's rerun should end, because it has answered and has waited long enough for the
   other side. */
bool gm_broker_rerun_should_end(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_segment *rerun);
/* Handles the outcome of checking a rerun's answer, if that outcome is not a fraud proof. */
enum gm_status gm_broker_dispute_verdict_apply(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_segment *rerun,
                                               const struct gm_broker_checked *checked) GM_MUST_USE;

/* Records that the evidence for a rerun's query has arrived. */
void gm_broker_rerun_answer_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *rerun);

#endif
