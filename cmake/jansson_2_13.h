/* Supplies the functions that Jansson 2.14 added, for Ubuntu 22.04, which has 2.13. Keys cannot
   contain NUL there. The build includes this file before every source that may use Jansson. */
#ifndef GM_JANSSON_2_13_H
#define GM_JANSSON_2_13_H

#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#if JANSSON_VERSION_HEX < 0x020e00

/* Returns a NUL-terminated copy of `key`, which the caller frees. If the key contains a NUL or
   memory runs out, it returns NULL, which Jansson refuses as a key. */
static inline char *gm_jansson_key_copy(const char *key, size_t size_bytes)
{
    char *copy = memchr(key, '\0', size_bytes) == NULL ? calloc(1, size_bytes + 1) : NULL;
    return copy == NULL ? NULL : memcpy(copy, key, size_bytes);
}

static inline json_t *json_object_getn(const json_t *object, const char *key, size_t size_bytes)
{
    char *copy = gm_jansson_key_copy(key, size_bytes);
    json_t *value = json_object_get(object, copy);
    free(copy);
    return value;
}

static inline int json_object_setn_new(json_t *object, const char *key, size_t size_bytes,
                                       json_t *value)
{
    char *copy = gm_jansson_key_copy(key, size_bytes);
    const int result = json_object_set_new(object, copy, value);
    free(copy);
    return result;
}

static inline int json_object_setn(json_t *object, const char *key, size_t size_bytes,
                                   json_t *value)
{
    return json_object_setn_new(object, key, size_bytes, json_incref(value));
}

static inline int json_object_deln(json_t *object, const char *key, size_t size_bytes)
{
    char *copy = gm_jansson_key_copy(key, size_bytes);
    const int result = json_object_del(object, copy);
    free(copy);
    return result;
}

static inline size_t json_object_iter_key_len(void *iterator)
{
    return strlen(json_object_iter_key(iterator));
}

#endif
#endif
