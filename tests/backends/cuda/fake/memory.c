/* Device memory: each allocation ends where a page that may not be touched begins, is full of
   nonsense at first, and unmapped when it is freed. Addresses are shifted away from the process's.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fake.h"

enum { BLOCKS_MAX = 1 << 16, ALIGN_BYTES = 16 };

static const unsigned long long SHIFT = 0x2000000000000000ull;

struct block {
    int device;
    bool pinned; /* host memory */
    unsigned char *data;
    size_t size_bytes;
    void *mapped;
    size_t mapped_bytes;
};

static struct block blocks[BLOCKS_MAX];
static unsigned block_count;

/* Maps whole pages, and one behind them that must not be touched. */
#if defined(_WIN32)
#include <windows.h>

static size_t page_bytes(void)
{
    return 4096;
}

static void *pages_map(size_t size_bytes)
{
    void *mapped = VirtualAlloc(NULL, size_bytes + page_bytes(), MEM_RESERVE, PAGE_NOACCESS);
    return mapped == NULL ? NULL : VirtualAlloc(mapped, size_bytes, MEM_COMMIT, PAGE_READWRITE);
}

static void pages_unmap(const struct block *block)
{
    VirtualFree(block->mapped, 0, MEM_RELEASE);
}
#else
#include <sys/mman.h>

static size_t page_bytes(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

static void *pages_map(size_t size_bytes)
{
    unsigned char *mapped = mmap(NULL, size_bytes + page_bytes(), PROT_READ | PROT_WRITE,
                                 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped == MAP_FAILED)
        return NULL;
    if (mprotect(mapped + size_bytes, page_bytes(), PROT_NONE) != 0)
        fake_fail("no guard page");
    return mapped;
}

static void pages_unmap(const struct block *block)
{
    munmap(block->mapped, block->mapped_bytes);
}
#endif

static struct block *block_new(int device, size_t size_bytes, bool pinned)
{
    size_t page = page_bytes();
    size_t room = (size_bytes + ALIGN_BYTES - 1) / ALIGN_BYTES * ALIGN_BYTES;
    size_t whole = (room + page - 1) / page * page;
    if (block_count == BLOCKS_MAX)
        fake_fail("more than %d allocations", BLOCKS_MAX);
    unsigned char *mapped = pages_map(whole);
    if (mapped == NULL)
        return NULL;
    struct block *block = &blocks[block_count++];
    *block = (struct block){.device = device,
                            .pinned = pinned,
                            .data = mapped + whole - room,
                            .size_bytes = size_bytes,
                            .mapped = mapped,
                            .mapped_bytes = whole + page};
    memset(block->data, 0xcd, size_bytes);
    return block;
}

static void block_free(struct block *block)
{
    pages_unmap(block);
    *block = blocks[--block_count];
}

static struct block *find(const void *at, size_t size_bytes, bool pinned)
{
    uintptr_t first = (uintptr_t)at;
    for (unsigned i = 0; i < block_count; i++) {
        struct block *b = &blocks[i];
        uintptr_t start = (uintptr_t)b->data;
        if (b->pinned == pinned && first >= start && first - start < b->size_bytes &&
            size_bytes <= b->size_bytes - (first - start))
            return b;
    }
    return NULL;
}

/* With unified addressing a device reaches page-locked memory at the host's own address. */
static bool is_host(unsigned long long address)
{
    return address < SHIFT;
}

static void *real(unsigned long long address)
{
    return (void *)(uintptr_t)(is_host(address) ? address : address - SHIFT);
}

void *fake_memory_new(int device, size_t size_bytes, unsigned long long *address)
{
    struct block *block = block_new(device, size_bytes, false);
    if (block == NULL)
        return NULL;
    *address = (uintptr_t)block->data + SHIFT;
    return block->data;
}

bool fake_memory_free(int device, unsigned long long address)
{
    struct block *block = find(real(address), 1, false);
    if (block == NULL || is_host(address) || block->data != real(address) ||
        block->device != device)
        return false;
    block_free(block);
    return true;
}

void *fake_memory_at(int device, unsigned long long address, size_t size_bytes)
{
    struct block *block = find(real(address), size_bytes, is_host(address));
    return block == NULL || block->device != device ? NULL : real(address);
}

size_t fake_memory_rest(unsigned long long address)
{
    const struct block *block = find(real(address), 1, is_host(address));
    return block->size_bytes - (size_t)((unsigned char *)real(address) - block->data);
}

uint64_t fake_host_used(void)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < block_count; i++)
        sum += blocks[i].pinned ? blocks[i].size_bytes : 0;
    return sum;
}

bool fake_memory_within(unsigned long long first, unsigned long long address)
{
    const struct block *block = find(real(address), 1, is_host(address));
    return block != NULL && block->data == real(first);
}

bool fake_memory_holds(const void *at)
{
    return find(at, 1, false) != NULL;
}

uint64_t fake_memory_used(int device)
{
    uint64_t used = 0;
    for (unsigned i = 0; i < block_count; i++)
        used += !blocks[i].pinned && blocks[i].device == device ? blocks[i].size_bytes : 0;
    return used;
}

static unsigned count(int device, bool pinned)
{
    unsigned found = 0;
    for (unsigned i = 0; i < block_count; i++)
        found += blocks[i].pinned == pinned && blocks[i].device == device;
    return found;
}

unsigned fake_memory_count(int device)
{
    return count(device, false);
}

void *fake_host_new(int device, size_t size_bytes)
{
    struct block *block = block_new(device, size_bytes, true);
    return block == NULL ? NULL : block->data;
}

bool fake_host_free(void *data)
{
    struct block *block = find(data, 1, true);
    if (block == NULL || block->data != data)
        return false;
    block_free(block);
    return true;
}

bool fake_host_pinned(const void *at, size_t size_bytes)
{
    return find(at, size_bytes, true) != NULL;
}

unsigned fake_host_count(int device)
{
    return count(device, true);
}
