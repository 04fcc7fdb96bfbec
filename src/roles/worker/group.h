/* Decides which of a worker's idle devices help with which of its segments (leases of many training
   steps) by computing shards. The code does no I/O, so that the real worker and the simulator can
   share it. */
#ifndef GM_WORKER_GROUP_H
#define GM_WORKER_GROUP_H

#include "roles/worker/worker.h"

enum { GM_GROUP_NO_LEAD = GM_SLOTS_MAX };

struct gm_group_slot {
    uint64_t group; /* Slots with the same group number can share a segment. 0 means no group. */
    /* How many devices the slot's running segment may use, or 0 if it runs none. */
    uint32_t devices_max;
    bool idle;     /* The device is free to help with another slot's segment. */
    uint32_t lead; /* the slot whose segment this device helps with, or GM_GROUP_NO_LEAD */
};

/* Builds a slot's description from the two worker state machines that take turns on its device. */
struct gm_group_slot gm_group_slot_make(const struct gm_worker *first,
                                        const struct gm_worker *second, uint32_t lead,
                                        uint64_t now_ms);
/* Updates each slot's `lead`. A helping device stays with its segment, since it has that job's
   weights loaded, unless another segment has at least two devices fewer. */
void gm_group_assign(struct gm_group_slot *slots, uint32_t count);

/* Tracks the cooling breaks of a device that helps with another slot's segment. Start it zeroed. */
struct gm_group_breaks {
    uint64_t since_ms; /* when the break began to delay a step, or 0 if it delays none */
    uint64_t benched_until_ms;
};

/* Records whether the device's cooling break is delaying a step, and returns whether the device is
   barred from helping with segments for now. */
bool gm_group_exclusion_update(struct gm_group_breaks *breaks, bool delays, uint64_t now_ms);

#endif
