#include "foundations/hub/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/hub/retry.h"

enum { CONNECT_S = 60, SILENCE_S = 300, REDIRECTS_MAX = 10, NAP_MS = 100, URL_SIZE = 8192 };
/* Stricter limits for a broker's or worker's downloads, which use a struct gm_hub_source. */
enum { STALLED_S = 15, STALLED_BYTES_PER_S = 16 << 10, WAIT_S_MAX = 2, PROGRESS_BYTES = 64 << 20 };

/* One HTTP request and its outcome. */
struct request {
    struct gm_hub_http *http;
    struct gm_hub_answer answer;
    int64_t asked_s;   /* The wait that the server has asked for before a retry. */
    uint64_t offset;   /* The file offset of the next byte to download. */
    gm_hub_take *take; /* NULL for a HEAD request. */
    void *ctx;
    bool begun;            /* Some of the body has arrived. */
    bool broken;           /* The connection failed. */
    enum gm_status status; /* What `take` last returned. */
    struct gm_error *err;
};

/* ---- opening ---- */

/* Returns whether the text is printable and without blanks, so that it cannot inject a header. */
static bool is_safe_header_value(const char *text, size_t length_max)
{
    size_t length = 0;
    while (text[length] > ' ' && text[length] < 0x7f)
        length++;
    return text[length] == '\0' && length <= length_max;
}

enum gm_status gm_hub_endpoint_check(const char *what, const char *text, struct gm_error *err)
{
    if ((strncmp(text, "https://", 8) != 0 && strncmp(text, "http://", 7) != 0) ||
        !is_safe_header_value(text, GM_HUB_ENDPOINT_SIZE - 1))
        return gm_error_set(err, GM_USAGE, "%s: expected https://HOST", what);
    if (strncmp(text, "https://huggingface.co/", 23) == 0 && text[23] != '\0')
        return gm_error_set(err, GM_USAGE, "%s: expected the Hub, without the name of a model",
                            what);
    return GM_OK;
}

static enum gm_status settings_read(struct gm_hub_http *http, struct gm_error *err)
{
    const char *endpoint = http->source != NULL ? http->source->endpoint : getenv("HF_ENDPOINT");
    if (endpoint == NULL || endpoint[0] == '\0')
        endpoint = "https://huggingface.co";
    GM_TRY(gm_hub_endpoint_check("HF_ENDPOINT", endpoint, err));
    size_t length = strlen(endpoint);
    while (length > 0 && endpoint[length - 1] == '/')
        length--;
    (void)snprintf(http->endpoint, sizeof http->endpoint, "%.*s", (int)length, endpoint);
    return http->source != NULL ? GM_OK : gm_hub_login_read(&http->login, err);
}

