/* The machine's heartbeat, by which the operator tells a paused worker from a dead one.

   It is no part of the runner, because a worker that starts while paused has none until it may test
   its devices. Reports are sent on a thread of their own, so no caller waits for the network. */
#ifndef GM_WORKER_SERVER_PRESENCE_H
#define GM_WORKER_SERVER_PRESENCE_H

#include "worker/server/runner.h"

struct gm_presence;

/* `config` is borrowed. Returns NULL without memory or a thread. */
struct gm_presence *gm_presence_new(const struct gm_runner_config *config);
/* Sends a report if one is due. Call it every second, from one thread at a time. `runner` is NULL
   while there is none, and `order` is that of the whole worker. */
void gm_presence_tick(struct gm_presence *presence, struct gm_runner *runner,
                      const struct gm_limits_order *order);
/* Stops the config's client, so that it need not wait for an answer. NULL is allowed. */
void gm_presence_free(struct gm_presence *presence);

#endif
