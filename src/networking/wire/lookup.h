/* DNS lookups with a timeout and cancellation. The system's resolver cannot be interrupted, and
   blocks for half a minute where a firewall drops DNS. */
#ifndef GM_WIRE_LOOKUP_H
#define GM_WIRE_LOOKUP_H

#include <stdatomic.h>
#include <stdint.h>

#include "foundations/base/os/socket.h"

/* Does what gm_host_resolve does, but fails after `wait_ms`, or once *stop is set. `stop` may be
   NULL. */
enum gm_status gm_lookup(const char *host, uint32_t wait_ms, const atomic_bool *stop,
                         struct gm_host_addresses *out, struct gm_error *err) GM_MUST_USE;

#endif
