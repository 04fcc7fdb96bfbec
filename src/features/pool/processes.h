/* A pool's broker and trusted worker. Both are ordinary processes of this program, with their logs
   in the pool's folder. */
#ifndef GM_POOL_PROCESSES_H
#define GM_POOL_PROCESSES_H

#include "features/pool/hosts.h"
#include "features/pool/pool.h"
#include "features/pool/rules.h"
#include "foundations/base/log.h"
#include "foundations/base/os/child.h"

/* The caller sets the first group of members, and zeroes the rest. */
struct gm_pool_processes {
    const struct gm_pool *pool;
    const atomic_bool *stop;
    const struct gm_log *log;
    /* The pool serves one command, so it has no status page and ignores environment variables. */
    bool is_private;
    /* The pool is only being read, so it has no trusted worker and its deadlines are suspended. */
    bool is_idle;
    struct gm_hosts *hosts; /* The broker is told of these hosts' outages. It may be NULL. */

    struct gm_child broker, worker;
    struct gm_restart broker_restart, worker_restart;
    /* The broker was last seen down at this monotonic time, or never if it is 0. */
    _Atomic uint64_t broker_down_ms;
    bool is_ready; /* The broker has reported that it is ready since its last start. */
    /* With `is_idle`, the broker is next told of an outage at this time, to suspend its
       deadlines. */
    uint64_t idle_due_ms;
    uint64_t log_start_bytes; /* This run's output begins at this offset in the broker's log. */
    /* The broker reports these addresses of its port and its status page. */
    char listening[GM_ADDRESS_CHARS], page[GM_ADDRESS_CHARS];
    bool everywhere;                 /* The broker listens on all interfaces. */
    char line[2 * GM_ADDRESS_CHARS]; /* This machine joins the broker with this join line. */
};

/* Logs in to the --ssh hosts of a long-running pool. Hosts that only up.json names may be
   unreachable for a while. `hosts` stays NULL if there are none. */
enum gm_status gm_pool_hosts_open(struct gm_pool_processes *processes, const struct gm_args *args,
                                  struct gm_error *err) GM_MUST_USE;
/* Starts the pool, and returns once the broker listens, or with the broker's own error. */
enum gm_status gm_pool_start(struct gm_pool_processes *processes, struct gm_error *err) GM_MUST_USE;
/* Attaches to a broker that another process has started in the folder. This only sets `line`. */
enum gm_status gm_pool_attach(struct gm_pool_processes *processes,
                              struct gm_error *err) GM_MUST_USE;
/* Restarts the broker or the trusted worker whenever it ends, until `stop` is set or the broker has
   failed permanently. */
enum gm_status gm_pool_supervise(struct gm_pool_processes *processes,
                                 struct gm_error *err) GM_MUST_USE;
/* Stops whatever runs, and waits for it. */
void gm_pool_stop(struct gm_pool_processes *processes);

#endif
