/* Reads optional fields of a JSON object. A field that is missing or has another type, and an
   object that is NULL, give "", 0 or false. */
#ifndef GM_BASE_JSON_JSON_GET_H
#define GM_BASE_JSON_JSON_GET_H

#include <jansson.h>
#include <stdint.h>

static inline const char *gm_json_text_get(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

/* A negative number gives 0 too. */
static inline uint64_t gm_json_count_get(const json_t *object, const char *name)
{
    const json_int_t count = json_integer_value(json_object_get(object, name));
    return count > 0 ? (uint64_t)count : 0;
}

static inline bool gm_json_flag_get(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

#endif
