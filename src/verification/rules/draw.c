#include "verification/rules/draw.h"

#include <math.h>

#include "verification/rules/fit.h"

enum { OCTAVES = 64, PAIRS_DEFAULT = 4 };

static enum gm_draw_tier tier_of(const struct gm_draw_entrant *entrant)
{
    if (entrant->struck)
        return GM_DRAW_STRUCK;
    if (!entrant->established)
        return GM_DRAW_NEW;
    return entrant->weight > 0 ? GM_DRAW_WEIGHTED : GM_DRAW_ESTABLISHED;
}

static double weight_of(const struct gm_draw_entrant *entrant)
{
    return tier_of(entrant) == GM_DRAW_WEIGHTED ? entrant->weight : 1;
}

/* Returns the entrants' weighted median speed, rounded down to a power of two. The speed of the
   worker being checked must not matter here, or it could exclude honest keys by claiming to be
   fast. */
static double median_flops_per_s(const double weights[static OCTAVES])
{
    double rest = 0;
    for (int i = 0; i < OCTAVES; i++)
        rest += weights[i] / 2;
    int octave = 0;
    for (; octave + 1 < OCTAVES && weights[octave] < rest; octave++)
        rest -= weights[octave];
    return ldexp(1, octave);
}

/* Returns -ln(x) for x between 0 and 1. It uses the series of 2 artanh, because the last bits of
   libm's log vary between machines. */
static double minus_ln(double x)
{
    int exponent;
    const double mantissa = frexp(x, &exponent), z = (1 - mantissa) / (1 + mantissa);
    double sum = 0;
    for (int n = 31; n >= 1; n -= 2)
        sum = sum * z * z + 1.0 / n;
    return 2 * z * sum - exponent * 0.6931471805599453;
}

/* Returns an exponentially distributed time whose rate is the entrant's weight. Each entrant then
   has the smallest time with a probability proportional to its weight. */
static double exponential_race_time(const struct gm_draw_entrant *entrant)
{
    return minus_ln(ldexp((double)(entrant->lot >> 11 | 1), -53)) / weight_of(entrant);
}

struct gm_draw_result gm_draw_checker_key(gm_draw_get *get, const void *ctx, size_t count)
{
    double weights[GM_DRAW_NOBODY][OCTAVES] = {{0}}, least = INFINITY;
    struct gm_draw_result result = {GM_DRAW_NOBODY, 0};
    struct gm_draw_entrant entrant;
    for (size_t i = 0; i < count; i++) {
        if (!get(ctx, i, &entrant))
            continue;
        const enum gm_draw_tier tier = tier_of(&entrant);
        weights[tier][ilogb(fmin(fmax(entrant.flops_per_s, 1), 0x1p63))] += weight_of(&entrant);
        result.tier = tier < result.tier ? tier : result.tier;
    }
    if (result.tier == GM_DRAW_NOBODY)
        return result;
    const double median = median_flops_per_s(weights[result.tier]);
    for (size_t i = 0; i < count; i++) {
        if (!get(ctx, i, &entrant) || tier_of(&entrant) != result.tier ||
            !(entrant.flops_per_s < 1 || gm_fit_is_fast_enough(entrant.flops_per_s, median)) ||
            exponential_race_time(&entrant) >= least)
            continue;
        least = exponential_race_time(&entrant);
        result.index = i;
    }
    return result;
}

double gm_draw_effective_count(gm_draw_get *get, const void *ctx, size_t count)
{
    double sums[GM_DRAW_NOBODY] = {0}, squares[GM_DRAW_NOBODY] = {0};
    struct gm_draw_entrant entrant;
    for (size_t i = 0; i < count; i++) {
        if (!get(ctx, i, &entrant))
            continue;
        sums[tier_of(&entrant)] += weight_of(&entrant);
        squares[tier_of(&entrant)] += weight_of(&entrant) * weight_of(&entrant);
    }
    for (int tier = 0; tier < GM_DRAW_NOBODY; tier++) {
        if (sums[tier] > 0)
            return sums[tier] * sums[tier] / squares[tier];
    }
    return 0;
}

uint64_t gm_draw_pairs_max(uint64_t asked)
{
    return asked != 0 ? asked : PAIRS_DEFAULT;
}
