/* Compares two models on the same records, in constant memory.

   Records differ far more from each other than two models do on one record, so the confidence
   interval is computed from the paired differences. The record is the statistical unit even for a
   mean over tokens, because the tokens of one text are not independent. */
#ifndef GM_EVAL_PAIRED_H
#define GM_EVAL_PAIRED_H

#include <stdint.h>

/* The running sums of a paired comparison. Initialize this struct to zeros. */
struct gm_paired {
    uint64_t count;
    /* The counts of records whose first value is above or below the second. */
    uint64_t higher, lower;
    bool graded; /* Some value is neither 0 nor 1, or some weight is not 1. */
    bool uneven; /* Some difference is neither 0 nor of the size `step`, or some weight is not 1. */
    double step;
    double weight, sums[2];
    /* With weight w and difference d, these are the sums of (w d)^2, w^2 d and w^2. */
    double squares, products, weight_squares;
};

/* Adds the two models' values for one record. `weight` is positive, such as the number of tokens
   that the values are means of. */
void gm_paired_add(struct gm_paired *paired, double first, double second, double weight);

struct gm_interval {
    double low, high;
};

/* Returns the 95 % confidence interval of the first mean minus the second. It needs at least two
   records. */
struct gm_interval gm_paired_interval(const struct gm_paired *paired);

#endif
