#include "networking/wire/transport.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/socket.h"
#include "networking/wire/address.h"
#include "networking/wire/transport_link.h"
#include "networking/wire/transport_nng.h"

enum {
    ACCEPT_AGAIN_MS = 100,
    STRANGER_WAIT_MS = 5000,
    REST_MS = 250,
    SILENCE_S = 60, /* a peer that was stopped for a while finds its connection again */
};

struct connection {
    struct gm_listener *listener;
    struct connection *next;
    struct gm_link *link;
    uint64_t since_ms;
    /* Guarded by the listener's lock, as `next` is. */
    enum gm_port kind; /* GM_PORT_CONTROL until it has greeted */
    bool greeted, admitted, anonymous, ended;
    size_t request_count; /* that were not replied to yet, and keep it alive */
};

struct gm_listener {
    nng_stream_listener *socket;
    nng_aio *accepting;
    uint16_t port;
    size_t frame_bytes_max;
    size_t connections_max; /* of each kind; 0: no limit */
    gm_inbound_fn *handler;
    void *ctx;
    pthread_t keeper;
    bool kept; /* the keeper runs */

    pthread_mutex_t lock;   /* guards what follows */
    pthread_cond_t changed; /* something for the keeper, or for who stops */
    struct connection *connections;
    struct connection *spent;             /* for the keeper to free */
    size_t connection_count;              /* that are not freed: each has a descriptor */
    size_t greeted_counts[GM_PORT_COUNT]; /* of those that have not ended, by kind */
    uint64_t losses[GM_PORT_COUNT];
    bool accept_runs, accept_failed, stopped, closing;
};

struct gm_inbound {
    struct connection *connection;
    uint32_t number;
    uint8_t *data;
    size_t size_bytes;
};

/* ---- connections ---- */

/* With the lock held: nobody needs it any more. It is freed by the keeper, as nng's callbacks must
   not free what they run on. */
static void connection_spend(struct connection *connection)
{
    struct gm_listener *listener = connection->listener;
    if (!connection->ended || connection->request_count > 0)
        return;
    connection->next = listener->spent;
    listener->spent = connection;
    (void)pthread_cond_broadcast(&listener->changed);
}

/* With the lock held, as the next one. */
static bool is_full(const struct gm_listener *listener)
{
    return listener->connections_max != 0 &&
           listener->connection_count >= GM_PORT_COUNT * listener->connections_max;
}

static bool kind_is_full(const struct gm_listener *listener, enum gm_port kind)
{
    return listener->connections_max != 0 &&
           listener->greeted_counts[kind] >= listener->connections_max;
}

/* One that waited here for room would hold a descriptor that the other kind may need. */
static bool connection_greeted(void *ctx, enum gm_link_side peer)
{
    struct connection *connection = ctx;
    struct gm_listener *listener = connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    if (peer == GM_LINK_ASKS_BLOBS)
        connection->kind = GM_PORT_BLOBS;
    const bool room = connection->greeted = !kind_is_full(listener, connection->kind);
    listener->greeted_counts[connection->kind] += room;
    (void)pthread_mutex_unlock(&listener->lock);
    return room;
}

static void connection_arrived(void *ctx, uint32_t number, uint8_t *data, size_t size_bytes)
{
    struct connection *connection = ctx;
    struct gm_listener *listener = connection->listener;
    struct gm_inbound *inbound = gm_mem_new(1, sizeof *inbound);
    if (inbound == NULL) {
        gm_mem_free(data);
        return;
    }
    *inbound = (struct gm_inbound){connection, number, data, size_bytes};
    (void)pthread_mutex_lock(&listener->lock);
    connection->request_count++;
    (void)pthread_mutex_unlock(&listener->lock);
    listener->handler(listener->ctx, inbound);
}

