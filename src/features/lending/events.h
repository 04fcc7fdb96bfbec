/* Queues a worker's events for the application that embeds the library. The worker's threads only
   add to the queue, so a callback that is slow, or that calls back into the worker, holds no lock
   and delays no heartbeat. */
#ifndef GM_LENDING_EVENTS_H
#define GM_LENDING_EVENTS_H

#include <pthread.h>

#include "features/call/context.h"

struct gm_events {
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t wake;
    json_t *queue; /* a JSON array, or NULL while the queue is empty */
    bool ended;
};

bool gm_events_init(struct gm_events *events);
void gm_events_fini(struct gm_events *events);
/* Queues an event and takes ownership of it. The event is dropped if thousands are waiting already.
   Any thread may call this. */
void gm_events_add(struct gm_events *events, json_t *event);
/* This callback for struct gm_log queues a log line as an event. `ctx` is the struct gm_events. */
void gm_events_log(void *ctx, enum gm_log_level level, const char *text);
void gm_events_end(struct gm_events *events);
/* Passes the queued events to the call's callback, after waiting up to `wait_ms` if there are none.
   Returns false if no more will follow. */
bool gm_events_deliver(struct gm_events *events, struct gm_call *call, uint64_t wait_ms);

#endif