enum gm_status gm_hub_http_open(struct gm_hub_http *http, const struct gm_hub_source *source,
                                const struct gm_hub_watch *watch, struct gm_error *err)
{
    *http = (struct gm_hub_http){.watch = watch, .source = source};
    GM_TRY(settings_read(http, err));
    GM_TRY(gm_curl_load(&http->curl, err));
    http->handle = http->curl.curl_easy_init();
    return http->handle != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_hub_http_close(struct gm_hub_http *http)
{
    if (http->handle != NULL)
        http->curl.curl_easy_cleanup(http->handle);
    http->handle = NULL;
}

/* ---- responses ---- */

/* If `line` is the header `name`, copies its value without quotes to `out`. Returns false for
   another header, or for a value that is too long. */
static bool header_value_read(const char *line, size_t length, const char *name,
                              char out[GM_HUB_WORD_SIZE])
{
    size_t at = strlen(name);
    if (length <= at || line[at] != ':' || strncasecmp(line, name, at) != 0)
        return false;
    at++;
    while (at < length && (line[at] == ' ' || line[at] == '\t'))
        at++;
    if (length - at >= 2 && memcmp(line + at, "W/", 2) == 0)
        at += 2;
    at += at < length && line[at] == '"';
    while (length > at && strchr(" \t\r\n\"", line[length - 1]) != NULL)
        length--;
    if (length - at >= GM_HUB_WORD_SIZE)
        return false;
    memcpy(out, line + at, length - at);
    out[length - at] = '\0';
    return true;
}

/* Parses the code from a status line such as "HTTP/1.1 206 Partial Content". */
static uint32_t status_code_parse(const char *line, size_t length)
{
    const char *blank = memchr(line, ' ', length);
    uint32_t code = 0;
    for (const char *c = blank; c != NULL && ++c < line + length && *c >= '0' && *c <= '9';)
        code = code * 10 + (uint32_t)(*c - '0');
    return code;
}

/* Retry-After has seconds or a date. */
static int64_t retry_after_read(const struct gm_hub_http *http, const char *value)
{
    uint64_t wait_s;
    if (gm_text_u64("", value, 0, INT64_MAX, &wait_s, NULL) == GM_OK)
        return (int64_t)wait_s;
    const int64_t left_s = http->curl.curl_getdate(value, NULL) - (int64_t)gm_clock_unix_s();
    return left_s > 0 ? left_s : GM_HUB_WAIT_UNSAID;
}

/* Takes the file's hash, size and commit from a header. The Hub's X-Linked headers on a redirect
   take precedence, since a CDN's ETag is a different hash. A redirect's own Content-Length is
   ignored. */
static void file_metadata_header_parse(struct gm_hub_answer *answer, const char *line,
                                       size_t length)
{
    char value[GM_HUB_WORD_SIZE];
    const bool whole = answer->code == 200;
    if (header_value_read(line, length, "x-linked-etag", value)) {
        memcpy(answer->hash, value, sizeof value);
        answer->linked = true;
    } else if (whole && !answer->linked && header_value_read(line, length, "etag", value)) {
        memcpy(answer->hash, value, sizeof value);
    } else if (header_value_read(line, length, "x-repo-commit", value)) {
        memcpy(answer->revision, value, sizeof value);
    } else if (header_value_read(line, length, "x-linked-size", value) ||
               (whole && !answer->sized &&
                header_value_read(line, length, "content-length", value))) {
        answer->sized = gm_text_u64("", value, 0, INT64_MAX, &answer->size_bytes, NULL) == GM_OK;
    }
}

static size_t response_header_parse(char *line, size_t one, size_t length, void *ctx)
{
    struct request *request = ctx;
    char value[GM_HUB_WORD_SIZE];
    int64_t asked_s = GM_HUB_WAIT_UNSAID;
    (void)one;
    if (length > 5 && memcmp(line, "HTTP/", 5) == 0) {
        /* A proxy's response to CONNECT arrives here too, and its length is not the file's. */
        if (request->answer.code == 200)
            request->answer.sized = false;
        request->answer.code = status_code_parse(line, length);
        request->asked_s = GM_HUB_WAIT_UNSAID;
    } else if (header_value_read(line, length, "retry-after", value)) {
        asked_s = retry_after_read(request->http, value);
    } else if (header_value_read(line, length, "ratelimit", value)) {
        asked_s = gm_hub_rate_limit_read(value);
    } else {
        file_metadata_header_parse(&request->answer, line, length);
    }
    if (asked_s > request->asked_s)
        request->asked_s = asked_s;
    return length;
}

/* Passes the response's body to `take`. The body of an error response is discarded. */
static size_t body_chunk_forward(char *data, size_t one, size_t length, void *ctx)
{
    struct request *request = ctx;
    const struct gm_hub_watch *watch = request->http->watch;
    (void)one;
    if (watch->received != NULL)
        watch->received(watch->ctx, length);
    if (request->take == NULL || (request->answer.code != 200 && request->answer.code != 206))
        return length;
    if (!request->begun && request->answer.code == 200)
        request->offset = 0;
    request->begun = true;
    request->status = request->take(request->ctx, request->offset, data, length, request->err);
    /* Check for cancellation here too, since under a rate limit libcurl's next progress callback
       can be a minute away. */
    if (request->status == GM_OK && watch->stopped(watch->ctx))
        request->status = gm_error_set(request->err, GM_CANCELLED, "stopped");
    if (request->status != GM_OK)
        return 0;
    request->offset += length;
    return length;
}

static int on_progress_check_stop(void *ctx, int64_t total, int64_t now, int64_t up_total,
                                  int64_t up)
{
    const struct gm_hub_http *http = ((struct request *)ctx)->http;
    (void)total, (void)now, (void)up_total, (void)up;
    return http->watch->stopped(http->watch->ctx) ? 1 : 0;
}

/* ---- requests ---- */

/* Returns whether the URL has the same origin as the Hub's endpoint: scheme, host and port. */
static bool is_same_origin(const struct gm_hub_http *http, const char *url)
{
    size_t origin = (size_t)(strchr(http->endpoint, ':') - http->endpoint) + 3;
    origin += strcspn(http->endpoint + origin, "/?#");
    return strncasecmp(url, http->endpoint, origin) == 0 &&
           (url[origin] == '/' || url[origin] == '\0');
}

static void source_options_set(const struct gm_hub_http *http)
{
    const char *proxy = http->source->proxy;
    void *handle = http->handle;
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_CONNECTTIMEOUT, (long)STALLED_S);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_LIMIT, (long)STALLED_BYTES_PER_S);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_TIME, (long)STALLED_S);
    if (proxy == NULL)
        return;
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_PROXY,
                                      strcmp(proxy, "none") == 0 ? "" : proxy);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_NOPROXY, "");
}