static void connection_ended(void *ctx)
{
    struct connection *connection = ctx;
    struct gm_listener *listener = connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    struct connection **at = &listener->connections;
    while (*at != connection)
        at = &(*at)->next;
    *at = connection->next;
    connection->ended = true;
    listener->greeted_counts[connection->kind] -= connection->greeted;
    listener->losses[connection->kind] += connection->greeted;
    connection_spend(connection);
    (void)pthread_cond_broadcast(&listener->changed);
    (void)pthread_mutex_unlock(&listener->lock);
}

static const struct gm_link_events connection_events = {connection_greeted, connection_arrived,
                                                        connection_ended};

/* With the lock held. A connection for which there is no memory is hung up on. */
static void connection_add(struct gm_listener *listener, nng_stream *stream)
{
    struct connection *connection = gm_mem_new(1, sizeof *connection);
    if (connection == NULL) {
        nng_stream_free(stream);
        return;
    }
    *connection = (struct connection){.listener = listener,
                                      .kind = GM_PORT_CONTROL,
                                      .since_ms = gm_clock_monotonic_ns() / 1000000,
                                      .next = listener->connections};
    if (gm_link_new(gm_stream_of_tcp(stream), GM_LINK_REPLIES, listener->frame_bytes_max,
                    &connection_events, connection, &connection->link) != GM_OK) {
        gm_mem_free(connection);
        return;
    }
    listener->connections = connection;
    listener->connection_count++;
    gm_link_start(connection->link);
}

static bool is_unwanted(const struct connection *connection, bool full, uint64_t now_ms)
{
    if (!connection->admitted)
        return now_ms > connection->since_ms + STRANGER_WAIT_MS;
    return full && connection->request_count == 0 &&
           now_ms > gm_link_moved_ms(connection->link) + REST_MS;
}

bool gm_listener_sweep(struct gm_listener *listener, uint64_t now_ms)
{
    (void)pthread_mutex_lock(&listener->lock);
    const bool full[GM_PORT_COUNT] = {is_full(listener) || kind_is_full(listener, GM_PORT_CONTROL),
                                      is_full(listener) || kind_is_full(listener, GM_PORT_BLOBS)};
    size_t anonymous[GM_PORT_COUNT] = {0};
    for (const struct connection *at = listener->connections; at != NULL; at = at->next)
        anonymous[at->kind] += at->anonymous;
    for (struct connection *at = listener->connections; at != NULL;
         at = at->next) { /* the newest first */
        const bool surplus = at->anonymous && at->request_count == 0 &&
                             listener->connections_max > 1 &&
                             anonymous[at->kind] > listener->connections_max / 2;
        anonymous[at->kind] -= surplus;
        if (surplus || is_unwanted(at, full[at->kind], now_ms))
            gm_link_close(at->link);
    }
    (void)pthread_mutex_unlock(&listener->lock);
    return full[GM_PORT_CONTROL] || full[GM_PORT_BLOBS];
}

uint64_t gm_listener_losses(struct gm_listener *listener, enum gm_port kind)
{
    (void)pthread_mutex_lock(&listener->lock);
    uint64_t losses = listener->losses[kind];
    (void)pthread_mutex_unlock(&listener->lock);
    return losses;
}

/* ---- accepting ---- */

/* With the lock held. */
static void accept_begin(struct gm_listener *listener)
{
    listener->accept_runs = true;
    nng_stream_listener_accept(listener->socket, listener->accepting);
}

/* When there are as many as there may be, or one failed, the keeper begins the next. */
static void accepted(void *arg)
{
    struct gm_listener *listener = arg;
    const int rv = nng_aio_result(listener->accepting);
    nng_stream *stream = rv == 0 ? nng_aio_get_output(listener->accepting, 0) : NULL;
    (void)pthread_mutex_lock(&listener->lock);
    listener->accept_runs = false;
    if (stream != NULL && listener->stopped)
        nng_stream_free(stream);
    else if (stream != NULL)
        connection_add(listener, stream);
    listener->accept_failed = rv != 0;
    if (rv == 0 && !listener->stopped && !is_full(listener))
        accept_begin(listener);
    (void)pthread_cond_broadcast(&listener->changed);
    (void)pthread_mutex_unlock(&listener->lock);
}

