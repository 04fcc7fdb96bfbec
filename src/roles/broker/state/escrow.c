#include "roles/broker/state/escrow.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

/* Releases up to `flops` of the amount that is held for one day. */
static void day_release(struct gm_broker_escrow *escrow, uint32_t day, uint64_t flops)
{
    uint64_t freed = flops < escrow->held[day] ? flops : escrow->held[day];
    escrow->held[day] -= freed;
    escrow->released = gm_u64_saturating_add(escrow->released, freed);
}

/* Advances the daily buckets to the current day, and releases those that have aged out. A clock
   that was set back only delays pay. */
static void daily_buckets_advance(struct gm_broker_escrow *escrow, uint64_t unix_ms)
{
    uint64_t day = unix_ms / GM_DAY_MS;
    uint64_t passed = escrow->day != 0 && day > escrow->day ? day - escrow->day : 0;
    escrow->day = day;
    for (uint64_t i = 0; i < passed && i < GM_BROKER_HELD_DAYS; i++) {
        const uint32_t last = GM_BROKER_HELD_DAYS - 1;
        day_release(escrow, last, UINT64_MAX);
        memmove(escrow->held + 1, escrow->held, last * sizeof(uint64_t));
        memmove(escrow->largest + 1, escrow->largest, last * sizeof(uint64_t));
        escrow->held[0] = 0;
        escrow->largest[0] = 0;
    }
}

/* Returns all that was ever put in escrow, which only gm_broker_escrow_hold changes. */
static uint64_t total(const struct gm_broker_escrow *escrow)
{
    return gm_u64_saturating_add(gm_broker_escrow_held(escrow),
                                 gm_u64_saturating_add(escrow->released, escrow->voided));
}

void gm_broker_escrow_postpone(struct gm_broker_escrow *escrow, uint64_t unix_ms)
{
    const uint32_t last = GM_BROKER_HELD_DAYS - 1;
    const uint64_t day = unix_ms / GM_DAY_MS;
    const uint64_t passed = escrow->day != 0 && day > escrow->day ? day - escrow->day : 0;
    const uint64_t before = total(escrow);
    escrow->day = day;
    for (uint64_t i = 0; i < passed && i < GM_BROKER_HELD_DAYS; i++) {
        const uint64_t oldest = escrow->held[last];
        memmove(escrow->held + 1, escrow->held, last * sizeof(uint64_t));
        memmove(escrow->largest + 1, escrow->largest, last * sizeof(uint64_t));
        escrow->held[last] = gm_u64_saturating_add(escrow->held[last], oldest);
        escrow->held[0] = 0;
        escrow->largest[0] = 0;
    }
    assert(total(escrow) == before);
}

uint64_t gm_broker_escrow_held(const struct gm_broker_escrow *escrow)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < GM_BROKER_HELD_DAYS; i++)
        sum = gm_u64_saturating_add(sum, escrow->held[i]);
    return sum;
}

void gm_broker_escrow_hold(struct gm_broker_escrow *escrow, uint64_t flops, uint64_t unix_ms)
{
    const uint64_t before = total(escrow);
    daily_buckets_advance(escrow, unix_ms);
    escrow->held[0] = gm_u64_saturating_add(escrow->held[0], flops);
    assert(total(escrow) == gm_u64_saturating_add(before, flops));
    if (flops > escrow->largest[0])
        escrow->largest[0] = flops;
}

bool gm_broker_escrow_due(const struct gm_broker_escrow *escrow, uint64_t unix_ms)
{
    return unix_ms / GM_DAY_MS != escrow->day && gm_broker_escrow_held(escrow) != 0;
}

void gm_broker_escrow_release(struct gm_broker_escrow *escrow, uint64_t unix_ms)
{
    const uint64_t before = total(escrow);
    uint64_t largest = 0;
    daily_buckets_advance(escrow, unix_ms);
    for (uint32_t i = 0; i < GM_BROKER_HELD_DAYS; i++)
        largest = escrow->largest[i] > largest ? escrow->largest[i] : largest;
    uint64_t held = gm_broker_escrow_held(escrow);
    uint64_t spare =
        held / GM_BROKER_HELD_TASKS < largest ? 0 : held - largest * GM_BROKER_HELD_TASKS;
    for (uint32_t i = GM_BROKER_HELD_DAYS; i-- > 0 && spare > 0;) {
        uint64_t there = escrow->held[i];
        day_release(escrow, i, spare);
        spare -= there - escrow->held[i];
    }
    assert(total(escrow) == before);
}

void gm_broker_escrow_void(struct gm_broker_escrow *escrow)
{
    const uint64_t before = total(escrow);
    escrow->voided = gm_u64_saturating_add(escrow->voided, gm_broker_escrow_held(escrow));
    memset(escrow->held, 0, sizeof escrow->held);
    assert(total(escrow) == before);
}
