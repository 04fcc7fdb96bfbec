#include "base/guest.h"

#include <malloc.h>
#include <sched.h>

#include "base/clock.h"

enum { NAP_MS = 20 };

static _Thread_local const struct gm_guest *current;

void gm_guest_enter(const struct gm_guest *guest)
{
    current = guest;
}

const struct gm_guest *gm_guest_current(void)
{
    return current;
}

/* Weaker than the nicest value, says sched(7), and what the system offers for such work. Where it
   is refused, the thread is a guest like any other. */
void gm_guest_compute(void)
{
    if (current != NULL && current->idle)
        (void)sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){0});
}

bool gm_guest_is_held(const struct gm_guest *guest)
{
    return guest != NULL && (atomic_load_explicit(&guest->held, memory_order_relaxed) ||
                             gm_guest_is_held(guest->whole));
}

void gm_guest_wait(const atomic_bool *stop)
{
    while (gm_guest_is_held(current) && (stop == NULL || !atomic_load(stop)))
        gm_clock_wait_ms(NAP_MS);
}

void gm_guest_trim(void)
{
    (void)malloc_trim(0);
}
