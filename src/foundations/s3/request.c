#include "foundations/s3/request.h"

#include <string.h>
#include <strings.h>

#include "foundations/base/os/clock.h"
#include "foundations/s3/escape.h"
#include "foundations/s3/headers.h"
#include "foundations/s3/response.h"

enum {
    CONNECT_S = 10,
    /* A slow request may be silent for this many stall timeouts (5 minutes). */
    SLOW_SILENCE_STALLS = 10,
    /* A slow request may take this many stall timeouts in all (an hour). */
    SLOW_TOTAL_STALLS = 120,
    WAIT_MS = 100, /* the wait before the first retry, which then doubles */
    WAIT_MS_MAX = 1600,
    URL_SIZE = 8192,
};

/* ---- setting up one request ---- */

/* Receives the response body from libcurl. Only a body with status 200 is written to the file,
   since any other is an error message. */
static size_t response_body_receive(char *data, size_t size, size_t count, void *ctx)
{
    struct gm_bucket_request *request = ctx;
    long code = 0;
    request->heard_ns = gm_clock_monotonic_ns();
    (void)request->bucket->curl.curl_easy_getinfo(request->handle, GM_CURL_INFO_RESPONSE_CODE,
                                                  &code);
    if (code == 200 && request->to != NULL)
        return fwrite(data, size, count, request->to) * size;
    gm_buf_append(&request->answer, data, size * count);
    return request->answer.status == GM_OK ? size * count : 0;
}

/* Copies the value if `line` is the header `name`. A value with <, > or & is dropped, since it
   could not be put into XML. */
static void header_copy(const char *line, size_t end, const char *name, char *out, size_t out_size)
{
    size_t from = strlen(name);
    if (end < from || strncasecmp(line, name, from) != 0)
        return;
    while (from < end && strchr(" \t", line[from]) != NULL)
        from++;
    while (end > from && strchr(" \t\r\n", line[end - 1]) != NULL)
        end--;
    (void)snprintf(out, out_size, "%.*s", (int)(end - from), line + from);
    if (strcspn(out, "<>&") != end - from)
        out[0] = '\0';
}

static size_t response_header_parse(char *line, size_t size, size_t count, void *ctx)
{
    struct gm_bucket_request *request = ctx;
    header_copy(line, size * count, "etag:", request->etag, sizeof request->etag);
    header_copy(line, size * count, GM_BUCKET_MARK_HEADER ":", request->found_mark,
                sizeof request->found_mark);
    return size * count;
}

/* Times out a slow request. libcurl's low-speed limit cannot do this, because a space every few
   seconds is less than 1 byte/s. */
static int slow_request_has_timed_out(void *ctx, int64_t total, int64_t now, int64_t up_total,
                                      int64_t up)
{
    const struct gm_bucket_request *request = ctx;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    const uint64_t stall_ns = request->bucket->stall_s * UINT64_C(1000000000);
    (void)total, (void)now, (void)up_total, (void)up;
    return now_ns - request->heard_ns > SLOW_SILENCE_STALLS * stall_ns ||
           now_ns - request->begun_ns > SLOW_TOTAL_STALLS * stall_ns;
}

static void timeouts_set(struct gm_bucket_request *request)
{
    const struct gm_curl *curl = &request->bucket->curl;
    request->begun_ns = request->heard_ns = gm_clock_monotonic_ns();
    (void)curl->curl_easy_setopt(request->handle, GM_CURL_CONNECTTIMEOUT, (long)CONNECT_S);
    if (request->slow) {
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_XFERINFOFUNCTION,
                                     slow_request_has_timed_out);
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_XFERINFODATA, request);
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_NOPROGRESS, 0L);
    } else {
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_LOW_SPEED_LIMIT, 1L);
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_LOW_SPEED_TIME,
                                     (long)request->bucket->stall_s);
    }
}

static enum gm_status curl_handle_prepare(struct gm_bucket_request *request, const char *url)
{
    struct gm_bucket *bucket = request->bucket;
    void *handle =
        bucket->idle_count > 0 ? bucket->idle[--bucket->idle_count] : bucket->curl.curl_easy_init();
    request->handle = handle;
    if (handle == NULL)
        return gm_error_set(&request->err, GM_NO_MEMORY, "not enough memory");
    bucket->curl.curl_easy_reset(handle);
    const struct {
        int option;
        const void *value;
    } texts[] = {{GM_CURL_URL, url},
                 {GM_CURL_HTTPHEADER, request->headers},
                 {GM_CURL_PRIVATE, request},
                 {GM_CURL_HEADERDATA, request},
                 {GM_CURL_WRITEDATA, request}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (bucket->curl.curl_easy_setopt(handle, texts[i].option, texts[i].value) != 0)
            return gm_error_set(&request->err, GM_NO_MEMORY, "not enough memory");
    }
    (void)bucket->curl.curl_easy_setopt(handle, GM_CURL_WRITEFUNCTION, response_body_receive);
    (void)bucket->curl.curl_easy_setopt(handle, GM_CURL_HEADERFUNCTION, response_header_parse);
    (void)bucket->curl.curl_easy_setopt(handle, GM_CURL_NOSIGNAL, 1L);
    timeouts_set(request);
    return GM_OK;
}

