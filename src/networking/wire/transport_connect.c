/* Connects a dialer to a broker, trying one address after another, directly or through a proxy. */
#include "networking/wire/transport_dialer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/retry.h"
#include "networking/wire/http_head.h"
#include "networking/wire/lookup.h"
#include "networking/wire/transport_nng.h"

enum {
    /* The initial connect timeout is short, since another address may work. */
    CONNECT_WAIT_MS = 2000,
    TLS_WAIT_MS = 2000, /* added to the connect timeout for the TLS handshake */
    GREET_WAIT_MS = 10000,
    TUNNEL_WAIT_MS = 10000,
    LOOKUP_WAIT_MS = 60000,
    /* The initial time limit for the whole direct attempt, when a proxy could be tried instead. */
    DIRECT_WAIT_MS = 3000,

    ATTEMPTS_MAX = 16, /* the most IP addresses tried per route in one sweep */
    RESPONSE_CHARS = 16384,
};

/* ---- callbacks from the link ---- */

static bool link_ready(void *ctx, enum gm_link_side peer)
{
    struct gm_dialer *dialer = ctx;
    (void)peer;
    (void)pthread_mutex_lock(&dialer->lock);
    /* Look up the socket only after the greeting, because nng 1.5.2 reports some streams as
       connected before they have a remote address. */
    dialer->socket = dialer->stream->socket(dialer->stream);
    gm_socket_watch(dialer->socket, GM_DIALER_SILENCE_S);
    atomic_store(&dialer->config.proxy->preferred, dialer->proxied);
    dialer->greeted = true;
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
    return true;
}

static void link_response_deliver(void *ctx, uint32_t number, uint8_t *data, size_t size_bytes)
{
    struct gm_dialer *dialer = ctx;
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->answered = true;
    dialer->asked_ns = 0;
    dialer->retries = 0;
    struct exchange *exchange = dialer->running;
    while (exchange != NULL && (exchange->state != EXCHANGE_SENT || exchange->number != number))
        exchange = exchange->next;
    if (exchange != NULL) {
        exchange->data = data;
        exchange->size_bytes = size_bytes;
        exchange->state = EXCHANGE_ANSWERED;
        (void)pthread_cond_broadcast(&dialer->changed);
    }
    (void)pthread_mutex_unlock(&dialer->lock);
    if (exchange == NULL)
        gm_mem_free(data); /* No request is waiting for this response any more. */
}

static void link_ended(void *ctx)
{
    struct gm_dialer *dialer = ctx;
    (void)pthread_mutex_lock(&dialer->lock);
    dialer->ended = true;
    dialer->died = dialer->died || gm_socket_has_timed_out(dialer->socket);
    for (struct exchange *at = dialer->running; at != NULL; at = at->next) {
        if (at->state == EXCHANGE_SENT)
            at->state = EXCHANGE_LOST;
    }
    (void)pthread_cond_broadcast(&dialer->changed);
    (void)pthread_mutex_unlock(&dialer->lock);
}

static const struct gm_link_events link_events = {link_ready, link_response_deliver, link_ended};

/* ---- the reconnecting thread, which holds the lock except while it blocks ---- */

static void connection_status_report(struct gm_dialer *dialer, const char *address,
                                     const char *what, const char *why)
{
    char text[2 * GM_ERROR_TEXT_SIZE];
    if (dialer->config.tell == NULL || dialer->stopped)
        return;
    (void)snprintf(text, sizeof text, "%s: %s%s", address, what, why);
    const bool failed = dialer->why[0] != '\0';
    (void)pthread_mutex_unlock(&dialer->lock);
    if (dialer->config.tell_unreachable != NULL)
        dialer->config.tell_unreachable(dialer->config.tell_ctx, failed ? text : "");
    dialer->config.tell(dialer->config.tell_ctx, text);
    (void)pthread_mutex_lock(&dialer->lock);
}

static uint32_t retry_ms(const struct gm_dialer *dialer)
{
    return (uint32_t)gm_retry_wait_ms(GM_RETRY_CONNECT, dialer->retries);
}

/* Sleeps before the next attempt. The delay grows with each retry, and has jitter so that clients
   that lost the same broker do not all return at once. */
static void retry_wait(struct gm_dialer *dialer)
{
    struct timespec until;
    const uint64_t some_ms = gm_clock_monotonic_ns() / 1000 % retry_ms(dialer);
    gm_clock_deadline(&until, (retry_ms(dialer) + some_ms) / 2);
    dialer->retries++;
    while (!dialer->stopped &&
           pthread_cond_timedwait(&dialer->changed, &dialer->lock, &until) != ETIMEDOUT)
        continue;
}

