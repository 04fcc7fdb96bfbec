#include "foundations/trust/sha256.h"

#include <sodium.h>

#include "foundations/base/cpu.h"

#if defined(__x86_64__)
#include <immintrin.h>

enum { BLOCK_BYTES = 64 };

static const uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/* The instructions keep the eight words of the state in two registers, as ABEF and CDGH. */
[[gnu::target("sha,ssse3")]] static void blocks_compress(uint32_t state[8], const uint8_t *data,
                                                         size_t count)
{
    static const int order[8] = {5, 4, 1, 0, 7, 6, 3, 2};
    const __m128i big_endian = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
    uint32_t words[8];
    for (int i = 0; i < 8; i++)
        words[i] = state[order[i]];
    __m128i abef = _mm_loadu_si128((const void *)words);
    __m128i cdgh = _mm_loadu_si128((const void *)(words + 4));
    for (; count > 0; count--, data += BLOCK_BYTES) {
        const __m128i before[2] = {abef, cdgh};
        __m128i w[4];
        for (int i = 0; i < 4; i++)
            w[i] = _mm_shuffle_epi8(_mm_loadu_si128((const void *)(data + 16 * i)), big_endian);
#pragma GCC unroll 16
        for (int i = 0; i < 16; i++) {
            const __m128i sum =
                _mm_add_epi32(w[i % 4], _mm_loadu_si128((const void *)(round_constants + 4 * i)));
            cdgh = _mm_sha256rnds2_epu32(cdgh, abef, sum);
            abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_shuffle_epi32(sum, 0x0e));
            const __m128i last = w[(i + 3) % 4];
            const __m128i partial = _mm_add_epi32(_mm_sha256msg1_epu32(w[i % 4], w[(i + 1) % 4]),
                                                  _mm_alignr_epi8(last, w[(i + 2) % 4], 4));
            w[i % 4] = _mm_sha256msg2_epu32(partial, last);
        }
        abef = _mm_add_epi32(abef, before[0]);
        cdgh = _mm_add_epi32(cdgh, before[1]);
    }
    _mm_storeu_si128((void *)words, abef);
    _mm_storeu_si128((void *)(words + 4), cdgh);
    for (int i = 0; i < 8; i++)
        state[order[i]] = words[i];
}
#endif

void gm_sha256_update(crypto_hash_sha256_state *state, struct gm_bytes part)
{
#if defined(__x86_64__)
    /* libsodium counts bits, and keeps the bytes of a block that is not full. */
    const size_t head_bytes = (size_t)(-(state->count / 8) % BLOCK_BYTES);
    if (part.size_bytes >= head_bytes + BLOCK_BYTES && gm_cpu_has_sha()) {
        const size_t count = (part.size_bytes - head_bytes) / BLOCK_BYTES;
        const size_t done_bytes = head_bytes + count * BLOCK_BYTES;
        (void)crypto_hash_sha256_update(state, part.data, head_bytes);
        blocks_compress(state->state, part.data + head_bytes, count);
        state->count += (uint64_t)count * BLOCK_BYTES * 8;
        part = (struct gm_bytes){part.data + done_bytes, part.size_bytes - done_bytes};
    }
#endif
    (void)crypto_hash_sha256_update(state, part.data, part.size_bytes);
}

struct gm_hash gm_sha256(const struct gm_bytes *parts, size_t part_count)
{
    crypto_hash_sha256_state state;
    struct gm_hash hash;
    (void)crypto_hash_sha256_init(&state);
    for (size_t i = 0; i < part_count; i++)
        gm_sha256_update(&state, parts[i]);
    (void)crypto_hash_sha256_final(&state, hash.bytes);
    return hash;
}

struct gm_hash gm_sha256_stream(struct gm_bytes (*next)(void *ctx), void *ctx)
{
    crypto_hash_sha256_state state;
    struct gm_hash hash;
    (void)crypto_hash_sha256_init(&state);
    for (struct gm_bytes part; (part = next(ctx)).size_bytes > 0;)
        gm_sha256_update(&state, part);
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
