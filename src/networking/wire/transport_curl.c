/* A byte stream to a web server. libcurl connects, tunnels through a proxy and does TLS. One thread
   does all sending and receiving, because a libcurl handle is not thread-safe. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/thread.h"
#include "foundations/base/plain_text.h"
#include "foundations/http/client/curl.h"
#include "networking/wire/transport_stream.h"

/* Polling needs a timeout, because a TLS read may have to write first, which we do not poll for. */
enum { POLL_MS = 1000 };

struct web {
    struct gm_stream stream;
    struct gm_curl curl;
    void *handle;
    char failure[GM_CURL_ERROR_SIZE];
    gm_socket socket;
    struct gm_socket_waiter *waiter;
    pthread_t pump;
    pthread_mutex_t lock; /* guards `begun` */
    nng_iov begun[GM_DIRECTION_COUNT];
    atomic_bool closed, freed;
};

/* ---- the I/O thread ---- */

static nng_iov pending_transfer_get(struct web *web, enum gm_direction direction)
{
    (void)pthread_mutex_lock(&web->lock);
    const nng_iov bytes = web->begun[direction];
    (void)pthread_mutex_unlock(&web->lock);
    return bytes;
}

static void pending_transfer_set(struct web *web, enum gm_direction direction, nng_iov bytes)
{
    (void)pthread_mutex_lock(&web->lock);
    web->begun[direction] = bytes;
    (void)pthread_mutex_unlock(&web->lock);
}

/* Tries the pending transfer in one direction without blocking. Returns false if it made no
   progress, and adds any socket event to wait for to *events. */
static bool transfer_try(struct web *web, enum gm_direction direction, unsigned *events)
{
    const nng_iov bytes = pending_transfer_get(web, direction);
    size_t size_bytes = 0;
    int code = 0;
    if (bytes.iov_len == 0)
        return false;
    if (!web->closed && direction == GM_SEND)
        code = web->curl.curl_easy_send(web->handle, bytes.iov_buf, bytes.iov_len, &size_bytes);
    else if (!web->closed)
        code = web->curl.curl_easy_recv(web->handle, bytes.iov_buf, bytes.iov_len, &size_bytes);
    if (code == GM_CURL_CODE_AGAIN) {
        *events |= direction == GM_SEND ? GM_SOCKET_WRITABLE : GM_SOCKET_READABLE;
        return false;
    }
    pending_transfer_set(web, direction, (nng_iov){NULL, 0});
    web->stream.moved[direction](web->stream.ctx, code == 0 ? size_bytes : 0);
    return true;
}

static void *pump_main(void *arg)
{
    struct web *web = arg;
    while (!web->freed) {
        unsigned events = 0;
        const bool received = transfer_try(web, GM_RECEIVE, &events);
        if (transfer_try(web, GM_SEND, &events) || received)
            continue;
        gm_socket_wait(web->waiter, web->socket, events, POLL_MS);
    }
    return NULL;
}

/* ---- the stream ---- */

static void web_transfer_start(struct gm_stream *stream, enum gm_direction direction, nng_iov bytes)
{
    struct web *web = (struct web *)stream;
    pending_transfer_set(web, direction, bytes);
    gm_socket_waiter_wake(web->waiter);
}

static void web_close(struct gm_stream *stream)
{
    struct web *web = (struct web *)stream;
    web->closed = true;
    gm_socket_waiter_wake(web->waiter);
}

static void web_release(struct web *web)
{
    if (web->handle != NULL)
        web->curl.curl_easy_cleanup(web->handle);
    gm_socket_waiter_free(web->waiter);
    (void)pthread_mutex_destroy(&web->lock);
    gm_mem_free(web);
}

static void web_free(struct gm_stream *stream)
{
    struct web *web = (struct web *)stream;
    web->freed = true;
    gm_socket_waiter_wake(web->waiter);
    (void)pthread_join(web->pump, NULL);
    /* Without this shutdown, TLS may wait for a dead peer to confirm the close. */
    gm_socket_shutdown(web->socket);
    web_release(web);
}

static gm_socket web_socket(struct gm_stream *stream)
{
    return ((struct web *)stream)->socket;
}

/* ---- connecting ---- */

static int progress_should_abort(void *stop, int64_t total, int64_t now, int64_t up_total,
                                 int64_t up)
{
    (void)total, (void)now, (void)up_total, (void)up;
    return atomic_load((atomic_bool *)stop);
}

