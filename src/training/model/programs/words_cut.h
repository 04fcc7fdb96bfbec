/* Extracts columns from a matrix of u32, which the operation slice_cols accepts only as a flat
   vector. */
#ifndef GM_MODEL_PROGRAMS_WORDS_CUT_H
#define GM_MODEL_PROGRAMS_WORDS_CUT_H

#include "foundations/tensors/program.h"

/* Returns a vector that joins `count` runs of `kept` words. The first run begins at word `start` of
   the vector `words`, and each other one `width` words after the one before it. */
gm_value gm_words_cut(struct gm_builder *builder, gm_value words, uint64_t start, uint64_t count,
                      uint64_t width, uint64_t kept);

#endif
