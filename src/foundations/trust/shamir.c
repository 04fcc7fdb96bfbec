#include "foundations/trust/shamir.h"

#include <string.h>

/* Multiplies in GF(2^8), modulo x^8 + x^4 + x^3 + x + 1. */
static uint8_t gf_multiply(uint8_t a, uint8_t b)
{
    unsigned product = 0, left = a;
    for (int bit = 0; bit < 8; bit++) {
        product ^= left & -(b >> bit & 1U);
        left = (left << 1) ^ (0x11bU & -(left >> 7 & 1U));
    }
    return (uint8_t)product;
}

/* Returns a^254, which is the inverse of `a` in GF(2^8). */
static uint8_t inverse(uint8_t a)
{
    uint8_t power = a, result = 1;
    for (int bit = 1; bit < 8; bit++) {
        power = gf_multiply(power, power);
        result = gf_multiply(result, power);
    }
    return result;
}

void gm_shamir_split(const uint8_t secret[static GM_SHAMIR_SECRET_BYTES], const uint8_t *chance,
                     uint32_t least, uint8_t number, uint8_t out[static GM_SHAMIR_SECRET_BYTES])
{
    memset(out, 0, GM_SHAMIR_SECRET_BYTES);
    for (uint32_t i = least; i-- > 0;) {
        const uint8_t *factor = i == 0 ? secret : chance + (i - 1) * GM_SHAMIR_SECRET_BYTES;
        for (int j = 0; j < GM_SHAMIR_SECRET_BYTES; j++)
            out[j] = gf_multiply(out[j], number) ^ factor[j];
    }
}

/* The secret is the Lagrange interpolation of the shares at x = 0. */
void gm_shamir_combine(const uint8_t *shares, const uint8_t *numbers, uint32_t least,
                       uint8_t out[static GM_SHAMIR_SECRET_BYTES])
{
    memset(out, 0, GM_SHAMIR_SECRET_BYTES);
    for (uint32_t i = 0; i < least; i++) {
        uint8_t above = 1, below = 1;
        for (uint32_t j = 0; j < least; j++) {
            above = j == i ? above : gf_multiply(above, numbers[j]);
            below = j == i ? below : gf_multiply(below, numbers[j] ^ numbers[i]);
        }
        const uint8_t weight = gf_multiply(above, inverse(below));
        for (int j = 0; j < GM_SHAMIR_SECRET_BYTES; j++)
            out[j] ^= gf_multiply(weight, shares[i * GM_SHAMIR_SECRET_BYTES + (uint32_t)j]);
    }
}
