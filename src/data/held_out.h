/* Which rows of a dataset are held out for validation, and whether they resemble the others. */
#ifndef GM_DATA_HELD_OUT_H
#define GM_DATA_HELD_OUT_H

#include "data/dataset.h"
#include "kernels/num/feistel.h"

/* Moves `held_count` rows, drawn by the seed, to the end of the dataset, in the order of the draw.
   The other rows keep their order. On failure the dataset is as it was. */
enum gm_status gm_held_out_draw(struct gm_dataset *dataset, uint64_t held_count, uint64_t seed,
                                struct gm_error *err) GM_MUST_USE;

/* Moves the rows that are marked to the end, and keeps the order on both sides. */
enum gm_status gm_held_out_move(struct gm_dataset *dataset, const bool *held,
                                struct gm_error *err) GM_MUST_USE;

/* The order in which the seed draws among `count` rows. */
struct gm_feistel gm_held_out_order(uint64_t count, uint64_t seed);
/* Marks the `held_count` of `count` rows that the draw takes. */
void gm_held_out_mark(bool *held, uint64_t count, uint64_t held_count, uint64_t seed);

/* Whether the last `count` rows of a text dataset use other tokens than the rest, more than chance
   explains. Of datasets whose rows are in random order it says so for fewer than 1 in 1000. It
   reads a few hundred rows, however many there are. */
enum gm_status gm_held_out_differs(const struct gm_samples *samples, uint64_t count, bool *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
