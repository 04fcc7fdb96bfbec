/* Splits the URL of a bucket into the parts that a request's signature needs. */
#ifndef GM_S3_ENDPOINT_H
#define GM_S3_ENDPOINT_H

#include "foundations/base/status.h"

enum { GM_ENDPOINT_SIZE = 600 };

struct gm_endpoint {
    char origin[GM_ENDPOINT_SIZE]; /* the scheme, and the host as the Host header has it */
    /* the path to the bucket, without a final slash; it may be empty */
    char path[GM_ENDPOINT_SIZE];
    bool has_base_path; /* the store's own URL has a path */
};

/* Builds the bucket's endpoint from the store's `url`, which has http or https, a host, and
   optionally a port and a path. The bucket's name goes before the host if `virtual_hosted`, and
   otherwise after the path. Returns false if `url` is invalid. */
bool gm_endpoint_parse(const char *url, const char *bucket, bool virtual_hosted,
                       struct gm_endpoint *out) GM_MUST_USE;

#endif