static void link_free(struct gm_dialer *dialer)
{
    struct gm_link *link = dialer->link;
    dialer->link = NULL;
    (void)pthread_mutex_unlock(&dialer->lock);
    gm_link_free(link);
    (void)pthread_mutex_lock(&dialer->lock);
}

void gm_dialer_leave(struct gm_dialer *dialer)
{
    if (dialer->link == NULL || strcmp(dialer->at, dialer->first) == 0)
        return;
    dialer->greeted = false; /* This keeps further requests off the link. */
    gm_link_close(dialer->link);
}

void gm_dialer_drop(struct gm_dialer *dialer)
{
    const bool answered = dialer->answered;
    char closed[GM_ERROR_TEXT_SIZE];
    (void)snprintf(closed, sizeof closed, "%s", gm_link_failure(dialer->link));
    link_free(dialer);
    if (closed[0] != '\0')
        connection_status_report(dialer, dialer->at, closed, "");
    if (dialer->died)
        connection_status_report(dialer, dialer->at, "no heartbeat: reconnecting", "");
    if (!answered)
        retry_wait(dialer);
}

/* ---- connecting to one broker by one route, direct or proxied ---- */

/* The state of one round of connection attempts over all known addresses. */
struct sweep {
    struct gm_dialer *dialer;
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS]; /* the broker that is being tried */
    enum gm_link_side side;
    bool proxied;
    /* The deadline for the current route, or 0 if only each step's own timeout applies. */
    uint64_t until_ns;
    char why[GM_ERROR_TEXT_SIZE]; /* the error messages of all failed attempts */
    /* Each attempt gets its own nng dialer, because nng 1.5.2 may still be using one after a
       timeout. */
    nng_stream_dialer *attempts[2 * ATTEMPTS_MAX];
    int attempt_counts[2]; /* [0] counts direct attempts, and [1] those through the proxy. */
};

static uint32_t wait_limit_ms(const struct sweep *sweep, uint32_t wait_ms)
{
    const uint64_t now_ns = gm_clock_monotonic_ns();
    const uint64_t left_ms = sweep->until_ns > now_ns ? (sweep->until_ns - now_ns) / 1000000 : 0;
    return sweep->until_ns == 0 || left_ms >= wait_ms ? wait_ms : (uint32_t)left_ms + 1;
}

static void failure_note(struct sweep *sweep, const char *host, const char *why)
{
    const size_t length = strlen(sweep->why);
    const char *comma = length > 0 ? ", " : "";
    const bool brackets = strchr(host, ':') != NULL;
    char *end = sweep->why + length;
    if (sweep->proxied)
        (void)snprintf(end, sizeof sweep->why - length, "%sproxy %s: %s", comma,
                       sweep->dialer->config.proxy->name, why);
    else
        (void)snprintf(end, sizeof sweep->why - length, "%s%s%s%s:%s: %s", comma,
                       brackets ? "[" : "", host, brackets ? "]" : "", sweep->port, why);
}

/* Waits for the operation on dialer->connecting. The caller starts it with the lock held, so that
   gm_dialer_stop either comes first or can cancel it. */
static int aio_await(struct gm_dialer *dialer)
{
    nng_aio *aio = dialer->connecting;
    (void)pthread_mutex_unlock(&dialer->lock);
    nng_aio_wait(aio);
    (void)pthread_mutex_lock(&dialer->lock);
    return nng_aio_result(aio);
}

/* Sends or receives exactly these bytes. */
static int bytes_send_or_receive(struct sweep *sweep, nng_stream *stream, bool sending,
                                 nng_iov rest)
{
    struct gm_dialer *dialer = sweep->dialer;
    while (rest.iov_len > 0) {
        if (dialer->stopped)
            return NNG_ECLOSED;
        if (gm_clock_monotonic_ns() > sweep->until_ns)
            return NNG_ETIMEDOUT;
        nng_aio_set_timeout(dialer->connecting, (nng_duration)wait_limit_ms(sweep, TUNNEL_WAIT_MS));
        (void)nng_aio_set_iov(dialer->connecting, 1, &rest);
        (sending ? nng_stream_send : nng_stream_recv)(stream, dialer->connecting);
        const int rv = aio_await(dialer);
        if (rv != 0)
            return rv;
        const size_t moved_bytes = nng_aio_count(dialer->connecting);
        if (sending)
            gm_meter_sent(dialer->config.meter, moved_bytes, gm_clock_monotonic_ns());
        else
            gm_meter_received(dialer->config.meter, moved_bytes);
        rest = (nng_iov){(char *)rest.iov_buf + moved_bytes, rest.iov_len - moved_bytes};
    }
    return 0;
}

