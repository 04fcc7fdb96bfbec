/* Where an audit's randomness comes from: neither side can choose it after it saw what the other
   did. The broker commits to a nonce in the lease, before there is a root; the worker commits to a
   root in the attestation, before it sees the nonce; the seed is made from both. All pure. */
#ifndef GM_TRUST_AUDIT_SEED_H
#define GM_TRUST_AUDIT_SEED_H

#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"

#define GM_AUDIT_SECRET_CONTEXT "gradmill 2026-11-22 audit secret 1"
#define GM_AUDIT_NONCE_CONTEXT  "gradmill 2026-11-22 audit nonce 1"
#define GM_AUDIT_SEED_CONTEXT   "gradmill 2026-11-22 audit seed 1"

#define GM_AUDIT_PARTNER_CONTEXT "gradmill 2026-12-23 audit partner 1"

/* The lot that a key has drawn to do the lease's task, too: nobody else can tell who has which. */
uint64_t gm_audit_lot(const struct gm_key *broker, const uint8_t lease[static GM_TOKEN_ID_BYTES],
                      const struct gm_key_public *key);

/* The nonce of a lease's challenge, from the broker's key: nothing has to be stored, and after a
   crash it is still the one that was committed to. The lease's own nonce is in it because lease ids
   may come again once they are forgotten: a worker would then know the nonce beforehand. */
void gm_audit_nonce(uint8_t out[static GM_TOKEN_NONCE_BYTES], const struct gm_key *broker,
                    const uint8_t lease[static GM_TOKEN_ID_BYTES],
                    const uint8_t lease_nonce[static GM_TOKEN_NONCE_BYTES]);
/* What the lease says of it: its `audit`. */
struct gm_hash gm_audit_commitment(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES]);
/* Everything that an audit asks for follows from this. `attestation` is the token's hash. */
struct gm_hash gm_audit_seed(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                             const struct gm_hash *attestation);

#endif
