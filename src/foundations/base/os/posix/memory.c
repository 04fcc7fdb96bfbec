#include "foundations/base/os/memory.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

void *gm_mem_new_aligned(size_t align_bytes, size_t size_bytes)
{
    assert(align_bytes >= sizeof(void *) && (align_bytes & (align_bytes - 1)) == 0);
    void *block = NULL;
    if (posix_memalign(&block, align_bytes, size_bytes == 0 ? 1 : size_bytes) != 0)
        return NULL;
    memset(block, 0, size_bytes);
    return block;
}

void gm_mem_free_aligned(void *block)
{
    free(block);
}

void *gm_pages_new(size_t size_bytes)
{
    void *pages =
        mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return pages != MAP_FAILED ? pages : NULL;
}

void gm_pages_free(void *pages, size_t size_bytes)
{
    (void)munmap(pages, size_bytes);
}

void gm_pages_prefer_huge(void *start, size_t size_bytes)
{
    (void)madvise(start, size_bytes, MADV_HUGEPAGE);
}

void gm_heap_trim(void)
{
    (void)malloc_trim(0);
}

void *gm_mem_find(const void *whole, size_t whole_bytes, const void *part, size_t part_bytes)
{
    return memmem(whole, whole_bytes, part, part_bytes);
}
