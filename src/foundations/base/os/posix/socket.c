#include "foundations/base/os/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/dir.h"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
};

/* ---- addresses ---- */

bool gm_ip_parse(const char *text, struct gm_ip *out)
{
    *out = (struct gm_ip){0};
    if (inet_pton(AF_INET, text, out->bytes) == 1)
        out->version = 4;
    else if (inet_pton(AF_INET6, text, out->bytes) == 1)
        out->version = 6;
    return out->version != 0;
}

struct gm_ip gm_ip_from_native(const void *address)
{
    const uint8_t *bytes = address;
    struct gm_ip ip = {0};
    sa_family_t family;
    memcpy(&family, bytes + offsetof(struct sockaddr, sa_family), sizeof family);
    if (family == AF_INET) {
        ip.version = 4;
        memcpy(ip.bytes, bytes + offsetof(struct sockaddr_in, sin_addr), sizeof(struct in_addr));
    } else if (family == AF_INET6) {
        ip.version = 6;
        memcpy(ip.bytes, bytes + offsetof(struct sockaddr_in6, sin6_addr), sizeof ip.bytes);
    }
    return ip;
}

bool gm_ip_is_loopback(const struct gm_ip *ip)
{
    static const uint8_t loopback_6[sizeof ip->bytes] = {[15] = 1};
    return (ip->version == 4 && ip->bytes[0] == IN_LOOPBACKNET) ||
           (ip->version == 6 && memcmp(ip->bytes, loopback_6, sizeof loopback_6) == 0);
}

static enum gm_status resolve_failure(int code, struct gm_error *err)
{
    return gm_error_set(err, GM_PEER, "%s", gai_strerror(code));
}

enum gm_status gm_host_resolve(const char *host, bool numeric_only, struct gm_host_addresses *out,
                               struct gm_error *err)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = numeric_only ? AI_NUMERICHOST : 0};
    struct addrinfo *found;
    size_t count = 0;
    *out = (struct gm_host_addresses){0};
    const int code = getaddrinfo(host, NULL, &hints, &found);
    if (code != 0)
        return resolve_failure(code, err);
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next)
        count++;
    out->all = gm_mem_new(count, sizeof *out->all);
    for (const struct addrinfo *at = found; at != NULL && out->all != NULL; at = at->ai_next) {
        struct gm_host_address *next = &out->all[out->count];
        next->ip = gm_ip_from_native(at->ai_addr);
        out->count += getnameinfo(at->ai_addr, at->ai_addrlen, next->text, sizeof next->text, NULL,
                                  0, NI_NUMERICHOST) == 0;
    }
    freeaddrinfo(found);
    return out->all != NULL ? GM_OK : resolve_failure(EAI_MEMORY, err);
}

enum gm_status gm_host_resolve_timeout_error(struct gm_error *err)
{
    return resolve_failure(EAI_AGAIN, err);
}

/* ---- sockets ---- */

gm_socket gm_socket_new(int family, int type, int protocol)
{
    return socket(family, type | SOCK_CLOEXEC, protocol);
}

enum gm_status gm_socket_listen(const struct gm_ip *ip, uint16_t port, int backlog, gm_socket *out,
                                struct gm_error *err)
{
    const int yes = 1;
    union address at = {.room = {0}};
    if (ip->version == 4) {
        at.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&at.v4.sin_addr, ip->bytes, sizeof at.v4.sin_addr);
    } else {
        at.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        memcpy(&at.v6.sin6_addr, ip->bytes, sizeof at.v6.sin6_addr);
    }
    *out = gm_socket_new(at.any.sa_family, SOCK_STREAM, 0);
    if (*out >= 0 && setsockopt(*out, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
        bind(*out, &at.any, ip->version == 4 ? sizeof at.v4 : sizeof at.v6) == 0 &&
        listen(*out, backlog) == 0)
        return GM_OK;
    const enum gm_status status = gm_error_set(err, GM_PEER, "%s", strerror(errno));
    gm_socket_close(*out);
    *out = GM_SOCKET_NONE;
    return status;
}

