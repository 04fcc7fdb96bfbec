/* Which rows of a dataset are held out for validation, and whether they resemble the others. */
#ifndef GM_DATA_HELD_OUT_H
#define GM_DATA_HELD_OUT_H

#include "kernels/num/feistel.h"
#include "training/data/dataset.h"

/* Moves `held_count` rows, drawn by the seed, to the end of the dataset, in the order of the draw.
   The other rows keep their order. On failure the dataset is as it was. */
enum gm_status gm_held_out_draw(struct gm_dataset *dataset, uint64_t held_count, uint64_t seed,
                                struct gm_error *err) GM_MUST_USE;

/* Moves the rows marked in `held` to the end of the dataset. Both groups keep their order. */
enum gm_status gm_held_out_rows_move(struct gm_dataset *dataset, const bool *held,
                                     struct gm_error *err) GM_MUST_USE;

/* Returns the random permutation of `count` rows from which the held-out ones are taken for this
   seed. */
struct gm_feistel gm_held_out_order(uint64_t count, uint64_t seed);
/* Sets held[i] for the `held_count` of `count` rows that this seed holds out. */
void gm_held_out_mark(bool *held, uint64_t count, uint64_t held_count, uint64_t seed);

/* Tests whether the last `count` rows of a text dataset use other tokens than the rest, more than
   chance explains. For shuffled rows, the false positive rate is below 1 in 1000. It reads only a
   few hundred rows, however large the dataset. */
enum gm_status gm_held_out_distribution_differs(const struct gm_samples *samples, uint64_t count,
                                                bool *out, struct gm_error *err) GM_MUST_USE;

#endif
