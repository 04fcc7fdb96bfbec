#include "roles/worker/group.h"

#include <assert.h>

#include "roles/worker/worker_state.h"

/* A device does not count as idle while the broker withholds work from it for its void results,
   since it may be faulty. */
static bool is_idle(const struct gm_worker *worker, uint64_t now_ms)
{
    return worker->has_turn && !gm_worker_lease_held(worker) && !worker->lost &&
           worker->turn.device == GM_WORKER_OPEN && !worker->suspended && !worker->draining &&
           worker->phase != GM_WORKER_ENDED && worker->turn.void_since_ms == 0 &&
           now_ms >= worker->turn.idle_from_ms;
}

struct gm_group_slot gm_group_slot_make(const struct gm_worker *first,
                                        const struct gm_worker *second, uint32_t lead,
                                        uint64_t now_ms)
{
    const struct gm_worker *worker = second->has_turn ? second : first;
    return (struct gm_group_slot){
        .group = worker->config.group,
        .devices_max = worker->phase == GM_WORKER_RUNNING ? worker->segment.devices_max : 0,
        .idle = is_idle(worker, now_ms),
        .lead = lead};
}

void gm_group_assign(struct gm_group_slot *slots, uint32_t count)
{
    uint32_t lent[GM_SLOTS_MAX + 1] = {0}; /* the number of helping devices, indexed by lead slot */
    assert(count <= GM_SLOTS_MAX);
    for (struct gm_group_slot *slot = slots; slot < slots + count; slot++) {
        if (slot->lead != GM_GROUP_NO_LEAD &&
            (!slot->idle || lent[slot->lead] + 1 >= slots[slot->lead].devices_max))
            slot->lead = GM_GROUP_NO_LEAD;
        lent[slot->lead]++;
    }
    for (struct gm_group_slot *slot = slots; slot < slots + count; slot++) {
        lent[slot->lead]--;
        for (uint32_t i = 0; slot->idle && slot->group != 0 && i < count; i++) {
            if (slots[i].group == slot->group && lent[i] + 1 < slots[i].devices_max &&
                (slot->lead == GM_GROUP_NO_LEAD || lent[i] < lent[slot->lead]))
                slot->lead = i;
        }
        lent[slot->lead]++;
    }
}

/* Removing a device from its group loses the running step. So a short cooling break is waited out,
   and a device that was removed stays out for a long time. */
bool gm_group_exclusion_update(struct gm_group_breaks *breaks, bool delays, uint64_t now_ms)
{
    enum { AWAITED_MS = 3000, BENCHED_MS = 300000 };
    if (!delays)
        breaks->since_ms = 0;
    else if (breaks->since_ms == 0)
        breaks->since_ms = now_ms;
    else if (now_ms - breaks->since_ms >= AWAITED_MS)
        breaks->benched_until_ms = now_ms + BENCHED_MS;
    return now_ms < breaks->benched_until_ms;
}
