/* IP addresses, and the sockets that nng, libcurl and libmicrohttpd read and write for us. */
#ifndef GM_BASE_OS_SOCKET_H
#define GM_BASE_OS_SOCKET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

/* ---- addresses ---- */

enum { GM_IP_TEXT_SIZE = 64 }; /* This has room for an IPv6 address with its interface. */

/* A zeroed one is of no known version. */
struct gm_ip {
    int version;       /* 4 or 6 */
    uint8_t bytes[16]; /* IPv4 uses the first four. */
};

/* Reads a numeric address, without brackets or a port. */
bool gm_ip_parse(const char *text, struct gm_ip *out) GM_MUST_USE;
/* Reads the system's `struct sockaddr`, as a library hands it over. */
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

/* Looks a host up for TCP, or returns GM_PEER with the system's words as the error. That cannot be
   stopped, and may take half a minute. With `numeric_only` it never waits, and refuses names. */
enum gm_status gm_host_resolve(const char *host, bool numeric_only, struct gm_host_addresses *out,
                               struct gm_error *err) GM_MUST_USE;
/* Reports a lookup that was given up, in the words that the system has for its own timeouts. */
enum gm_status gm_host_resolve_timeout(struct gm_error *err);

/* ---- sockets ---- */

/* This is the system's own type, since the libraries take and return it. */
#ifdef _WIN32
typedef uintptr_t gm_socket;
#else
typedef int gm_socket;
#endif
#define GM_SOCKET_NONE ((gm_socket)-1)

/* Makes a socket that children do not inherit, from the system's numbers as libcurl gives them. */
gm_socket gm_socket_new(int family, int type, int protocol);
/* Listens for TCP. With the port 0 the system chooses one. The error is the system's words. */
enum gm_status gm_socket_listen(const struct gm_ip *ip, uint16_t port, int backlog, gm_socket *out,
                                struct gm_error *err) GM_MUST_USE;
void gm_socket_close(gm_socket socket);
/* Ends both directions, and so wakes whoever waits for the socket. */
void gm_socket_shutdown(gm_socket socket);
/* Returns the port of our end, or 0. */
uint16_t gm_socket_port(gm_socket socket);

/* Finds this process's socket by its ports, since nng does not reveal it. With a `far_port` of 0 it
   finds the one that listens. Returns GM_SOCKET_NONE if there is none. */
gm_socket gm_socket_find(uint16_t near_port, uint16_t far_port);
/* Has the system end the connection when the peer's system has been silent for so long: it confirms
   neither data nor keepalives, or takes nothing in. Connections that a listening socket accepts
   inherit the setting. GM_SOCKET_NONE is allowed. */
void gm_socket_watch(gm_socket socket, unsigned silence_s);
/* Whether such a silence has ended the connection. */
bool gm_socket_died(gm_socket socket);

/* ---- waiting for a socket ---- */

/* One thread waits with it, and any other may wake that thread. */
struct gm_socket_waiter;

enum { GM_SOCKET_READABLE = 1, GM_SOCKET_WRITABLE = 2 };

/* Returns NULL on failure. */
struct gm_socket_waiter *gm_socket_waiter_new(void);
void gm_socket_waiter_free(struct gm_socket_waiter *waiter); /* It may be NULL. */
/* Ends the current wait, or else the next one. */
void gm_socket_waiter_wake(struct gm_socket_waiter *waiter);
/* Returns when the socket is in one of the `states`, after a wake, or after `wait_ms`. */
void gm_socket_wait(struct gm_socket_waiter *waiter, gm_socket socket, unsigned states,
                    int wait_ms);

#endif