/* ---- the keeper ---- */

/* With the lock held, which is let go meanwhile. */
static void spent_free(struct gm_listener *listener)
{
    struct connection *connection = listener->spent;
    listener->spent = connection->next;
    (void)pthread_mutex_unlock(&listener->lock);
    gm_link_free(connection->link);
    gm_mem_free(connection);
    (void)pthread_mutex_lock(&listener->lock);
    listener->connection_count--;
}

/* After a while when the last one failed: there may be no descriptor left. */
static void accept_next(struct gm_listener *listener)
{
    struct timespec until;
    if (listener->accept_failed) {
        gm_clock_deadline(&until, ACCEPT_AGAIN_MS);
        (void)pthread_cond_timedwait(&listener->changed, &listener->lock, &until);
        listener->accept_failed = false;
        return;
    }
    accept_begin(listener);
}

static void *keeper_main(void *arg)
{
    struct gm_listener *listener = arg;
    (void)pthread_mutex_lock(&listener->lock);
    while (!listener->closing || listener->spent != NULL) {
        if (listener->spent != NULL)
            spent_free(listener);
        else if (!listener->stopped && !listener->accept_runs && !is_full(listener))
            accept_next(listener);
        else
            (void)pthread_cond_wait(&listener->changed, &listener->lock);
    }
    (void)pthread_mutex_unlock(&listener->lock);
    return NULL;
}

/* ---- requests ---- */

struct gm_bytes gm_inbound_frame(const struct gm_inbound *inbound)
{
    return (struct gm_bytes){inbound->data, inbound->size_bytes};
}

enum gm_port gm_inbound_kind(const struct gm_inbound *inbound)
{
    return inbound->connection->kind; /* has not changed since the greeting */
}

void gm_inbound_admit(struct gm_inbound *inbound)
{
    struct gm_listener *listener = inbound->connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    inbound->connection->admitted = true;
    (void)pthread_mutex_unlock(&listener->lock);
}

void gm_inbound_anonymous_set(struct gm_inbound *inbound, bool anonymous)
{
    struct gm_listener *listener = inbound->connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    inbound->connection->anonymous = anonymous;
    (void)pthread_mutex_unlock(&listener->lock);
}

bool gm_inbound_connected(const struct gm_inbound *inbound)
{
    struct gm_listener *listener = inbound->connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    bool connected = !inbound->connection->ended;
    (void)pthread_mutex_unlock(&listener->lock);
    return connected;
}

void gm_inbound_reply(struct gm_inbound *inbound, struct gm_bytes frame)
{
    (void)gm_link_send(inbound->connection->link, inbound->number, frame);
    gm_inbound_drop(inbound);
}

void gm_inbound_drop(struct gm_inbound *inbound)
{
    struct connection *connection = inbound->connection;
    struct gm_listener *listener = connection->listener;
    (void)pthread_mutex_lock(&listener->lock);
    connection->request_count--;
    connection_spend(connection);
    (void)pthread_mutex_unlock(&listener->lock);
    gm_mem_free(inbound->data);
    gm_mem_free(inbound);
}

/* ---- life ---- */

static int address_open(struct gm_listener *listener, const char *scheme, const char *rest)
{
    char address[GM_ADDRESS_CHARS + 16];
    nng_stream_listener *made;
    (void)snprintf(address, sizeof address, "%s%s", scheme, rest);
    int rv = nng_stream_listener_alloc(&made, address);
    if (rv != 0)
        return rv;
    if ((rv = nng_stream_listener_set_bool(made, NNG_OPT_TCP_KEEPALIVE, true)) == 0 &&
        (rv = nng_stream_listener_set_bool(made, NNG_OPT_TCP_NODELAY, true)) == 0 &&
        (rv = nng_stream_listener_listen(made)) == 0)
        listener->socket = made;
    else
        nng_stream_listener_free(made);
    return rv;
}

