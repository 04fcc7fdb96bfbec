#include "networking/transfer/s3_direct.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/http/client/curl.h"
#include "networking/transfer/address_guard.h"
#include "networking/transfer/parts.h"
#include "networking/wire/proxy.h"

enum {
    IDLE_MAX = 8,
    CONNECT_S = 10,
    /* A download below SLOW_BYTES_PER_S for this long is given up, since the broker can do
       better. */
    SLOW_S = 15,
    SLOW_BYTES_PER_S = 16 << 10,
    REST_MS = 60000, /* the first backoff after a failure; it doubles with each further one */
    REST_MS_MAX = 3600000,
    HTTP_PART = 206,
    CODE_FORBIDDEN = -1, /* used like a libcurl error code when the address guard refuses */
};

enum way { WAY_UNKNOWN, WAY_DIRECT, WAY_PROXY };

struct gm_s3_direct {
    char *brokers;
    void (*tell)(void *ctx, const char *text);
    void *tell_ctx;
    atomic_int way;       /* the enum way, direct or by proxy, that last delivered pieces */
    pthread_mutex_t lock; /* protects the members below */
    bool looked;          /* libcurl has been loaded and the brokers resolved, or that was tried. */
    bool useless;         /* libcurl could not be loaded. */
    bool near;
    struct gm_curl curl;
    void *idle[IDLE_MAX]; /* libcurl handles kept for reuse, with their connections */
    size_t idle_count;
    uint64_t rest_ms, rest_until_ms;
    char allowed[GM_ADDRESS_CHARS +
                 16]; /* the last scheme and host that the address guard allowed for a proxy */
};

/* The state of one HTTP response that is being received. */
struct pour {
    const struct gm_s3_direct *bypass;
    const struct gm_transfer *transfer;
    const struct gm_incoming *blob;
    void *handle;
    const struct gm_proxy *proxy; /* NULL for a direct connection */
    uint64_t next, end;           /* the range of pieces still to be received */
    uint8_t *room;                /* a buffer for one piece */
    size_t filled_bytes;
    enum gm_status kept; /* the result of verifying and storing the last piece */
    char refusal[256];   /* the start of an error response */
};

/* ---- setup and cleanup ---- */

