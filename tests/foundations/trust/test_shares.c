/* Tests Shamir secret sharing: any set of enough shares gives the secret, and one share fewer does
   not. */
#include <string.h>

#include "foundations/trust/shamir.h"
#include "foundations/trust/stream.h"
#include "gm_test.h"

enum { COUNT = 7, LEAST = 5, BYTES = GM_SHAMIR_SECRET_BYTES };

/* FIPS 197, 4.2: {57} times {83} is {c1}. */
Test(trust_shares, are_points_of_a_polynomial_over_the_published_field)
{
    const uint8_t secret[BYTES] = {0, 1}, chance[BYTES] = {0x57, 0x57};
    uint8_t share[BYTES];
    gm_shamir_split(secret, chance, 2, 0x83, share);
    cr_assert_eq(share[0], 0xc1);
    cr_assert_eq(share[1], 0xc0);
    cr_assert_eq(share[2], 0);
}

/* Copies the shares selected by the mask `bits` and their numbers, and returns how many there
   are. */
static int shares_pick(uint8_t shares[COUNT][BYTES], unsigned bits, uint8_t *out, uint8_t *numbers)
{
    int count = 0;
    for (int i = 0; i < COUNT; i++) {
        if ((bits >> i & 1) == 0)
            continue;
        memcpy(out + (size_t)count * BYTES, shares[i], BYTES);
        numbers[count++] = (uint8_t)(i + 1);
    }
    return count;
}

Test(trust_shares, any_that_suffice_give_the_secret)
{
    uint8_t bytes[LEAST * BYTES], shares[COUNT][BYTES], some[COUNT * BYTES], numbers[COUNT];
    uint8_t found[BYTES];
    struct gm_stream stream;
    gm_stream_init(&stream, (const uint8_t[GM_STREAM_KEY_BYTES]){7});
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)gm_stream_u64(&stream);
    for (int i = 0; i < COUNT; i++)
        gm_shamir_split(bytes, bytes + BYTES, LEAST, (uint8_t)(i + 1), shares[i]);
    for (unsigned bits = 0; bits < 1U << COUNT; bits++) {
        const int count = shares_pick(shares, bits, some, numbers);
        if (count != LEAST && count != LEAST - 1)
            continue;
        gm_shamir_combine(some, numbers, (uint32_t)count, found);
        cr_assert_eq(memcmp(found, bytes, BYTES) == 0, count == LEAST, "shares %x", bits);
    }
}
