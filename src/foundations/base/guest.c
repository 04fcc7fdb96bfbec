#include "foundations/base/guest.h"

#include <stddef.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/os/thread.h"

enum { NAP_MS = 20 };

static thread_local const struct gm_guest *current;

void gm_guest_enter(const struct gm_guest *guest)
{
    current = guest;
}

const struct gm_guest *gm_guest_current(void)
{
    return current;
}

void gm_guest_compute(void)
{
    if (current != NULL && current->idle)
        gm_thread_priority_idle();
}

bool gm_guest_is_paused(const struct gm_guest *guest)
{
    return guest != NULL && (atomic_load_explicit(&guest->held, memory_order_relaxed) ||
                             gm_guest_is_paused(guest->whole));
}

void gm_guest_wait(const atomic_bool *stop)
{
    while (gm_guest_is_paused(current) && (stop == NULL || !atomic_load(stop)))
        gm_clock_wait_ms(NAP_MS);
}
