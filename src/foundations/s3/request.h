/* Sends S3 requests with libcurl, several at a time. */
#ifndef GM_S3_REQUEST_H
#define GM_S3_REQUEST_H

#include <stdio.h>

#include "foundations/base/bytes.h"
#include "foundations/base/os/file.h"
#include "foundations/http/client/curl.h"
#include "foundations/s3/bucket.h"
#include "foundations/s3/endpoint.h"
#include "foundations/trust/hash.h"

enum {
    GM_BUCKET_AT_ONCE = 16,
    GM_BUCKET_NAME_MAX = 80,
    GM_BUCKET_ANSWER_MAX = 4 << 20,
    GM_BUCKET_ETAG_SIZE = 100,
    /* This is S3's own limit, since a listing may show other people's objects in the same
       bucket. */
    GM_BUCKET_KEY_SIZE = 1025,
    GM_BUCKET_PATH_SIZE = GM_ENDPOINT_SIZE + 300,
    GM_BUCKET_MARK_SIZE = 33,
};

/* This metadata header holds a random mark, which tells which multipart upload made an object. */
#define GM_BUCKET_MARK_HEADER "x-amz-meta-upload"

struct gm_bucket {
    struct gm_curl curl;
    void *many;
    /* libcurl handles that are kept for reuse, with their connections */
    void *idle[GM_BUCKET_AT_ONCE];
    int idle_count;
    uint64_t large_bytes, part_bytes; /* see gm_bucket_multipart_sizes_set */
    unsigned stall_s;                 /* see gm_bucket_stall_timeout_set */
    bool virtual_hosted;
    bool untidy; /* a multipart upload failed and could not be aborted */
    struct gm_endpoint endpoint;
    /* the endpoint for presigned URLs, whose origin is empty if there is none */
    struct gm_endpoint shared;
    char *name, *folder; /* the folder ends with a slash, or is empty */
    const char *region;  /* points into the environment */
};

/* One S3 request and its response. Fields that the caller leaves zero are not sent. */
struct gm_bucket_request {
    struct gm_bucket *bucket;
    const char *method; /* "GET", "HEAD", "PUT", "POST", "DELETE" */
    /* the object's name in the folder, or NULL for a request about the bucket */
    const char *object;
    /* percent-encoded, with the parameters sorted by name as the signature requires */
    const char *query;
    struct gm_file *from; /* the file that a PUT uploads, opened with a stdio stream */
    uint64_t from_bytes;
    /* the request body if there is no `from`; none is sent if its data is NULL */
    struct gm_bytes body;
    const char *mark; /* the value of GM_BUCKET_MARK_HEADER for the new object */
    /* The store may work on the request for minutes, and send only a space now and then. */
    bool slow;
    FILE *to;             /* the file that a GET writes the object to */
    struct gm_buf answer; /* the response body, unless it goes to `to` */
    /* the response's ETag as the store wrote it, or "" if there is none */
    char etag[GM_BUCKET_ETAG_SIZE];
    char found_mark[GM_BUCKET_MARK_SIZE]; /* the object's GM_BUCKET_MARK_HEADER, from a HEAD */
    char error_code[64];                  /* S3's name for a failure, such as "NoSuchKey" */
    struct gm_error err;                  /* the outcome of the request */
    void *handle; /* libcurl's handle; this field and the rest are internal */
    struct gm_curl_list *headers;
    struct gm_hash signer; /* the hash of the credentials that signed the request */
    uint64_t begun_ns, heard_ns;
};

/* Starts the request without waiting for it. Call gm_bucket_request_fini afterwards, even if this
   fails. */
enum gm_status gm_bucket_request_begin(struct gm_bucket_request *request) GM_MUST_USE;
/* Blocks until all started requests have ended. A request's `err` is then GM_NOT_FOUND or
   GM_REFUSED if the store says so, and GM_IO if it may be retried. */
void gm_bucket_requests_run(struct gm_bucket *bucket);
void gm_bucket_request_fini(struct gm_bucket_request *request);
/* Runs a single request to its end. The response body in `answer` is terminated with a zero. */
enum gm_status gm_bucket_request_run(struct gm_bucket_request *request,
                                     struct gm_error *err) GM_MUST_USE;

/* Returns the file name for an object's key, or NULL if the object is not one of ours. */
const char *gm_bucket_key_file_name(const struct gm_bucket *bucket, const char *key);

/* Object stores fail now and then by design, and expect a retry. If `status` is GM_IO and tries are
   left, this sleeps with exponential backoff and returns true. *wait_ms must start at 0. */
bool gm_bucket_retry_wait(enum gm_status status, uint64_t *wait_ms);

#endif
