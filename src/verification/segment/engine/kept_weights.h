/* The weights of DiLoCo rounds that a worker keeps in host memory between its segments. With them,
   a later round costs only the download of the updates in between. Any thread may call these. */
#ifndef GM_SEGMENT_ENGINE_KEPT_WEIGHTS_H
#define GM_SEGMENT_ENGINE_KEPT_WEIGHTS_H

#include <pthread.h>

#include "verification/rules/fit.h"
#include "verification/segment/engine/state_copy.h"

enum {
    GM_KEPT_WEIGHTS_PER_JOB = GM_FIT_ROUNDS_HELD,
    GM_KEPT_WEIGHTS_MAX = 8,
    GM_KEPT_WEIGHTS_S = 3600, /* Weights expire this long after their job was last worked on. */
};

struct gm_round_weights {
    struct gm_hash recipe;
    uint32_t round;
    struct gm_state_copy *copy; /* NULL if this entry has no weights */
    uint64_t used_ns;           /* the time of the last use, on the monotonic clock */
};

struct gm_kept_weights {
    pthread_mutex_t lock;
    struct gm_round_weights kept[GM_KEPT_WEIGHTS_MAX];
};

void gm_kept_weights_init(struct gm_kept_weights *weights);

/* Returns the job's latest cached weights from this round or an earlier one. The caller frees their
   `copy`. */
struct gm_round_weights gm_kept_weights_find(struct gm_kept_weights *weights,
                                             const struct gm_hash *recipe, uint32_t round);
/* Caches a round's weights, and takes a reference to their copy. Of the job's other rounds, only
   the newest stays. If the job is known to be at this round (`current`), later rounds are from
   before a rollback, and are dropped too. */
void gm_kept_weights_add(struct gm_kept_weights *weights, struct gm_round_weights add,
                         bool current);
void gm_kept_weights_touch(struct gm_kept_weights *weights, const struct gm_hash *recipe,
                           uint64_t now_ns);

/* Evicts weights until the rest fit into `room_bytes`: first those that are not their job's newest,
   then the least recently used. The weights of the job `spared`, which may be NULL, are neither
   counted nor evicted. Returns the size of the rest. */
uint64_t gm_kept_weights_trim(struct gm_kept_weights *weights, const struct gm_hash *spared,
                              uint64_t room_bytes);
void gm_kept_weights_expire(struct gm_kept_weights *weights, uint64_t now_ns);

#endif