static void options_set(struct request *request, const char *url, struct gm_curl_list *headers)
{
    const struct gm_hub_http *http = request->http;
    void *handle = http->handle;
    char range[32];
    http->curl.curl_easy_reset(handle);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_URL, url);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_PROTOCOLS,
                                      (long)GM_CURL_PROTOCOLS_HTTP_HTTPS);
    gm_curl_trust_set(&http->curl, handle);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_USERAGENT, "gradmill");
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_HTTPHEADER, headers);
    /* A compressed response would not give the file's real length. */
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_ACCEPT_ENCODING, "identity");
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_NOSIGNAL, 1L);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_CONNECTTIMEOUT, (long)CONNECT_S);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_LIMIT, 1L);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_LOW_SPEED_TIME, (long)SILENCE_S);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_NOBODY, request->take == NULL ? 1L : 0L);
    if (request->offset > 0) {
        (void)snprintf(range, sizeof range, "%llu-", (unsigned long long)request->offset);
        (void)http->curl.curl_easy_setopt(handle, GM_CURL_RANGE, range);
    }
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_HEADERFUNCTION, response_header_parse);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_HEADERDATA, request);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_WRITEFUNCTION, body_chunk_forward);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_WRITEDATA, request);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_NOPROGRESS, 0L);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_XFERINFOFUNCTION, on_progress_check_stop);
    (void)http->curl.curl_easy_setopt(handle, GM_CURL_XFERINFODATA, request);
    if (http->source != NULL)
        source_options_set(http);
}

static enum gm_status request_perform(struct request *request, const char *url)
{
    struct gm_hub_http *http = request->http;
    struct gm_curl_list *headers = NULL;
    char line[GM_HUB_TOKEN_SIZE + 32];
    if (http->login.token[0] != '\0' && is_same_origin(http, url)) {
        (void)snprintf(line, sizeof line, "Authorization: Bearer %s", http->login.token);
        headers = http->curl.curl_slist_append(NULL, line);
        if (headers == NULL)
            return gm_error_set(request->err, GM_NO_MEMORY, "not enough memory");
    }
    request->begun = false;
    options_set(request, url, headers);
    int code = http->curl.curl_easy_perform(http->handle);
    http->curl.curl_slist_free_all(headers);
    http->reached |= code == 0;
    if (code == 0)
        return GM_OK;
    if (request->status != GM_OK)
        return request->status;
    if (code == GM_CURL_CODE_ABORTED)
        return gm_error_set(request->err, GM_CANCELLED, "stopped");
    if (gm_curl_is_certificate_error(code))
        return gm_error_at(
            request->err,
            gm_curl_certificate_error_explain(http->curl.curl_easy_strerror(code), request->err),
            "%s", http->endpoint);
    request->broken = true;
    return gm_error_set(request->err, code == GM_CURL_CODE_TIMEDOUT ? GM_TIMEOUT : GM_PEER,
                        "%s%s: %s", http->endpoint,
                        is_same_origin(http, url) ? "" : ", and its redirect",
                        http->curl.curl_easy_strerror(code));
}

/* Follows redirects by hand, to control which host gets the token. For a HEAD request, the redirect
   for a large file already has its hash and size, but for a file stored in git only the target has
   the size. */
static enum gm_status request_follow_redirects(struct request *request, const char *path)
{
    struct gm_hub_http *http = request->http;
    const struct gm_hub_answer *answer = &request->answer;
    char url[URL_SIZE];
    request->answer = (struct gm_hub_answer){0};
    request->asked_s = GM_HUB_WAIT_UNSAID;
    request->broken = false;
    (void)snprintf(url, sizeof url, "%s%s", http->endpoint, path);
    for (int i = 0; i < REDIRECTS_MAX; i++) {
        const char *next = NULL;
        GM_TRY(request_perform(request, url));
        if (answer->code / 100 != 3 || (request->take == NULL && answer->linked && answer->sized))
            return GM_OK;
        (void)http->curl.curl_easy_getinfo(http->handle, GM_CURL_INFO_REDIRECT_URL, &next);
        if (next == NULL || strlen(next) >= sizeof url)
            break;
        memcpy(url, next, strlen(next) + 1);
    }
    return gm_error_set(request->err, GM_PEER, "%s redirects to an invalid location",
                        http->endpoint);
}

