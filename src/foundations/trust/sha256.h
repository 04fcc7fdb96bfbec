/* SHA-256 (FIPS 180-4), for external formats that require it. Gradmill's own hashes are BLAKE3. */
#ifndef GM_TRUST_SHA256_H
#define GM_TRUST_SHA256_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

struct crypto_hash_sha256_state;

/* Does what libsodium's crypto_hash_sha256_update does, but with the CPU's instructions if it has
   them. The libraries that use those are too large for the release, or not under its licence. */
void gm_sha256_update(struct crypto_hash_sha256_state *state, struct gm_bytes part);
/* Returns the hash of the concatenated parts. */
struct gm_hash gm_sha256(const struct gm_bytes *parts, size_t part_count);
/* Hashes the parts that `next` returns, until one is empty. */
struct gm_hash gm_sha256_stream(struct gm_bytes (*next)(void *ctx), void *ctx);
/* Returns HMAC-SHA-256 (RFC 2104) of the text. */
struct gm_hash gm_sha256_hmac(struct gm_bytes key, struct gm_bytes text);

#endif
