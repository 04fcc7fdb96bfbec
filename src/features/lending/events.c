#include "features/lending/events.h"

#include <string.h>

#include "foundations/base/os/clock.h"

enum { QUEUED_MAX = 16384 };

bool gm_events_init(struct gm_events *events)
{
    *events = (struct gm_events){.queue = NULL};
    return gm_clock_locks_init(&events->lock, &events->wake);
}

void gm_events_fini(struct gm_events *events)
{
    json_decref(events->queue);
    (void)pthread_cond_destroy(&events->wake);
    (void)pthread_mutex_destroy(&events->lock);
}

void gm_events_add(struct gm_events *events, json_t *event)
{
    (void)pthread_mutex_lock(&events->lock);
    if (events->queue == NULL)
        events->queue = json_array();
    if (json_array_size(events->queue) < QUEUED_MAX)
        (void)json_array_append_new(events->queue, event);
    else
        json_decref(event);
    (void)pthread_cond_signal(&events->wake);
    (void)pthread_mutex_unlock(&events->lock);
}

void gm_events_log(void *ctx, enum gm_log_level level, const char *text)
{
    static const char *const levels[] = {"debug", "info", "warning", "error"};
    gm_events_add(ctx, json_pack("{s:s, s:s, s:o, s:s}", "event", "log", "level", levels[level],
                                 "text", gm_json_text(text, strlen(text)), "part", "worker"));
}

void gm_events_end(struct gm_events *events)
{
    (void)pthread_mutex_lock(&events->lock);
    events->ended = true;
    (void)pthread_cond_signal(&events->wake);
    (void)pthread_mutex_unlock(&events->lock);
}

bool gm_events_deliver(struct gm_events *events, struct gm_call *call, uint64_t wait_ms)
{
    struct timespec until;
    gm_clock_deadline(&until, wait_ms);
    (void)pthread_mutex_lock(&events->lock);
    if (events->queue == NULL && !events->ended)
        (void)pthread_cond_timedwait(&events->wake, &events->lock, &until);
    json_t *queue = events->queue;
    const bool more = !events->ended;
    events->queue = NULL;
    (void)pthread_mutex_unlock(&events->lock);
    for (size_t i = 0; i < json_array_size(queue); i++)
        gm_call_event_emit(call, json_incref(json_array_get(queue, i)));
    json_decref(queue);
    return more;
}
