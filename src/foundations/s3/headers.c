#include "foundations/s3/headers.h"

#include <string.h>

#include <md5.h>

#include "foundations/base/os/clock.h"
#include "foundations/s3/credentials.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/sigv4.h"
#include "foundations/trust/base64.h"
#include "foundations/trust/sha256.h"

enum { CHECKSUM_SIZE = GM_BASE64_SIZE(MD5_DIGEST_LENGTH), CHUNK_BYTES = 32 << 10 };

static bool file_digest(struct gm_file *file, uint64_t size_bytes, MD5_CTX *md5)
{
    uint8_t chunk[CHUNK_BYTES];
    for (uint64_t left = size_bytes; left > 0;) {
        const size_t wanted = left < sizeof chunk ? (size_t)left : sizeof chunk;
        if (fread(chunk, 1, wanted, gm_file_stdio(file)) != wanted)
            return false;
        MD5Update(md5, chunk, wanted);
        left -= wanted;
    }
    return gm_file_seek(file, 0, NULL) == GM_OK;
}

/* Buckets with Object Lock retention refuse objects and parts that come without a checksum. */
static enum gm_status checksum_write(struct gm_bucket_request *request, char out[CHECKSUM_SIZE])
{
    MD5_CTX md5;
    uint8_t digest[MD5_DIGEST_LENGTH];
    MD5Init(&md5);
    MD5Update(&md5, request->body.data, request->body.size_bytes);
    if (request->from != NULL && !file_digest(request->from, request->from_bytes, &md5))
        return gm_error_set(&request->err, GM_IO, "%s: cannot be read", request->object);
    MD5Final(digest, &md5);
    (void)gm_base64_encode(out, digest, sizeof digest);
    return GM_OK;
}

/* Adds the header that `line` holds, and empties `line`. */
static bool line_add(struct gm_bucket_request *request, struct gm_buf *line)
{
    gm_buf_append(line, "", 1);
    if (line->status != GM_OK)
        return false;
    struct gm_curl_list *longer =
        request->bucket->curl.curl_slist_append(request->headers, (const char *)line->data);
    if (longer != NULL)
        request->headers = longer;
    line->size_bytes = 0;
    return longer != NULL;
}

/* Host is set explicitly like the other signed headers, so that libcurl sends exactly what was
   signed. */
static enum gm_status headers_add(struct gm_bucket_request *request, const struct gm_sigv4_who *who,
                                  const struct gm_sigv4_request *canonical)
{
    struct gm_buf line;
    gm_buf_init(&line, SIZE_MAX);
    GM_S3_APPEND(&line, "Authorization: ");
    bool added = gm_sigv4_authorization(who, canonical, &line) == GM_OK && line_add(request, &line);
    for (size_t i = 0; i < canonical->header_count && added; i++) {
        const struct gm_sigv4_header *header = &canonical->headers[i];
        if (header->value != NULL) {
            GM_S3_APPEND(&line, header->name, ": ", header->value);
            added = line_add(request, &line);
        }
    }
    gm_buf_fini(&line);
    return added ? GM_OK : gm_error_set(&request->err, GM_NO_MEMORY, "not enough memory");
}

enum gm_status gm_headers_make(struct gm_bucket_request *request, const char *path)
{
    const struct gm_bucket *bucket = request->bucket;
    const bool upload = strcmp(request->method, "PUT") == 0;
    char checksum[CHECKSUM_SIZE], stamp[GM_SIGV4_STAMP_SIZE];
    /* An upload's signed MD5 checksum covers its bytes, which saves a slower pass with SHA-256. */
    char payload_hash[GM_HASH_HEX_SIZE] = "UNSIGNED-PAYLOAD";
    struct gm_credentials keys;
    if (upload) {
        GM_TRY(checksum_write(request, checksum));
    } else {
        const struct gm_hash hash = gm_sha256(&request->body, 1);
        (void)gm_hash_hex(payload_hash, &hash);
    }
    /* A failure is retryable: the credentials existed when the bucket was opened, so their file may
       just be in the middle of being replaced. */
    if (gm_credentials_load(&keys, &request->err) != GM_OK)
        return request->err.status = GM_IO;
    request->signer = gm_credentials_hash(&keys);
    if (!gm_sigv4_stamp(gm_clock_unix_s(), stamp))
        return gm_error_set(&request->err, GM_INVALID, "this machine's clock is out of range");
    const struct gm_sigv4_who who = {keys.key_id, keys.secret, keys.token, bucket->region};
    const struct gm_sigv4_header headers[] = {
        {"content-md5", upload ? checksum : NULL},
        {"content-type", request->body.data != NULL ? "application/octet-stream" : NULL},
        {"host", strstr(bucket->endpoint.origin, "://") + 3},
        {"x-amz-content-sha256", payload_hash},
        {"x-amz-date", stamp},
        {GM_BUCKET_MARK_HEADER, request->mark},
        {"x-amz-security-token", keys.token[0] != '\0' ? keys.token : NULL},
    };
    const struct gm_sigv4_request canonical = {.method = request->method,
                                               .path = path,
                                               .query =
                                                   request->query != NULL ? request->query : "",
                                               .headers = headers,
                                               .header_count = sizeof headers / sizeof *headers,
                                               .payload_hash = payload_hash,
                                               .stamp = stamp};
    return headers_add(request, &who, &canonical);
}
