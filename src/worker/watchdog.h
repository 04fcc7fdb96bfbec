/* Whether a device hangs. Time counts only while this process runs and the owner allows work, so a
   suspend or a pause is no hang. */
#ifndef GM_WORKER_WATCHDOG_H
#define GM_WORKER_WATCHDOG_H

#include <stdbool.h>
#include <stdint.h>

/* What the thread at the device is doing. */
struct gm_watchdog_sight {
    uint64_t now_ms;
    bool held;         /* by the owner */
    uint64_t job;      /* a number that changes with each; 0: the thread is idle */
    bool stopped;      /* that job has been told to end */
    uint64_t run;      /* likewise, of the program on the device; 0: none runs */
    uint64_t usual_ms; /* the longest that this program has taken before; 0: unknown */
};

struct gm_watchdog { /* begins as zeros */
    uint64_t seen_ms, job, run;
    uint64_t stopped_ms, running_ms;
    bool hung;
};

/* Call it at least once a second. Once true, it stays so until that job ends. */
bool gm_watchdog_look(struct gm_watchdog *watchdog, const struct gm_watchdog_sight *sight);

#endif
