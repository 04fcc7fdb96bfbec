#include "foundations/base/json/json_write.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/text_view.h"

/* Returns the length of the multi-byte UTF-8 character at `at`, or 0 if there is no valid one. */
static size_t character_bytes(const unsigned char *at)
{
    static const unsigned char least[5][2] = {{0}, {0}, {0xc2, 0xdf}, {0xe0, 0xef}, {0xf0, 0xf4}};
    for (size_t length = 2; length <= 4; length++) {
        if (at[0] < least[length][0] || at[0] > least[length][1])
            continue;
        for (size_t i = 1; i < length; i++) {
            if ((at[i] & 0xc0) != 0x80)
                return 0;
        }
        const bool overlong = (at[0] == 0xe0 && at[1] < 0xa0) || (at[0] == 0xf0 && at[1] < 0x90);
        const bool surrogate = at[0] == 0xed && at[1] > 0x9f;
        const bool beyond = at[0] == 0xf4 && at[1] > 0x8f;
        return overlong || surrogate || beyond ? 0 : length;
    }
    return 0;
}

/* Counts the leading ASCII bytes that need no escaping in JSON, in HTML or on a terminal. */
static size_t unescaped_prefix_bytes(const unsigned char *at)
{
    size_t count = 0;
    while (at[count] >= 0x20 && at[count] < 0x7f && at[count] != '"' && at[count] != '\\' &&
           at[count] != '<' && at[count] != '>' && at[count] != '&' && at[count] != '\'')
        count++;
    return count;
}

static void quoted_text_append(struct gm_buf *out, const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    gm_buf_text_append(out, "\"");
    while (*at != '\0') {
        char escaped[8] = "\\ufffd"; /* replaces a byte that is not valid UTF-8 */
        size_t length = unescaped_prefix_bytes(at);
        if (length == 0 && *at >= 0x80)
            length = character_bytes(at);
        if (length > 0) {
            gm_buf_append(out, at, length);
            at += length;
            continue;
        }
        if (*at < 0x80)
            (void)snprintf(escaped, sizeof escaped, "\\u%04x", *at);
        gm_buf_text_append(out, escaped);
        at++;
    }
    gm_buf_text_append(out, "\"");
}

static void item_begin(struct gm_buf *out, const char *name)
{
    const char last = out->size_bytes == 0 ? '{' : (char)out->data[out->size_bytes - 1];
    if (last != '{' && last != '[')
        gm_buf_text_append(out, ",");
    if (name == NULL)
        return;
    quoted_text_append(out, name);
    gm_buf_text_append(out, ":");
}

void gm_json_write_open(struct gm_buf *out, const char *name, char bracket)
{
    item_begin(out, name);
    gm_buf_append(out, &bracket, 1);
}

void gm_json_write_close(struct gm_buf *out, char bracket)
{
    gm_buf_append(out, &bracket, 1);
}

void gm_json_write_u64(struct gm_buf *out, const char *name, uint64_t value)
{
    char text[24];
    item_begin(out, name);
    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    gm_buf_text_append(out, text);
}

void gm_json_write_real(struct gm_buf *out, const char *name, double value)
{
    char text[32];
    item_begin(out, name);
    (void)snprintf(text, sizeof text, "%.9g", value);
    gm_buf_text_append(out, isfinite(value) ? text : "null");
}

void gm_json_write_bool(struct gm_buf *out, const char *name, bool value)
{
    item_begin(out, name);
    gm_buf_text_append(out, value ? "true" : "false");
}

void gm_json_write_text(struct gm_buf *out, const char *name, const char *text)
{
    item_begin(out, name);
    quoted_text_append(out, text);
}

void gm_json_write_hex(struct gm_buf *out, const char *name, const uint8_t *bytes,
                       size_t size_bytes)
{
    item_begin(out, name);
    gm_buf_text_append(out, "\"");
    for (size_t i = 0; i < size_bytes; i++) {
        char hex[3];
        gm_hex_encode(hex, bytes + i, 1);
        gm_buf_text_append(out, hex);
    }
    gm_buf_text_append(out, "\"");
}
