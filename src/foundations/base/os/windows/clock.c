#include "foundations/base/os/clock.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

enum { NS_PER_S = 1000000000 };

/* The performance counter keeps counting while the machine sleeps. */
uint64_t gm_clock_monotonic_ns(void)
{
    LARGE_INTEGER now, rate;
    (void)QueryPerformanceCounter(&now);
    (void)QueryPerformanceFrequency(&rate);
    const uint64_t ticks = (uint64_t)now.QuadPart, per_s = (uint64_t)rate.QuadPart;
    return ticks / per_s * NS_PER_S + ticks % per_s * NS_PER_S / per_s;
}

uint64_t gm_clock_unix_s(void)
{
    return (uint64_t)time(NULL);
}

/* winpthreads' condition variables support only the wall clock. They turn a deadline into a
   duration when the wait begins, so setting the clock does not affect a wait that has begun. */
void gm_clock_deadline(struct timespec *out, uint64_t wait_ms)
{
    (void)clock_gettime(CLOCK_REALTIME, out);
    const uint64_t ns = (uint64_t)out->tv_nsec + wait_ms % 1000 * 1000000;
    out->tv_sec += (time_t)(wait_ms / 1000 + ns / NS_PER_S);
    out->tv_nsec = (long)(ns % NS_PER_S);
}

bool gm_clock_locks_init(pthread_mutex_t *lock, pthread_cond_t *cond)
{
    if (pthread_mutex_init(lock, NULL) != 0)
        return false;
    const bool ready = pthread_cond_init(cond, NULL) == 0;
    if (!ready)
        (void)pthread_mutex_destroy(lock);
    return ready;
}

/* Sleep() counts scheduler ticks and may return early, so it is repeated until the time has
   passed. */
void gm_clock_wait_ms(uint64_t wait_ms)
{
    const uint64_t began_ns = gm_clock_monotonic_ns();
    for (uint64_t passed_ms = 0; passed_ms < wait_ms;
         passed_ms = (gm_clock_monotonic_ns() - began_ns) / 1000000)
        Sleep((DWORD)gm_u64_min(wait_ms - passed_ms, GM_DAY_MS));
}

bool gm_calendar_utc(int64_t unix_s, struct tm *out)
{
    const __time64_t when = unix_s;
    return _gmtime64_s(out, &when) == 0;
}

bool gm_calendar_local(int64_t unix_s, struct tm *out)
{
    const __time64_t when = unix_s;
    return _localtime64_s(out, &when) == 0;
}
