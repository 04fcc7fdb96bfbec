/* Multipart uploads of large files. */
#ifndef GM_S3_MULTIPART_H
#define GM_S3_MULTIPART_H

#include "foundations/s3/request.h"

/* Uploads one large file in parts, with the same guarantees and errors as GM_BUCKET_PUT in
   gm_bucket_files_transfer. */
enum gm_status gm_bucket_put_multipart(struct gm_bucket *bucket, const char *path, const char *name,
                                       uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;

#endif
