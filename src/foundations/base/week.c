#include "foundations/base/week.h"

#include "foundations/base/os/clock.h"

enum { DAYS = 7, WEEK_S = DAYS * 86400 };

uint32_t gm_week_local_offset_s(uint64_t unix_s)
{
    struct tm local = {0};
    (void)gm_calendar_local((int64_t)unix_s, &local);
    const int day = (local.tm_wday + 6) % DAYS; /* Monday is the first day. */
    return (uint32_t)(((day * 24 + local.tm_hour) * 60 + local.tm_min) * 60 + local.tm_sec) %
           WEEK_S;
}
