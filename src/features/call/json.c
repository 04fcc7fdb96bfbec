#include "features/call/json.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/buf_print.h"
#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/utf8.h"

json_t *gm_json_hex(const uint8_t *bytes, size_t size_bytes)
{
    char *text = gm_mem_new(size_bytes + 1, 2);
    if (text == NULL)
        return NULL;
    gm_hex_encode(text, bytes, size_bytes);
    json_t *value = json_string(text);
    gm_mem_free(text);
    return value;
}

json_t *gm_json_text(const char *bytes, size_t size_bytes)
{
    static const char replacement[] = "\xef\xbf\xbd"; /* U+FFFD */
    struct gm_buf text;
    json_t *value = NULL;
    gm_buf_init(&text, SIZE_MAX);
    for (size_t i = 0; i < size_bytes;) {
        uint32_t code;
        size_t size =
            gm_utf8_read((struct gm_bytes){(const uint8_t *)bytes + i, size_bytes - i}, &code);
        if (size > 0)
            gm_buf_append(&text, bytes + i, size);
        else
            gm_buf_append(&text, replacement, sizeof replacement - 1);
        i += size > 0 ? size : 1;
    }
    if (text.status == GM_OK)
        value = json_stringn(text.size_bytes > 0 ? (const char *)text.data : "", text.size_bytes);
    gm_buf_fini(&text);
    return value;
}

enum gm_status gm_json_append(json_t *list, json_t *item, struct gm_error *err)
{
    return json_array_append_new(list, item) == 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

char *gm_json_plain_dump(const json_t *value, size_t flags)
{
    char *text = json_dumps(value, flags);
    if (text == NULL)
        return NULL;
    struct gm_buf plain;
    gm_buf_init(&plain, SIZE_MAX);
    for (size_t at = 0, length = strlen(text), size; at < length; at += size) {
        uint32_t code = 0;
        size = gm_utf8_read((struct gm_bytes){(const uint8_t *)text + at, length - at}, &code);
        assert(size > 0); /* Jansson writes only UTF-8. */
        if (gm_char_is_control(code))
            gm_buf_print(&plain, "\\u%04x", (unsigned)code);
        else
            gm_buf_append(&plain, text + at, size);
    }
    gm_buf_append(&plain, "", 1);
    gm_mem_free(text);
    text = plain.status == GM_OK ? gm_mem_copy_text((const char *)plain.data) : NULL;
    gm_buf_fini(&plain);
    return text;
}
