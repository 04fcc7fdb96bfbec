#include "roles/simulate/event_queue.h"

#include <string.h>

#include "foundations/base/mem.h"

static uint8_t *event_at(const struct gm_event_queue *agenda, size_t place)
{
    return agenda->things + place * agenda->thing_bytes;
}

static bool is_before(const void *a, const void *b)
{
    struct gm_event_time left, right;
    memcpy(&left, a, sizeof left);
    memcpy(&right, b, sizeof right);
    return left.at_ms != right.at_ms ? left.at_ms < right.at_ms : left.order < right.order;
}

enum gm_status gm_event_queue_put(struct gm_event_queue *agenda, uint64_t at_ms, const void *thing)
{
    const struct gm_event_time date = {at_ms, agenda->order};
    if (agenda->count == agenda->capacity) {
        const size_t capacity = agenda->capacity * 2 + 1024;
        uint8_t *things = gm_mem_resize(agenda->things, capacity, agenda->thing_bytes);
        if (things == NULL)
            return GM_NO_MEMORY;
        agenda->things = things;
        agenda->capacity = capacity;
    }
    agenda->order++;
    size_t at = agenda->count++;
    for (; at > 0 && is_before(&date, event_at(agenda, (at - 1) / 2)); at = (at - 1) / 2)
        memcpy(event_at(agenda, at), event_at(agenda, (at - 1) / 2), agenda->thing_bytes);
    memcpy(event_at(agenda, at), thing, agenda->thing_bytes);
    memcpy(event_at(agenda, at), &date, sizeof date);
    return GM_OK;
}

bool gm_event_queue_next(struct gm_event_queue *agenda, void *out)
{
    if (agenda->count == 0)
        return false;
    memcpy(out, event_at(agenda, 0), agenda->thing_bytes);
    const uint8_t *last = event_at(agenda, --agenda->count);
    size_t at = 0;
    for (size_t child = 1; child < agenda->count; child = 2 * at + 1) {
        if (child + 1 < agenda->count &&
            is_before(event_at(agenda, child + 1), event_at(agenda, child)))
            child++;
        if (!is_before(event_at(agenda, child), last))
            break;
        memcpy(event_at(agenda, at), event_at(agenda, child), agenda->thing_bytes);
        at = child;
    }
    memmove(event_at(agenda, at), last, agenda->thing_bytes);
    return true;
}

void gm_event_queue_fini(struct gm_event_queue *agenda)
{
    gm_mem_free(agenda->things);
    *agenda = (struct gm_event_queue){.thing_bytes = agenda->thing_bytes};
}
