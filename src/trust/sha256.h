/* SHA-256 (FIPS 180-4), for the formats of others: names of our own are BLAKE3. */
#ifndef GM_TRUST_SHA256_H
#define GM_TRUST_SHA256_H

#include "base/bytes.h"
#include "trust/hash.h"

/* Of the parts, one after the other. */
struct gm_hash gm_sha256(const struct gm_bytes *parts, size_t part_count);
/* Hashes the parts that `next` returns, until one is empty. */
struct gm_hash gm_sha256_stream(struct gm_bytes (*next)(void *ctx), void *ctx);
/* HMAC (RFC 2104) with it. */
struct gm_hash gm_sha256_hmac(struct gm_bytes key, struct gm_bytes text);

#endif
