/* Key agreement between two keys: X25519, then HKDF. */
#ifndef GM_TRUST_PAIR_H
#define GM_TRUST_PAIR_H

#include "foundations/trust/key.h"
#include "foundations/trust/noise/noise.h"
#include "foundations/trust/stream.h"

struct gm_pair {
    uint8_t seed[GM_STREAM_KEY_BYTES]; /* a shared key for the random generator in trust/stream.h */
    struct gm_noise_cipher cipher;     /* Each side must encrypt under its own nonce counters. */
};

/* Derives secrets that are the same for both parties, and different for each `purpose`. Returns
   false if the peer's public key is invalid. */
bool gm_pair_make(struct gm_pair *pair, const struct gm_key *own, const struct gm_key_public *peer,
                  const struct gm_hash *purpose) GM_MUST_USE;
void gm_pair_wipe(struct gm_pair *pair);

#endif
