/* Helpers for elementwise loops whose arithmetic is one long dependency chain, such as exp. With
   one vector at a time the CPU waits for each result, and interleaving several vectors is a quarter
   faster. */
#ifndef GM_CPU_LEVEL_SPAN_H
#define GM_CPU_LEVEL_SPAN_H

#include <stddef.h>
#include <stdint.h>

#include "backends/common/cpu_level.h"

/* The elements processed and prefetched at a time. CPUs drop prefetches that come in longer
   bursts. */
enum { GM_SPAN = 64 };

/* Loops `i` from 0 to GM_SPAN, where no iteration may depend on another. GCC interleaves a loop's
   vectors only if it is unrolled, which takes too long to compile under a sanitizer. */
/* clang-format off */
#if defined(__AVX2__) && !defined(__clang__) && !defined(__SANITIZE_ADDRESS__) &&                  \
    !defined(__SANITIZE_THREAD__)
#define GM_SPAN_FOR(i)                                                                             \
    GM_INDEPENDENT for (size_t span_at = 0; span_at < GM_SPAN; span_at += 32)                      \
    _Pragma("GCC unroll 32") for (size_t i = span_at; i < span_at + 32; i++)
#else
#define GM_SPAN_FOR(i) GM_INDEPENDENT for (size_t i = 0; i < GM_SPAN; i++)
#endif
/* clang-format on */

/* Prefetches GM_SPAN floats that lie `distance` elements after x, and may be past the array's end.
   The prefetch costs nothing while the CPU is busy computing. */
static inline void gm_span_ahead(const float *x, size_t distance)
{
    enum { LINE = 16, SECOND_LEVEL = 2 };
    for (size_t i = 0; i < GM_SPAN; i += LINE)
        __builtin_prefetch((const void *)((uintptr_t)x + (distance + i) * sizeof *x), 0,
                           SECOND_LEVEL);
}

#endif
