/* Helpers that make JSON values from raw bytes, which Jansson would reject. */
#ifndef GM_CALL_JSON_H
#define GM_CALL_JSON_H

#include <stddef.h>
#include <stdint.h>

#include <jansson.h>

#include "foundations/base/status.h"

/* These make JSON strings for json_pack's "o": the bytes in hex, and a text in which invalid UTF-8
   becomes U+FFFD. They return NULL if memory runs out. */
json_t *gm_json_hex(const uint8_t *bytes, size_t size_bytes);
json_t *gm_json_text(const char *bytes, size_t size_bytes);
/* Appends the item and takes ownership of it. A NULL item, as Jansson returns when memory runs out,
   gives GM_NO_MEMORY. */
enum gm_status gm_json_append(json_t *list, json_t *item, struct gm_error *err) GM_MUST_USE;
/* Like json_dumps for a single line, but escapes every character that could control a terminal, and
   not only those that JSON forbids. */
char *gm_json_plain_dump(const json_t *value, size_t flags);

#endif
