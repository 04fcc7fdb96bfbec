#include "foundations/base/os/socket.h"

#include <string.h>
#include <winsock2.h>
#include <ws2tcpip.h>

#include <mstcpip.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

enum {
    HOST_CHARS = 1025,
    KEEPALIVE_PROBES = 10, /* Windows gives up after this many unanswered probes. */
    HANDLE_STEP = 4,
    HANDLE_GAP_MAX = 1024,
};

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
};

static BOOL CALLBACK winsock_load(INIT_ONCE *once, void *parameter, void **context)
{
    WSADATA about;
    (void)once, (void)parameter, (void)context;
    return WSAStartup(MAKEWORD(2, 2), &about) == 0;
}

/* A failure is ignored here, because the next Winsock call reports it. */
static void winsock_start(void)
{
    static INIT_ONCE once = INIT_ONCE_STATIC_INIT;
    (void)InitOnceExecuteOnce(&once, winsock_load, NULL, NULL);
}

static enum gm_status winsock_error_report(int code, struct gm_error *err)
{
    char reason[GM_ERROR_TEXT_SIZE];
    return gm_error_set(err, GM_PEER, "%s", gm_win32_reason((DWORD)code, reason));
}

/* ---- addresses ---- */

bool gm_ip_parse(const char *text, struct gm_ip *out)
{
    *out = (struct gm_ip){0};
    if (text[strspn(text, "0123456789abcdefABCDEF.:")] != '\0')
        return false; /* Some versions of Windows' inet_pton would accept brackets. */
    if (inet_pton(AF_INET, text, out->bytes) == 1)
        out->version = 4;
    else if (inet_pton(AF_INET6, text, out->bytes) == 1)
        out->version = 6;
    return out->version != 0;
}

struct gm_ip gm_ip_from_native(const void *address)
{
    union address at;
    struct gm_ip ip = {0};
    memcpy(&at.any.sa_family, address, sizeof at.any.sa_family);
    if (at.any.sa_family == AF_INET) {
        ip.version = 4;
        memcpy(&at, address, sizeof at.v4);
        memcpy(ip.bytes, &at.v4.sin_addr, sizeof at.v4.sin_addr);
    } else if (at.any.sa_family == AF_INET6) {
        ip.version = 6;
        memcpy(&at, address, sizeof at.v6);
        memcpy(ip.bytes, &at.v6.sin6_addr, sizeof at.v6.sin6_addr);
    }
    return ip;
}

bool gm_ip_is_loopback(const struct gm_ip *ip)
{
    return (ip->version == 4 && ip->bytes[0] == 127) ||
           (ip->version == 6 && memcmp(ip->bytes, &(uint8_t[16]){[15] = 1}, sizeof ip->bytes) == 0);
}

/* An empty name is refused, because Windows would resolve it to this machine. */
enum gm_status gm_host_resolve(const char *host, bool numeric_only, struct gm_host_addresses *out,
                               struct gm_error *err)
{
    const ADDRINFOW hints = {.ai_socktype = SOCK_STREAM,
                             .ai_flags = numeric_only ? AI_NUMERICHOST : 0};
    wchar_t name[HOST_CHARS];
    ADDRINFOW *found;
    size_t count = 0;
    *out = (struct gm_host_addresses){0};
    if (host[0] == '\0' || gm_wide_from_text(host, name, ARRAYSIZE(name)) != ERROR_SUCCESS)
        return winsock_error_report(WSAHOST_NOT_FOUND, err);
    winsock_start();
    const int code = GetAddrInfoW(name, NULL, &hints, &found);
    if (code != 0)
        return winsock_error_report(code, err);
    for (const ADDRINFOW *at = found; at != NULL; at = at->ai_next)
        count++;
    out->all = gm_mem_new(count, sizeof *out->all);
    for (const ADDRINFOW *at = found; at != NULL && out->all != NULL; at = at->ai_next) {
        struct gm_host_address *next = &out->all[out->count];
        next->ip = gm_ip_from_native(at->ai_addr);
        out->count += getnameinfo(at->ai_addr, (socklen_t)at->ai_addrlen, next->text,
                                  sizeof next->text, NULL, 0, NI_NUMERICHOST) == 0;
    }
    FreeAddrInfoW(found);
    return out->all != NULL ? GM_OK : winsock_error_report(ERROR_NOT_ENOUGH_MEMORY, err);
}

