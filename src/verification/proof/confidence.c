#include "verification/proof/confidence.h"

#include <math.h>

/* A product of many chances, whose parts and whole may be far too small or large for a double. Only
   exact functions of libm are used: the others differ between machines, and these figures are
   compared. */
struct scaled {
    double value; /* times 2^exponent */
    int64_t exponent;
};

/* So far below a double's smallest that no other factor brings it back. */
static const int64_t NOTHING = -((int64_t)1 << 60);

static struct scaled times(struct scaled a, struct scaled b)
{
    int carry;
    double value = frexp(a.value * b.value, &carry);
    int64_t exponent = a.exponent + b.exponent + carry;
    return exponent < NOTHING ? (struct scaled){0.0, 0} : (struct scaled){value, exponent};
}

static double value_of(struct scaled a)
{
    return a.exponent < -1100 ? 0.0 : ldexp(a.value, (int)a.exponent);
}

/* share^count by squaring. */
static struct scaled power(double share, uint64_t count)
{
    struct scaled result = {1.0, 0};
    struct scaled factor = {share, 0};
    for (; count > 0; count >>= 1) {
        if (count & 1)
            result = times(result, factor);
        factor = times(factor, factor);
    }
    return result;
}

/* The chance of exactly `wrong` among `drawn`. */
static double chance_of(uint64_t wrong, uint64_t drawn, double share)
{
    struct scaled result = power(1.0 - share, drawn - wrong);
    for (uint64_t i = 1; i <= wrong; i++)
        result = times(result, (struct scaled){share * (double)(drawn - wrong + i) / (double)i, 0});
    return value_of(result);
}

/* The chance of at most `wrong`: summed from the likeliest of them to both sides. */
static double chance_up_to(uint64_t wrong, uint64_t drawn, double share)
{
    if (wrong == 0)
        return value_of(power(1.0 - share, drawn));
    const double odds = share / (1.0 - share);
    uint64_t middle = (uint64_t)((double)drawn * share);
    middle = middle < wrong ? middle : wrong;
    const double first = chance_of(middle, drawn, share);
    double sum = first;
    double term = first;
    for (uint64_t i = middle; i > 0 && term > 0.0; i--) {
        term *= (double)i / (double)(drawn - i + 1) / odds;
        sum += term;
    }
    term = first;
    for (uint64_t i = middle; i < wrong && term > 0.0; i++) {
        term *= (double)(drawn - i) / (double)(i + 1) * odds;
        sum += term;
    }
    return sum;
}

double gm_confidence_share(uint64_t wrong, uint64_t drawn)
{
    double low = 0.0; /* the chance is above 5 % at `low`, and not above at `high` */
    double high = 1.0;
    if (wrong >= drawn)
        return 1.0;
    for (int i = 0; i < 60; i++) {
        double middle = low + (high - low) / 2;
        if (middle < 1.0 && chance_up_to(wrong, drawn, middle) > 0.05)
            low = middle;
        else
            high = middle;
    }
    return high;
}

double gm_confidence_missing(uint64_t right)
{
    return gm_confidence_share(0, right);
}
