/* Measures a worker's traffic, so that a monthly cap holds across restarts.

   A thread samples the process's byte counters every second. It saves the month's totals in the
   file "traffic" every minute, when it stops, and under a monthly cap also once a megabyte is
   unsaved. A crash loses only the traffic since the last save. Any thread may call these
   functions. */
#ifndef GM_LIMITS_SERVER_METER_H
#define GM_LIMITS_SERVER_METER_H

#include "foundations/base/log.h"
#include "roles/limits/traffic.h"

struct gm_meter_config {
    struct gm_traffic_caps caps;
    const char *folder;       /* No other process may use this folder. */
    const struct gm_log *log; /* The log is borrowed. */
    /* Reports the payload since the process began. This callback runs under the meter's lock. */
    void (*read)(void *ctx, uint64_t *up_bytes, uint64_t *down_bytes);
    void *ctx;
};

struct gm_meter_reading {
    struct gm_traffic_month month; /* The totals include protocol overhead. */
    /* The rates are payload, averaged over five seconds. */
    uint64_t up_bytes_per_s, down_bytes_per_s;
};

struct gm_meter;

/* Loads the totals and starts the meter. A missing file counts as zero. Under a monthly cap, a file
   that cannot be read or written is an error. */
enum gm_status gm_meter_start(const struct gm_meter_config *config, struct gm_meter **out,
                              struct gm_error *err) GM_MUST_USE;
struct gm_meter_reading gm_meter_read(struct gm_meter *meter);
void gm_meter_stop(struct gm_meter *meter); /* `meter` may be NULL. */

#endif
