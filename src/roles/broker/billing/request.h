/* Idempotency of the requests that move credits or submit a job. Each one that succeeds is recorded
   for good, under its sender's key and its id, in the same transaction as its effect. */
#ifndef GM_BROKER_BILLING_REQUEST_H
#define GM_BROKER_BILLING_REQUEST_H

#include "roles/broker/state/state.h"

/* Records are kept for good, so a key other than the operator's may add only so many. */
enum { GM_BROKER_REQUESTS_PER_DAY = 10000 };

/* Looks up the event's request: CREDIT, BUDGET, BOND or SUBMIT. If its id was used before,
 *answered is set, and the reply is `done`, or an error if the arguments were different.
   A new id beyond the quota is answered too, with an error. */
enum gm_status gm_broker_request_replay(struct gm_broker *broker, const struct gm_message *done,
                                        bool *answered) GM_MUST_USE;
/* Records the event's request, after its postings. */
enum gm_status gm_broker_request_record(struct gm_broker *broker) GM_MUST_USE;
/* Answers whether the sender has used a request id at this partition. With `ask->claim`, it instead
   reserves the id for that partition. */
enum gm_status gm_broker_request_ask(struct gm_broker *broker,
                                     const struct gm_msg_request_ask *ask) GM_MUST_USE;
/* Records the id of a request whose arguments are not known, so that any retry counts as done.
 *added is cleared if the id has a record already. */
enum gm_status gm_broker_request_id_record(struct gm_broker *broker,
                                           const struct gm_key_public *sender,
                                           const uint8_t id[static GM_ID_BYTES],
                                           bool *added) GM_MUST_USE;
/* Hashes the arguments of a SUBMIT, BUDGET, BOND or CREDIT request, as its record holds them. */
enum gm_status gm_broker_request_hash(const struct gm_message *message,
                                      struct gm_hash *out) GM_MUST_USE;

#endif
