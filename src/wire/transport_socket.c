#include "wire/transport_socket.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>

static uint16_t nng_port(const nng_sockaddr *at)
{
    return ntohs(at->s_family == NNG_AF_INET6 ? at->s_in6.sa_port : at->s_in.sa_port);
}

/* 0: it has no end there. */
static uint16_t port_of(int fd, bool far)
{
    struct sockaddr_storage at = {.ss_family = AF_UNSPEC};
    socklen_t size = sizeof at;
    struct sockaddr *name = (struct sockaddr *)&at;
    if ((far ? getpeername(fd, name, &size) : getsockname(fd, name, &size)) != 0)
        return 0;
    if (at.ss_family == AF_INET)
        return ntohs(((struct sockaddr_in *)&at)->sin_port);
    return at.ss_family == AF_INET6 ? ntohs(((struct sockaddr_in6 *)&at)->sin6_port) : 0;
}

static bool listens(int fd)
{
    int on = 0;
    socklen_t size = sizeof on;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &size) == 0 && on != 0;
}

/* Among all that this process has: nng does not say. No two connections of a dialer's process have
   both ports alike. */
static int socket_find(uint16_t near_port, uint16_t far_port)
{
    DIR *own = opendir("/proc/self/fd"); /* the limit may be a billion, so not up to that */
    const struct dirent *at = NULL;
    int found = -1;
    while (found < 0 && own != NULL && (at = readdir(own)) != NULL) {
        const int fd = (int)strtol(at->d_name, NULL, 10);
        if (port_of(fd, false) == near_port && port_of(fd, true) == far_port &&
            (far_port != 0 || listens(fd)))
            found = fd;
    }
    if (own != NULL)
        (void)closedir(own);
    return found;
}

int gm_socket_at(uint16_t port)
{
    return socket_find(port, 0);
}

int gm_socket_of(nng_stream *stream)
{
    nng_sockaddr near, far;
    if (nng_stream_get_addr(stream, NNG_OPT_LOCADDR, &near) != 0 ||
        nng_stream_get_addr(stream, NNG_OPT_REMADDR, &far) != 0)
        return -1;
    return socket_find(nng_port(&near), nng_port(&far));
}

/* It is asked often enough that a line which loses some of the questions is not taken for dead. */
void gm_socket_watch(int fd, unsigned silence_s)
{
    const unsigned silence_ms = 1000 * silence_s;
    const int on = 1, ask_after_s = (int)silence_s / 3, ask_every_s = (int)silence_s / 12;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &ask_after_s, sizeof ask_after_s);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &ask_every_s, sizeof ask_every_s);
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

bool gm_socket_died(int fd)
{
    int why = 0;
    socklen_t size = sizeof why;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &why, &size) == 0 &&
           (why == ETIMEDOUT || why == EHOSTUNREACH || why == ENETUNREACH);
}