enum gm_status gm_host_resolve_timeout_error(struct gm_error *err)
{
    return winsock_error_report(WSATRY_AGAIN, err);
}

/* ---- sockets ---- */

static bool option_set(gm_socket socket, int level, int name, DWORD value)
{
    return setsockopt(socket, level, name, (const char *)&value, sizeof value) == 0;
}

/* Returns 0 if the option cannot be read. */
static int option_get(gm_socket socket, int name)
{
    int value = 0, size = sizeof value;
    return getsockopt(socket, SOL_SOCKET, name, (char *)&value, &size) == 0 ? value : 0;
}

gm_socket gm_socket_new(int family, int type, int protocol)
{
    winsock_start();
    return WSASocketW(family, type, protocol, NULL, 0,
                      WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT);
}

/* Without SO_EXCLUSIVEADDRUSE, another user's program could bind the same port. */
enum gm_status gm_socket_listen(const struct gm_ip *ip, uint16_t port, int backlog, gm_socket *out,
                                struct gm_error *err)
{
    union address at = {.room = {0}};
    if (ip->version == 4) {
        at.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&at.v4.sin_addr, ip->bytes, sizeof at.v4.sin_addr);
    } else {
        at.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        memcpy(&at.v6.sin6_addr, ip->bytes, sizeof at.v6.sin6_addr);
    }
    *out = gm_socket_new(at.any.sa_family, SOCK_STREAM, 0);
    if (*out != GM_SOCKET_NONE && option_set(*out, SOL_SOCKET, SO_EXCLUSIVEADDRUSE, TRUE) &&
        (ip->version == 4 || option_set(*out, IPPROTO_IPV6, IPV6_V6ONLY, FALSE)) &&
        bind(*out, &at.any, sizeof at) == 0 && listen(*out, backlog) == 0)
        return GM_OK;
    const enum gm_status status = winsock_error_report(WSAGetLastError(), err);
    gm_socket_close(*out);
    *out = GM_SOCKET_NONE;
    return status;
}

void gm_socket_close(gm_socket socket)
{
    if (socket != GM_SOCKET_NONE)
        (void)closesocket(socket);
}

void gm_socket_shutdown(gm_socket socket)
{
    (void)shutdown(socket, SD_BOTH);
}

/* Returns a socket's local port, or its peer's. Returns 0 if the handle is not an IP socket, or has
   no such port. */
static uint16_t port_of(gm_socket socket, bool of_peer)
{
    union address at = {.room = {.ss_family = AF_UNSPEC}};
    int size = sizeof at;
    if ((of_peer ? getpeername(socket, &at.any, &size) : getsockname(socket, &at.any, &size)) != 0)
        return 0;
    return at.any.sa_family == AF_INET    ? ntohs(at.v4.sin_port)
           : at.any.sa_family == AF_INET6 ? ntohs(at.v6.sin6_port)
                                          : 0;
}

uint16_t gm_socket_port(gm_socket socket)
{
    return port_of(socket, false);
}

/* GetFileType reports sockets as pipes. The standard streams are excluded, because Winsock queries
   the driver of any handle, and would block behind a thread that is reading or writing one. */
static bool may_be_socket(HANDLE handle)
{
    return handle != GetStdHandle(STD_INPUT_HANDLE) && handle != GetStdHandle(STD_OUTPUT_HANDLE) &&
           handle != GetStdHandle(STD_ERROR_HANDLE) && GetFileType(handle) == FILE_TYPE_PIPE;
}

/* Windows cannot list a process's sockets, so handle values are tried in turn. They are multiples
   of four, and freed ones are reused before the table grows, so the search ends at a long gap. */
