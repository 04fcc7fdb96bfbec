/* Shamir's secret sharing (1979), byte by byte over GF(2^8). Any `least` shares give the secret,
   and fewer reveal nothing about it. The functions are pure, and their running time does not depend
   on the bytes. */
#ifndef GM_TRUST_SHAMIR_H
#define GM_TRUST_SHAMIR_H

#include <stdint.h>

enum { GM_SHAMIR_SECRET_BYTES = 32 };

/* Computes the share with `number`, from 1 to 255. `chance` has (least - 1) *
   GM_SHAMIR_SECRET_BYTES random bytes, which must be the same for all shares of a secret and never
   be used for another. */
void gm_shamir_split(const uint8_t secret[static GM_SHAMIR_SECRET_BYTES], const uint8_t *chance,
                     uint32_t least, uint8_t number, uint8_t out[static GM_SHAMIR_SECRET_BYTES]);
/* Recovers the secret from `least` concatenated shares and their numbers, which must be
   distinct. */
void gm_shamir_combine(const uint8_t *shares, const uint8_t *numbers, uint32_t least,
                       uint8_t out[static GM_SHAMIR_SECRET_BYTES]);

#endif
