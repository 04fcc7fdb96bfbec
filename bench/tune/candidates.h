/* The ways to cut work that are worth trying on a device. */
#ifndef GM_BENCH_TUNE_CANDIDATES_H
#define GM_BENCH_TUNE_CANDIDATES_H

#include <stddef.h>

#include "backends/common/tuning.h"

enum { CANDIDATES_MAX = 32, CANDIDATE_TEXT_CHARS = 48 };

struct candidate {
    struct gm_tuning tuning;
    char text[CANDIDATE_TEXT_CHARS];
};

/* For processors: tiles that vector registers may hold, of vectors up to `widest` floats and down
   to half of that. Returns how many. */
size_t candidates_vector(uint32_t widest, struct candidate out[CANDIDATES_MAX]);
/* For GPUs: each tile size of products by itself, in the order of gm_tuning_gpu. */
size_t candidates_tiles(struct candidate out[CANDIDATES_MAX]);
/* For GPUs: 128 dimensions of a head at a time everywhere, then 64 in each kernel of attention by
   itself, in the order of enum gm_tuning_attention. */
size_t candidates_attention(struct candidate out[CANDIDATES_MAX]);

#endif
