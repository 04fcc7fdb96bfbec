#include "trust/sha256.h"

#include <sodium.h>

struct gm_hash gm_sha256(const struct gm_bytes *parts, size_t part_count)
{
    crypto_hash_sha256_state state;
    struct gm_hash hash;
    (void)crypto_hash_sha256_init(&state);
    for (size_t i = 0; i < part_count; i++)
        (void)crypto_hash_sha256_update(&state, parts[i].data, parts[i].size_bytes);
    (void)crypto_hash_sha256_final(&state, hash.bytes);
    return hash;
}

struct gm_hash gm_sha256_stream(struct gm_bytes (*next)(void *ctx), void *ctx)
{
    crypto_hash_sha256_state state;
    struct gm_hash hash;
    (void)crypto_hash_sha256_init(&state);
    for (struct gm_bytes part; (part = next(ctx)).size_bytes > 0;)
        (void)crypto_hash_sha256_update(&state, part.data, part.size_bytes);
    (void)crypto_hash_sha256_final(&state, hash.bytes);
    return hash;
}

struct gm_hash gm_sha256_hmac(struct gm_bytes key, struct gm_bytes text)
{
    crypto_auth_hmacsha256_state state;
    struct gm_hash hash;
    (void)crypto_auth_hmacsha256_init(&state, key.data, key.size_bytes);
    (void)crypto_auth_hmacsha256_update(&state, text.data, text.size_bytes);
    (void)crypto_auth_hmacsha256_final(&state, hash.bytes);
    return hash;
}
