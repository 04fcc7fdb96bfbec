/* A real HTTP proxy on the loopback, whose own connections come from 127.0.0.2. */
#ifndef GM_TEST_WIRE_TINYPROXY_H
#define GM_TEST_WIRE_TINYPROXY_H

#include <stdint.h>
#include <sys/types.h>

struct tinyproxy {
    pid_t pid;
    uint16_t port;
    char name[32]; /* "127.0.0.1:port" */
};

/* Starts the proxy, with `settings` as extra lines of its configuration. Skips the test if
   tinyproxy is not installed. */
void tinyproxy_open(struct tinyproxy *proxy, const char *settings);
void tinyproxy_close(struct tinyproxy *proxy);

#endif
