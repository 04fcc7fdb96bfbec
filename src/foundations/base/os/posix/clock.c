#include "foundations/base/os/clock.h"

#include <assert.h>
#include <errno.h>
#include <time.h>

uint64_t gm_clock_monotonic_ns(void)
{
    struct timespec now;
    int rc = clock_gettime(CLOCK_BOOTTIME, &now);
    assert(rc == 0);
    (void)rc;
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

uint64_t gm_clock_unix_s(void)
{
    return (uint64_t)time(NULL);
}

void gm_clock_deadline(struct timespec *out, uint64_t wait_ms)
{
    int rc = clock_gettime(CLOCK_MONOTONIC, out);
    assert(rc == 0);
    (void)rc;
    out->tv_sec += (time_t)(wait_ms / 1000);
    out->tv_nsec += (long)(wait_ms % 1000) * 1000000;
    if (out->tv_nsec >= 1000000000) {
        out->tv_nsec -= 1000000000;
        out->tv_sec++;
    }
}

bool gm_clock_locks_init(pthread_mutex_t *lock, pthread_cond_t *cond)
{
    pthread_condattr_t attributes;
    if (pthread_mutex_init(lock, NULL) != 0)
        return false;
    bool ready = pthread_condattr_init(&attributes) == 0;
    if (ready) {
        ready = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0 &&
                pthread_cond_init(cond, &attributes) == 0;
        (void)pthread_condattr_destroy(&attributes);
    }
    if (!ready)
        (void)pthread_mutex_destroy(lock);
    return ready;
}

void gm_clock_wait_ms(uint64_t wait_ms)
{
    struct timespec left = {(time_t)(wait_ms / 1000), (long)(wait_ms % 1000) * 1000000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}

bool gm_calendar_utc(int64_t unix_s, struct tm *out)
{
    const time_t when = (time_t)unix_s;
    return gmtime_r(&when, out) != NULL;
}

bool gm_calendar_local(int64_t unix_s, struct tm *out)
{
    const time_t when = (time_t)unix_s;
    return localtime_r(&when, out) != NULL;
}
