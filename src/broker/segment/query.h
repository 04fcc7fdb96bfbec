/* The queries about a segment's steps: their nonces and challenges, and the checks of their
   evidence, which are carried out elsewhere. */
#ifndef GM_BROKER_SEGMENT_QUERY_H
#define GM_BROKER_SEGMENT_QUERY_H

#include "broker/state/state.h"

/* Of the last of so many steps; of none, what the lease commits to. */
void gm_broker_nonce(const struct gm_broker *broker, const struct gm_broker_segment *segment,
                     uint32_t count, uint8_t out[static GM_TOKEN_NONCE_BYTES]);
/* Those of all steps from `step` on, until the broker's step ends; NULL without memory. */
const struct gm_hash *gm_broker_nonces(struct gm_broker *broker,
                                       const struct gm_broker_segment *segment, uint32_t step);

/* Asks for an audit of the step that was committed last, if it is drawn. */
enum gm_status gm_broker_step_audit(struct gm_broker *broker, const struct gm_broker_job *job,
                                    struct gm_broker_segment *segment,
                                    const struct gm_step_commit *commit,
                                    const uint8_t nonce[static GM_TOKEN_NONCE_BYTES]) GM_MUST_USE;
/* Adds a query about that step, which does not ask anything yet. */
enum gm_status gm_broker_step_query_add(struct gm_broker_segment *segment,
                                        const struct gm_step_commit *commit) GM_MUST_USE;
/* Makes the one query of a rerun ask what the dispute's stage does. */
enum gm_status gm_broker_dispute_query(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *side,
                                       const struct gm_broker_segment *dispute) GM_MUST_USE;

/* Asks for checks of evidence that has arrived, as many as may be under way beside `under_way`. */
enum gm_status gm_broker_evidence_checks_issue(struct gm_broker *broker,
                                               uint32_t *under_way) GM_MUST_USE;
/* Takes CHECKED about a lease for a segment, which may have ended. */
enum gm_status gm_broker_evidence_checked(struct gm_broker *broker, struct gm_broker_lease *lease,
                                          const struct gm_broker_checked *checked) GM_MUST_USE;

/* Asks for the answers of the last committed step of a fed job. */
enum gm_status gm_broker_answers_query(struct gm_broker_segment *segment,
                                       const struct gm_step_commit *commit) GM_MUST_USE;

#endif
