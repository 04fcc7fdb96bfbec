/* Memory: sizes are checked before anything is taken; nothing aborts. */
#ifndef GM_BASE_MEM_H
#define GM_BASE_MEM_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

/* Zeroed memory for `count` elements of `size_bytes`; NULL when there is none or the product
   overflows. A count of 0 gives a valid pointer. Free with gm_mem_free. */
void *gm_mem_new(size_t count, size_t size_bytes) GM_MUST_USE;

/* As realloc, for `count` elements; new bytes are not cleared. On NULL the old block stays valid.
 */
void *gm_mem_resize(void *block, size_t count, size_t size_bytes) GM_MUST_USE;

/* NULL is allowed. Serves every function above. */
void gm_mem_free(void *block);

/* A copy of `text`; NULL when there is no memory. */
char *gm_mem_copy_text(const char *text) GM_MUST_USE;

/* `*out` = a op b; false, and nothing written, when the result does not fit 64 bits. */
bool gm_u64_add(uint64_t a, uint64_t b, uint64_t *out) GM_MUST_USE;
bool gm_u64_mul(uint64_t a, uint64_t b, uint64_t *out) GM_MUST_USE;

static inline uint64_t gm_u64_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t gm_u64_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* The caller ensures that a + b fits. */
static inline uint64_t gm_u64_divide_up(uint64_t a, uint64_t b)
{
    assert(b > 0);
    return (a + b - 1) / b;
}

static inline uint64_t gm_u64_saturating_add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static inline uint64_t gm_u64_saturating_sub(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

#endif
