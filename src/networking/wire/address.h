/* Addresses as people write them: "tcp://host:port", or for clients "wss://host[:port][/path]",
   which is WebSocket over TLS, and "ws://" without it. */
#ifndef GM_WIRE_ADDRESS_H
#define GM_WIRE_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

enum { GM_ADDRESS_CHARS = 256, GM_ADDRESSES_CHARS = 1024 };

/* The two kinds of connection to a broker. Old clients make them to two adjacent TCP ports, new
   ones both to the first. */
enum gm_port { GM_PORT_CONTROL = 0, GM_PORT_BLOBS = 1, GM_PORT_COUNT = 2 };

bool gm_address_is_websocket(const char *address);
/* The same host with another port. GM_USAGE: no TCP address, or a port above 65535. */
enum gm_status gm_address_with_port(const char *address, uint32_t port,
                                    char out[static GM_ADDRESS_CHARS],
                                    struct gm_error *err) GM_MUST_USE;
/* A host or an IP address, without the brackets of IPv6, and a port; GM_USAGE: it lacks one. */
enum gm_status gm_address_split(const char *address, char host[static GM_ADDRESS_CHARS],
                                char port[static GM_ADDRESS_CHARS],
                                struct gm_error *err) GM_MUST_USE;
/* The port that a TCP address names. */
enum gm_status gm_address_port(const char *address, uint32_t *out,
                               struct gm_error *err) GM_MUST_USE;
/* Brokers that stand in for each other are written one behind the other, with commas between them.
   Copies the first one; returns those behind it, or NULL when there are none. GM_USAGE of an
   address that is too long is left to who uses the copy: it is cut off. */
const char *gm_address_first(const char *list, char out[static GM_ADDRESS_CHARS]);
/* Whether the list, which may be "", has this address. */
bool gm_address_listed(const char *list, const char *address);
/* Appends it to a list in `size` bytes, unless it is there already or does not fit. */
void gm_address_add(char *list, size_t size, const char *address);
/* Copies the list, except for the addresses that begin with `start`. */
void gm_address_list_without(const char *list, const char *start, char *out, size_t size);
/* GM_USAGE: one of them names no machine and port, or there are too many. */
enum gm_status gm_address_list_check(const char *list, struct gm_error *err) GM_MUST_USE;

#endif