static bool response_is_whole(const char *response, size_t length)
{
    return gm_http_head_is_whole(response, length) ||
           (length == 5 && strcmp(response, "HTTP/") != 0);
}

/* Opens a CONNECT tunnel through the proxy. The response is read byte by byte, because an older
   broker's greeting may follow it at once. */
static enum gm_status tunnel_open(struct sweep *sweep, nng_stream *stream, struct gm_error *err)
{
    const struct gm_proxy *proxy = sweep->dialer->config.proxy;
    char request[GM_PROXY_REQUEST_CHARS], response[RESPONSE_CHARS] = "";
    if (!gm_proxy_request_format(proxy, sweep->host, sweep->port, request))
        return gm_error_set(err, GM_USAGE, "the broker's host name is not valid");
    sweep->until_ns = gm_clock_monotonic_ns() + (uint64_t)TUNNEL_WAIT_MS * 1000000;
    int rv = bytes_send_or_receive(sweep, stream, true, (nng_iov){request, strlen(request)});
    for (size_t length = 0; rv == 0 && !response_is_whole(response, length); length++)
        rv = length + 1 < sizeof response
                 ? bytes_send_or_receive(sweep, stream, false, (nng_iov){response + length, 1})
                 : NNG_EMSGSIZE;
    sweep->until_ns = 0;
    if (rv != 0)
        return gm_error_set(err, GM_PEER, "no response to CONNECT: %s", nng_strerror(rv));
    return gm_proxy_response_check(proxy, response, sweep->port, err);
}

