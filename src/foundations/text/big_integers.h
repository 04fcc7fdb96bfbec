/* JSON allows integers of any size, and Jansson only those of 64 bits. Larger ones are therefore
   held as objects with their digits. */
#ifndef GM_TEXT_BIG_INTEGERS_H
#define GM_TEXT_BIG_INTEGERS_H

#include "foundations/base/bytes.h"

/* A big integer is stored as an object with this single key, whose value is the digits. */
#define GM_JSON_BIG_INTEGER "$integer"

/* Appends the JSON text to `out`, replacing each integer beyond 64 bits by {"$integer":
   "DIGITS"}. */
void gm_big_integers_wrap(struct gm_bytes json, struct gm_buf *out);

#endif
