/* The share of wrong ones that is ruled out, held to the binomial law by its own sum. */
#include "gm_test.h"

#include <math.h>

#include "verification/proof/confidence.h"

/* The chance that `wrong` or fewer of the draws are wrong ones. */
static double chance(uint64_t draws, uint64_t wrong, double share)
{
    double sum = 0;
    for (uint64_t i = 0; i <= wrong; i++)
        sum += exp(lgamma((double)draws + 1) - lgamma((double)i + 1) -
                   lgamma((double)(draws - i) + 1) + (double)i * log(share) +
                   (double)(draws - i) * log1p(-share));
    return sum;
}

Test(confidence, what_is_ruled_out_had_a_chance_of_five_in_a_hundred_at_most)
{
    static const uint64_t rights[] = {1, 3, 20, 59, 459, 10000, 10000000};
    static const uint64_t wrongs[] = {0, 1, 2, 8, 40, 1000};
    for (size_t i = 0; i < sizeof rights / sizeof *rights; i++) {
        for (size_t j = 0; j < sizeof wrongs / sizeof *wrongs; j++) {
            double share = gm_confidence_share(wrongs[j], rights[i] + wrongs[j]);
            double found = (double)wrongs[j];
            double draws = (double)rights[i] + found;
            cr_assert(share <= 1.0);
            cr_assert(share >= found / draws, "less than was seen");
            cr_assert(share <= (found + 3.1 + 2 * sqrt(found + 1)) / draws, "more than need be");
            if (share < 1.0)
                cr_assert(chance(rights[i] + wrongs[j], wrongs[j], share) <= 0.05 + 1e-9,
                          "%llu right, %llu wrong: %g", (unsigned long long)rights[i],
                          (unsigned long long)wrongs[j], share);
        }
    }
    cr_assert(gm_confidence_share(0, 0) >= 1.0, "no draw says nothing");
}
