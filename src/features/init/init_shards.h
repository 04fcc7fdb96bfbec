/* Finds how many shards a job's batch can be split into without changing the batch size. */
#ifndef GM_INIT_INIT_SHARDS_H
#define GM_INIT_INIT_SHARDS_H

#include "features/init/init_draft.h"

struct gm_init_shards {
    uint32_t shards; /* The chosen number of shards, at least the job's own. */
    /* A batch size that would use all GPUs, or 0 if `shards` already does. */
    uint32_t batch_for_all;
};

/* Chooses the number of shards that lets `card_count` GPUs share each step. */
enum gm_status gm_init_shards_choose(const struct gm_composed *composed, uint32_t card_count,
                                     struct gm_init_shards *out, struct gm_error *err) GM_MUST_USE;

enum { GM_INIT_SHARDS_LISTED = 24 };

struct gm_init_shards_list {
    uint32_t count;
    uint32_t shards[GM_INIT_SHARDS_LISTED]; /* In ascending order. */
};

/* Lists larger numbers of shards that keep the job's batch size: multiples of `unit`, in growing
   steps. */
enum gm_status gm_init_shards_list(const struct gm_composed *composed, uint32_t unit,
                                   struct gm_init_shards_list *out,
                                   struct gm_error *err) GM_MUST_USE;

/* Sets the draft's number of shards. It also pins the batch size, whose default depends on that. */
enum gm_status gm_init_shards_set(struct gm_draft *draft, uint32_t shards,
                                  struct gm_error *err) GM_MUST_USE;

#endif
