/* Arithmetic on sizes in memory. Results fit where the operands do, but for rounding up. */
#ifndef GM_BASE_SIZE_H
#define GM_BASE_SIZE_H

#include <stddef.h>

static inline size_t gm_size_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

static inline size_t gm_size_max(size_t a, size_t b)
{
    return a > b ? a : b;
}

static inline size_t gm_size_divide_up(size_t a, size_t b)
{
    return (a + b - 1) / b;
}

static inline size_t gm_size_round_up(size_t a, size_t multiple)
{
    return gm_size_divide_up(a, multiple) * multiple;
}

#endif
