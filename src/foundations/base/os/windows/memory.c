#include "foundations/base/os/memory.h"

#include <assert.h>
#include <malloc.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

void *gm_mem_new_aligned(size_t align_bytes, size_t size_bytes)
{
    assert(align_bytes >= sizeof(void *) && (align_bytes & (align_bytes - 1)) == 0);
    void *block = _aligned_malloc(size_bytes == 0 ? 1 : size_bytes, align_bytes);
    return block != NULL ? memset(block, 0, size_bytes) : NULL;
}

void gm_mem_free_aligned(void *block)
{
    _aligned_free(block);
}

void *gm_pages_new(size_t size_bytes)
{
    return VirtualAlloc(NULL, size_bytes, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
}

void gm_pages_free(void *pages, size_t size_bytes)
{
    (void)size_bytes;
    (void)VirtualFree(pages, 0, MEM_RELEASE);
}

/* Large pages need a privilege that ordinary users lack. */
void gm_pages_prefer_huge(void *start, size_t size_bytes)
{
    (void)start, (void)size_bytes;
}

void gm_heap_trim(void)
{
    (void)_heapmin();
}

/* ---- substring search ---- */

/* Returns where the lexicographically greatest suffix begins, under the normal or the reversed
   order of bytes, and sets *period to that suffix's period. */
static size_t greatest_suffix(const uint8_t *text, size_t size, bool reversed, size_t *period)
{
    size_t best = 0, rival = 1, same = 0;
    for (*period = 1; rival + same < size;) {
        const uint8_t ours = text[best + same], theirs = text[rival + same];
        if (ours == theirs && ++same < *period)
            continue;
        if (ours == theirs) {
            rival += *period;
        } else if ((theirs < ours) != reversed) {
            rival += same + 1;
            *period = rival - best;
        } else {
            best = rival++;
            *period = 1;
        }
        same = 0;
    }
    return best;
}

/* This is the two-way search of Crochemore and Perrin, which needs no table. It compares the right
   half of `part` first. If `part` is periodic, its first `known` bytes still match after a
   shift. */
void *gm_mem_find(const void *whole, size_t whole_bytes, const void *part, size_t part_bytes)
{
    const uint8_t *text = whole, *word = part;
    size_t period, other_period, known = 0;
    if (part_bytes == 0 || part_bytes > whole_bytes)
        return part_bytes == 0 ? (void *)whole : NULL;
    size_t cut = greatest_suffix(word, part_bytes, false, &period);
    const size_t other_cut = greatest_suffix(word, part_bytes, true, &other_period);
    if (other_cut > cut) {
        cut = other_cut;
        period = other_period;
    }
    const bool periodic = memcmp(word, word + period, cut) == 0;
    if (!periodic)
        period = gm_u64_max(cut, part_bytes - cut) + 1;
    for (size_t at = 0; at <= whole_bytes - part_bytes;) {
        size_t right = gm_u64_max(cut, known);
        while (right < part_bytes && word[right] == text[at + right])
            right++;
        if (right < part_bytes) {
            at += right - cut + 1;
            known = 0;
        } else if (known >= cut || memcmp(word + known, text + at + known, cut - known) == 0) {
            return (void *)(text + at);
        } else {
            at += period;
            known = periodic ? part_bytes - period : 0;
        }
    }
    return NULL;
}
