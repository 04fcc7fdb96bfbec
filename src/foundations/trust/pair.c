#include "foundations/trust/pair.h"

#include <string.h>

#include <sodium.h>

#include "foundations/trust/noise/noise_state.h"

bool gm_pair_make(struct gm_pair *pair, const struct gm_key *own, const struct gm_key_public *peer,
                  const struct gm_hash *purpose)
{
    uint8_t secret[GM_KEY_SIZE], point[GM_KEY_SIZE], common[GM_KEY_SIZE];
    uint8_t salt[GM_NOISE_HASH_BYTES] = {0}, first[GM_NOISE_HASH_BYTES],
            second[GM_NOISE_HASH_BYTES];
    memcpy(salt, purpose->bytes, GM_HASH_SIZE);
    gm_key_to_x25519(own, secret);
    const bool there = gm_key_public_to_x25519(peer, point) &&
                       crypto_scalarmult_curve25519(common, secret, point) == 0;
    if (there) {
        gm_noise_hkdf(salt, (struct gm_bytes){common, sizeof common}, first, second);
        memcpy(pair->seed, first, sizeof pair->seed);
        memcpy(pair->cipher.key, second, sizeof pair->cipher.key);
    }
    sodium_memzero(secret, sizeof secret);
    sodium_memzero(common, sizeof common);
    sodium_memzero(first, sizeof first);
    sodium_memzero(second, sizeof second);
    return there;
}

void gm_pair_wipe(struct gm_pair *pair)
{
    sodium_memzero(pair, sizeof *pair);
}
