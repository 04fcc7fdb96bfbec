/* A cache of signature checks. All parties of a simulated market live in one process, which would
   otherwise spend half its time verifying signatures that it has just made. The linker wraps
   libsodium's functions with these, which remember valid triples of key, message and signature. Any
   other triple, such as a forged or damaged one, is still verified by libsodium. */
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/key.h"

enum { REMEMBERED = 512 };

static thread_local struct gm_hash valid[REMEMBERED];

static struct gm_hash triple_hash(const uint8_t *key, const uint8_t *signature,
                                  const uint8_t *message, size_t size_bytes)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    gm_blake3_update(&hasher, key, GM_KEY_SIZE);
    gm_blake3_update(&hasher, signature, GM_SIGNATURE_SIZE);
    gm_blake3_update(&hasher, message, size_bytes);
    return gm_blake3_final(&hasher);
}

static struct gm_hash *cache_slot_of(const struct gm_hash *triple)
{
    return &valid[gm_load_u64(triple->bytes) % REMEMBERED];
}

typedef int sign_function(uint8_t *signature, unsigned long long *signature_bytes,
                          const uint8_t *message, unsigned long long size_bytes,
                          const uint8_t *secret);
typedef int verify_function(const uint8_t *signature, const uint8_t *message,
                            unsigned long long size_bytes, const uint8_t *key);

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
sign_function __real_crypto_sign_detached, __wrap_crypto_sign_detached;
verify_function __real_crypto_sign_verify_detached, __wrap_crypto_sign_verify_detached;

int __wrap_crypto_sign_detached(uint8_t *signature, unsigned long long *signature_bytes,
                                const uint8_t *message, unsigned long long size_bytes,
                                const uint8_t *secret)
{
    /* libsodium's secret key ends with the public key. A wiped key's signature is invalid, so it is
       not cached. */
    static const uint8_t wiped[GM_KEY_SIZE];
    const uint8_t *key = secret + GM_KEY_SECRET_SIZE - GM_KEY_SIZE;
    const int code =
        __real_crypto_sign_detached(signature, signature_bytes, message, size_bytes, secret);
    const struct gm_hash triple = triple_hash(key, signature, message, size_bytes);
    if (code == 0 && memcmp(key, wiped, sizeof wiped) != 0)
        *cache_slot_of(&triple) = triple;
    return code;
}

int __wrap_crypto_sign_verify_detached(const uint8_t *signature, const uint8_t *message,
                                       unsigned long long size_bytes, const uint8_t *key)
{
    const struct gm_hash triple = triple_hash(key, signature, message, size_bytes);
    if (gm_hash_equal(cache_slot_of(&triple), &triple))
        return 0;
    return __real_crypto_sign_verify_detached(signature, message, size_bytes, key);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
