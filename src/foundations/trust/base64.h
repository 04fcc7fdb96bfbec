/* Base64 with padding (RFC 4648, 4). */
#ifndef GM_TRUST_BASE64_H
#define GM_TRUST_BASE64_H

#include "foundations/base/bytes.h"

/* The size of the encoded text, including its terminating NUL. */
#define GM_BASE64_SIZE(size_bytes) (((size_bytes) + 2) / 3 * 4 + 1)

/* `out` must have room for GM_BASE64_SIZE(size_bytes) characters. Returns `out`. */
char *gm_base64_encode(char *out, const uint8_t *data, size_t size_bytes);
/* Returns false unless the text is the canonical encoding of exactly `size_bytes` bytes. */
bool gm_base64_decode(uint8_t *out, size_t size_bytes, struct gm_bytes text) GM_MUST_USE;

#endif
