/* Detects a device that hangs.

   A call into a stuck driver never returns, so another thread samples the device thread's progress.
   The device hangs if a program runs for a minute longer than ten times its usual time, or if a
   cancelled job has not ended after a minute. Here a job is one piece of work for that thread.

   Time counts only while the owner allows work, and for at most a second per sample, so neither a
   pause nor a system suspend looks like a hang. */
#ifndef GM_WORKER_WATCHDOG_H
#define GM_WORKER_WATCHDOG_H

#include <stdint.h>

/* One sample of what the device's thread is doing. */
struct gm_watchdog_sight {
    uint64_t now_ms;
    bool held;         /* The owner has paused the device. */
    uint64_t job;      /* Each job has a new number. 0 means that the thread is idle. */
    bool stopped;      /* The job has been cancelled. */
    uint64_t run;      /* Each run of a program has a new number. 0 means that none runs. */
    uint64_t usual_ms; /* This is the program's longest run so far. With 0, the run is not timed. */
};

/* A watchdog starts as zeros. */
struct gm_watchdog {
    uint64_t seen_ms, job, run;
    uint64_t stopped_ms, running_ms;
    bool hung;
};

/* Takes a sample, which is due at least once a second, and returns whether the device hangs. The
   result then stays true until the job ends. */
bool gm_watchdog_hang_check(struct gm_watchdog *watchdog, const struct gm_watchdog_sight *sight);

#endif
