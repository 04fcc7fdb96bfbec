/* Disputes between a segment and a second run that differs (docs/internals/segments.md#disputes).
   Only a fraud proof convicts. A side that misses a deadline or contradicts itself loses the
   disputed pay and its weight in draws, and for a claim of NaN its trust. Internal to this folder.
 */
#ifndef GM_BROKER_SEGMENT_DISPUTE_H
#define GM_BROKER_SEGMENT_DISPUTE_H

#include "broker/state/state.h"

/* An adopted segment and a delivered second run differ. In this function and the next two, *changed
   is set if a decision was taken; any run of the job may then be gone. */
enum gm_status gm_broker_difference_note(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *segment,
                                         struct gm_broker_segment *second,
                                         bool *changed) GM_MUST_USE;
enum gm_status gm_broker_dispute_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute,
                                        bool *changed) GM_MUST_USE;
/* Ends a claim of NaN that no segment contradicts. If trusted workers have computed its step in
   shards, there is no tile to dispute, and its key loses as much as by staying away. */
enum gm_status gm_broker_claim_close(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *claim) GM_MUST_USE;
/* Of a rerun whose lease is no longer open. */
enum gm_status gm_broker_rerun_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *rerun, bool *changed) GM_MUST_USE;

/* The rerun has just committed this step. It stays, even if that decides the dispute. */
enum gm_status gm_broker_rerun_step(struct gm_broker *broker, struct gm_broker_job *job,
                                    struct gm_broker_segment *rerun,
                                    const struct gm_step_commit *commit) GM_MUST_USE;
/* Whether it has answered, and waited long enough for the other side. */
bool gm_broker_rerun_yields(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *rerun);
/* What a check found of a rerun's answer; not a proof. */
enum gm_status gm_broker_dispute_checked(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *rerun,
                                         const struct gm_broker_checked *checked) GM_MUST_USE;

/* The evidence for its query has arrived. */
void gm_broker_rerun_answered(struct gm_broker *broker, struct gm_broker_job *job,
                              struct gm_broker_segment *rerun);

#endif
