/* Equal samples. A validation sample that is also trained on hides overfitting, so jobs count such
   samples, and version 3 keeps equal ones on one side of the split.

   Samples are compared by digests of 64 bits. Time grows as n log n, and memory by 24 bytes a
   sample. */
#ifndef GM_DATA_REPEATS_H
#define GM_DATA_REPEATS_H

#include "data/dataset.h"

/* Fills a digest for each sample, which is `sides` sequences in a row. Without sequences, it reads
   all rows of both fields. */
enum gm_status gm_samples_digest(const struct gm_samples *samples, uint32_t sides, uint64_t *out,
                                 struct gm_error *err) GM_MUST_USE;

struct gm_repeats {
    uint64_t repeated; /* samples that equal an earlier one */
    uint64_t leaked;   /* held-out samples that equal one that is trained on */
};
enum gm_status gm_repeats_count(const uint64_t *digests, const bool *held, uint64_t count,
                                struct gm_repeats *out, struct gm_error *err) GM_MUST_USE;

struct gm_repeats_draw {
    const uint64_t *digests;
    uint64_t count;
    uint64_t wanted; /* samples to hold out */
    uint64_t spared; /* a sample that is not held out; `count` or more: none */
    uint64_t seed;
};
/* Marks whole groups of equal samples in `held`, in an order that the seed draws, and passes over
   those that would exceed `wanted`. If no group fits, it marks the smallest, unless that is more
   than half of all samples. The result enters the hash of a job of version 3. */
enum gm_status gm_repeats_hold_out(const struct gm_repeats_draw *draw, bool *held,
                                   struct gm_error *err) GM_MUST_USE;

#endif