static enum gm_status stream_open(struct sweep *sweep, nng_stream_dialer *attempt, nng_stream **out,
                                  struct gm_error *err)
{
    struct gm_dialer *dialer = sweep->dialer;
    if (nng_aio_alloc(&dialer->connecting, NULL, NULL) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    /* The timeout grows with each retry, in case the network's latency is high. */
    const uint32_t wait_ms = wait_limit_ms(sweep, CONNECT_WAIT_MS + 2 * retry_ms(dialer));
    (void)nng_stream_dialer_set_bool(attempt, NNG_OPT_TCP_NODELAY, true);
    nng_aio_set_timeout(dialer->connecting, (nng_duration)wait_ms);
    nng_stream_dialer_dial(attempt, dialer->connecting);
    const int rv = aio_await(dialer);
    *out = rv == 0 ? nng_aio_get_output(dialer->connecting, 0) : NULL;
    enum gm_status status = rv == 0 ? GM_OK : gm_error_set(err, GM_PEER, "%s", nng_strerror(rv));
    if (status == GM_OK && sweep->proxied)
        status = tunnel_open(sweep, *out, err);
    if (status == GM_OK && dialer->stopped)
        status = gm_error_set(err, GM_CANCELLED, "stopped");
    nng_aio_free(dialer->connecting);
    dialer->connecting = NULL;
    if (status != GM_OK && *out != NULL)
        nng_stream_free(*out);
    return status;
}

/* Explains why the peer sent no greeting. Many TLS servers close the connection silently, just as a
   full broker does, so the message offers both causes. */
static enum gm_status no_greeting_explain(const struct sweep *sweep, struct gm_error *err)
{
    const struct gm_dialer *dialer = sweep->dialer;
    const char *stranger = gm_link_stranger(dialer->link);
    const bool web_port = !gm_address_is_websocket(dialer->at) && strcmp(sweep->port, "443") == 0;
    if (stranger != NULL)
        return gm_error_set(err, GM_PEER, "%s", stranger);
    return gm_error_set(err, GM_PEER, "no broker answers there, or it has too many connections%s",
                        web_port ? "; if TLS is expected there, the address begins wss://" : "");
}

/* Takes ownership of the stream, and waits for the peer's greeting. A peer that sends none is not a
   broker, or has too many connections. */
static enum gm_status link_open(struct sweep *sweep, struct gm_stream *stream, struct gm_error *err)
{
    struct gm_dialer *dialer = sweep->dialer;
    struct timespec until;
    dialer->stream = stream;
    dialer->socket = GM_SOCKET_NONE;
    dialer->asked_ns = 0;
    dialer->proxied = sweep->proxied;
    if (gm_link_new(stream, sweep->side, dialer->config.frame_bytes_max, &link_events, dialer,
                    &dialer->link) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (gm_link_ask(dialer->link, dialer->at) != GM_OK) {
        link_free(dialer);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    dialer->greeted = dialer->ended = dialer->died = dialer->answered = false;
    gm_link_meter(dialer->link, dialer->config.meter, dialer->config.paced);
    gm_link_start(dialer->link);
    gm_clock_deadline(&until, wait_limit_ms(sweep, GREET_WAIT_MS));
    while (!dialer->greeted && !dialer->ended) {
        if (pthread_cond_timedwait(&dialer->changed, &dialer->lock, &until) == ETIMEDOUT)
            gm_link_close(dialer->link);
    }
    if (dialer->greeted)
        return GM_OK;
    const enum gm_status status = no_greeting_explain(sweep, err);
    link_free(dialer);
    return status;
}

static void address_try(struct sweep *sweep, const struct gm_host_address *at, const char *port)
{
    const char *host = at->text;
    char address[2 * GM_ADDRESS_CHARS + 16];
    nng_stream_dialer **attempt =
        &sweep->attempts[sweep->attempt_counts[false] + sweep->attempt_counts[true]];
    nng_stream *stream = NULL;
    struct gm_error err;
    const bool brackets = at->ip.version == 6;
    sweep->attempt_counts[sweep->proxied]++;
    (void)snprintf(address, sizeof address, "tcp://%s%s%s:%s", brackets ? "[" : "", host,
                   brackets ? "]" : "", port);
    gm_nng_init();
    const int rv = nng_stream_dialer_alloc(attempt, address);
    if (rv != 0)
        failure_note(sweep, host, nng_strerror(rv));
    else if (stream_open(sweep, *attempt, &stream, &err) != GM_OK ||
             link_open(sweep, gm_stream_of_tcp(stream), &err) != GM_OK)
        failure_note(sweep, host, err.text);
}

static bool has_attempts_left(const struct sweep *sweep)
{
    return sweep->dialer->link == NULL && !sweep->dialer->stopped &&
           sweep->attempt_counts[sweep->proxied] < ATTEMPTS_MAX &&
           (sweep->until_ns == 0 || gm_clock_monotonic_ns() < sweep->until_ns);
}

/* Tries a WebSocket address. libcurl resolves the name and tries its IP addresses itself. */
static void websocket_try(struct sweep *sweep)
{
    struct gm_dialer *dialer = sweep->dialer;
    struct gm_stream *stream = NULL;
    struct gm_error err;
    const uint32_t wait_ms =
        wait_limit_ms(sweep, CONNECT_WAIT_MS + TLS_WAIT_MS + 4 * retry_ms(dialer));
    /* dialer->at can be read without the lock, since only this thread writes it. */
    (void)pthread_mutex_unlock(&dialer->lock);
    const enum gm_status status =
        gm_stream_dial_web(dialer->at, sweep->proxied ? dialer->config.proxy : NULL, wait_ms,
                           &dialer->stopped, &stream, &err);
    (void)pthread_mutex_lock(&dialer->lock);
    if (status == GM_OK && dialer->stopped)
        stream->free(stream);
    else if (status != GM_OK || link_open(sweep, stream, &err) != GM_OK)
        failure_note(sweep, sweep->host, err.text);
}

/* Resolves the name of the broker, or of the proxy if `proxied`, and tries each of its IP
   addresses. Does nothing if a link is already open. */
static void route_try(struct sweep *sweep, bool proxied, uint32_t limit_ms)
{
    struct gm_dialer *dialer = sweep->dialer;
    const char *host = proxied ? dialer->config.proxy->host : sweep->host;
    const char *port = proxied ? dialer->config.proxy->port : sweep->port;
    struct gm_host_addresses found;
    struct gm_error err;
    sweep->proxied = proxied;
    sweep->until_ns = limit_ms == 0 ? 0 : gm_clock_monotonic_ns() + (uint64_t)limit_ms * 1000000;
    if (!has_attempts_left(sweep))
        return;
    if (gm_address_is_websocket(dialer->at)) {
        websocket_try(sweep);
        return;
    }
    (void)pthread_mutex_unlock(&dialer->lock);
    const enum gm_status status =
        gm_lookup(host, wait_limit_ms(sweep, LOOKUP_WAIT_MS), &dialer->stopped, &found, &err);
    (void)pthread_mutex_lock(&dialer->lock);
    if (status != GM_OK) {
        failure_note(sweep, host, err.text);
        return;
    }
    for (size_t i = 0; i < found.count && has_attempts_left(sweep); i++)
        address_try(sweep, &found.all[i], port);
    gm_mem_free(found.all);
}

/* ---- trying every route to every broker ---- */

/* Tries one broker directly and through the proxy, starting with the route that worked last. */
static void broker_try(struct sweep *sweep)
{
    struct gm_dialer *dialer = sweep->dialer;
    struct gm_proxy *proxy = dialer->config.proxy;
    if (!gm_proxy_is_used_for(proxy, sweep->host)) {
        route_try(sweep, false, 0);
        return;
    }
    const bool proxy_first = proxy->always || atomic_load(&proxy->preferred);
    if (proxy_first)
        route_try(sweep, true, 0);
    if (!proxy->always)
        route_try(sweep, false, DIRECT_WAIT_MS + 2 * retry_ms(dialer));
    if (!proxy_first)
        route_try(sweep, true, 0);
}

/* Sets the sweep's host, port and kind of greeting from the dialer's current address. */
static bool sweep_target_set(struct sweep *sweep)
{
    const struct gm_dialer *dialer = sweep->dialer;
    sweep->side = dialer->config.kind == GM_PORT_BLOBS ? GM_LINK_ASKS_BLOBS : GM_LINK_ASKS;
    return gm_address_split(dialer->at, sweep->host, sweep->port, NULL) == GM_OK;
}

void gm_dialer_address_after(const struct gm_dialer *dialer, const char *address,
                             char out[static GM_ADDRESS_CHARS])
{
    char one[GM_ADDRESS_CHARS] = "";
    const char *rest = dialer->known;
    while (rest != NULL && strcmp(one, address) != 0)
        rest = gm_address_first(rest, one);
    (void)gm_address_first(rest != NULL ? rest : dialer->known, out);
}

/* Tries each known address in turn until one connects. Stops early if another thread redirects the
   dialer by changing dialer->first. */
static void addresses_try(struct sweep *sweep)
{
    struct gm_dialer *dialer = sweep->dialer;
    char first[GM_ADDRESS_CHARS];
    memcpy(first, dialer->first, sizeof first);
    memcpy(dialer->at, first, sizeof first);
    do {
        if (sweep_target_set(sweep))
            broker_try(sweep);
        if (dialer->link != NULL)
            break;
        gm_dialer_address_after(dialer, dialer->at, dialer->at);
    } while (!dialer->stopped && strcmp(dialer->at, first) != 0 &&
             strcmp(dialer->first, first) == 0);
    if (strcmp(dialer->first, first) != 0)
        gm_dialer_leave(dialer);
}

/* The nng dialers are freed last, after nng has cleaned up any failed attempt. ThreadSanitizer
   cannot see nng's reference counting, and would otherwise report a race. */
void gm_dialer_connect(struct gm_dialer *dialer)
{
    struct sweep sweep = {.dialer = dialer};
    const struct gm_proxy *proxy = dialer->config.proxy;
    const bool told = dialer->why[0] != '\0';
    addresses_try(&sweep);
    const size_t length = strlen(sweep.why);
    if (proxy->unusable.status != GM_OK)
        (void)snprintf(sweep.why + length, sizeof sweep.why - length, ", %.200s",
                       proxy->unusable.text);
    if (dialer->link != NULL)
        sweep.why[0] = '\0';
    memcpy(dialer->why, sweep.why, sizeof dialer->why);
    if (dialer->link != NULL && told)
        connection_status_report(dialer, dialer->at,
                                 dialer->proxied ? "connected through the proxy " : "connected",
                                 dialer->proxied ? proxy->name : "");
    if (dialer->link == NULL && !told)
        connection_status_report(dialer, dialer->address,
                                 "cannot connect, and tries again: ", dialer->why);
    if (dialer->link == NULL)
        retry_wait(dialer);
    for (int i = 0; i < 2 * ATTEMPTS_MAX; i++) {
        if (sweep.attempts[i] != NULL)
            nng_stream_dialer_free(sweep.attempts[i]);
    }
}
