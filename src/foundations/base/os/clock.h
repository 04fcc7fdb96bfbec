/* Clocks are read in runners only; decisions receive the time as a value. */
#ifndef GM_BASE_OS_CLOCK_H
#define GM_BASE_OS_CLOCK_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

enum { GM_DAY_MS = 24 * 3600 * 1000 };

/* Monotonic nanoseconds since an arbitrary start; goes on across suspends (CLOCK_BOOTTIME). */
uint64_t gm_clock_monotonic_ns(void);
static inline uint64_t gm_clock_monotonic_ms(void)
{
    return gm_clock_monotonic_ns() / 1000000;
}
/* Seconds since 1970-01-01 UTC. */
uint64_t gm_clock_unix_s(void);
/* The time wait_ms from now, for pthread_cond_timedwait with a condition of CLOCK_MONOTONIC, which
   stands still in suspends: on a machine that has slept the time above is another one, and no
   deadline can be made of it. */
void gm_clock_deadline(struct timespec *out, uint64_t wait_ms);
/* A mutex and such a condition: people set the other clock. False: neither is there. */
bool gm_clock_locks_init(pthread_mutex_t *lock, pthread_cond_t *cond);
/* Blocks for at least this long, signals or not. For runners that try again later. */
void gm_clock_wait_ms(uint64_t wait_ms);

/* These split seconds since 1970 into a date and a time, in UTC or in this machine's time zone.
   They return false if the year is out of range. */
bool gm_calendar_utc(int64_t unix_s, struct tm *out);
bool gm_calendar_local(int64_t unix_s, struct tm *out);

#endif
