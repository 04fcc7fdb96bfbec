/* A worker at the broker's desk that proves its capacity by a true chain of products, a small one.
 */
#ifndef GM_BROKER_PROVER_H
#define GM_BROKER_PROVER_H

#include "desk.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_verdict.h"
#include "training/executor/executor.h"
#include "verification/proof/audit/audit.h"
#include "verification/proof/capacity/capacity_proof.h"

/* Just fast enough for the least chain that may be asked for, in two seconds. */
enum { PROVER_SECONDS = 2, PROVER_MEMORY = 1 << 25 };
#define PROVER_CLAIM UINT64_C(2500000000)

struct prover_token {
    size_t size_bytes;
    uint8_t data[GM_TOKEN_BYTES_MAX];
};

struct prover {
    struct gm_desk desk;
    struct gm_error err;
    struct gm_device *device;
    struct gm_capacity_shape chain;
    struct gm_program *program;
    struct gm_executor *executor;
    struct gm_task task;
    struct gm_task_result result;
    struct prover_token lease, attestation, receipt, challenge, answer, verdict;
    struct gm_lease_token terms;
    struct gm_buf bytes; /* of the answer */
    bool has_recall;     /* that the broker wants compared with it */
    struct gm_hash recall;
};

#define PROVER_DEVICE ((const uint8_t *)"this very device")

void prover_init(struct prover *p);
void prover_fini(struct prover *p);
const struct gm_key *prover_key(const struct prover *p);

/* A question for a proof of a rate; asked. */
struct gm_message prover_asking(uint8_t request);
const struct gm_message *prover_ask(struct prover *p, uint8_t request);
/* Takes a LEASE, whoever had the idea; asks for one and takes it. */
void prover_took(struct prover *p, const struct gm_message *reply);
void prover_take(struct prover *p, uint8_t request);

/* Computes the chain of a seed, in so much of the desk's time. */
void prover_compute_in(struct prover *p, uint64_t seed, uint64_t time_ms);
void prover_compute(struct prover *p, uint64_t seed); /* in two seconds */
const struct gm_message *prover_attest(struct prover *p);
/* Names what was held; `spoilt`: or something else. */
void prover_recall(struct prover *p, bool spoilt);
const struct gm_message *prover_pledge(struct prover *p);
/* Puts the bytes and says so: the broker asks for a check. */
void prover_upload(struct prover *p);
/* As the broker's thread does it. */
enum gm_audit_outcome prover_check(struct prover *p);
/* All of these after a lease, well done. */
void prover_prove_in(struct prover *p, uint64_t time_ms);
/* RELEASE, UPLOADED or VERDICT_ASK about the lease; what the verdict's token finds. */
const struct gm_message *prover_says(struct prover *p, enum gm_message_type type);
enum gm_finding prover_finding(struct prover *p, uint64_t state);
struct gm_capacity_proof prover_proof(const struct prover *p);

/* The slot says HELLO with this device and claim, and asks for work, of which there is none: from
   then on it may be challenged. */
void prover_greet(struct prover *p, uint8_t slot, const uint8_t *device, uint64_t flops_per_s);
/* What the broker has noted of the device's rate; 0: nothing. */
uint64_t prover_rate(const struct prover *p, const uint8_t *device);
void prover_expect_error(const struct gm_message *reply, enum gm_status status);

#endif
