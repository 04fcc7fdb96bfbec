#include "foundations/base/utf8.h"

size_t gm_utf8_read(struct gm_bytes text, uint32_t *code)
{
    static const uint32_t least[5] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *p = text.data;
    if (text.size_bytes == 0)
        return 0;
    if (p[0] < 0x80) {
        *code = p[0];
        return 1;
    }
    size_t size = p[0] >= 0xf0 ? 4 : p[0] >= 0xe0 ? 3 : 2;
    if (p[0] < 0xc2 || p[0] > 0xf4 || size > text.size_bytes)
        return 0;
    uint32_t found = p[0] & (0x7fu >> size);
    for (size_t i = 1; i < size; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
        found = found << 6 | (p[i] & 0x3f);
    }
    if (found < least[size] || found > 0x10ffff || (found >= 0xd800 && found < 0xe000))
        return 0;
    *code = found;
    return size;
}

size_t gm_utf8_write(uint8_t out[static 4], uint32_t code)
{
    if (code < 0x80) {
        out[0] = (uint8_t)code;
        return 1;
    }
    size_t size = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, code >>= 6)
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
    out[0] = (uint8_t)((0xf00 >> size) | code);
    return size;
}

size_t gm_utf8_valid_prefix_bytes(struct gm_bytes text)
{
    size_t at = 0, size = 1;
    uint32_t code;
    while (size > 0) {
        while (at < text.size_bytes && text.data[at] < 0x80)
            at++;
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        at += size;
    }
    return at;
}

bool gm_utf8_valid(struct gm_bytes text)
{
    return text.size_bytes == 0 || gm_utf8_valid_prefix_bytes(text) == text.size_bytes;
}
