/* The queries about a segment's steps: their nonces and challenges, and the checks of their
   evidence, which are carried out elsewhere. */
#ifndef GM_BROKER_SEGMENT_QUERY_H
#define GM_BROKER_SEGMENT_QUERY_H

#include "roles/broker/state/state.h"

/* Writes the audit nonce of the last of the segment's first `count` steps. For 0, that is the value
   to which the lease commits. */
void gm_broker_step_nonce_derive(const struct gm_broker *broker,
                                 const struct gm_broker_segment *segment, uint32_t count,
                                 uint8_t out[static GM_TOKEN_NONCE_BYTES]);
/* Returns the audit nonces of all the segment's steps from `step` on, or NULL if memory runs out.
   They are valid while the broker handles this event. */
const struct gm_hash *gm_broker_remaining_step_nonces(struct gm_broker *broker,
                                                      const struct gm_broker_segment *segment,
                                                      uint32_t step);

/* Asks for an audit of the step that was committed last, if the random draw selects it. */
enum gm_status gm_broker_step_audit(struct gm_broker *broker, const struct gm_broker_job *job,
                                    struct gm_broker_segment *segment,
                                    const struct gm_step_commit *commit,
                                    const uint8_t nonce[static GM_TOKEN_NONCE_BYTES]) GM_MUST_USE;
/* Adds an empty query about the step that was committed last, for the caller to fill in. */
enum gm_status gm_broker_step_query_add(struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit) GM_MUST_USE;
/* Sets the only query of the rerun `side` to the question of the dispute's current stage. */
enum gm_status gm_broker_dispute_query_issue(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *side,
                                             const struct gm_broker_segment *dispute) GM_MUST_USE;

/* Starts checks of evidence that has arrived, up to the broker's limit. *under_way counts the
   running checks, and is updated. */
enum gm_status gm_broker_evidence_checks_issue(struct gm_broker *broker,
                                               uint32_t *under_way) GM_MUST_USE;
/* Handles the result of a check (CHECKED) about a segment's lease, which may have ended
   meanwhile. */
enum gm_status gm_broker_evidence_checked(struct gm_broker *broker, struct gm_broker_lease *lease,
                                          const struct gm_broker_checked *checked) GM_MUST_USE;

/* Asks the worker for the answers that it generated in the last committed step of a fed job. */
enum gm_status gm_broker_answers_query_add(struct gm_broker_segment *segment,
                                           const struct gm_step_commit *commit) GM_MUST_USE;

#endif
