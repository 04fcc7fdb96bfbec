/* Inside the layer: the contents of a gzip file, read from front to back. */
#ifndef GM_DATA_GZIP_H
#define GM_DATA_GZIP_H

#include "data/files.h"

struct gm_gzip;

/* `head` is what was already read of the file, GM_GZIP_HEAD_BYTES_MAX at most. */
enum { GM_GZIP_HEAD_BYTES_MAX = 1 << 18 };
enum gm_status gm_gzip_new(struct gm_bytes head, struct gm_gzip **out,
                           struct gm_error *err) GM_MUST_USE;
void gm_gzip_free(struct gm_gzip *gzip); /* NULL is allowed */

/* Fills `out`; *size_bytes is its room, and becomes smaller only at the end of the last member.
   GM_INVALID: the file is truncated or damaged, or something else follows its members. */
enum gm_status gm_gzip_read(struct gm_gzip *gzip, struct gm_source_file *file, uint8_t *out,
                            size_t *size_bytes, struct gm_error *err) GM_MUST_USE;

#endif
