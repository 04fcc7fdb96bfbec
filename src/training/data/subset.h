/* A random subset of a dataset's records. It depends only on its size, its seed and the number of
   records, and it keeps their order. */
#ifndef GM_DATA_SUBSET_H
#define GM_DATA_SUBSET_H

#include "foundations/base/draw.h"

struct gm_subset {
    uint64_t count; /* the records to draw, or 0 for all */
    uint64_t seed;
};

/* The state of drawing a subset. If it is all zeros, every record is taken. */
struct gm_subset_draw {
    uint64_t left, wanted; /* how many records remain, and how many of them are still to be drawn */
    uint64_t state;
};

/* Returns whether the next record is in the subset. This is Knuth's selection sampling, under which
   all subsets are equally likely. A job's hash depends on its samples, so this must never
   change. */
static inline bool gm_subset_includes_next(struct gm_subset_draw *draw)
{
    if (draw->left == 0)
        return true;
    const bool takes = gm_draw_next(&draw->state) % draw->left-- < draw->wanted;
    draw->wanted -= takes;
    return takes;
}

#endif
