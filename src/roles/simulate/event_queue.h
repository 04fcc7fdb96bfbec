/* A priority queue of events by time. Its items have one size and begin with a struct
   gm_event_time. */
#ifndef GM_SIMULATE_EVENT_QUEUE_H
#define GM_SIMULATE_EVENT_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct gm_event_time {
    uint64_t at_ms, order;
};

struct gm_event_queue {
    size_t thing_bytes;
    uint8_t *things; /* the events, stored as a binary heap */
    size_t count, capacity;
    uint64_t order;
};

/* Copies the event `thing` into the queue, and schedules it for `at_ms`. */
enum gm_status gm_event_queue_put(struct gm_event_queue *agenda, uint64_t at_ms,
                                  const void *thing) GM_MUST_USE;
/* Removes the earliest event and copies it to `out`. Ties go to the event that was queued first,
   which keeps runs reproducible. Returns false if the queue is empty. */
bool gm_event_queue_next(struct gm_event_queue *agenda, void *out);
void gm_event_queue_fini(struct gm_event_queue *agenda);

#endif
