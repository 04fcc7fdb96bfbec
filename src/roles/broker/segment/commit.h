/* What a segment's worker sends: commits, evidence, the attestation of its end and its state. Each
   function serves a request about a lease of the event's peer. */
#ifndef GM_BROKER_SEGMENT_COMMIT_H
#define GM_BROKER_SEGMENT_COMMIT_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_commit(struct gm_broker *broker,
                                const struct gm_msg_commit *commit) GM_MUST_USE;
enum gm_status gm_broker_evidence(struct gm_broker *broker,
                                  const struct gm_msg_evidence *evidence) GM_MUST_USE;
/* Handles the attestation with which a worker ends a segment. Its lease must be live and not
   expired. */
enum gm_status gm_broker_segment_attest(struct gm_broker *broker, struct gm_broker_segment *segment,
                                        const struct gm_msg_attest *attest) GM_MUST_USE;
/* Handles the worker's report that it has uploaded the state and evidence of an attested
   segment. */
enum gm_status gm_broker_segment_uploaded(struct gm_broker *broker,
                                          struct gm_broker_segment *segment) GM_MUST_USE;

#endif
