#include "roles/worker/watchdog.h"

#include "foundations/base/mem.h"

enum { PATIENCE_MS = 60000, USUAL_TIMES = 10, LOOK_MS_MAX = 1000 };

bool gm_watchdog_hang_check(struct gm_watchdog *watchdog, const struct gm_watchdog_sight *sight)
{
    const uint64_t passed_ms =
        sight->held ? 0 : gm_u64_min(sight->now_ms - watchdog->seen_ms, LOOK_MS_MAX);
    if (sight->job == 0 || sight->job != watchdog->job)
        *watchdog = (struct gm_watchdog){.job = sight->job};
    if (sight->run != watchdog->run)
        watchdog->running_ms = 0;
    watchdog->seen_ms = sight->now_ms;
    watchdog->run = sight->run;
    watchdog->stopped_ms += sight->job != 0 && sight->stopped ? passed_ms : 0;
    watchdog->running_ms += sight->run != 0 && sight->usual_ms != 0 ? passed_ms : 0;
    watchdog->hung = watchdog->hung || watchdog->stopped_ms > PATIENCE_MS ||
                     watchdog->running_ms > PATIENCE_MS + USUAL_TIMES * sight->usual_ms;
    return watchdog->hung;
}
