/* The transport's private interface to a byte stream. It is implemented over nng's TCP
   (transport_tcp.c) and over libcurl's TLS (transport_curl.c). */
#ifndef GM_WIRE_TRANSPORT_STREAM_H
#define GM_WIRE_TRANSPORT_STREAM_H

#include <nng/nng.h>

#include "foundations/base/os/socket.h"
#include "networking/wire/proxy.h"

enum gm_direction { GM_RECEIVE, GM_SEND, GM_DIRECTION_COUNT };

struct gm_stream {
    /* Starts to send or receive up to bytes.iov_len bytes, and never blocks. Only one transfer may
       be pending in each direction, and none may start after `close`. */
    void (*move)(struct gm_stream *stream, enum gm_direction direction, nng_iov bytes);
    void (*close)(struct gm_stream *stream); /* aborts the pending transfers */
    /* Waits for running callbacks, so it must not be called from one. */
    void (*free)(struct gm_stream *stream);
    gm_socket (*socket)(struct gm_stream *stream); /* may return GM_SOCKET_NONE */
    /* The owner's callbacks for a completed transfer, which are called from another thread. A size
       of 0 means that the connection has ended. */
    void (*moved[GM_DIRECTION_COUNT])(void *ctx, size_t size_bytes);
    void *ctx;
};

/* Wraps a TCP connection and takes ownership of it. Returns NULL if memory runs out. */
struct gm_stream *gm_stream_of_tcp(nng_stream *tcp) GM_MUST_USE;

/* Connects to the server of a ws:// or wss:// address, through `proxy` unless that is NULL, and
   checks its certificate. Blocks for up to wait_ms, or until *stop is set. Call this and the
   stream's `free` only on one of the transport's own threads, because SIGPIPE gets blocked on the
   calling thread. */
enum gm_status gm_stream_dial_web(const char *address, const struct gm_proxy *proxy,
                                  uint32_t wait_ms, const atomic_bool *stop, struct gm_stream **out,
                                  struct gm_error *err) GM_MUST_USE;

#endif
