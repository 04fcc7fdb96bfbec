/* libcurl, loaded at run time when the first HTTP request is made. */
#ifndef GM_HTTP_CLIENT_CURL_H
#define GM_HTTP_CLIENT_CURL_H

#include <time.h>

#include "foundations/base/bytes.h"

/* Constants from libcurl's curl.h and multi.h, whose values never change. */
enum {
    GM_CURL_LOW_SPEED_LIMIT = 19,
    GM_CURL_LOW_SPEED_TIME = 20,
    GM_CURL_NOPROGRESS = 43,
    GM_CURL_NOBODY = 44,
    GM_CURL_UPLOAD = 46,
    GM_CURL_POSTFIELDSIZE = 60,
    GM_CURL_HTTPPROXYTUNNEL = 61,
    GM_CURL_CONNECTTIMEOUT = 78,
    GM_CURL_HTTP_VERSION = 84,
    GM_CURL_NOSIGNAL = 99,
    GM_CURL_CONNECT_ONLY = 141,
    GM_CURL_CONNECTTIMEOUT_MS = 156,
    GM_CURL_PROTOCOLS = 181,
    GM_CURL_SSL_OPTIONS = 216,
    GM_CURL_WRITEDATA = 10001,
    GM_CURL_URL = 10002,
    GM_CURL_PROXY = 10004,
    GM_CURL_RANGE = 10007,
    GM_CURL_READDATA = 10009,
    GM_CURL_ERRORBUFFER = 10010,
    GM_CURL_POSTFIELDS = 10015,
    GM_CURL_USERAGENT = 10018,
    GM_CURL_HTTPHEADER = 10023,
    GM_CURL_HEADERDATA = 10029,
    GM_CURL_CUSTOMREQUEST = 10036,
    GM_CURL_XFERINFODATA = 10057,
    GM_CURL_CAINFO = 10065,
    GM_CURL_CAPATH = 10097,
    GM_CURL_ACCEPT_ENCODING = 10102,
    GM_CURL_PRIVATE = 10103,
    GM_CURL_OPENSOCKETDATA = 10164,
    GM_CURL_PROXYUSERNAME = 10175,
    GM_CURL_PROXYPASSWORD = 10176,
    GM_CURL_NOPROXY = 10177,
    GM_CURL_WRITEFUNCTION = 20011,
    GM_CURL_HEADERFUNCTION = 20079,
    GM_CURL_OPENSOCKETFUNCTION = 20163,
    GM_CURL_XFERINFOFUNCTION = 20219,
    GM_CURL_INFILESIZE_LARGE = 30115,
    GM_CURL_INFO_RESPONSE_CODE = 0x200000 + 2,
    GM_CURL_INFO_HEADER_SIZE = 0x200000 + 11,
    GM_CURL_INFO_REQUEST_SIZE = 0x200000 + 12,
    GM_CURL_INFO_CONNECT_CODE = 0x200000 + 22,
    GM_CURL_INFO_PROXYAUTH_AVAIL = 0x200000 + 24,
    GM_CURL_INFO_ACTIVESOCKET = 0x500000 + 44,
    GM_CURL_INFO_PRIVATE = 0x100000 + 21,
    GM_CURL_INFO_REDIRECT_URL = 0x100000 + 31,
    GM_CURL_PROTOCOLS_HTTP_HTTPS = 3,
    GM_CURL_GLOBAL_DEFAULT = 3,
    GM_CURL_HTTP_1_1 = 2,
    GM_CURL_AUTH_BASIC = 1,
    GM_CURL_REVOKE_BEST_EFFORT = 8,
    GM_CURL_ERROR_SIZE = 256,
    GM_CURL_CODE_WRITE_ERROR = 23,
    GM_CURL_CODE_TIMEDOUT = 28,
    GM_CURL_CODE_TLS_FAILED = 35,
    GM_CURL_CODE_ABORTED = 42,
    GM_CURL_CODE_PEER_UNVERIFIED = 60,
    GM_CURL_CODE_CA_UNREADABLE = 77,
    GM_CURL_CODE_AGAIN = 81,
    GM_CURL_MESSAGE_DONE = 1,
};

struct gm_curl_list;
/* Mirrors libcurl's CURLMsg, the outcome of one transfer of a multi handle. */
struct gm_curl_message {
    int kind;
    void *handle;
    union {
        void *whatever;
        int code;
    } data;
};
/* Mirrors libcurl's struct curl_sockaddr, the address that it is about to connect to. */
struct gm_curl_address {
    int family, type, protocol;
    unsigned length;
    uint8_t address[]; /* The system's `struct sockaddr`, of `length` bytes. */
};
struct gm_curl {
#define GM_CURL(result, name, parameters) result(*name) parameters;
#include "foundations/http/client/curl.def"
#undef GM_CURL
};

/* Loads libcurl, or returns GM_UNAVAILABLE if it is not installed. There is nothing to free, since
   the library stays loaded until the process ends. */
enum gm_status gm_curl_load(struct gm_curl *curl, struct gm_error *err) GM_MUST_USE;

/* Makes a handle trust the certificates that the environment names, as huggingface_hub and curl do.
 */
void gm_curl_trust_set(const struct gm_curl *curl, void *handle);
/* Whether a request failed for want of a trusted certificate. */
bool gm_curl_is_certificate_error(int code);
/* Returns GM_PEER, with the message `why` followed by advice on how to trust a certificate. */
enum gm_status gm_curl_certificate_error_explain(const char *why, struct gm_error *err) GM_MUST_USE;

/* POSTs JSON to an http or https URL, and appends the response to `answer`, up to that buffer's
   limit. GM_PEER and GM_TIMEOUT mean that there was no response, or that it was not HTTP 200. */
enum gm_status gm_curl_post(const char *url, struct gm_bytes json, struct gm_buf *answer,
                            struct gm_error *err) GM_MUST_USE;

/* This is libcurl's write callback for a `ctx` that is a gm_buf. */
size_t gm_curl_chunk_append(char *data, size_t one, size_t length, void *ctx);

#endif
