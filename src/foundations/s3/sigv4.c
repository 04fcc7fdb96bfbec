#include "foundations/s3/sigv4.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/text_view.h"
#include "foundations/s3/escape.h"
#include "foundations/trust/sha256.h"

enum { QUERY_SIZE = 8192, SCOPE_SIZE = 80, SECRET_SIZE = 1100, DAY_CHARS = 8 };

static struct gm_hash mac(const struct gm_hash *key, const char *text)
{
    return gm_sha256_hmac((struct gm_bytes){key->bytes, sizeof key->bytes}, gm_text_view(text));
}

bool gm_sigv4_stamp(uint64_t unix_s, char out[static GM_SIGV4_STAMP_SIZE])
{
    struct tm utc;
    return gm_calendar_utc((int64_t)unix_s, &utc) &&
           strftime(out, GM_SIGV4_STAMP_SIZE, "%Y%m%dT%H%M%SZ", &utc) != 0;
}

static const char *scope_write(const struct gm_sigv4_who *who, const char *stamp,
                               char out[SCOPE_SIZE])
{
    (void)snprintf(out, SCOPE_SIZE, "%.*s/%s/s3/aws4_request", DAY_CHARS, stamp, who->region);
    return out;
}

static void header_names_append(const struct gm_sigv4_request *request, struct gm_buf *out)
{
    const char *separator = "";
    for (size_t i = 0; i < request->header_count; i++) {
        if (request->headers[i].value != NULL) {
            GM_S3_APPEND(out, separator, request->headers[i].name);
            separator = ";";
        }
    }
}

/* The hash of the canonical request. */
static enum gm_status request_hash(const struct gm_sigv4_request *request, struct gm_hash *out)
{
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    GM_S3_APPEND(&text, request->method, "\n", request->path, "\n", request->query, "\n");
    for (size_t i = 0; i < request->header_count; i++) {
        if (request->headers[i].value != NULL)
            GM_S3_APPEND(&text, request->headers[i].name, ":", request->headers[i].value, "\n");
    }
    GM_S3_APPEND(&text, "\n");
    header_names_append(request, &text);
    GM_S3_APPEND(&text, "\n", request->payload_hash);
    const struct gm_bytes whole = gm_buf_view(&text);
    const enum gm_status status = text.status;
    *out = gm_sha256(&whole, 1);
    gm_buf_fini(&text);
    return status;
}

static enum gm_status signature_write(const struct gm_sigv4_who *who,
                                      const struct gm_sigv4_request *request,
                                      char out[GM_HASH_HEX_SIZE])
{
    char secret[SECRET_SIZE], scope[SCOPE_SIZE], text[256];
    struct gm_hash hash;
    if (snprintf(secret, sizeof secret, "AWS4%s", who->password) >= (int)sizeof secret)
        return GM_LIMIT;
    GM_TRY(request_hash(request, &hash));
    (void)snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", request->stamp,
                   scope_write(who, request->stamp, scope), gm_hash_hex(out, &hash));
    const struct gm_bytes day = {(const uint8_t *)request->stamp, DAY_CHARS};
    struct gm_hash key = gm_sha256_hmac(gm_text_view(secret), day);
    key = mac(&key, who->region);
    key = mac(&key, "s3");
    key = mac(&key, "aws4_request");
    hash = mac(&key, text);
    (void)gm_hash_hex(out, &hash);
    return GM_OK;
}

enum gm_status gm_sigv4_authorization(const struct gm_sigv4_who *who,
                                      const struct gm_sigv4_request *request, struct gm_buf *out)
{
    char scope[SCOPE_SIZE], signature[GM_HASH_HEX_SIZE];
    GM_TRY(signature_write(who, request, signature));
    GM_S3_APPEND(out, "AWS4-HMAC-SHA256 Credential=", who->user, "/",
                 scope_write(who, request->stamp, scope), ", SignedHeaders=");
    header_names_append(request, out);
    GM_S3_APPEND(out, ", Signature=", signature);
    return out->status;
}

/* Writes the query of a presigned URL, with its parameters in alphabetical order as they are
   signed. Returns false if it is too long. */
static bool query_write(const struct gm_sigv4_who *who, const char *stamp, uint64_t life_s,
                        char out[QUERY_SIZE])
{
    char scope[SCOPE_SIZE], whole[400], credential[3 * sizeof whole], session[QUERY_SIZE];
    if (snprintf(whole, sizeof whole, "%s/%s", who->user, scope_write(who, stamp, scope)) >=
            (int)sizeof whole ||
        !gm_s3_escape(whole, credential, sizeof credential) ||
        !gm_s3_escape(who->session, session, sizeof session))
        return false;
    return snprintf(out, QUERY_SIZE,
                    "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=%s&X-Amz-Date=%s"
                    "&X-Amz-Expires=%" PRIu64 "%s%s&X-Amz-SignedHeaders=host",
                    credential, stamp, life_s, session[0] != '\0' ? "&X-Amz-Security-Token=" : "",
                    session) < QUERY_SIZE;
}

enum gm_status gm_sigv4_presigned_url(const struct gm_sigv4_who *who, const char *method,
                                      const char *origin, const char *path, uint64_t unix_s,
                                      uint64_t life_s, struct gm_buf *out)
{
    char stamp[GM_SIGV4_STAMP_SIZE], query[QUERY_SIZE], signature[GM_HASH_HEX_SIZE];
    const struct gm_sigv4_header host = {"host", strstr(origin, "://") + 3};
    const struct gm_sigv4_request request = {method, path, query, &host, 1, "UNSIGNED-PAYLOAD",
                                             stamp};
    if (!gm_sigv4_stamp(unix_s, stamp))
        return GM_INVALID;
    if (!query_write(who, stamp, life_s, query))
        return GM_LIMIT;
    GM_TRY(signature_write(who, &request, signature));
    GM_S3_APPEND(out, origin, path, "?", query, "&X-Amz-Signature=", signature);
    return out->status;
}
