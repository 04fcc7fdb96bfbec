/* Describes the devices of other machines as the hardware that `init` writes a job for. They are
   known only from what their workers advertise. */
#ifndef GM_INIT_INIT_CARDS_H
#define GM_INIT_INIT_CARDS_H

#include "features/init/init_draft.h"

struct gm_init_card {
    uint64_t memory_bytes, host_bytes;
    double flops_per_s;     /* The f32 speed, or 0 if it is unknown. */
    enum gm_profile native; /* The numerics profile of its tensor cores, as in struct gm_device. */
    uint32_t group_count;   /* The number of equal GPUs in its machine, including this one. */
    uint64_t owner;         /* Cards with the same number cannot be twins. */
    bool trusted, vouched;
};

struct gm_init_cards {
    const char *name; /* A name for the whole set of devices, used in explanations to the user. */
    const struct gm_init_card *list;
    size_t count; /* at least 1 */
};

/* Returns the devices as a target for a draft job. It points to `cards`, which must outlive it. */
struct gm_draft_target gm_init_cards_to_draft_target(const struct gm_init_cards *cards);

#endif
