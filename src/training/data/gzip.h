/* Decompresses a gzip file sequentially. Internal to src/training/data. */
#ifndef GM_DATA_GZIP_H
#define GM_DATA_GZIP_H

#include "training/data/files.h"

struct gm_gzip;

/* gm_gzip_new takes as `head` the bytes that were already read from the file, up to this many. */
enum { GM_GZIP_HEAD_BYTES_MAX = 1 << 18 };
enum gm_status gm_gzip_new(struct gm_bytes head, struct gm_gzip **out,
                           struct gm_error *err) GM_MUST_USE;
void gm_gzip_free(struct gm_gzip *gzip); /* NULL is allowed */

/* Decompresses *size_bytes bytes into `out`. At the end of the file it stores a smaller count
   there. Returns GM_INVALID if the file is truncated or damaged, or has other data after its gzip
   members. */
enum gm_status gm_gzip_read(struct gm_gzip *gzip, struct gm_source_file *file, uint8_t *out,
                            size_t *size_bytes, struct gm_error *err) GM_MUST_USE;

#endif
