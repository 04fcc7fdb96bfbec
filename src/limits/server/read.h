/* Detects whether the owner is at the machine, and whether it runs on battery.

   Linux has no single source for idle time. A fresh report from the program idle_detect is
   preferred. Otherwise the terminals' last input is combined with the idle hint of systemd-logind.
   Without any source the answer is GM_LIMITS_UNKNOWN, never a guess. All paths begin with `root`,
   which is "" except in tests. */
#ifndef GM_LIMITS_SERVER_READ_H
#define GM_LIMITS_SERVER_READ_H

#include "limits/limits.h"

enum { GM_READ_PATH_SIZE = 320 };

/* Whether the machine runs on battery. The answer is NO for a machine without a battery. */
enum gm_limits_answer gm_battery_read(const char *root);

/* Whether the process runs under WSL, directly or in a container. */
bool gm_wsl_read(const char *root);

/* This connection to systemd-logind over D-Bus starts as zeros, and is opened on demand. */
struct gm_logind {
    void *bus;
    uint64_t retry_s; /* After a failure, reconnecting waits until this Unix time. */
};

/* Whether logind can be reached and reports all sessions idle. If so, `since_unix_s` says since
   when. */
bool gm_logind_idle(struct gm_logind *logind, uint64_t unix_s, uint64_t *since_unix_s);
void gm_logind_close(struct gm_logind *logind);

/* Returns YES if the time since the last input is known, however short, and sets `quiet_ms` to it.
   Returns NO if a desktop runs and is not reported idle. `logind` may be NULL to skip that
   source. */
enum gm_limits_answer gm_idle_read(const char *root, struct gm_logind *logind, uint64_t unix_s,
                                   uint64_t *quiet_ms);

#endif
