/* The weights of DiLoCo rounds that a worker keeps in host memory between its segments. With them,
   a later round costs only the download of the updates in between. Any thread may call these. */
#ifndef GM_SEGMENT_ENGINE_KEPT_WEIGHTS_H
#define GM_SEGMENT_ENGINE_KEPT_WEIGHTS_H

#include <pthread.h>

#include "rules/fit.h"
#include "segment/engine/state_copy.h"

enum {
    GM_KEPT_WEIGHTS_PER_JOB = GM_FIT_ROUNDS_HELD,
    GM_KEPT_WEIGHTS_MAX = 8,
    GM_KEPT_WEIGHTS_S = 3600, /* after their job was last worked on */
};

struct gm_round_weights {
    struct gm_hash recipe;
    uint32_t round;
    struct gm_state_copy *copy; /* NULL: there are none */
    uint64_t used_ns;           /* monotonic */
};

struct gm_kept_weights {
    pthread_mutex_t lock;
    struct gm_round_weights kept[GM_KEPT_WEIGHTS_MAX];
};

void gm_kept_weights_init(struct gm_kept_weights *weights);

/* The job's latest weights up to this round. The caller frees the copy. */
struct gm_round_weights gm_kept_weights_find(struct gm_kept_weights *weights,
                                             const struct gm_hash *recipe, uint32_t round);
/* Takes a reference to the copy. Of the job's other weights only the newest stay. If the job is
   known to be at this round (`current`), later ones are from before a rollback and go, too. */
void gm_kept_weights_keep(struct gm_kept_weights *weights, struct gm_round_weights add,
                          bool current);
void gm_kept_weights_touch(struct gm_kept_weights *weights, const struct gm_hash *recipe,
                           uint64_t now_ns);

/* Frees weights until `room_bytes` hold the rest: first those that are not their job's newest, then
   the least recently used. Those of the job `spared` neither count nor go; it may be NULL. Returns
   the size of the rest. */
uint64_t gm_kept_weights_trim(struct gm_kept_weights *weights, const struct gm_hash *spared,
                              uint64_t room_bytes);
void gm_kept_weights_expire(struct gm_kept_weights *weights, uint64_t now_ns);

#endif
