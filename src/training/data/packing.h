/* Packs whole samples into shared rows, by best-fit decreasing. Ties go by the samples' numbers, so
   the rows depend on the samples alone. In x, the first token of each sample has GM_TOKEN_BEGINS
   set. Each padding token is marked as a separate sample, so that it costs nothing in attention. */
#ifndef GM_DATA_PACKING_H
#define GM_DATA_PACKING_H

#include "training/data/dataset.h"

/* This bit marks a sample's first token for the `unpack` operation (kernels/embedding.cl). */
#define GM_TOKEN_BEGINS 0x80000000u

/* Chooses a row for each of `count` samples of 1 to `seq` tokens, and skips those of length 0.
   `order` has room for all, and gets the samples row after row, the first of each row with
   GM_TOKEN_BEGINS set. Returns false without memory. */
bool gm_packing_order(const uint32_t *lengths, uint32_t count, uint32_t seq, uint32_t *order,
                      uint32_t *order_count) GM_MUST_USE;

/* Packs the samples i for which held[i] == side, of which there must be at least one. On success
   the caller calls gm_dataset_fini. */
enum gm_status gm_packing_rows_write(const struct gm_samples *samples, const bool *held, bool side,
                                     uint32_t seq, struct gm_dataset *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
