#include "features/eval/paired.h"

#include <assert.h>
#include <math.h>

static const double NORMAL_QUANTILE = 1.959964; /* The normal distribution's quantile at 97.5 %. */

static bool is_binary(double value)
{
    return value == 0 || value == 1;
}

void gm_paired_add(struct gm_paired *paired, double first, double second, double weight)
{
    const double difference = weight * (first - second);
    assert(weight > 0);
    paired->count++;
    paired->higher += first > second;
    paired->lower += first < second;
    paired->graded |= !is_binary(first) || !is_binary(second) || weight != 1;
    paired->step = paired->step == 0 ? fabs(difference) : paired->step;
    paired->uneven |= weight != 1 || (difference != 0 && fabs(difference) != paired->step);
    paired->weight += weight;
    paired->sums[0] += weight * first;
    paired->sums[1] += weight * second;
    paired->squares += difference * difference;
    paired->products += difference * weight;
    paired->weight_squares += weight * weight;
}

/* Student's t at 97.5 %. Beyond the table, Fisher's expansion is right to three decimals. */
static double student_quantile(uint64_t degrees)
{
    static const double first[] = {12.7062, 4.3027, 3.1824, 2.7764, 2.5706};
    if (degrees <= sizeof first / sizeof *first)
        return first[degrees - 1];
    const double x = 1 / (double)degrees;
    return NORMAL_QUANTILE + x * (2.372271 + x * (2.822499 + x * (2.555850 + x * 1.589534)));
}

/* Returns the interval of Bonett and Price (2012) for paired proportions, which adds one
   pseudo-record that gains and one that loses. Without them, three records that all gain would
   prove a gain, since their differences do not vary. */
static struct gm_interval proportions_interval(const struct gm_paired *paired, double step)
{
    const double count = (double)paired->count + 2;
    const double up = ((double)paired->higher + 1) / count;
    const double down = ((double)paired->lower + 1) / count;
    const double half = NORMAL_QUANTILE * sqrt((up + down - (up - down) * (up - down)) / count);
    return (struct gm_interval){step * fmax(-1, up - down - half),
                                step * fmin(1, up - down + half)};
}

/* A weighted mean is a ratio of two sums, so its variance is estimated by the delta method. */
struct gm_interval gm_paired_interval(const struct gm_paired *paired)
{
    assert(paired->count >= 2);
    if (!paired->graded)
        return proportions_interval(paired, 1);
    if (!paired->uneven && paired->step > 0)
        return proportions_interval(paired, paired->step);
    const double count = (double)paired->count;
    const double mean = (paired->sums[0] - paired->sums[1]) / paired->weight;
    const double residuals =
        paired->squares - 2 * mean * paired->products + mean * mean * paired->weight_squares;
    const double half = student_quantile(paired->count - 1) *
                        sqrt(fmax(0, residuals) * count / (count - 1)) / paired->weight;
    return (struct gm_interval){mean - half, mean + half};
}
