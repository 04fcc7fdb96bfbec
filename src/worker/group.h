/* Decides which of a worker's idle devices compute shards for which of its segments. Pure: the
   runner and the simulator both ask it. */
#ifndef GM_WORKER_GROUP_H
#define GM_WORKER_GROUP_H

#include "worker/worker.h"

enum { GM_GROUP_NO_LEAD = GM_SLOTS_MAX };

struct gm_group_slot {
    uint64_t group;       /* as in LEASE_ASK */
    uint32_t devices_max; /* that its running segment may use; 0: it runs none */
    bool idle;            /* its device may be lent */
    uint32_t lead;        /* the slot whose segment it works for, or GM_GROUP_NO_LEAD */
};

/* Describes a slot by the two workers that take turns at its device. */
struct gm_group_slot gm_group_slot_make(const struct gm_worker *first,
                                        const struct gm_worker *second, uint32_t lead,
                                        uint64_t now_ms);
/* Updates each slot's `lead`. A device stays where it is, since it has that job's weights, unless
   another segment has at least two devices fewer. */
void gm_group_assign(struct gm_group_slot *slots, uint32_t count);

/* A lent device's breaks for heat. It begins as zeros. */
struct gm_group_breaks {
    uint64_t since_ms; /* 0: it delays no step */
    uint64_t benched_until_ms;
};

/* Notes whether the device's break delays a step, and returns whether it must stay out of groups.
 */
bool gm_group_breaks_note(struct gm_group_breaks *breaks, bool delays, uint64_t now_ms);

#endif
