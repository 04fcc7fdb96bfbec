/* Name lookups that can be given up: getaddrinfo itself cannot be stopped, and takes half a minute
   where a firewall drops DNS. */
#ifndef GM_WIRE_LOOKUP_H
#define GM_WIRE_LOOKUP_H

#include <netdb.h>
#include <stdatomic.h>
#include <stdint.h>

/* As getaddrinfo for TCP, with a numeric port or NULL. EAI_AGAIN after wait_ms, or once *stop (may
   be NULL) is set. */
int gm_lookup(const char *host, const char *port, uint32_t wait_ms, const atomic_bool *stop,
              struct addrinfo **out);

#endif