static void body_set(const struct gm_bucket_request *request)
{
    const struct gm_curl *curl = &request->bucket->curl;
    if (request->from != NULL) {
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_UPLOAD, 1L);
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_READDATA,
                                     gm_file_stdio(request->from));
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_INFILESIZE_LARGE,
                                     (int64_t)request->from_bytes);
        return;
    }
    if (request->body.data != NULL) {
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_POSTFIELDS, request->body.data);
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_POSTFIELDSIZE,
                                     (long)request->body.size_bytes);
    }
    if (strcmp(request->method, "HEAD") == 0)
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_NOBODY, 1L);
    else if (strcmp(request->method, "GET") != 0)
        (void)curl->curl_easy_setopt(request->handle, GM_CURL_CUSTOMREQUEST, request->method);
}

enum gm_status gm_bucket_request_begin(struct gm_bucket_request *request)
{
    struct gm_bucket *bucket = request->bucket;
    char path[GM_BUCKET_PATH_SIZE], url[URL_SIZE];
    gm_buf_init(&request->answer, GM_BUCKET_ANSWER_MAX);
    if (request->object != NULL && !gm_s3_is_plain(request->object, GM_BUCKET_NAME_MAX))
        return gm_error_set(&request->err, GM_INVALID, "\"%s\": no name for an object",
                            request->object);
    if (request->object != NULL)
        (void)snprintf(path, sizeof path, "%s/%s%s", bucket->endpoint.path, bucket->folder,
                       request->object);
    else
        (void)snprintf(path, sizeof path, "%s%s", bucket->endpoint.path,
                       bucket->virtual_hosted ? "/" : "");
    const int length =
        snprintf(url, sizeof url, "%s%s%s%s", bucket->endpoint.origin, path,
                 request->query != NULL ? "?" : "", request->query != NULL ? request->query : "");
    if (length >= (int)sizeof url)
        return gm_error_set(&request->err, GM_LIMIT, "s3://%s: the request is too long",
                            bucket->name);
    GM_TRY(gm_headers_make(request, path));
    GM_TRY(curl_handle_prepare(request, url));
    body_set(request);
    if (bucket->curl.curl_multi_add_handle(bucket->many, request->handle) != 0)
        return gm_error_set(&request->err, GM_NO_MEMORY, "not enough memory");
    (void)gm_error_set(&request->err, GM_IO, "%s: cannot be waited for", bucket->endpoint.origin);
    return GM_OK;
}

void gm_bucket_request_fini(struct gm_bucket_request *request)
{
    struct gm_bucket *bucket = request->bucket;
    if (request->handle != NULL) {
        (void)bucket->curl.curl_multi_remove_handle(bucket->many, request->handle);
        bucket->idle[bucket->idle_count++] = request->handle;
    }
    bucket->curl.curl_slist_free_all(request->headers);
    gm_buf_fini(&request->answer);
}

/* ---- running several requests at once ---- */

static void outcome_set(struct gm_bucket_request *request, int code)
{
    const struct gm_bucket *bucket = request->bucket;
    long http = 0;
    (void)bucket->curl.curl_easy_getinfo(request->handle, GM_CURL_INFO_RESPONSE_CODE, &http);
    gm_buf_append(&request->answer, "", 1);
    if (request->answer.status != GM_OK)
        (void)gm_response_invalid_error_set(request, "is too long", &request->err);
    else if (code != 0)
        (void)gm_error_set(&request->err, GM_IO, "%s: %s", bucket->endpoint.origin,
                           bucket->curl.curl_easy_strerror(
                               code == GM_CURL_CODE_ABORTED ? GM_CURL_CODE_TIMEDOUT : code));
    else
        gm_response_status_set(request, http);
    if (request->err.status != GM_OK)
        request->etag[0] = '\0';
}

/* Uses curl_multi_wait, since curl_multi_poll needs libcurl 7.66. It returns at once while there is
   no socket yet, so a short sleep avoids spinning. */
static bool sockets_await(const struct gm_bucket *bucket)
{
    int ready = 0;
    if (bucket->curl.curl_multi_wait(bucket->many, NULL, 0, 1000, &ready) != 0)
        return false;
    if (ready == 0)
        gm_clock_wait_ms(1);
    return true;
}

void gm_bucket_requests_run(struct gm_bucket *bucket)
{
    const struct gm_curl *curl = &bucket->curl;
    int running = 1, left;
    while (running > 0) {
        if (curl->curl_multi_perform(bucket->many, &running) != 0 ||
            (running > 0 && !sockets_await(bucket)))
            return;
        const struct gm_curl_message *message;
        while ((message = curl->curl_multi_info_read(bucket->many, &left)) != NULL) {
            struct gm_bucket_request *request = NULL;
            const int code = message->data.code;
            (void)curl->curl_easy_getinfo(message->handle, GM_CURL_INFO_PRIVATE, &request);
            if (message->kind == GM_CURL_MESSAGE_DONE && request != NULL)
                outcome_set(request, code);
        }
    }
}

enum gm_status gm_bucket_request_run(struct gm_bucket_request *request, struct gm_error *err)
{
    if (gm_bucket_request_begin(request) == GM_OK)
        gm_bucket_requests_run(request->bucket);
    if (request->err.status != GM_OK && err != NULL)
        *err = request->err;
    return request->err.status;
}

bool gm_bucket_retry_wait(enum gm_status status, uint64_t *wait_ms)
{
    if (status != GM_IO || *wait_ms >= WAIT_MS_MAX)
        return false;
    *wait_ms = *wait_ms == 0 ? WAIT_MS : 2 * *wait_ms;
    gm_clock_wait_ms(*wait_ms);
    return true;
}
