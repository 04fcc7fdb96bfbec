/* Checks that the cache of valid signatures (signatures.c) lets no invalid signature pass. */
#include "gm_test.h"

#include "foundations/trust/key.h"

Test(signatures, a_change_of_any_byte_is_still_found)
{
    struct gm_key key;
    struct {
        struct gm_key_public key;
        uint8_t message[40], signature[GM_SIGNATURE_SIZE];
    } triple = {.message = "a message"};
    const struct gm_bytes message = {triple.message, sizeof triple.message};
    cr_assert_eq(gm_key_generate(&key, NULL), GM_OK);
    triple.key = key.public_key;
    gm_key_sign(&key, message, triple.signature);
    for (size_t i = 0; i < sizeof triple; i++) {
        cr_assert(gm_key_verify(&triple.key, message, triple.signature));
        ((uint8_t *)&triple)[i] ^= 1;
        cr_assert_not(gm_key_verify(&triple.key, message, triple.signature), "byte %zu", i);
        ((uint8_t *)&triple)[i] ^= 1;
    }
}
