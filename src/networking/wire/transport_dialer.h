/* The private state of a dialer, the client's end of a connection. It is shared by the code for
   requests (transport_dialer.c) and the code for connecting (transport_connect.c). */
#ifndef GM_WIRE_TRANSPORT_DIALER_H
#define GM_WIRE_TRANSPORT_DIALER_H

#include <pthread.h>

#include "foundations/base/os/socket.h"
#include "networking/wire/transport.h"
#include "networking/wire/transport_link.h"

enum {
    /* A connection counts as dead after this much silence, since a worker should reconnect within
       half a minute. */
    GM_DIALER_SILENCE_S = 12,

    GM_DIALER_KNOWN_CHARS = 2 * GM_ADDRESSES_CHARS + GM_ADDRESS_CHARS,
};

enum exchange_state { EXCHANGE_WAITS, EXCHANGE_SENT, EXCHANGE_ANSWERED, EXCHANGE_LOST };

/* A request that is waiting for its response. It lives on the calling thread's stack. */
struct exchange {
    struct exchange *next;
    uint32_t number;
    enum exchange_state state;
    uint8_t *data; /* the response */
    size_t size_bytes;
};

/* Requests wait for a connection. A background thread, the keeper, connects as soon as a request
   waits, and reconnects whenever the connection is lost. */
struct gm_dialer {
    char *address;
    struct gm_dialer_config config;
    pthread_t keeper;

    pthread_mutex_t lock;   /* guards all the fields below */
    pthread_cond_t changed; /* wakes the keeper and all waiting requests */
    /* The configured addresses, followed by those learned from brokers, without duplicates. */
    char known[GM_DIALER_KNOWN_CHARS];
    /* `first` is the address to try first, and `at` is the address of the current link. */
    char first[GM_ADDRESS_CHARS], at[GM_ADDRESS_CHARS];
    /* When the first request since the link's last response was sent, or 0 if none was. */
    uint64_t asked_ns;
    struct exchange *running;
    uint32_t last_number;
    struct gm_link *link;     /* the current connection, or NULL */
    struct gm_stream *stream; /* the byte stream under the link */
    gm_socket socket;         /* The stream's socket is GM_SOCKET_NONE until it is known. */
    /* whether the peer's greeting has arrived, and whether the link has ended */
    bool greeted, ended;
    bool died;                    /* The link has ended because the peer fell silent. */
    bool answered;                /* The peer has answered at least one request on this link. */
    bool proxied;                 /* the link is a tunnel through the proxy */
    nng_aio *connecting;          /* the connection attempt in progress, or NULL */
    uint32_t retries;             /* failed attempts since the last response arrived */
    char why[GM_ERROR_TEXT_SIZE]; /* why the last attempt to connect failed, or "" */
    bool kept;                    /* The keeper thread has been started. */
    bool closing;
    atomic_bool stopped; /* This flag is also read without the lock. */
};

/* Call the functions below with the lock held. The first two run on the keeper thread, and release
   the lock while they block. */

/* Tries every address once, and sleeps for the retry delay if none connects. */
void gm_dialer_connect(struct gm_dialer *dialer);
/* Frees a link that has ended. */
void gm_dialer_drop(struct gm_dialer *dialer);
/* Closes the link if it is connected to an address other than dialer->first. */
void gm_dialer_leave(struct gm_dialer *dialer);
/* Copies the known address that follows `address` to `out`, wrapping around after the last. */
void gm_dialer_address_after(const struct gm_dialer *dialer, const char *address,
                             char out[static GM_ADDRESS_CHARS]);

#endif
