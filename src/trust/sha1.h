/* SHA-1, as git and the WebSocket handshake need it. It is not collision resistant. */
#ifndef GM_TRUST_SHA1_H
#define GM_TRUST_SHA1_H

#include <stddef.h>
#include <stdint.h>

enum { GM_SHA1_SIZE = 20, GM_SHA1_BLOCK = 64 };

struct gm_sha1 {
    uint32_t state[5];
    uint64_t size_bytes;
    uint8_t block[GM_SHA1_BLOCK];
};

void gm_sha1_init(struct gm_sha1 *sha1);
void gm_sha1_update(struct gm_sha1 *sha1, const void *data, size_t size_bytes);
void gm_sha1_final(struct gm_sha1 *sha1, uint8_t out[GM_SHA1_SIZE]);

#endif
