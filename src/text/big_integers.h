/* JSON allows integers of any size, and Jansson only those of 64 bits. Larger ones are therefore
   held as objects with their digits. */
#ifndef GM_TEXT_BIG_INTEGERS_H
#define GM_TEXT_BIG_INTEGERS_H

#include "base/bytes.h"

/* This is the only key of such an object. */
#define GM_JSON_BIG_INTEGER "$integer"

/* Appends the JSON text to `out`, with such an object in the place of each larger integer. */
void gm_big_integers_wrap(struct gm_bytes json, struct gm_buf *out);

#endif
