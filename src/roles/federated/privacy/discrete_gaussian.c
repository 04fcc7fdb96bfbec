#include "roles/federated/privacy/discrete_gaussian.h"

#include <assert.h>

typedef unsigned _BitInt(128) wide;

static wide uniform_below(struct gm_stream *stream, wide limit)
{
    wide mask = limit - 1;
    for (int shift = 1; shift < 128; shift *= 2)
        mask |= mask >> shift;
    for (;;) {
        wide value = gm_stream_u64(stream);
        if (mask > UINT64_MAX)
            value |= (wide)gm_stream_u64(stream) << 64;
        value &= mask;
        if (value < limit)
            return value;
    }
}

uint64_t gm_uniform_draw(struct gm_stream *stream, uint64_t limit)
{
    return (uint64_t)uniform_below(stream, limit);
}

/* Returns true with probability exp(-top / bottom), where top is at most bottom. It makes one
   random draw for each term of the exponential's alternating series. */
static bool bernoulli_exp_fraction(struct gm_stream *stream, wide top, wide bottom)
{
    unsigned term = 1;
    while (uniform_below(stream, bottom * term) < top)
        term++;
    return term % 2 == 1;
}

static bool bernoulli_exp(struct gm_stream *stream, wide top, wide bottom)
{
    for (; top > bottom; top -= bottom) {
        if (!bernoulli_exp_fraction(stream, 1, 1))
            return false;
    }
    return bernoulli_exp_fraction(stream, top, bottom);
}

/* Draws from the discrete Laplace distribution, with probability proportional to exp(-|x| /
   scale). */
static int64_t laplace_draw(struct gm_stream *stream, uint64_t scale)
{
    for (;;) {
        uint64_t size = gm_uniform_draw(stream, scale);
        if (!bernoulli_exp_fraction(stream, size, scale))
            continue;
        while (bernoulli_exp_fraction(stream, 1, 1))
            size += scale;
        const bool negative = gm_stream_u64(stream) & 1;
        if (negative && size == 0) /* Reject -0, or zero would be drawn twice as often. */
            continue;
        return negative ? -(int64_t)size : (int64_t)size;
    }
}

int64_t gm_discrete_gaussian_draw(struct gm_stream *stream, uint64_t deviation)
{
    assert(deviation >= 1 && deviation <= GM_DISCRETE_GAUSSIAN_DEVIATION_MAX);
    for (;;) {
        const int64_t value = laplace_draw(stream, deviation);
        const uint64_t size = value < 0 ? (uint64_t)-value : (uint64_t)value;
        const wide apart = size > deviation ? size - deviation : deviation - size;
        if (bernoulli_exp(stream, apart * apart, (wide)2 * deviation * deviation))
            return value;
    }
}
