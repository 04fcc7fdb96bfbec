/* Decides which of the given devices a local job uses, and in which role. It allocates nothing on
   them. */
#ifndef GM_TRAINER_LOCAL_PLACEMENT_H
#define GM_TRAINER_LOCAL_PLACEMENT_H

#include "training/trainer/local/local_memory.h"

enum gm_placed_role {
    /* The main device keeps the training state, computes shards and adds them up, and runs updates
       and evaluations. */
    GM_PLACED_MAIN,
    /* The device only computes shards, so it needs no room for the optimizer's state. */
    GM_PLACED_SHARDS,
    GM_PLACED_TOO_SMALL, /* unused, because a shard does not fit its memory */
    GM_PLACED_SPARE,     /* unused, because a step has too few shards */
};

struct gm_placed {
    struct gm_device *device; /* not owned */
    const char *name;         /* for messages; not owned */
    enum gm_placed_role role;
    struct gm_local_memory memory; /* the plan for its role; not set for a spare device */
};

struct gm_placement {
    uint32_t count;
    uint32_t used_count;
    struct gm_placed devices[GM_DEVICES_MAX];
};

/* Assigns roles to the `count` devices in `placement`, and sorts them: the main one, the others
   that are used, and the rest. GPUs are preferred to the CPU, and then more memory to less. If the
   job fits no device, used_count is 0, and the error should be reported for the first device. */
enum gm_status gm_placement_choose(struct gm_placement *placement,
                                   const struct gm_composed *composed,
                                   struct gm_error *err) GM_MUST_USE;

#endif
