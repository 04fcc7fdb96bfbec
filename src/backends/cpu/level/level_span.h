/* Loops over elements whose arithmetic is one long chain, such as exp. One vector at a time leaves
   the CPU waiting for each result; several side by side are a quarter faster. */
#ifndef GM_CPU_LEVEL_SPAN_H
#define GM_CPU_LEVEL_SPAN_H

#include <stddef.h>
#include <stdint.h>

#include "backend/cpu_level.h"

enum { GM_SPAN = 64 }; /* CPUs drop prefetches that come in longer bursts */

/* `i` counts to GM_SPAN; no turn depends on another. GCC interleaves the vectors of a loop only if
   it is written out, which takes long to compile under a sanitizer. */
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

/* Asks memory for a span that will be wanted later, and may not exist. It costs nothing while the
   CPU computes. */
static inline void gm_span_ahead(const float *x, size_t distance)
{
    enum { LINE = 16, SECOND_LEVEL = 2 };
    for (size_t i = 0; i < GM_SPAN; i += LINE)
        __builtin_prefetch((const void *)((uintptr_t)x + (distance + i) * sizeof *x), 0,
                           SECOND_LEVEL);
}

#endif
