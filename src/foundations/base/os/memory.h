/* Memory functions that standard C lacks. Ordinary allocations come from base/mem.h. */
#ifndef GM_BASE_OS_MEMORY_H
#define GM_BASE_OS_MEMORY_H

#include <stddef.h>

#include "foundations/base/status.h"

/* Returns zeroed memory aligned to `align_bytes`, which is a power of two, or NULL. Free it with
   gm_mem_free_aligned and not gm_mem_free, since some systems manage such blocks separately. */
void *gm_mem_new_aligned(size_t align_bytes, size_t size_bytes) GM_MUST_USE;
void gm_mem_free_aligned(void *block); /* `block` may be NULL. */

/* Returns zeroed pages straight from the system, or NULL. */
void *gm_pages_new(size_t size_bytes) GM_MUST_USE;
void gm_pages_free(void *pages, size_t size_bytes);
/* Asks for huge pages in a range from gm_pages_new. Without them everything works, but more
   slowly. */
void gm_pages_prefer_huge(void *start, size_t size_bytes);

/* Returns the freed memory that the allocator has been keeping to the operating system. */
void gm_heap_trim(void);

/* Returns the first place where `part` occurs in `whole`, or NULL. It takes linear time. */
void *gm_mem_find(const void *whole, size_t whole_bytes, const void *part, size_t part_bytes);

#endif
