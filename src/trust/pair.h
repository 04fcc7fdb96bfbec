/* Key agreement between two keys: X25519, then HKDF. */
#ifndef GM_TRUST_PAIR_H
#define GM_TRUST_PAIR_H

#include "trust/key.h"
#include "trust/noise/noise.h"
#include "trust/stream.h"

struct gm_pair {
    uint8_t seed[GM_STREAM_KEY_BYTES]; /* of a stream */
    struct gm_noise_cipher cipher;     /* each side seals under counters of its own */
};

/* The same for both, and another one for each purpose. False: the peer's key is none. */
bool gm_pair_make(struct gm_pair *pair, const struct gm_key *own, const struct gm_key_public *peer,
                  const struct gm_hash *purpose) GM_MUST_USE;
void gm_pair_wipe(struct gm_pair *pair);

#endif
