/* Parsed JSON can take eighty times the memory of its text. This estimates it before parsing. */
#ifndef GM_BASE_JSON_LIMIT_H
#define GM_BASE_JSON_LIMIT_H

#include "base/bytes.h"

enum {
    GM_JSON_MEMORY_SMALL = 256 << 20, /* headers, indexes and configs */
    GM_JSON_MEMORY_LARGE = 1 << 30,   /* a tokenizer, or one record of a dataset */
};

/* GM_LIMIT: the values in `text` would take more than `max_bytes`. The text need not be valid. */
enum gm_status gm_json_limit_check(struct gm_bytes text, size_t max_bytes,
                                   struct gm_error *err) GM_MUST_USE;

#endif
