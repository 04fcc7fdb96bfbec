#include "foundations/trust/audit_seed.h"

#include <string.h>

#include <sodium.h>

#include "foundations/trust/blake3/blake3.h"

/* What only the broker can work out of a lease and 32 bytes more. */
static struct gm_hash secret_derive(const char *context, const struct gm_key *broker,
                                    const uint8_t lease[static GM_TOKEN_ID_BYTES],
                                    const uint8_t more[static GM_TOKEN_NONCE_BYTES])
{
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, context);
    gm_blake3_update(&hasher, broker->secret, GM_KEY_SIZE); /* the seed; the rest is public */
    gm_blake3_update(&hasher, lease, GM_TOKEN_ID_BYTES);
    gm_blake3_update(&hasher, more, GM_TOKEN_NONCE_BYTES);
    struct gm_hash hash = gm_blake3_final(&hasher);
    sodium_memzero(&hasher, sizeof hasher);
    return hash;
}

void gm_audit_nonce(uint8_t out[static GM_TOKEN_NONCE_BYTES], const struct gm_key *broker,
                    const uint8_t lease[static GM_TOKEN_ID_BYTES],
                    const uint8_t lease_nonce[static GM_TOKEN_NONCE_BYTES])
{
    const struct gm_hash nonce = secret_derive(GM_AUDIT_SECRET_CONTEXT, broker, lease, lease_nonce);
    memcpy(out, nonce.bytes, GM_TOKEN_NONCE_BYTES);
}

uint64_t gm_audit_lot(const struct gm_key *broker, const uint8_t lease[static GM_TOKEN_ID_BYTES],
                      const struct gm_key_public *key)
{
    const struct gm_hash lot = secret_derive(GM_AUDIT_PARTNER_CONTEXT, broker, lease, key->bytes);
    return gm_load_u64(lot.bytes);
}

struct gm_hash gm_audit_commitment(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES])
{
    return gm_blake3_derive(GM_AUDIT_NONCE_CONTEXT, nonce, GM_TOKEN_NONCE_BYTES);
}

struct gm_hash gm_audit_seed(const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                             const struct gm_hash *attestation)
{
    uint8_t both[GM_TOKEN_NONCE_BYTES + GM_HASH_SIZE];
    memcpy(both, nonce, GM_TOKEN_NONCE_BYTES);
    memcpy(both + GM_TOKEN_NONCE_BYTES, attestation->bytes, GM_HASH_SIZE);
    return gm_blake3_derive(GM_AUDIT_SEED_CONTEXT, both, sizeof both);
}
