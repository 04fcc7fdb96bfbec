/* Seeded pseudo-random numbers, for anything that must be reproducible. They are not suitable for
   secrets; use trust/random.h for those. */
#ifndef GM_BASE_DRAW_H
#define GM_BASE_DRAW_H

#include <stdint.h>

/* SplitMix64 (Steele, Lea, Flood 2014): any seed gives a good stream. */
static inline uint64_t gm_draw_next(uint64_t *state)
{
    uint64_t z = *state += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return z ^ z >> 31;
}

/* Returns a uniform random number in [0, 1). */
static inline double gm_draw_uniform(uint64_t *state)
{
    return (double)(gm_draw_next(state) >> 11) / 9007199254740992.0;
}

#endif
