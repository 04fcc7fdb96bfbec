/* Request signing: AWS Signature Version 4 (SigV4) for S3, in a request's Authorization header or
   in a presigned URL. libcurl's own signer is not used: several of its releases sign S3 requests
   wrongly. */
#ifndef GM_S3_SIGV4_H
#define GM_S3_SIGV4_H

#include "foundations/base/bytes.h"

enum { GM_SIGV4_STAMP_SIZE = 17 };

struct gm_sigv4_who {
    /* the access key id, the secret key, the session token ("" if none) and the region */
    const char *user, *password, *session, *region;
};

struct gm_sigv4_header {
    /* The name is in lower case, and the value has no blanks around it. A header with a NULL value
       is left out. */
    const char *name, *value;
};

/* A request to sign, in canonical form: its path and query are encoded, and its parameters and
   headers sorted by name. */
struct gm_sigv4_request {
    const char *method, *path, *query;
    const struct gm_sigv4_header *headers;
    size_t header_count;
    const char *payload_hash; /* SHA-256 in hex, or "UNSIGNED-PAYLOAD" */
    const char *stamp;
};

/* Formats the time for x-amz-date, as in "20130524T000000Z". Returns false if it is out of
   range. */
bool gm_sigv4_stamp(uint64_t unix_s, char out[static GM_SIGV4_STAMP_SIZE]) GM_MUST_USE;
/* Appends the value of the Authorization header. If there is a session token, the caller must
   include it among the headers. */
enum gm_status gm_sigv4_authorization(const struct gm_sigv4_who *who,
                                      const struct gm_sigv4_request *request,
                                      struct gm_buf *out) GM_MUST_USE;
/* Appends a presigned URL. `path` must need no encoding. `origin` is the scheme followed by the
   host, exactly as a client will send it in the Host header. */
enum gm_status gm_sigv4_presigned_url(const struct gm_sigv4_who *who, const char *method,
                                      const char *origin, const char *path, uint64_t unix_s,
                                      uint64_t life_s, struct gm_buf *out) GM_MUST_USE;

#endif
