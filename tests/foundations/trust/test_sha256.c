/* Our SHA-256 equals libsodium's own, wherever a text is cut into parts. */
#include "gm_test.h"

#include <sodium.h>
#include <string.h>

#include "foundations/trust/sha256.h"

Test(sha256, every_size_and_cut_gives_the_hash_of_libsodium)
{
    uint8_t text[330], want[GM_HASH_SIZE];
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (uint8_t)(i * i * 167 + i / 7);
    for (size_t size = 0; size <= sizeof text; size++) {
        cr_assert_eq(crypto_hash_sha256(want, text, size), 0);
        for (size_t cut = 0; cut <= size; cut++) {
            const struct gm_hash found =
                gm_sha256((struct gm_bytes[]){{text, cut}, {text + cut, size - cut}}, 2);
            cr_assert(memcmp(found.bytes, want, sizeof want) == 0, "%zu cut at %zu", size, cut);
        }
    }
}
