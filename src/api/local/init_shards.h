/* Chooses the shards with which a job uses several cards, without changing what it learns from in a
   step. */
#ifndef GM_API_LOCAL_INIT_SHARDS_H
#define GM_API_LOCAL_INIT_SHARDS_H

#include "train/compose/compose.h"

struct gm_init_shards {
    uint32_t shards;        /* at least as many as the job has */
    uint32_t batch_for_all; /* 0: those use all cards; otherwise this batch would */
};

enum gm_status gm_init_shards_choose(const struct gm_composed *composed, uint32_t card_count,
                                     struct gm_init_shards *out, struct gm_error *err) GM_MUST_USE;

#endif
