/* Small helpers for conversations that are held as JSON. */
#ifndef GM_TEXT_CHAT_JSON_H
#define GM_TEXT_CHAT_JSON_H

#include <string.h>

#include <jansson.h>

#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"

/* Returns the bytes of a JSON string, or an empty view for any other value. */
static inline struct gm_bytes gm_json_bytes(const json_t *text)
{
    const char *data = json_is_string(text) ? json_string_value(text) : "";
    return (struct gm_bytes){(const uint8_t *)data, json_string_length(text)};
}

static inline json_t *gm_json_from_bytes(struct gm_bytes text)
{
    return json_stringn_nocheck(text.size_bytes > 0 ? (const char *)text.data : "",
                                text.size_bytes);
}

/* Returns a JSON string that holds the serialized `value`, or NULL without memory. */
static inline json_t *gm_json_to_string(const json_t *value)
{
    const size_t flags = JSON_ENCODE_ANY | JSON_REAL_PRECISION(15);
    const size_t size = json_dumpb(value, NULL, 0, flags);
    char *text = size > 0 ? gm_mem_new(size, 1) : NULL;
    json_t *string = text != NULL && json_dumpb(value, text, size, flags) == size
                         ? json_stringn_nocheck(text, size)
                         : NULL;
    gm_mem_free(text);
    return string;
}

/* Returns the field, or NULL if it is absent or null. Tables and dataframes write null for a
   missing value. */
static inline json_t *gm_json_field(const json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    return json_is_null(value) ? NULL : value;
}

/* False for NULL, null, and an empty string, list or object. */
static inline bool gm_json_is_filled(const json_t *value)
{
    return json_is_number(value) || json_is_boolean(value) ||
           json_string_length(value) + json_array_size(value) + json_object_size(value) > 0;
}

static inline bool gm_json_has_role(const json_t *message, const char *role)
{
    const char *own = json_string_value(json_object_get(message, "role"));
    return own != NULL && strcmp(own, role) == 0;
}

/* Adds one to the count under `key`. */
static inline enum gm_status gm_json_counter_increment(json_t *counts, const char *key,
                                                       struct gm_error *err)
{
    json_t *count = json_object_get(counts, key);
    const int failed = count != NULL ? json_integer_set(count, json_integer_value(count) + 1)
                                     : json_object_set_new_nocheck(counts, key, json_integer(1));
    return failed == 0 ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

#endif
