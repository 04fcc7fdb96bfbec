/* Stores files in a bucket of an S3-compatible object store. libcurl is loaded only when a bucket
   is opened. Calls block, and only one thread may use a bucket at a time. */
#ifndef GM_S3_BUCKET_H
#define GM_S3_BUCKET_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/bytes.h"

struct gm_bucket;

/* Opens "s3://BUCKET" or "s3://BUCKET/FOLDER", without connecting yet. The endpoint, the region and
   the credentials come from the environment, as docs/reference/s3.md describes. */
enum gm_status gm_bucket_open(const char *url, struct gm_bucket **out,
                              struct gm_error *err) GM_MUST_USE;
void gm_bucket_close(struct gm_bucket *bucket); /* NULL is allowed */

enum gm_bucket_act {
    GM_BUCKET_PUT, /* The upload is durable on return. A local file that has vanished is skipped. */
    /* The download appears in the folder complete, or not at all if the object has vanished. */
    GM_BUCKET_GET,
    GM_BUCKET_DROP,
};
/* Uploads, downloads or deletes the named objects, several at a time. Each has the same name as its
   file in `folder`, made of letters, digits, dots and dashes. Returns GM_IO if some of the work is
   not done, and may be retried. */
enum gm_status gm_bucket_files_transfer(struct gm_bucket *bucket, enum gm_bucket_act act,
                                        const char *folder, const char *const *names, size_t count,
                                        struct gm_error *err) GM_MUST_USE;

/* Aborts unfinished multipart uploads, which removes their parts. Nobody else may be uploading
   meanwhile. */
enum gm_status gm_bucket_stale_uploads_abort(struct gm_bucket *bucket,
                                             struct gm_error *err) GM_MUST_USE;
/* Makes files above `large_bytes` upload in parts of `part_bytes`, which is at least 5 MiB. Only
   tests need to change the defaults. */
void gm_bucket_multipart_sizes_set(struct gm_bucket *bucket, uint64_t large_bytes,
                                   uint64_t part_bytes);
/* Sets how long a request may stall before it is retried. Only tests need to change the default. */
void gm_bucket_stall_timeout_set(struct gm_bucket *bucket, unsigned stall_s);

/* gm_bucket_list calls this for every object with a valid file name. Any status but GM_OK ends the
   listing, and is returned from it. */
typedef enum gm_status gm_bucket_visit(void *ctx, const char *name, uint64_t size_bytes,
                                       struct gm_error *err);
enum gm_status gm_bucket_list(struct gm_bucket *bucket, gm_bucket_visit *visit, void *ctx,
                              struct gm_error *err) GM_MUST_USE;

/* Sets the `origin` at which others reach the store, as "https://HOST" with an optional port. Call
   this before gm_bucket_presigned_url. */
enum gm_status gm_bucket_public_origin_set(struct gm_bucket *bucket, const char *origin,
                                           struct gm_error *err) GM_MUST_USE;
/* Appends a presigned URL, with which anybody can read the object for `life_s` from `unix_s`,
   without credentials. Any thread may call this. */
enum gm_status gm_bucket_presigned_url(const struct gm_bucket *bucket, const char *name,
                                       uint64_t unix_s, uint64_t life_s,
                                       struct gm_buf *out) GM_MUST_USE;

#endif