void gm_socket_close(gm_socket socket)
{
    if (socket >= 0)
        (void)close(socket);
}

void gm_socket_shutdown(gm_socket socket)
{
    (void)shutdown(socket, SHUT_RDWR);
}

/* Returns a socket's local port, or its peer's if `far`. Returns 0 if the descriptor is not an IP
   socket, or has no such port. */
static uint16_t port_of(int fd, bool far)
{
    union address at = {.room = {.ss_family = AF_UNSPEC}};
    socklen_t size = sizeof at;
    if ((far ? getpeername(fd, &at.any, &size) : getsockname(fd, &at.any, &size)) != 0)
        return 0;
    if (at.any.sa_family == AF_INET)
        return ntohs(at.v4.sin_port);
    return at.any.sa_family == AF_INET6 ? ntohs(at.v6.sin6_port) : 0;
}

uint16_t gm_socket_port(gm_socket socket)
{
    return port_of(socket, false);
}

static bool is_listening(int fd)
{
    int on = 0;
    socklen_t size = sizeof on;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &size) == 0 && on != 0;
}

/* The limit on descriptors may be a billion, so only those listed in /proc/self/fd are tried. */
gm_socket gm_socket_find(uint16_t near_port, uint16_t far_port)
{
    struct gm_names open;
    gm_socket found = GM_SOCKET_NONE;
    (void)gm_dir_list("/proc/self/fd", &open, NULL);
    for (size_t i = 0; i < open.count && found == GM_SOCKET_NONE; i++) {
        const int fd = (int)strtol(open.names[i], NULL, 10);
        if (port_of(fd, false) == near_port && port_of(fd, true) == far_port &&
            (far_port != 0 || is_listening(fd)))
            found = fd;
    }
    gm_names_fini(&open);
    return found;
}

/* Keepalives are frequent enough that losing a few does not end the connection. */
void gm_socket_watch(gm_socket socket, unsigned silence_s)
{
    const unsigned silence_ms = 1000 * silence_s;
    const int on = 1, ask_after_s = (int)silence_s / 3, ask_every_s = (int)silence_s / 12;
    (void)setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &ask_after_s, sizeof ask_after_s);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &ask_every_s, sizeof ask_every_s);
    (void)setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

bool gm_socket_has_timed_out(gm_socket socket)
{
    int why = 0;
    socklen_t size = sizeof why;
    return getsockopt(socket, SOL_SOCKET, SO_ERROR, &why, &size) == 0 &&
           (why == ETIMEDOUT || why == EHOSTUNREACH || why == ENETUNREACH);
}

/* ---- waiting for a socket ---- */

struct gm_socket_waiter {
    int event;
};

struct gm_socket_waiter *gm_socket_waiter_new(void)
{
    struct gm_socket_waiter *waiter = gm_mem_new(1, sizeof *waiter);
    if (waiter != NULL && (waiter->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) >= 0)
        return waiter;
    gm_mem_free(waiter);
    return NULL;
}

void gm_socket_waiter_free(struct gm_socket_waiter *waiter)
{
    if (waiter != NULL)
        (void)close(waiter->event);
    gm_mem_free(waiter);
}

void gm_socket_waiter_wake(struct gm_socket_waiter *waiter)
{
    (void)eventfd_write(waiter->event, 1);
}

void gm_socket_wait(struct gm_socket_waiter *waiter, gm_socket socket, unsigned states, int wait_ms)
{
    const short events = (short)(((states & GM_SOCKET_READABLE) != 0 ? POLLIN : 0) |
                                 ((states & GM_SOCKET_WRITABLE) != 0 ? POLLOUT : 0));
    struct pollfd waits[] = {{waiter->event, POLLIN, 0}, {socket, events, 0}};
    eventfd_t count;
    (void)poll(waits, events != 0 ? 2 : 1, wait_ms);
    (void)eventfd_read(waiter->event, &count);
}
