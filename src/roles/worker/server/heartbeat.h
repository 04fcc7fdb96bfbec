/* Sends the machine's heartbeat, by which the broker's operator can tell a paused worker from a
   dead one.

   It is separate from the runner (the worker's main loop), because a worker that starts while
   paused has no runner until it may test its devices. Reports are sent on their own thread, so no
   caller waits for the network. */
#ifndef GM_WORKER_SERVER_HEARTBEAT_H
#define GM_WORKER_SERVER_HEARTBEAT_H

#include "roles/worker/server/runner.h"

struct gm_heartbeat;

/* `config` is borrowed. Returns NULL if memory runs out or the thread cannot be started. */
struct gm_heartbeat *gm_heartbeat_new(const struct gm_runner_config *config);
/* Sends a heartbeat if one is due. Call it every second, from one thread at a time. `runner` is
   NULL until one exists, and `order` is what the owner's limits demand of the whole worker. */
void gm_heartbeat_tick(struct gm_heartbeat *heartbeat, struct gm_runner *runner,
                       const struct gm_limits_order *order);
/* Frees the sender, which may be NULL. It stops the config's client so as not to wait for a
   reply. */
void gm_heartbeat_free(struct gm_heartbeat *heartbeat);

#endif
