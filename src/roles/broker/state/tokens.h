/* Signs the broker's tokens and verifies attestations. */
#ifndef GM_BROKER_STATE_TOKENS_H
#define GM_BROKER_STATE_TOKENS_H

#include "foundations/trust/token/token_challenge.h"
#include "roles/broker/state/state.h"

/* What a lease's task runs. Nothing is owned. */
struct gm_broker_work {
    const struct gm_program *program;
    const struct gm_hash *name; /* of the program */
    enum gm_profile profile;
    uint64_t flops; /* that whoever did it must have counted; 0: a proof's, which are its own */
    uint32_t steps; /* of a segment, which has no program; else 0 */
};
struct gm_broker_work gm_broker_work_of(const struct gm_broker_job *job, struct gm_task_id task);

enum gm_status gm_broker_sign_lease(struct gm_broker *broker, const struct gm_broker_work *work,
                                    struct gm_broker_lease *lease, uint64_t seed) GM_MUST_USE;
/* What a result is, besides its roots. */
struct gm_broker_said {
    bool diverged;
    bool traced;
    struct gm_hash trace;
    uint64_t issued_s, busy_ns; /* by the worker's clock */
};
/* It is valid, and by the lease's key, about that lease and for this broker. */
enum gm_status gm_broker_attestation_open(const struct gm_broker *broker,
                                          const struct gm_broker_lease *lease,
                                          struct gm_bytes token, struct gm_attestation *said,
                                          struct gm_error *err) GM_MUST_USE;
/* Everything that an attestation of this lease must say, and who must have signed it. */
enum gm_status gm_broker_check_attestation(const struct gm_broker *broker,
                                           const struct gm_broker_work *work,
                                           const struct gm_broker_lease *lease,
                                           struct gm_bytes token, const struct gm_hash *roots,
                                           uint32_t root_count, struct gm_broker_said *said,
                                           struct gm_error *err) GM_MUST_USE;
/* Two attestations, checked before, give the same result of the same task. */
enum gm_status gm_broker_attestations_agree(struct gm_bytes a, struct gm_bytes b,
                                            bool *agree) GM_MUST_USE;
/* Of lease->attestation; of lease->answer, once all of its bytes are here. */
enum gm_status gm_broker_sign_receipt(struct gm_broker *broker,
                                      struct gm_broker_lease *lease) GM_MUST_USE;
enum gm_status gm_broker_sign_answered(struct gm_broker *broker,
                                       struct gm_broker_lease *lease) GM_MUST_USE;
/* Of lease->attestation; the answer is due when the lease ends. */
enum gm_status gm_broker_sign_challenge(struct gm_broker *broker, struct gm_broker_lease *lease,
                                        const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                                        enum gm_challenge_kind kind, uint64_t samples) GM_MUST_USE;
/* That it answers lease->challenge, signed by whose lease it is; what it names. */
enum gm_status gm_broker_check_answer(const struct gm_broker *broker,
                                      const struct gm_broker_lease *lease, struct gm_bytes token,
                                      struct gm_hash *root, uint64_t *size_bytes,
                                      struct gm_error *err) GM_MUST_USE;
/* Of lease->verdict. */
enum gm_status gm_broker_sign_verdict(struct gm_broker *broker,
                                      struct gm_broker_lease *lease) GM_MUST_USE;

#endif
