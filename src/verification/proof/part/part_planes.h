/* Where a wanted region lies among the planes of images (N, C, H, W), whose matrix has the rows of
   all planes. */
#ifndef GM_PROOF_PART_PLANES_H
#define GM_PROOF_PART_PLANES_H

#include "verification/proof/part/part.h"

/* Planes [first, + count), of a lone one rows [row_first, + row_count), of several all rows.
   With `base` the first plane of the small call, which has as many as are taken. */
struct gm_part_planes {
    uint64_t first, count;
    uint64_t row_first, row_count;
};

/* Of the wanted region of an output (N, C, H, W). */
struct gm_part_planes gm_part_planes_of(const struct gm_part *part);
/* The whole samples around the planes, where there are several; all that is of one sample stays as
   it is. */
struct gm_part_planes gm_part_planes_samples(const struct gm_part *part, struct gm_part_planes p);

/* Rows [row, + rows) of planes [first, + count) of slot `slot`, an image tensor, as the planes of a
   small tensor that has these planes with all their rows. */
void gm_part_planes_take(struct gm_part *part, uint32_t slot, uint64_t first, uint64_t count,
                         uint64_t row, uint64_t rows);
/* Columns [first, + count) of slot `slot` seen as a matrix with `rows` rows, as the whole small
   tensor. */
void gm_part_planes_take_cols(struct gm_part *part, uint32_t slot, uint64_t rows, uint64_t first,
                              uint64_t count);
/* Runs `launch` on the wanted positions; its rows are planes, counted from `base`. Returns the
   number of items. */
uint64_t gm_part_planes_run(struct gm_part *part, uint32_t launch, uint64_t base);

#endif
