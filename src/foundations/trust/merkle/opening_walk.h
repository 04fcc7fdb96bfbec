/* Inside openings: which subtrees prove a list of runs. */
#ifndef GM_TRUST_OPENING_WALK_H
#define GM_TRUST_OPENING_WALK_H

#include "foundations/trust/merkle/opening.h"

struct gm_opening_walk {
    const struct gm_chunk_run *runs;
    uint32_t run_count;
    uint32_t at; /* runs before this one lie to the left */
    /* Called from left to right with every largest subtree that holds no opened chunk. */
    void (*sibling)(void *ctx, uint64_t first, uint64_t count);
    void *ctx;
};

/* Over a blob's tree; the list must be valid. */
void gm_opening_walk(struct gm_opening_walk *walk, uint64_t chunk_count);

#endif
