/* Guards against server-side request forgery, by deciding which addresses a worker may contact when
   its broker names them. A provider rents out a machine, not access to its network. A "near"
   address is a loopback, private or link-local one. */
#ifndef GM_TRANSFER_ADDRESS_GUARD_H
#define GM_TRANSFER_ADDRESS_GUARD_H

#include "foundations/base/os/socket.h"
#include "networking/wire/address.h"

/* Returns whether an address is this machine's own, or reachable only from its local network. */
bool gm_address_guard_is_local(const struct gm_ip *address);
/* Returns whether a worker may contact the address. Loopback and private addresses are allowed only
   if the broker has such an address too. Link-local ones and those of the clouds' metadata services
   never are, since a machine's credentials are served there. */
bool gm_address_guard_allows(const struct gm_ip *address, bool broker_is_near);

/* Like gm_address_guard_allows, for a URL that a proxy will fetch. The proxy may resolve names
   differently from this machine, so a broker outside the local network must name an https URL: the
   certificate then shows that the name belongs to the server. It may block for a DNS lookup. */
bool gm_address_guard_allows_proxied(const char *url, bool broker_is_near);
/* Extracts the host of an http or https URL, without brackets. Returns false if the URL is unusual
   enough that different parsers could find different hosts. */
bool gm_address_guard_host_parse(const char *url, char out[static GM_ADDRESS_CHARS]);

/* Returns whether any broker in this comma-separated list is on this machine or its local network.
   It blocks for DNS lookups. */
bool gm_address_guard_has_local_broker(const char *brokers);

#endif
