/* Keeps the machine awake on mains power while a long command runs. Computing does not count as
   activity for a desktop, which would otherwise sleep a few minutes after its user has left. */
#ifndef GM_LIMITS_SERVER_VIGIL_H
#define GM_LIMITS_SERVER_VIGIL_H

#include <pthread.h>

/* A zeroed vigil may be ended without having begun. */
struct gm_vigil {
    bool runs, ending;
    pthread_t thread;
    pthread_mutex_t lock; /* The lock guards `ending`. */
    pthread_cond_t wake;
};

/* Starts a thread, which inherits the caller's blocked signals. A failure is not reported, since
   the command can do its work anyway. */
void gm_vigil_begin(struct gm_vigil *vigil);
void gm_vigil_end(struct gm_vigil *vigil);

#endif
