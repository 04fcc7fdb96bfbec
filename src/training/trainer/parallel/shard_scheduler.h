/* Decides which of several devices computes which shard of a step. It reads no clock: the caller
   passes the time.

   Each shard goes to the device that would finish it first, judged by how long its recent shards
   took. Results therefore arrive in about the order in which they are added, so few of them have to
   wait, and a device that would only delay the step gets nothing. Shards are assigned in order, as
   late as possible, and every device takes its own in order. */
#ifndef GM_TRAINER_PARALLEL_SHARD_SCHEDULER_H
#define GM_TRAINER_PARALLEL_SHARD_SCHEDULER_H

#include "backends/common/backend.h"

/* How long a device takes for a shard of one numeric profile. */
struct gm_shard_scheduler_pace {
    /* The device has run its first shard, which is not timed, since it also loads weights and
       compiles kernels. */
    bool warm;
    uint64_t shard_ns; /* the time per shard, or 0 until it is measured */
    uint64_t measured_ns;
};

struct gm_shard_scheduler_device {
    /* The device's speeds for the shards before `second_first`, and for the others. */
    struct gm_shard_scheduler_pace paces[2];
    uint32_t next;    /* The device has taken all of its shards before this one. */
    uint32_t pending; /* the number of its unfinished shards */
    uint64_t free_ns; /* when it should have finished all pending shards */
};

/* The caller sets the first four fields, and zeroes the rest. Device 0 also adds up the results. */
struct gm_shard_scheduler {
    uint32_t device_count, shard_count;
    uint32_t second_first; /* the first shard under the job's second numeric profile, or 0 */
    uint8_t *owners;       /* each shard's device, shard_count entries; not owned */
    uint32_t assigned;
    struct gm_shard_scheduler_device devices[GM_DEVICES_MAX];
};

/* Starts a step, and drops any assignments that are left from the previous one. */
void gm_shard_scheduler_begin(struct gm_shard_scheduler *scheduler, uint64_t now_ns);
/* Gets the next shard for an idle device. Returns false if it has no more in this step. */
bool gm_shard_scheduler_next_claim(struct gm_shard_scheduler *scheduler, uint32_t device,
                                   uint64_t now_ns, uint32_t *shard);
/* Returns the device that computes a shard. All earlier shards must be finished. */
uint32_t gm_shard_scheduler_owner(struct gm_shard_scheduler *scheduler, uint32_t shard,
                                  uint64_t now_ns);
void gm_shard_scheduler_finish(struct gm_shard_scheduler *scheduler, uint32_t shard,
                               uint64_t took_ns, uint64_t now_ns);

#endif
