#include "training/rollout/cache_rows.h"

#include <assert.h>
#include <string.h>

bool gm_cache_rows_allocate(struct gm_cache_rows *rows, uint32_t count, struct gm_cache_run *out)
{
    uint32_t at = 0, first = 0;
    for (; at < rows->count && rows->held[at].run.first - first < count; at++)
        first = rows->held[at].run.first + rows->held[at].run.count;
    if (rows->size - first < count)
        return false;
    *out = (struct gm_cache_run){first, count};
    if (count == 0)
        return true;
    assert(rows->count < sizeof rows->held / sizeof *rows->held);
    memmove(rows->held + at + 1, rows->held + at, (rows->count++ - at) * sizeof *rows->held);
    rows->held[at] = (struct gm_cache_held){*out, 1};
    return true;
}

static uint32_t run_index(const struct gm_cache_rows *rows, struct gm_cache_run run)
{
    uint32_t at = 0;
    while (at < rows->count && rows->held[at].run.first != run.first)
        at++;
    assert(at < rows->count);
    return at;
}

void gm_cache_rows_retain(struct gm_cache_rows *rows, struct gm_cache_run run)
{
    if (run.count > 0)
        rows->held[run_index(rows, run)].holds++;
}

void gm_cache_rows_release(struct gm_cache_rows *rows, struct gm_cache_run run)
{
    if (run.count == 0)
        return;
    const uint32_t at = run_index(rows, run);
    if (--rows->held[at].holds == 0)
        memmove(rows->held + at, rows->held + at + 1, (--rows->count - at) * sizeof *rows->held);
}
