/* A private pool is a broker on the loopback interface that serves a single library call, with the
   hosts of its --ssh as workers. It does not touch the user's config, keys or own pool. */
#ifndef GM_POOL_PRIVATE_H
#define GM_POOL_PRIVATE_H

#include <pthread.h>

#include "features/call/context.h"
#include "features/pool/hosts.h"
#include "features/pool/processes.h"

/* The caller zeroes this before opening it. */
struct gm_private_pool {
    /* This context is for requests to the pool's broker. It has the outer call's events and reward
       function, and is cancelled with that call, or when the pool can no longer make progress. */
    gradmill_context *context;
    gradmill_broker *broker;
    struct gm_hosts *hosts;
    /* The caller sets this if the folder is private, and is removed when the call ends. */
    bool is_temporary;
    bool is_spent; /* The caller sets this to have the folder and the keys removed on closing. */

    struct gm_call *call;
    struct gm_log log;
    struct gm_pool pool;
    struct gm_pool_processes processes;
    pthread_t supervisor;
    /* `context` is the first of these until the hosts are released, and then the second. */
    gradmill_context *first_context, *last_context;
    bool has_supervisor, is_open, is_released;
    bool is_ours; /* This call holds the folder's lock, and has the keys. */
    atomic_bool closing, has_failed;
    struct gm_error failure; /* This says why the broker failed. */
};

/* Logs in to the call's hosts only to describe their devices. `out` must have room for all
   hosts. */
enum gm_status gm_hosts_survey(struct gm_call *call, struct gm_host_devices *out, size_t *count,
                               struct gm_error *err) GM_MUST_USE;

/* Logs in to the hosts, and starts or resumes the broker in `folder`. The hosts get nothing before
   gm_hosts_check. Call gm_private_pool_close even after a failure. */
enum gm_status gm_private_pool_open(struct gm_private_pool *pool, struct gm_call *call,
                                    const char *folder, const struct gm_host_need *need,
                                    struct gm_error *err) GM_MUST_USE;
/* Starts only the broker of a stopped pool, whose jobs make no progress meanwhile. With
   `only_looks`, it can also attach to a running pool. Call gm_private_pool_close even after a
   failure. */
enum gm_status gm_private_pool_open_broker_only(struct gm_private_pool *pool, struct gm_call *call,
                                                const char *folder, bool only_looks,
                                                struct gm_error *err) GM_MUST_USE;
/* Converts the status of a request that used the pool's context. If the pool itself cancelled the
   request, the error gives the pool's reason. */
enum gm_status gm_private_pool_status_convert(struct gm_private_pool *pool, gradmill_status status,
                                              struct gm_error *err) GM_MUST_USE;
/* Ends the hosts' workers, and returns whether the broker still answers. Afterwards, cancelling the
   call no longer cancels `context`, and requests no longer wait for a full disk to clear. */
bool gm_private_pool_hosts_release(struct gm_private_pool *pool, enum gm_hosts_end end);
/* Closes the pool, after calling gm_private_pool_hosts_release unless that has been done. */
void gm_private_pool_close(struct gm_private_pool *pool, enum gm_hosts_end end);

#endif
