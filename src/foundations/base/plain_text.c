#include "foundations/base/plain_text.h"

#include <stdarg.h>
#include <string.h>

#include "foundations/base/utf8.h"

enum { PRINT_CHARS = 4096 };

bool gm_char_is_control(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || code == 0x61c || code == 0x200e ||
           code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

void gm_plain_text(char *text)
{
    const size_t length = strlen(text);
    char *out = text;
    for (size_t at = 0; at < length;) {
        uint32_t code = 0;
        const size_t size =
            gm_utf8_read((struct gm_bytes){(const uint8_t *)text + at, length - at}, &code);
        if (size == 0 || gm_char_is_control(code)) {
            *out++ = '?';
        } else {
            memmove(out, text + at, size);
            out += size;
        }
        at += size == 0 ? 1 : size;
    }
    *out = '\0';
}

void gm_plain_print(FILE *stream, const char *format, ...)
{
    char text[PRINT_CHARS];
    va_list args;
    va_start(args, format);
    const int length = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (length < 0)
        return;
    const size_t head = strspn(format, "\n");
    const char *tail = format + strlen(format);
    while (tail > format + head && tail[-1] == '\n')
        tail--;
    const size_t end = (size_t)length - strlen(tail);
    if (end < sizeof text)
        text[end] = '\0';
    gm_plain_text(text + head);
    (void)fprintf(stream, "%s%s", text, tail);
}

void gm_plain_print_lines(FILE *stream, struct gm_bytes text)
{
    for (size_t at = 0; at < text.size_bytes;) {
        const uint8_t *end = memchr(text.data + at, '\n', text.size_bytes - at);
        const size_t length = end == NULL ? text.size_bytes - at : (size_t)(end - text.data) - at;
        gm_plain_print(stream, "%.*s\n", (int)length, (const char *)text.data + at);
        at += length + 1;
    }
}

void gm_plain_copy(char *out, size_t size, struct gm_bytes text)
{
    size_t length = text.size_bytes < size ? text.size_bytes : size - 1;
    while (length > 0 && length < text.size_bytes && (text.data[length] & 0xc0) == 0x80)
        length--;
    memset(out, 0, size);
    if (length > 0)
        memcpy(out, text.data, length);
    gm_plain_text(out);
}
