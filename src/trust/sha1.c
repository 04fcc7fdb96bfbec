#include "trust/sha1.h"

#include <string.h>

void gm_sha1_init(struct gm_sha1 *sha1)
{
    *sha1 = (struct gm_sha1){.state = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0}};
}

static uint32_t rotate_left(uint32_t value, int bits)
{
    return value << bits | value >> (32 - bits);
}

/* FIPS 180-4, section 6.1.2. */
static void block_add(struct gm_sha1 *sha1)
{
    static const uint32_t constants[4] = {0x5a827999, 0x6ed9eba1, 0x8f1bbcdc, 0xca62c1d6};
    uint32_t words[80];
    uint32_t a = sha1->state[0], b = sha1->state[1], c = sha1->state[2], d = sha1->state[3];
    uint32_t e = sha1->state[4];
    for (int i = 0; i < 16; i++) {
        const uint8_t *at = sha1->block + 4 * i;
        words[i] = (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
    }
    for (int i = 16; i < 80; i++)
        words[i] = rotate_left(words[i - 3] ^ words[i - 8] ^ words[i - 14] ^ words[i - 16], 1);
    for (int i = 0; i < 80; i++) {
        uint32_t mixed = i < 20   ? (b & c) | (~b & d)
                         : i < 40 ? b ^ c ^ d
                         : i < 60 ? (b & c) | (b & d) | (c & d)
                                  : b ^ c ^ d;
        uint32_t next = rotate_left(a, 5) + mixed + e + constants[i / 20] + words[i];
        e = d;
        d = c;
        c = rotate_left(b, 30);
        b = a;
        a = next;
    }
    sha1->state[0] += a;
    sha1->state[1] += b;
    sha1->state[2] += c;
    sha1->state[3] += d;
    sha1->state[4] += e;
}

void gm_sha1_update(struct gm_sha1 *sha1, const void *data, size_t size_bytes)
{
    const uint8_t *at = data;
    while (size_bytes > 0) {
        size_t begun = (size_t)(sha1->size_bytes % GM_SHA1_BLOCK);
        size_t size = size_bytes < GM_SHA1_BLOCK - begun ? size_bytes : GM_SHA1_BLOCK - begun;
        memcpy(sha1->block + begun, at, size);
        sha1->size_bytes += size;
        at += size;
        size_bytes -= size;
        if (begun + size == GM_SHA1_BLOCK)
            block_add(sha1);
    }
}

void gm_sha1_final(struct gm_sha1 *sha1, uint8_t out[GM_SHA1_SIZE])
{
    static const uint8_t end[GM_SHA1_BLOCK] = {0x80};
    uint64_t bits = sha1->size_bytes * 8;
    uint8_t length[8];
    for (int i = 0; i < 8; i++)
        length[i] = (uint8_t)(bits >> (56 - 8 * i));
    size_t begun = (size_t)(sha1->size_bytes % GM_SHA1_BLOCK);
    gm_sha1_update(sha1, end, (begun < 56 ? 56 : 120) - begun);
    gm_sha1_update(sha1, length, sizeof length);
    for (int i = 0; i < GM_SHA1_SIZE; i++)
        out[i] = (uint8_t)(sha1->state[i / 4] >> (24 - 8 * (i % 4)));
}
