/* For what is larger than the caches. Writes past them: no line is read from memory before it is
   overwritten, and none is displaced. Reads that are asked for early: by themselves processors look
   ahead no further than the end of a page, and not at all while they divide. */
#ifndef GM_CPU_LEVEL_STREAM_H
#define GM_CPU_LEVEL_STREAM_H

#include <stdint.h>
#include <string.h>

enum {
    GM_STREAM_LINE = 16, /* floats: a cache line */
    /* Floats of a tensor from which on it pays: a model with such tensors has more state than a
       cache holds. */
    GM_STREAM_MIN = 1 << 19,
    GM_STREAM_AHEAD_BYTES = 2048,
};

/* To be called before x[0..count) is read or written. There may be nothing so far ahead. */
static inline void gm_stream_ahead(const float *x, size_t count)
{
    for (size_t i = 0; i < count; i += GM_STREAM_LINE)
        __builtin_prefetch((const void *)((uintptr_t)(x + i) + GM_STREAM_AHEAD_BYTES));
}

#if defined(__x86_64__)
#if defined(__AVX512F__)
#include <immintrin.h>
#else
#include <xmmintrin.h> /* the other header takes a compiler half a second */
#endif

/* target[0..16) = source[0..16); the target is aligned to a line. Whole lines at once where the
   level has vectors of that width. */
static inline void gm_stream_line(float *target, const float *source)
{
#if defined(__AVX512F__)
    _mm512_stream_ps(target, _mm512_loadu_ps(source));
#else
    for (int i = 0; i < GM_STREAM_LINE; i += 4)
        _mm_stream_ps(target + i, _mm_loadu_ps(source + i));
#endif
}

/* What this thread has streamed is in order with what it writes next. */
static inline void gm_stream_end(void)
{
    _mm_sfence();
}
#else
static inline void gm_stream_line(float *target, const float *source)
{
    memcpy(target, source, GM_STREAM_LINE * sizeof *target);
}

static inline void gm_stream_end(void)
{
}
#endif

#endif
