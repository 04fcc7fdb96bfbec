/* A stream over one of nng's TCP connections. */
#include "foundations/base/mem.h"
#include "networking/wire/transport_socket.h"
#include "networking/wire/transport_stream.h"

struct tcp {
    struct gm_stream stream;
    nng_stream *connection;
    nng_aio *aios[GM_DIRECTION_COUNT];
};

static void tcp_transfer_done(struct tcp *tcp, enum gm_direction direction)
{
    nng_aio *aio = tcp->aios[direction];
    tcp->stream.moved[direction](tcp->stream.ctx,
                                 nng_aio_result(aio) == 0 ? nng_aio_count(aio) : 0);
}

static void tcp_received(void *tcp)
{
    tcp_transfer_done(tcp, GM_RECEIVE);
}

static void tcp_sent(void *tcp)
{
    tcp_transfer_done(tcp, GM_SEND);
}

static void tcp_transfer_start(struct gm_stream *stream, enum gm_direction direction, nng_iov bytes)
{
    struct tcp *tcp = (struct tcp *)stream;
    nng_aio *aio = tcp->aios[direction];
    /* This call can fail only if it is given too many buffers. */
    (void)nng_aio_set_iov(aio, 1, &bytes);
    (direction == GM_SEND ? nng_stream_send : nng_stream_recv)(tcp->connection, aio);
}

static void tcp_close(struct gm_stream *stream)
{
    nng_stream_close(((struct tcp *)stream)->connection);
}

static void tcp_free(struct gm_stream *stream)
{
    struct tcp *tcp = (struct tcp *)stream;
    nng_aio_free(tcp->aios[GM_RECEIVE]);
    nng_aio_free(tcp->aios[GM_SEND]);
    nng_stream_free(tcp->connection);
    gm_mem_free(tcp);
}

static gm_socket tcp_socket(struct gm_stream *stream)
{
    return gm_socket_of(((struct tcp *)stream)->connection);
}

struct gm_stream *gm_stream_of_tcp(nng_stream *connection)
{
    struct tcp *tcp = gm_mem_new(1, sizeof *tcp);
    if (tcp == NULL) {
        nng_stream_free(connection);
        return NULL;
    }
    tcp->stream = (struct gm_stream){
        .move = tcp_transfer_start, .close = tcp_close, .free = tcp_free, .socket = tcp_socket};
    tcp->connection = connection;
    if (nng_aio_alloc(&tcp->aios[GM_RECEIVE], tcp_received, tcp) == 0 &&
        nng_aio_alloc(&tcp->aios[GM_SEND], tcp_sent, tcp) == 0)
        return &tcp->stream;
    tcp_free(&tcp->stream);
    return NULL;
}
