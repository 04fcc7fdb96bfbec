#include "proxy.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gm_test.h"

enum { LOOK_MS = 5 };

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void connection_accept(struct proxy *proxy)
{
    const struct sockaddr_in target = loopback(proxy->target);
    cr_assert_lt(proxy->count, PROXY_SOCKETS_MAX);
    int *pair = &proxy->sockets[proxy->count];
    pair[0] = accept(proxy->listener, NULL, NULL);
    pair[1] = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(connect(pair[1], (const struct sockaddr *)&target, sizeof target), 0);
    proxy->count += 2;
}

static void bytes_forward(struct proxy *proxy, int from)
{
    char bytes[1 << 14];
    const ssize_t size = read(proxy->sockets[from], bytes, sizeof bytes);
    atomic_long *limit = from % 2 == 0 ? &proxy->bytes_left : &proxy->answers_left;
    const long left = atomic_load(limit), cost = from % 2 == 0 ? size : 1;
    if (size <= 0) {
        (void)shutdown(proxy->sockets[from ^ 1], SHUT_RDWR);
        (void)close(proxy->sockets[from]);
        proxy->sockets[from] = -1;
    } else if (left >= 0 && left < cost) {
        atomic_store(limit, -1);
        proxy->first = proxy->count;
        atomic_store(&proxy->silent, true);
    } else {
        if (left >= 0)
            atomic_store(limit, left - cost);
        (void)send(proxy->sockets[from ^ 1], bytes, (size_t)size, MSG_NOSIGNAL);
    }
}

static void *proxy_main(void *arg)
{
    struct proxy *proxy = arg;
    while (!atomic_load(&proxy->closing)) {
        struct pollfd polls[PROXY_SOCKETS_MAX + 1];
        if (atomic_exchange(&proxy->cut, false)) {
            for (int i = 0; i < proxy->count; i += 2)
                (void)shutdown(proxy->sockets[i], SHUT_RDWR);
            proxy->first = proxy->count;
        }
        const int count = proxy->count;
        for (int i = 0; i < count; i++)
            polls[i] = (struct pollfd){i < proxy->first ? -1 : proxy->sockets[i], POLLIN, 0};
        polls[count] = (struct pollfd){proxy->listener, POLLIN, 0};
        (void)poll(polls, (nfds_t)count + 1, LOOK_MS);
        for (int i = 0; i < count; i++) {
            if (i >= proxy->first && polls[i].revents != 0)
                bytes_forward(proxy, i);
        }
        if (polls[count].revents != 0)
            connection_accept(proxy);
    }
    return NULL;
}

void proxy_open(struct proxy *proxy, uint16_t target)
{
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    *proxy = (struct proxy){.target = target, .answers_left = -1, .bytes_left = -1};
    proxy->listener = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(proxy->listener, (struct sockaddr *)&address, size), 0);
    cr_assert_eq(listen(proxy->listener, PROXY_SOCKETS_MAX), 0);
    cr_assert_eq(getsockname(proxy->listener, (struct sockaddr *)&address, &size), 0);
    proxy->port = ntohs(address.sin_port);
    cr_assert_eq(pthread_create(&proxy->thread, NULL, proxy_main, proxy), 0);
}

void proxy_close(struct proxy *proxy)
{
    atomic_store(&proxy->closing, true);
    cr_assert_eq(pthread_join(proxy->thread, NULL), 0);
    (void)close(proxy->listener);
    for (int i = 0; i < proxy->count; i++) {
        if (proxy->sockets[i] >= 0)
            (void)close(proxy->sockets[i]);
    }
}
