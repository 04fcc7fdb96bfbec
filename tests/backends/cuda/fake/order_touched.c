/* Counts the distinct bytes of device memory that each launch reads, and those that it writes. The
   kernels are compiled with ThreadSanitizer's instrumentation, and this file supplies the hooks
   that it calls before every access. */
#include <string.h>

#include "fake.h"
#include "order.h"

enum { PIECE_BYTES = 16, SLOT_BITS = 21, SLOTS = 1 << SLOT_BITS };

static struct piece {
    uintptr_t number;  /* the address divided by PIECE_BYTES; 0 marks a free slot */
    uint16_t bytes[2]; /* bit masks of the bytes that were read [0] and written [1] */
} slots[SLOTS];
static uint32_t used[SLOTS / 2], used_count;
static bool counting;

static struct piece *piece_find_or_add(uintptr_t number)
{
    uint32_t slot = (uint32_t)(number * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SLOT_BITS));
    while (slots[slot].number != number && slots[slot].number != 0)
        slot = (slot + 1) % SLOTS;
    if (slots[slot].number == 0) {
        if (used_count == SLOTS / 2)
            fake_fail("a launch touches too many bytes to count them");
        slots[slot].number = number;
        used[used_count++] = slot;
    }
    return &slots[slot];
}

static void memory_access_record(const void *at, size_t size_bytes, bool written)
{
    for (uintptr_t first = (uintptr_t)at, end = first + size_bytes; counting && first < end;) {
        const uintptr_t skip = first % PIECE_BYTES;
        const uintptr_t count = end - first < PIECE_BYTES - skip ? end - first : PIECE_BYTES - skip;
        piece_find_or_add(first / PIECE_BYTES)->bytes[written] |=
            (uint16_t)(((1U << count) - 1) << skip);
        first += count;
    }
}

void fake_order_launch(bool running)
{
    counting = running;
    while (used_count > 0) {
        struct piece *piece = &slots[used[--used_count]];
        if (fake_memory_holds((const void *)(piece->number * PIECE_BYTES)))
            fake.bytes += (uint64_t)(__builtin_popcount(piece->bytes[0]) +
                                     __builtin_popcount(piece->bytes[1]));
        *piece = (struct piece){0};
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the compiler's names */
#define HOOK(name, size_bytes, written)                                                            \
    void __tsan_##name(const void *at)                                                             \
    {                                                                                              \
        memory_access_record(at, size_bytes, written);                                             \
    }
#define HOOKS(n)                                                                                   \
    HOOK(read##n, n, false)                                                                        \
    HOOK(write##n, n, true)                                                                        \
    HOOK(unaligned_read##n, n, false)                                                              \
    HOOK(unaligned_write##n, n, true)

/* The hooks of atomic accesses must also make them. */
uint32_t __tsan_atomic32_load(const uint32_t *at, int order)
{
    (void)order;
    memory_access_record(at, sizeof *at, false);
    return *at;
}

void __tsan_atomic32_store(uint32_t *at, uint32_t value, int order)
{
    (void)order;
    memory_access_record(at, sizeof *at, true);
    *at = value;
}

HOOKS(1)
HOOKS(2)
HOOKS(4)
HOOKS(8)
HOOKS(16)
HOOK(func_entry, 0, false)

void __tsan_func_exit(void)
{
}

void __tsan_init(void)
{
}

void __tsan_read_range(const void *at, size_t size_bytes)
{
    memory_access_record(at, size_bytes, false);
}

void __tsan_write_range(const void *at, size_t size_bytes)
{
    memory_access_record(at, size_bytes, true);
}

void *__real_memcpy(void *target, const void *source, size_t size_bytes);

void *__wrap_memcpy(void *target, const void *source, size_t size_bytes)
{
    memory_access_record(source, size_bytes, false);
    memory_access_record(target, size_bytes, true);
    return __real_memcpy(target, source, size_bytes);
}

/* Newer releases of Clang call these hooks instead of the C library's functions. */
void *__tsan_memcpy(void *target, const void *source, size_t size_bytes)
{
    return __wrap_memcpy(target, source, size_bytes);
}

void *__tsan_memmove(void *target, const void *source, size_t size_bytes)
{
    memory_access_record(source, size_bytes, false);
    memory_access_record(target, size_bytes, true);
    return memmove(target, source, size_bytes);
}

void *__tsan_memset(void *target, int byte, size_t size_bytes)
{
    memory_access_record(target, size_bytes, true);
    return memset(target, byte, size_bytes);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