/* ---- retries ---- */

static enum gm_status retry_wait(const struct request *request, uint32_t wait_s)
{
    const struct gm_hub_watch *watch = request->http->watch;
    char why[32] = "the connection failed";
    if (!request->broken)
        (void)snprintf(why, sizeof why, "HTTP %u", request->answer.code);
    if (watch->waits != NULL)
        watch->waits(watch->ctx, why, wait_s);
    for (uint32_t waited_ms = 0; waited_ms < wait_s * 1000; waited_ms += NAP_MS) {
        if (watch->stopped(watch->ctx))
            return gm_error_set(request->err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(NAP_MS);
    }
    return GM_OK;
}

static enum gm_status retries_exhausted_error(const struct request *request, const char *path)
{
    const char *endpoint = request->http->endpoint;
    const uint32_t code = request->answer.code;
    if (code == 429 && request->asked_s > 0)
        return gm_error_set(request->err, GM_BUSY,
                            "%s limits the rate of requests (HTTP 429): try again in %lld s",
                            endpoint, (long long)request->asked_s);
    if (code == 429)
        return gm_error_set(request->err, GM_BUSY,
                            "%s limits the rate of requests (HTTP 429): try again later", endpoint);
    if (code >= 500 || (request->take != NULL && code != 200 && code != 206))
        return gm_error_set(request->err, GM_PEER, "%s%s: HTTP %u", endpoint, path, code);
    return GM_OK;
}

/* Decides whether to retry. A user does not wait for an endpoint that has never responded, since
   the machine is offline or the address is wrong. A broker or worker with a `patience_ms` retries
   until that time is up, however often it has tried. */
static bool retry_plan(const struct request *request, uint32_t retries, uint64_t failing_ms,
                       uint32_t *wait_s)
{
    const struct gm_hub_source *source = request->http->source;
    const uint32_t code = request->broken ? 0 : request->answer.code;
    if (source != NULL && source->patience_ms != 0) {
        retries = retries < GM_HUB_RETRIES_MAX ? retries : GM_HUB_RETRIES_MAX - 1;
        const int64_t asked_s = request->asked_s != 0 ? request->asked_s : GM_HUB_WAIT_UNSAID;
        return gm_hub_retry_plan(code, asked_s, retries, wait_s) &&
               failing_ms + 1000 * (uint64_t)*wait_s <= source->patience_ms;
    }
    return request->http->reached && gm_hub_retry_plan(code, request->asked_s, retries, wait_s) &&
           (source == NULL || (*wait_s <= WAIT_S_MAX && failing_ms / 1000 < STALLED_S));
}

/* Performs a request with retries. After HTTP 401 a stored token is dropped, since it may have
   expired and public models need none. */
static enum gm_status request_with_retries(struct request *request, const char *path)
{
    struct gm_hub_http *http = request->http;
    uint64_t furthest = request->offset, since_ns = gm_clock_monotonic_ns();
    for (uint32_t retries = 0, wait_s;;) {
        const enum gm_status status = request_follow_redirects(request, path);
        const uint32_t code = request->broken ? 0 : request->answer.code;
        if (status != GM_OK && !request->broken)
            return status;
        /* For a broker or worker, a trickle of bytes does not count as progress, so the timeout
           expires. */
        const bool stalled = http->source != NULL && status == GM_TIMEOUT;
        const uint64_t least_bytes = stalled ? PROGRESS_BYTES : 0;
        if (request->broken && request->offset > furthest + least_bytes) {
            furthest = request->offset;
            since_ns = gm_clock_monotonic_ns();
            retries = 0;
        } else if (code == 401 && http->login.stored) {
            http->login = (struct gm_hub_login){0};
        } else if (retry_plan(request, retries++, (gm_clock_monotonic_ns() - since_ns) / 1000000,
                              &wait_s)) {
            GM_TRY(retry_wait(request, wait_s));
        } else {
            return status != GM_OK ? status : retries_exhausted_error(request, path);
        }
    }
}

enum gm_status gm_hub_http_head(struct gm_hub_http *http, const char *path,
                                struct gm_hub_answer *out, struct gm_error *err)
{
    struct request request = {.http = http, .err = err};
    GM_TRY(request_with_retries(&request, path));
    *out = request.answer;
    return GM_OK;
}

enum gm_status gm_hub_http_get(struct gm_hub_http *http, const char *path, uint64_t offset,
                               gm_hub_take *take, void *ctx, struct gm_error *err)
{
    struct request request = {.http = http, .offset = offset, .take = take, .ctx = ctx, .err = err};
    return request_with_retries(&request, path);
}
