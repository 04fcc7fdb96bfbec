#include "foundations/trust/base64.h"

#include <sodium.h>

char *gm_base64_encode(char *out, const uint8_t *data, size_t size_bytes)
{
    return sodium_bin2base64(out, GM_BASE64_SIZE(size_bytes), data, size_bytes,
                             sodium_base64_VARIANT_ORIGINAL);
}

bool gm_base64_decode(uint8_t *out, size_t size_bytes, struct gm_bytes text)
{
    size_t decoded_bytes = 0;
    return sodium_base642bin(out, size_bytes, (const char *)text.data, text.size_bytes, NULL,
                             &decoded_bytes, NULL, sodium_base64_VARIANT_ORIGINAL) == 0 &&
           decoded_bytes == size_bytes;
}
