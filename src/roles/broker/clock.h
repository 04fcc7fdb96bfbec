/* A clock that stops while its process is suspended, as under SIGSTOP or in a laptop's sleep. Its
   owner reads it at least every GM_BROKER_CLOCK_WATCH_MS, from a thread that waits for nothing
   else. A much longer gap between two readings must then be a suspension, since neither a flood of
   requests nor a slow disk can cause one. */
#ifndef GM_BROKER_CLOCK_H
#define GM_BROKER_CLOCK_H

#include <stdint.h>

enum { GM_BROKER_CLOCK_WATCH_MS = 500, GM_BROKER_CLOCK_GAP_MS = 2000 };

struct gm_broker_clock {
    uint64_t read_ms;      /* the last reading of the system's clock, or 0 before the first */
    uint64_t suspended_ms; /* the total time suspended, by which this clock lags the system's */
};

static inline void gm_broker_clock_read(struct gm_broker_clock *clock, uint64_t system_ms)
{
    if (clock->read_ms != 0 && system_ms > clock->read_ms + GM_BROKER_CLOCK_GAP_MS)
        clock->suspended_ms += system_ms - clock->read_ms - GM_BROKER_CLOCK_WATCH_MS;
    clock->read_ms = system_ms;
}

#endif