/* "*" is IPv6, which takes what comes by IPv4, too, or IPv4 where that is all there is. A name such
   as localhost may stand for both: IPv4 is what people write in figures elsewhere, and who writes
   the name tries both. */
static int any_open(struct gm_listener *listener, const char *address)
{
    const char *rest = address + strlen("tcp://");
    const bool all = *rest == '*';
    int rv = all ? address_open(listener, "tcp://[::]", rest + 1)
                 : address_open(listener, "tcp4://", rest);
    if (rv == 0 || rv == NNG_EADDRINUSE || rv == NNG_EPERM)
        return rv;
    return all ? address_open(listener, "tcp://0.0.0.0", rest + 1)
               : address_open(listener, "tcp://", rest);
}

static enum gm_status port_open(struct gm_listener *listener, const char *address,
                                struct gm_error *err)
{
    int number = 0;
    int rv;
    gm_nng_init();
    if ((rv = nng_aio_alloc(&listener->accepting, accepted, listener)) ||
        (rv = any_open(listener, address)) ||
        (rv = nng_stream_listener_get_int(listener->socket, NNG_OPT_TCP_BOUND_PORT, &number)))
        return gm_nng_error(
            err, rv, address,
            rv == NNG_EPERM
                ? "cannot listen (ports below 1024 need the capability CAP_NET_BIND_SERVICE)"
                : "cannot listen");
    listener->port = (uint16_t)number;
    gm_socket_watch(gm_socket_find(listener->port, 0), SILENCE_S);
    return GM_OK;
}

enum gm_status gm_listener_open(const char *address, size_t frame_bytes_max, size_t connections_max,
                                gm_inbound_fn *handler, void *ctx, struct gm_listener **out,
                                struct gm_error *err)
{
    uint32_t port;
    GM_TRY(gm_address_port(address, &port, err));
    struct gm_listener *listener = gm_mem_new(1, sizeof *listener);
    if (listener == NULL || !gm_clock_locks_init(&listener->lock, &listener->changed)) {
        gm_mem_free(listener);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", address);
    }
    listener->frame_bytes_max = frame_bytes_max;
    listener->connections_max = connections_max;
    listener->handler = handler;
    listener->ctx = ctx;
    enum gm_status status = port_open(listener, address, err);
    if (status == GM_OK && pthread_create(&listener->keeper, NULL, keeper_main, listener) != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "%s: cannot start a thread", address);
    if (status != GM_OK) {
        gm_listener_close(listener);
        return status;
    }
    listener->kept = true;
    *out = listener;
    return GM_OK;
}

void gm_listener_stop(struct gm_listener *listener)
{
    (void)pthread_mutex_lock(&listener->lock);
    listener->stopped = true;
    if (listener->socket != NULL)
        nng_stream_listener_close(listener->socket);
    for (struct connection *at = listener->connections; at != NULL; at = at->next)
        gm_link_close(at->link);
    while (listener->accept_runs || listener->connections != NULL)
        (void)pthread_cond_wait(&listener->changed, &listener->lock);
    (void)pthread_mutex_unlock(&listener->lock);
}

static void keeper_end(struct gm_listener *listener)
{
    (void)pthread_mutex_lock(&listener->lock);
    listener->closing = true;
    (void)pthread_cond_broadcast(&listener->changed);
    (void)pthread_mutex_unlock(&listener->lock);
    (void)pthread_join(listener->keeper, NULL);
}

void gm_listener_close(struct gm_listener *listener)
{
    if (listener == NULL)
        return;
    gm_listener_stop(listener);
    if (listener->kept)
        keeper_end(listener);
    nng_aio_free(listener->accepting);
    if (listener->socket != NULL)
        nng_stream_listener_free(listener->socket);
    (void)pthread_cond_destroy(&listener->changed);
    (void)pthread_mutex_destroy(&listener->lock);
    gm_mem_free(listener);
}

uint16_t gm_listener_port(const struct gm_listener *listener)
{
    return listener->port;
}
