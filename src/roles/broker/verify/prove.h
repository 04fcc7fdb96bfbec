/* Proofs of capacity: a lease of its own, outside any job, of a chain of products whose numbers
   neither side chose (proof/capacity/capacity.h). It goes on as every lease does: attestation,
   receipt, challenge, answer, verdict. What is found right says how fast the slot is; what is not
   answered says nothing and costs nothing; a lie that is proven costs the key. Where memory is to
   be proven the worker names at once what it held (proof/capacity/capacity_memory.h). What the
   broker notes is what the tokens prove to anybody else. */
#ifndef GM_BROKER_VERIFY_PROVE_H
#define GM_BROKER_VERIFY_PROVE_H

#include "foundations/tensors/task.h"
#include "roles/broker/state/state.h"
#include "roles/broker/verify/audit.h"

/* Serves PROVE_ASK: a lease; none, with the reason. A device of a key has one proof open: a second
   question ends the first. When too many keys have one, the oldest gives way, and those of keys
   that have shown nothing yet before all others: keys cost nothing, and must not keep anybody out.
 */
enum gm_status gm_broker_prove_ask(struct gm_broker *broker,
                                   const struct gm_msg_prove_ask *ask) GM_MUST_USE;
/* Whether one more may be open without another giving way. */
bool gm_broker_prove_room(const struct gm_broker *broker);
/* Leases a chain to whoever asks now, and replies with it. */
enum gm_status gm_broker_prove_grant(struct gm_broker *broker, const struct gm_broker_id *id,
                                     uint32_t slot, const struct gm_msg_prove_ask *ask,
                                     const struct gm_capacity_shape *chain) GM_MUST_USE;
/* The attestation of an open proof, in time: receipt and challenge. */
enum gm_status gm_broker_prove_attest(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      const struct gm_msg_attest *attest) GM_MUST_USE;
/* Serves RECALL, of an attested one. */
enum gm_status gm_broker_prove_recall(struct gm_broker *broker,
                                      const struct gm_msg_recall *recall) GM_MUST_USE;
/* UPLOADED of an attested one. */
enum gm_status gm_broker_prove_uploaded(struct gm_broker *broker,
                                        struct gm_broker_lease *lease) GM_MUST_USE;
enum gm_status gm_broker_prove_checked(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const struct gm_broker_checked *checked) GM_MUST_USE;
/* There is no valid answer: nothing is proven. */
enum gm_status gm_broker_prove_silence(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const char *why) GM_MUST_USE;

#endif
