/* IP addresses, and the sockets that nng, libcurl and libmicrohttpd read and write for us. */
#ifndef GM_BASE_OS_SOCKET_H
#define GM_BASE_OS_SOCKET_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

/* ---- addresses ---- */

enum { GM_IP_TEXT_SIZE = 64 }; /* This has room for an IPv6 address with its interface. */

/* An IP address. In a zeroed one, the version is unknown. */
struct gm_ip {
    int version;       /* 4 or 6 */
    uint8_t bytes[16]; /* IPv4 uses the first four. */
};

/* Reads a numeric address, without brackets or a port. */
bool gm_ip_parse(const char *text, struct gm_ip *out) GM_MUST_USE;
/* Converts the system's `struct sockaddr`, as libraries pass it, to an IP address. */
struct gm_ip gm_ip_from_native(const void *address);
bool gm_ip_is_loopback(const struct gm_ip *ip);

struct gm_host_address {
    struct gm_ip ip;
    char text[GM_IP_TEXT_SIZE];
};

/* A host's addresses, in the order in which they should be tried. */
struct gm_host_addresses {
    struct gm_host_address *all; /* The caller frees this with gm_mem_free. */
    size_t count;
};

/* Resolves a host name for TCP, or returns GM_PEER with the system's error message. The lookup
   cannot be cancelled, and may take half a minute. With `numeric_only` it never waits, and refuses
   names. */
enum gm_status gm_host_resolve(const char *host, bool numeric_only, struct gm_host_addresses *out,
                               struct gm_error *err) GM_MUST_USE;
/* Reports a lookup that the caller gave up on, with the message that the system uses for its own
   timeouts. */
enum gm_status gm_host_resolve_timeout_error(struct gm_error *err);

/* ---- sockets ---- */

/* A socket has the system's own type, since the network libraries take and return that. */
#ifdef _WIN32
typedef uintptr_t gm_socket;
#else
typedef int gm_socket;
#endif
#define GM_SOCKET_NONE ((gm_socket)-1)

/* Creates a socket that children do not inherit. The arguments are those of socket(2), as libcurl
   passes them. */
gm_socket gm_socket_new(int family, int type, int protocol);
/* Listens for TCP. With port 0 the system chooses one. On failure, `err` has the system's
   message. */
enum gm_status gm_socket_listen(const struct gm_ip *ip, uint16_t port, int backlog, gm_socket *out,
                                struct gm_error *err) GM_MUST_USE;
void gm_socket_close(gm_socket socket);
/* Ends both directions, and so wakes whoever waits for the socket. */
void gm_socket_shutdown(gm_socket socket);
/* Returns the port of our end, or 0. */
uint16_t gm_socket_port(gm_socket socket);

/* Finds one of this process's sockets by its local and remote port, since nng does not expose its
   sockets. With a `far_port` of 0 it finds the listening one. Returns GM_SOCKET_NONE if there is
   none. */
gm_socket gm_socket_find(uint16_t near_port, uint16_t far_port);
/* Makes the system drop the connection once the peer has been silent for `silence_s`, meaning that
   it acknowledges neither data nor keepalives, or accepts no data. Connections that a listening
   socket accepts inherit the setting. GM_SOCKET_NONE is allowed. */
void gm_socket_watch(gm_socket socket, unsigned silence_s);
/* Whether the connection was dropped by the timeout of gm_socket_watch. */
bool gm_socket_has_timed_out(gm_socket socket);

/* ---- waiting for a socket ---- */

/* Lets one thread wait for a socket, and any other thread wake it. */
struct gm_socket_waiter;

enum { GM_SOCKET_READABLE = 1, GM_SOCKET_WRITABLE = 2 };

/* Returns NULL on failure. */
struct gm_socket_waiter *gm_socket_waiter_new(void);
void gm_socket_waiter_free(struct gm_socket_waiter *waiter); /* `waiter` may be NULL. */
/* Interrupts the current gm_socket_wait, or the next one if no thread is waiting. */
void gm_socket_waiter_wake(struct gm_socket_waiter *waiter);
/* Returns when the socket is in one of the `states`, after a wake, or after `wait_ms`. */
void gm_socket_wait(struct gm_socket_waiter *waiter, gm_socket socket, unsigned states,
                    int wait_ms);

#endif
