#include "foundations/base/json/json_limit.h"

#include "foundations/base/text.h"

/* What Jansson allocates on a 64-bit system, with the allocator's overhead. A number or a slot in
   a container is charged at the comma or colon before it, and a key as a string. */
enum { OBJECT_BYTES = 240, ARRAY_BYTES = 176, STRING_BYTES = 80, SLOT_BYTES = 48 };

static size_t punctuation_cost_bytes(uint8_t mark)
{
    switch (mark) {
    case '{':
        return OBJECT_BYTES;
    case '[':
        return ARRAY_BYTES;
    case '"':
        return STRING_BYTES;
    case ',':
    case ':':
        return SLOT_BYTES;
    default:
        return 0;
    }
}

enum gm_status gm_json_limit_check(struct gm_bytes text, size_t max_bytes, struct gm_error *err)
{
    char limit[GM_TEXT_SIZE_CHARS];
    size_t cost = 0;
    bool quoted = false;
    if (text.size_bytes <= max_bytes / OBJECT_BYTES)
        return GM_OK;
    for (size_t at = 0; at < text.size_bytes && cost <= max_bytes; at++) {
        const uint8_t byte = text.data[at];
        cost += quoted ? 1 : punctuation_cost_bytes(byte);
        if (byte == '"')
            quoted = !quoted;
        else if (quoted && byte == '\\')
            at++;
    }
    if (cost <= max_bytes)
        return GM_OK;
    return gm_error_set(err, GM_LIMIT,
                        "too many JSON values: parsing them would take more than the limit of %s "
                        "of memory",
                        gm_text_from_size(limit, max_bytes));
}
