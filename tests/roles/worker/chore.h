/* The work that a test's broker has: one small task over and over, leased and receipted by the
   depot's key. */
#ifndef GM_TEST_WORKER_CHORE_H
#define GM_TEST_WORKER_CHORE_H

#include "depot.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_challenge.h"

/* y = x + x over (side, side), and its sum. */
struct chore {
    bool by_processor;   /* what leases ask for */
    uint64_t late_count; /* outputs, from the first on, that leases call late */
    struct gm_hash program;
    struct gm_hash input;
};

void chore_init(struct chore *chore, struct blobs *blobs, uint32_t side);
struct gm_task chore_task(const struct chore *chore, uint32_t step, enum gm_profile profile);
/* Answers a lease request by a lease of this id. */
void chore_lease(const struct chore *chore, const struct depot *depot, struct gm_request *request,
                 const uint8_t lease[static GM_ID_BYTES], uint32_t step, enum gm_profile profile);
/* Answers an attestation by its receipt; gives what was attested. */
struct gm_attestation chore_receipt(const struct depot *depot, struct gm_request *request);
/* The same with a challenge, which is appended to `challenge`. */
struct gm_attestation chore_audit(const struct depot *depot, struct gm_request *request,
                                  enum gm_challenge_kind kind, struct gm_buf *challenge);

#endif
