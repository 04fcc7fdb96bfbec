/* Decides which of several devices computes which shard of a step. Pure: the caller has the clock.

   Each shard goes to the device that would finish it first, judged by how long its recent shards
   took. Results therefore arrive in about the order in which they are added, so few of them have to
   wait, and a device that would only delay the step gets nothing. Shards are assigned in order, as
   late as possible, and every device takes its own in order. */
#ifndef GM_TRAIN_SHARD_SCHEDULER_H
#define GM_TRAIN_SHARD_SCHEDULER_H

#include "backend/backend.h"

/* How long a device takes for a shard of one numeric profile. */
struct gm_shard_scheduler_pace {
    bool warm;         /* it has run one; the first also loads weights and compiles kernels */
    uint64_t shard_ns; /* 0: not known yet */
    uint64_t measured_ns;
};

struct gm_shard_scheduler_device {
    struct gm_shard_scheduler_pace paces[2]; /* before `second_first`, and from there on */
    uint32_t next;                           /* it has taken all of its shards before this one */
    uint32_t pending;                        /* assigned to it and not finished */
    uint64_t free_ns;                        /* when it should have finished these */
};

/* Device 0 also adds the results. Set the first four fields, and zero the rest. */
struct gm_shard_scheduler {
    uint32_t device_count, shard_count;
    uint32_t second_first; /* as in the recipe */
    uint8_t *owners;       /* room for shard_count; not owned */
    uint32_t assigned;
    struct gm_shard_scheduler_device devices[GM_DEVICES_MAX];
};

/* Starts a step, and forgets what is left of the one before. */
void gm_shard_scheduler_begin(struct gm_shard_scheduler *scheduler, uint64_t now_ns);
/* The next shard of a device that is free. False: it has no more in this step. */
bool gm_shard_scheduler_take(struct gm_shard_scheduler *scheduler, uint32_t device, uint64_t now_ns,
                             uint32_t *shard);
/* The device of a shard. All shards before it must be finished. */
uint32_t gm_shard_scheduler_owner(struct gm_shard_scheduler *scheduler, uint32_t shard,
                                  uint64_t now_ns);
void gm_shard_scheduler_finish(struct gm_shard_scheduler *scheduler, uint32_t shard,
                               uint64_t took_ns, uint64_t now_ns);

#endif