gm_socket gm_socket_find(uint16_t near_port, uint16_t far_port)
{
    winsock_start();
    for (gm_socket socket = HANDLE_STEP, gap = 0; gap < HANDLE_GAP_MAX; socket += HANDLE_STEP) {
        DWORD flags;
        gap = GetHandleInformation((HANDLE)socket, &flags) ? 0 : gap + 1;
        if (gap == 0 && may_be_socket((HANDLE)socket) && port_of(socket, false) == near_port &&
            (far_port != 0 ? port_of(socket, true) == far_port
                           : option_get(socket, SO_ACCEPTCONN) != 0))
            return socket;
    }
    return GM_SOCKET_NONE;
}

/* Keepalives time out an idle connection, and TCP_MAXRT one with unacknowledged data. */
void gm_socket_watch(gm_socket socket, unsigned silence_s)
{
    const ULONG silence_ms = 1000 * silence_s, ask_after_ms = silence_ms / 3;
    struct tcp_keepalive keepalive = {.onoff = TRUE,
                                      .keepalivetime = ask_after_ms,
                                      .keepaliveinterval =
                                          (silence_ms - ask_after_ms) / KEEPALIVE_PROBES};
    (void)WSAIoctl(socket, SIO_KEEPALIVE_VALS, &keepalive, sizeof keepalive, NULL, 0, &(DWORD){0},
                   NULL, NULL);
    (void)option_set(socket, IPPROTO_TCP, TCP_MAXRT, silence_s);
}

bool gm_socket_has_timed_out(gm_socket socket)
{
    const int why = option_get(socket, SO_ERROR);
    return why == WSAETIMEDOUT || why == WSAENETRESET || why == WSAECONNABORTED ||
           why == WSAEHOSTUNREACH || why == WSAENETUNREACH;
}

/* ---- waiting for a socket ---- */

struct gm_socket_waiter {
    HANDLE woken, ready;
};

struct gm_socket_waiter *gm_socket_waiter_new(void)
{
    struct gm_socket_waiter *waiter = gm_mem_new(1, sizeof *waiter);
    if (waiter != NULL && (waiter->woken = CreateEventW(NULL, FALSE, FALSE, NULL)) != NULL &&
        (waiter->ready = CreateEventW(NULL, TRUE, FALSE, NULL)) != NULL)
        return waiter;
    gm_socket_waiter_free(waiter);
    return NULL;
}

void gm_socket_waiter_free(struct gm_socket_waiter *waiter)
{
    if (waiter != NULL && waiter->woken != NULL)
        (void)CloseHandle(waiter->woken);
    if (waiter != NULL && waiter->ready != NULL)
        (void)CloseHandle(waiter->ready);
    gm_mem_free(waiter);
}

void gm_socket_waiter_wake(struct gm_socket_waiter *waiter)
{
    (void)SetEvent(waiter->woken);
}

/* WSAEventSelect signals only changes, so the socket's current state is polled once the event is
   armed. */
void gm_socket_wait(struct gm_socket_waiter *waiter, gm_socket socket, unsigned states, int wait_ms)
{
    const bool reads = (states & GM_SOCKET_READABLE) != 0;
    const bool writes = (states & GM_SOCKET_WRITABLE) != 0;
    const HANDLE events[] = {waiter->woken, waiter->ready};
    WSAPOLLFD now = {socket, (SHORT)((reads ? POLLRDNORM : 0) | (writes ? POLLWRNORM : 0)), 0};
    const long changes = FD_CLOSE | (reads ? FD_READ | FD_ACCEPT : 0) | (writes ? FD_WRITE : 0);
    (void)ResetEvent(waiter->ready);
    const bool armed = states != 0 && WSAEventSelect(socket, waiter->ready, changes) == 0;
    const bool ready = armed && WSAPoll(&now, 1, 0) > 0;
    (void)WaitForMultipleObjects(2, events, FALSE, ready ? 0 : (DWORD)wait_ms);
    if (armed)
        (void)WSAEventSelect(socket, NULL, 0);
}
