/* Finds duplicate samples. A validation sample that is also trained on hides overfitting, so jobs
   count such samples, and version 3 of the job file keeps duplicates on one side of the split.

   Samples are compared by 64-bit digests. This takes O(n log n) time, and 24 bytes per sample. */
#ifndef GM_DATA_REPEATS_H
#define GM_DATA_REPEATS_H

#include "training/data/dataset.h"

/* Writes a digest of each sample, which consists of `sides` consecutive sequences. If `samples` has
   no list of sequences, it hashes every row of both fields. */
enum gm_status gm_samples_digest(const struct gm_samples *samples, uint32_t sides, uint64_t *out,
                                 struct gm_error *err) GM_MUST_USE;

struct gm_repeats {
    uint64_t repeated; /* samples that equal an earlier one */
    uint64_t leaked;   /* held-out samples that equal one that is trained on */
};
enum gm_status gm_repeats_count(const uint64_t *digests, const bool *held, uint64_t count,
                                struct gm_repeats *out, struct gm_error *err) GM_MUST_USE;

/* Clears `held` for the samples that equal one that is trained on, and counts them in *out. */
enum gm_status gm_repeats_leaks_clear(const uint64_t *digests, bool *held, uint64_t count,
                                      uint64_t *out, struct gm_error *err) GM_MUST_USE;

struct gm_repeats_draw {
    const uint64_t *digests;
    uint64_t count;
    uint64_t wanted; /* samples to hold out */
    uint64_t spared; /* a sample that must stay in the training set; `count` or more means none */
    uint64_t seed;
};
/* Chooses the validation set by marking whole groups of equal samples in `held`, in a seeded random
   order, and skips groups that would exceed `wanted`. If no group fits, it marks the smallest,
   unless that is more than half of all samples. The result is part of a version 3 job's hash. */
enum gm_status gm_repeats_hold_out(const struct gm_repeats_draw *draw, bool *held,
                                   struct gm_error *err) GM_MUST_USE;

#endif
