/* The headers of an S3 request, with its checksum and signature. */
#ifndef GM_S3_HEADERS_H
#define GM_S3_HEADERS_H

#include "foundations/s3/request.h"

/* Builds and signs the request's `headers`, and sets its `signer`, or its `err` on failure. An
   upload's file is read once for its checksum, and then rewound. */
enum gm_status gm_headers_make(struct gm_bucket_request *request, const char *path) GM_MUST_USE;

#endif