enum gm_status gm_s3_direct_open(const char *brokers, void (*tell)(void *ctx, const char *text),
                                 void *tell_ctx, struct gm_s3_direct **out, struct gm_error *err)
{
    struct gm_s3_direct *bypass = gm_mem_new(1, sizeof *bypass);
    if (bypass == NULL || (bypass->brokers = gm_mem_copy_text(brokers)) == NULL ||
        pthread_mutex_init(&bypass->lock, NULL) != 0) {
        if (bypass != NULL)
            gm_mem_free(bypass->brokers);
        gm_mem_free(bypass);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    bypass->tell = tell;
    bypass->tell_ctx = tell_ctx;
    *out = bypass;
    return GM_OK;
}

void gm_s3_direct_close(struct gm_s3_direct *bypass)
{
    if (bypass == NULL)
        return;
    for (size_t i = 0; i < bypass->idle_count; i++)
        bypass->curl.curl_easy_cleanup(bypass->idle[i]);
    (void)pthread_mutex_destroy(&bypass->lock);
    gm_mem_free(bypass->brokers);
    gm_mem_free(bypass);
}

/* Loads libcurl, and finds out whether a broker is on the local network. The caller holds the
   lock. */
static void first_use_init(struct gm_s3_direct *bypass)
{
    struct gm_error err;
    bypass->looked = true;
    bypass->useless = gm_curl_load(&bypass->curl, &err) != GM_OK;
    if (bypass->useless && bypass->tell != NULL)
        bypass->tell(bypass->tell_ctx, err.text);
    bypass->near = !bypass->useless && gm_address_guard_has_local_broker(bypass->brokers);
}

/* Returns a libcurl handle, or NULL if libcurl is missing or the bucket is in backoff. */
static void *curl_handle_acquire(struct gm_s3_direct *bypass)
{
    void *handle = NULL;
    (void)pthread_mutex_lock(&bypass->lock);
    if (!bypass->looked)
        first_use_init(bypass);
    if (!bypass->useless && gm_clock_monotonic_ms() >= bypass->rest_until_ms)
        handle = bypass->idle_count > 0 ? bypass->idle[--bypass->idle_count]
                                        : bypass->curl.curl_easy_init();
    (void)pthread_mutex_unlock(&bypass->lock);
    return handle;
}

static void handle_release(struct gm_s3_direct *bypass, void *handle)
{
    (void)pthread_mutex_lock(&bypass->lock);
    const bool kept = bypass->idle_count < IDLE_MAX;
    if (kept)
        bypass->idle[bypass->idle_count++] = handle;
    (void)pthread_mutex_unlock(&bypass->lock);
    if (!kept)
        bypass->curl.curl_easy_cleanup(handle);
}

/* ---- downloading consecutive pieces ---- */

static long curl_info_get(const struct pour *pour, int info)
{
    long value = 0;
    (void)pour->bypass->curl.curl_easy_getinfo(pour->handle, info, &value);
    return value;
}

static long http_code(const struct pour *pour)
{
    return curl_info_get(pour, GM_CURL_INFO_RESPONSE_CODE);
}

static bool piece_store(struct pour *pour)
{
    const struct gm_bytes piece = {pour->room, pour->filled_bytes};
    pour->kept = pour->blob->keep(pour->blob->ctx, pour->next, piece, NULL);
    pour->filled_bytes = 0;
    pour->next += pour->kept == GM_OK;
    return pour->kept == GM_OK;
}

static size_t error_body_append(struct pour *pour, const char *data, size_t size_bytes)
{
    const size_t length = strlen(pour->refusal), room = sizeof pour->refusal - 1 - length;
    const size_t taken = size_bytes < room ? size_bytes : room;
    memcpy(pour->refusal + length, data, taken);
    return memchr(data, 0, taken) == NULL ? taken : 0;
}

/* libcurl's write callback. It stores each complete piece, and reads no more than was requested. */
static size_t body_receive(char *data, size_t one, size_t size_bytes, void *ctx)
{
    struct pour *pour = ctx;
    size_t taken = 0;
    (void)one;
    gm_client_traffic_add(pour->transfer->client,
                          (struct gm_traffic){.received_bytes = size_bytes});
    gm_client_download_await(pour->transfer->client, size_bytes, pour->transfer->stop);
    if (http_code(pour) != HTTP_PART)
        return error_body_append(pour, data, size_bytes);
    while (taken < size_bytes && pour->next < pour->end) {
        const size_t wanted =
            gm_blob_piece_bytes(pour->blob->tree.size_bytes, pour->next) - pour->filled_bytes;
        const size_t some = size_bytes - taken < wanted ? size_bytes - taken : wanted;
        memcpy(pour->room + pour->filled_bytes, data + taken, some);
        pour->filled_bytes += some;
        taken += some;
        if (some == wanted && !piece_store(pour))
            return 0;
    }
    return taken;
}

static int progress_should_abort(void *ctx, int64_t total, int64_t now, int64_t up_total,
                                 int64_t up)
{
    const struct pour *pour = ctx;
    (void)total, (void)now, (void)up_total, (void)up;
    return gm_transfer_stopped(pour->transfer);
}

static gm_socket socket_open(void *ctx, int purpose, const struct gm_curl_address *to)
{
    const struct pour *pour = ctx;
    const struct gm_ip ip = gm_ip_from_native(to->address);
    (void)purpose;
    return pour->proxy != NULL || gm_address_guard_allows(&ip, pour->bypass->near)
               ? gm_socket_new(to->family, to->type, to->protocol)
               : GM_SOCKET_NONE;
}

/* Sends the range request, and returns libcurl's code. Only HTTP and HTTPS are allowed, and
   redirects are not followed, which is libcurl's default. */
static int range_request_perform(struct pour *pour)
{
    const struct gm_curl *curl = &pour->bypass->curl;
    const uint64_t size_bytes = pour->blob->tree.size_bytes;
    const uint64_t end = pour->end * GM_BLOB_PIECE_BYTES;
    char range[48];
    (void)snprintf(range, sizeof range, "%" PRIu64 "-%" PRIu64, pour->next * GM_BLOB_PIECE_BYTES,
                   (end < size_bytes ? end : size_bytes) - 1);
    curl->curl_easy_reset(pour->handle);
    const struct {
        int option;
        const void *value;
    } pointers[] = {
        {GM_CURL_URL, pour->blob->tree.url}, {GM_CURL_RANGE, range},
        {GM_CURL_USERAGENT, "gradmill"},     {GM_CURL_OPENSOCKETDATA, pour},
        {GM_CURL_WRITEDATA, pour},           {GM_CURL_XFERINFODATA, pour},
    };
    const struct {
        int option;
        long value;
    } numbers[] = {
        {GM_CURL_PROTOCOLS, GM_CURL_PROTOCOLS_HTTP_HTTPS},
        {GM_CURL_NOSIGNAL, 1},
        {GM_CURL_CONNECTTIMEOUT, CONNECT_S},
        {GM_CURL_LOW_SPEED_TIME, SLOW_S},
        {GM_CURL_LOW_SPEED_LIMIT, SLOW_BYTES_PER_S},
        {GM_CURL_NOPROGRESS, 0},
    };
    for (size_t i = 0; i < sizeof pointers / sizeof *pointers; i++)
        (void)curl->curl_easy_setopt(pour->handle, pointers[i].option, pointers[i].value);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        (void)curl->curl_easy_setopt(pour->handle, numbers[i].option, numbers[i].value);
    (void)curl->curl_easy_setopt(pour->handle, GM_CURL_OPENSOCKETFUNCTION, socket_open);
    (void)curl->curl_easy_setopt(pour->handle, GM_CURL_WRITEFUNCTION, body_receive);
    (void)curl->curl_easy_setopt(pour->handle, GM_CURL_XFERINFOFUNCTION, progress_should_abort);
    /* Always set the proxy option: the address guard would not see the host behind a proxy that
       libcurl chose itself. */
    gm_proxy_apply(pour->proxy, curl, pour->handle);
    const int code = curl->curl_easy_perform(pour->handle);
    gm_client_traffic_add(
        pour->transfer->client,
        (struct gm_traffic){(uint64_t)curl_info_get(pour, GM_CURL_INFO_REQUEST_SIZE),
                            (uint64_t)curl_info_get(pour, GM_CURL_INFO_HEADER_SIZE)});
    return code;
}

/* ---- directly, or through the proxy ---- */

/* Asks the address guard whether a proxy may fetch the URL. The last allowed host is cached, since
   a lookup may take seconds where only the proxy resolves names. */
static bool guard_allows(struct gm_s3_direct *bypass, const char *url)
{
    char origin[sizeof bypass->allowed];
    const char *host = strstr(url, "://") + 3;
    const int chars =
        snprintf(origin, sizeof origin, "%.*s", (int)(host - url) + (int)strcspn(host, "/"), url);
    (void)pthread_mutex_lock(&bypass->lock);
    const bool allowed =
        (size_t)chars < sizeof origin && (strcmp(origin, bypass->allowed) == 0 ||
                                          gm_address_guard_allows_proxied(url, bypass->near));
    if (allowed)
        memcpy(bypass->allowed, origin, sizeof origin);
    (void)pthread_mutex_unlock(&bypass->lock);
    return allowed;
}

static int route_fetch(struct gm_s3_direct *bypass, struct pour *pour, const struct gm_proxy *proxy)
{
    pour->proxy = proxy;
    if (proxy != NULL && !guard_allows(bypass, pour->blob->tree.url))
        return CODE_FORBIDDEN;
    return range_request_perform(pour);
}

/* Fetches directly or through the proxy. Like connections to the broker, it tries the route that
   worked last, and the other one if that delivers nothing. */
static int fetch_with_fallback(struct gm_s3_direct *bypass, struct pour *pour)
{
    const struct gm_proxy *proxy = gm_client_proxy(pour->transfer->client);
    const uint64_t first = pour->next;
    char host[GM_ADDRESS_CHARS];
    if (!gm_address_guard_host_parse(pour->blob->tree.url, host))
        return proxy->always && proxy->host[0] != '\0' ? CODE_FORBIDDEN
                                                       : route_fetch(bypass, pour, NULL);
    if (!gm_proxy_is_used_for(proxy, host))
        return route_fetch(bypass, pour, NULL);
    if (proxy->always)
        return route_fetch(bypass, pour, proxy);
    const int last = atomic_load(&bypass->way);
    const bool proxied = last == WAY_UNKNOWN ? atomic_load(&proxy->preferred) : last == WAY_PROXY;
    int code = route_fetch(bypass, pour, proxied ? proxy : NULL);
    if (pour->next == first && pour->kept == GM_OK && !gm_transfer_stopped(pour->transfer) &&
        (proxied || http_code(pour) == 0)) {
        pour->filled_bytes = 0;
        memset(pour->refusal, 0, sizeof pour->refusal);
        code = route_fetch(bypass, pour, proxied ? NULL : proxy);
    }
    if (pour->next > first)
        atomic_store(&bypass->way, pour->proxy != NULL ? WAY_PROXY : WAY_DIRECT);
    return code;
}

/* ---- failures ---- */

/* Describes an error response, as in "HTTP 400 ExpiredToken". The body is untrusted, so only the
   letters of S3's error code are taken from it. */
static void refusal_write(const struct pour *pour, char *out, size_t out_size)
{
    const char *tag = strstr(pour->refusal, "<Code>");
    const char *code = tag != NULL ? tag + strlen("<Code>") : "";
    const size_t chars = strspn(code, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    (void)snprintf(out, out_size, "HTTP %ld%s%.*s", http_code(pour), chars > 0 ? " " : "",
                   (int)chars, code);
}

static void failure_report(const struct pour *pour, int code, uint64_t rest_ms)
{
    const struct gm_s3_direct *bypass = pour->bypass;
    const char *url = pour->blob->tree.url, *host = strstr(url, "://") + 3;
    const long http = http_code(pour);
    char text[GM_ERROR_TEXT_SIZE], refusal[64];
    refusal_write(pour, refusal, sizeof refusal);
    const long tunnel = curl_info_get(pour, GM_CURL_INFO_CONNECT_CODE);
    if (tunnel >= 300)
        (void)snprintf(refusal, sizeof refusal, "the proxy answers HTTP %ld", tunnel);
    const char *why = code == CODE_FORBIDDEN ? "a proxy is not asked for this address"
                      : tunnel >= 300 || (http != 0 && http != HTTP_PART) ? refusal
                      : pour->kept == GM_UNTRUSTED                        ? "it gives other bytes"
                                                   : bypass->curl.curl_easy_strerror(code);
    (void)snprintf(text, sizeof text,
                   "%.*s: %s; for %" PRIu64 " min blobs are fetched from the broker instead",
                   (int)(host - url) + (int)strcspn(host, "/?#"), url, why, rest_ms / 60000);
    if (bypass->tell != NULL)
        bypass->tell(bypass->tell_ctx, text);
}

/* Starts or resets the backoff after a download. Failures that several threads meet at once count
   as one. */
static void backoff_update(struct gm_s3_direct *bypass, const struct pour *pour, int code)
{
    const bool whole = pour->next == pour->end;
    const bool ours =
        gm_transfer_stopped(pour->transfer) || (pour->kept != GM_OK && pour->kept != GM_UNTRUSTED);
    uint64_t rest_ms = 0;
    (void)pthread_mutex_lock(&bypass->lock);
    if (whole) {
        bypass->rest_ms = 0;
    } else if (!ours && gm_clock_monotonic_ms() >= bypass->rest_until_ms) {
        rest_ms = bypass->rest_ms == 0 ? REST_MS : 2 * bypass->rest_ms;
        bypass->rest_ms = rest_ms = rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX;
        bypass->rest_until_ms = gm_clock_monotonic_ms() + rest_ms;
    }
    (void)pthread_mutex_unlock(&bypass->lock);
    if (rest_ms > 0)
        failure_report(pour, code, rest_ms);
}

uint64_t gm_s3_direct_get(const struct gm_transfer *transfer, const struct gm_incoming *blob,
                          uint64_t first, uint64_t count)
{
    struct gm_s3_direct *bypass = transfer->bypass;
    void *handle = curl_handle_acquire(bypass);
    if (handle == NULL)
        return 0;
    struct pour pour = {.bypass = bypass,
                        .transfer = transfer,
                        .blob = blob,
                        .handle = handle,
                        .next = first,
                        .end = first + count,
                        .room = gm_mem_new(1, GM_BLOB_PIECE_BYTES)};
    if (pour.room != NULL)
        backoff_update(bypass, &pour, fetch_with_fallback(bypass, &pour));
    gm_mem_free(pour.room);
    handle_release(bypass, handle);
    return pour.next - first;
}
