/* The state of one remote machine that --ssh names. This header is private to src/features/pool. */
#ifndef GM_POOL_HOST_H
#define GM_POOL_HOST_H

#include <pthread.h>

#include "features/pool/host_check.h"
#include "features/pool/portable.h"
#include "features/pool/rules.h"
#include "foundations/base/os/path.h"
#include "roles/client/account/join.h"

enum { GM_HOST_ARGUMENT_CHARS = 1024 };

/* A host's phase never goes back. */
enum gm_host_phase { GM_HOST_CHECKING, GM_HOST_CHECKED, GM_HOST_LOST };

struct gm_host {
    struct gm_hosts *hosts;
    const char *argument; /* This is the value of --ssh that names the host. */
    struct gm_remote remote;
    bool shares_address; /* Another host has the same address, with a different user. */
    /* These are extra arguments for the worker, each followed by a newline. A --device among them
       replaces the default for the host's devices. */
    char worker_words[GM_HOST_ARGUMENT_CHARS];
    struct gm_key_public key;
    char key_path[GM_PATH_MAX];
    pthread_t thread;
    bool has_thread;
    bool is_vouched; /* This is set before the host's thread starts. */

    /* The host's thread writes these members. Other threads may read them once `phase` has advanced
       past GM_HOST_CHECKING. */
    struct gm_host_facts facts;
    struct gm_host_devices devices;
    struct gm_error failure; /* This says why the host was given up, in the phase GM_HOST_LOST. */
    _Atomic enum gm_host_phase phase;
    /* The host's worker last answered at this time. It is 0 if no worker runs there. */
    _Atomic uint64_t heard_ms;

    atomic_bool arrived, banned; /* The broker reports that the worker has joined, or is banned. */
    struct gm_outage outage;     /* Only the pool's thread uses this record of excused outages. */

    /* Only the host's thread uses these. */
    /* The host runs its "own" gradmill, or the uploaded portable build of this name. */
    char program[GM_REMOTE_ID_CHARS];
    uint32_t port_index;
    bool had_tunnel;
};

struct gm_hosts {
    struct gm_hosts_config config;
    struct gm_portable portable;
    /* This is the broker's join line. Its address is empty if there are no tunnels. */
    struct gm_join_line line;
    gradmill_broker *broker;
    gradmill_context *dependent, *watch_context;
    size_t needed;
    pthread_t watcher;
    bool has_watcher;
    enum gm_hosts_end end; /* This is valid once `ending` is set. */
    atomic_bool serving, ending;
    struct gm_host all[];
};

/* Logs a line that begins with the host's name. */
void gm_host_log(const struct gm_host *host, enum gm_log_level level, const char *format, ...)
    GM_PRINTF(3, 4);

enum gm_status gm_host_ban_check(const struct gm_host *host, struct gm_error *err) GM_MUST_USE;

/* Ends the worker on a host and removes its files, in the calling thread. The host must have no
   thread of its own. */
enum gm_status gm_host_clean(struct gm_host *host, struct gm_error *err) GM_MUST_USE;
/* The body of the host's thread (host_attend.c). */
void *gm_host_main(void *host);

#endif
