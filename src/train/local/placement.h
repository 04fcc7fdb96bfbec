/* Which of the given devices a local job uses, and for what. Nothing is allocated on them. */
#ifndef GM_TRAIN_PLACEMENT_H
#define GM_TRAIN_PLACEMENT_H

#include "train/local/local_memory.h"

enum gm_placed_role {
    GM_PLACED_MAIN,      /* keeps the state, computes shards, adds them, updates and evaluates */
    GM_PLACED_SHARDS,    /* computes shards, and so needs no room for the optimizer's state */
    GM_PLACED_TOO_SMALL, /* a shard does not fit */
    GM_PLACED_SPARE,     /* a step has too few shards */
};

struct gm_placed {
    struct gm_device *device; /* not owned */
    const char *name;         /* for messages; not owned */
    enum gm_placed_role role;
    struct gm_local_memory memory; /* for its role; nothing of a spare one */
};

struct gm_placement {
    uint32_t count;
    uint32_t used_count;
    struct gm_placed devices[GM_DEVICES_MAX];
};

/* Takes `count` devices with their names and sorts them: the main one, the others that are used,
   and the rest. GPUs are preferred to the CPU, and then more memory to less. If the job fits no
   device, used_count is 0, and the first is the one to refuse the job for. */
enum gm_status gm_placement_choose(struct gm_placement *placement,
                                   const struct gm_composed *composed,
                                   struct gm_error *err) GM_MUST_USE;

#endif
