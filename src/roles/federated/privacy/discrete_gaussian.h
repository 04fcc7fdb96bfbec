/* The discrete Gaussian mechanism of Canonne, Kamath and Steinke (arXiv 2004.00010), sampled
   exactly. The privacy proofs do not cover floating-point noise, which leaks data in its lowest
   bits. */
#ifndef GM_FEDERATED_PRIVACY_DISCRETE_GAUSSIAN_H
#define GM_FEDERATED_PRIVACY_DISCRETE_GAUSSIAN_H

#include "foundations/trust/stream.h"

enum { GM_DISCRETE_GAUSSIAN_DEVIATION_MAX = 1 << 27 };

/* Draws an integer x with probability proportional to exp(-x^2 / (2 deviation^2)). `deviation` must
   be at least 1. */
int64_t gm_discrete_gaussian_draw(struct gm_stream *stream, uint64_t deviation);

/* Returns true with probability `chance` / 2^64. */
static inline int gm_poisson_sample(struct gm_stream *stream, uint64_t chance)
{
    return gm_stream_u64(stream) < chance;
}
/* Draws a uniform random number below `limit`, which must not be 0. */
uint64_t gm_uniform_draw(struct gm_stream *stream, uint64_t limit);

#endif
