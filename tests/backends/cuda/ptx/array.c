/* Allocations that succeed or end the process. */
#include <stdlib.h>

#include "ptx.h"

static void *allocation_check(void *memory)
{
    if (memory == NULL)
        fake_fail("not enough memory to interpret PTX");
    return memory;
}

void *ptx_new(size_t count, size_t item_bytes)
{
    return allocation_check(calloc(count, item_bytes));
}

/* The capacity is not stored: the array doubles whenever its count is a power of two. */
void *ptx_grow(void *items, size_t count, size_t item_bytes)
{
    if ((count & (count - 1)) != 0)
        return items;
    return allocation_check(realloc(items, (2 * count + 1) * item_bytes));
}