static gm_socket socket_open(void *ctx, int purpose, const struct gm_curl_address *to)
{
    (void)ctx, (void)purpose;
    return gm_socket_new(to->family, to->type, to->protocol);
}

static void options_set(struct web *web, const char *address, uint32_t wait_ms,
                        const atomic_bool *stop)
{
    char url[GM_ADDRESS_CHARS + 8];
    const struct {
        int option;
        long value;
    } numbers[] = {
        {GM_CURL_CONNECT_ONLY, 1},
        {GM_CURL_HTTP_VERSION, GM_CURL_HTTP_1_1}, /* Otherwise the server may expect HTTP/2. */
        {GM_CURL_HTTPPROXYTUNNEL, 1},
        {GM_CURL_CONNECTTIMEOUT_MS, wait_ms},
        {GM_CURL_NOSIGNAL, 1},
        {GM_CURL_NOPROGRESS, 0},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        (void)web->curl.curl_easy_setopt(web->handle, numbers[i].option, numbers[i].value);
    (void)snprintf(url, sizeof url, "http%s", address + strlen("ws"));
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_URL, url);
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_USERAGENT, "gradmill");
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_ERRORBUFFER, web->failure);
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_OPENSOCKETFUNCTION, socket_open);
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_XFERINFOFUNCTION, progress_should_abort);
    (void)web->curl.curl_easy_setopt(web->handle, GM_CURL_XFERINFODATA, stop);
    gm_curl_trust_set(&web->curl, web->handle);
}

static enum gm_status failure_explain(struct web *web, const char *address,
                                      const struct gm_proxy *proxy, int code, struct gm_error *err)
{
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    long tunnel = 0, schemes = 0;
    (void)web->curl.curl_easy_getinfo(web->handle, GM_CURL_INFO_CONNECT_CODE, &tunnel);
    (void)web->curl.curl_easy_getinfo(web->handle, GM_CURL_INFO_PROXYAUTH_AVAIL, &schemes);
    if (tunnel >= 300 && gm_address_split(address, host, port, NULL) == GM_OK)
        return gm_proxy_refusal_explain(
            proxy, tunnel, schemes == 0 || (schemes & GM_CURL_AUTH_BASIC) != 0, port, err);
    gm_plain_text(web->failure);
    const char *why = web->failure[0] != '\0' ? web->failure : web->curl.curl_easy_strerror(code);
    if (gm_curl_is_certificate_error(code))
        return gm_curl_certificate_error_explain(why, err);
    if (code == GM_CURL_CODE_TLS_FAILED)
        return gm_error_set(err, GM_PEER,
                            "no TLS server answers there (%s): wss:// needs a reverse proxy, and "
                            "a broker's own port is tcp://",
                            why);
    return gm_error_set(err, GM_PEER, "%s", why);
}

static enum gm_status web_connect(struct web *web, const char *address,
                                  const struct gm_proxy *proxy, uint32_t wait_ms,
                                  const atomic_bool *stop, struct gm_error *err)
{
    GM_TRY(gm_curl_load(&web->curl, err));
    if (web->waiter == NULL || (web->handle = web->curl.curl_easy_init()) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory or file descriptors");
    options_set(web, address, wait_ms, stop);
    gm_proxy_apply(proxy, &web->curl, web->handle);
    const int code = web->curl.curl_easy_perform(web->handle);
    if (code != 0)
        return failure_explain(web, address, proxy, code, err);
    (void)web->curl.curl_easy_getinfo(web->handle, GM_CURL_INFO_ACTIVESOCKET, &web->socket);
    if (pthread_create(&web->pump, NULL, pump_main, web) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    return GM_OK;
}

enum gm_status gm_stream_dial_web(const char *address, const struct gm_proxy *proxy,
                                  uint32_t wait_ms, const atomic_bool *stop, struct gm_stream **out,
                                  struct gm_error *err)
{
    /* Block SIGPIPE, since older versions of libcurl let OpenSSL write to the socket directly. */
    (void)gm_write_signals_block();
    struct web *web = gm_mem_new(1, sizeof *web);
    if (web == NULL || pthread_mutex_init(&web->lock, NULL) != 0) {
        gm_mem_free(web);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    web->stream = (struct gm_stream){
        .move = web_transfer_start, .close = web_close, .free = web_free, .socket = web_socket};
    web->waiter = gm_socket_waiter_new();
    const enum gm_status status = web_connect(web, address, proxy, wait_ms, stop, err);
    if (status == GM_OK)
        *out = &web->stream;
    else
        web_release(web);
    return status;
}
