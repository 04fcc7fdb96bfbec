/* Writes JSON into a buffer, item by item; commas come by themselves. Texts may hold any bytes:
   what is not UTF-8 becomes U+FFFD, and what HTML or a terminal would obey is escaped. */
#ifndef GM_BASE_JSON_WRITE_H
#define GM_BASE_JSON_WRITE_H

#include "base/bytes.h"

/* Within an object `name` is the member's, within an array and for the whole NULL. */
void gm_json_write_open(struct gm_buf *out, const char *name, char bracket); /* '{' or '[' */
void gm_json_write_close(struct gm_buf *out, char bracket);                  /* '}' or ']' */
void gm_json_write_u64(struct gm_buf *out, const char *name, uint64_t value);
/* With as many digits as an f32 has; what is not finite is null. */
void gm_json_write_real(struct gm_buf *out, const char *name, double value);
void gm_json_write_bool(struct gm_buf *out, const char *name, bool value);
void gm_json_write_text(struct gm_buf *out, const char *name, const char *text);
void gm_json_write_hex(struct gm_buf *out, const char *name, const uint8_t *bytes,
                       size_t size_bytes);

#endif
