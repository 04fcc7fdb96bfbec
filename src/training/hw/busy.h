/* Measures whether other processes used the CPU during a benchmark. */
#ifndef GM_HW_BUSY_H
#define GM_HW_BUSY_H

#include "foundations/base/status.h"

/* CPU seconds: the machine's total and idle time since boot, and this process's own time. */
struct gm_hw_busy {
    double all_s, idle_s, own_s;
};

/* Reads the CPU times; `proc` is normally "/proc". Returns GM_NOT_FOUND if the system has none. */
enum gm_status gm_hw_busy_read(const char *proc, struct gm_hw_busy *out) GM_MUST_USE;
/* Returns the share of the machine's CPU time, from 0 to 1, that other processes used between the
   two readings. */
double gm_hw_busy_share(const struct gm_hw_busy *from, const struct gm_hw_busy *to);

#endif
