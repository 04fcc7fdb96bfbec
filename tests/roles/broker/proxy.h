/* A single-threaded TCP proxy on the loopback that imitates a dead machine: its connections stay
   open, but stop passing data. Connections that are made later work again. */
#ifndef GM_TEST_BROKER_PROXY_H
#define GM_TEST_BROKER_PROXY_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

enum { PROXY_SOCKETS_MAX = 32 };

struct proxy {
    uint16_t port, target;
    /* The proxy goes silent after this many reads forwarded to the client, or bytes forwarded to
       the server. A negative number means no limit. */
    atomic_long answers_left, bytes_left;
    atomic_bool silent, closing;
    atomic_bool cut; /* set it to close the client's end of all connections, but not the server's */
    int listener;
    /* a pair for each connection: the client's socket, then the server's */
    int sockets[PROXY_SOCKETS_MAX];
    int first, count; /* The sockets before index `first` have gone silent. */
    pthread_t thread;
};

/* Starts a proxy to the local port `target`. Both functions fail the test on any error. */
void proxy_open(struct proxy *proxy, uint16_t target);
void proxy_close(struct proxy *proxy);

#endif
