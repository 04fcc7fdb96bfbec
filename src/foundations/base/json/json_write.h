/* Writes JSON into a buffer, item by item, and inserts the commas automatically. Strings may hold
   any bytes: invalid UTF-8 becomes U+FFFD, and characters that are special to HTML or a terminal
   are escaped. */
#ifndef GM_BASE_JSON_WRITE_H
#define GM_BASE_JSON_WRITE_H

#include "foundations/base/bytes.h"

/* In all these functions, `name` is the key of an object's member. It is NULL for an array's
   element and for the top-level value. */
void gm_json_write_open(struct gm_buf *out, const char *name, char bracket); /* '{' or '[' */
void gm_json_write_close(struct gm_buf *out, char bracket);                  /* '}' or ']' */
void gm_json_write_u64(struct gm_buf *out, const char *name, uint64_t value);
/* Writes a number with the precision of an f32, or null if it is not finite. */
void gm_json_write_real(struct gm_buf *out, const char *name, double value);
void gm_json_write_bool(struct gm_buf *out, const char *name, bool value);
void gm_json_write_text(struct gm_buf *out, const char *name, const char *text);
void gm_json_write_hex(struct gm_buf *out, const char *name, const uint8_t *bytes,
                       size_t size_bytes);

#endif
