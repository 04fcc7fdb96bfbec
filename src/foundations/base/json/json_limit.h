/* Parsed JSON can take eighty times the memory of its text. This estimates it before parsing. */
#ifndef GM_BASE_JSON_LIMIT_H
#define GM_BASE_JSON_LIMIT_H

#include "foundations/base/bytes.h"

enum {
    GM_JSON_MEMORY_SMALL = 256 << 20, /* the limit for headers, indexes and configs */
    GM_JSON_MEMORY_LARGE = 1 << 30,   /* the limit for a tokenizer or a dataset's record */
};

/* Returns GM_LIMIT if parsing `text` would take more than `max_bytes`. It need not be valid
   JSON. */
enum gm_status gm_json_limit_check(struct gm_bytes text, size_t max_bytes,
                                   struct gm_error *err) GM_MUST_USE;

#endif
