/* Counts a worker's traffic, and keeps the month's sum in a file. It has a thread of its own; any
   thread may call these functions. */
#ifndef GM_LIMITS_SERVER_METER_H
#define GM_LIMITS_SERVER_METER_H

#include "base/log.h"
#include "limits/traffic.h"

struct gm_meter_config {
    struct gm_traffic_caps caps;
    const char *folder;       /* this process's alone */
    const struct gm_log *log; /* not owned */
    /* The payload since the process began. */
    void (*read)(void *ctx, uint64_t *up_bytes, uint64_t *down_bytes);
    void *ctx;
};

struct gm_meter_reading {
    struct gm_traffic_month month;             /* as it is billed */
    uint64_t up_bytes_per_s, down_bytes_per_s; /* payload, over the last seconds */
};

struct gm_meter;

/* Under a monthly cap, a file that cannot be read or written is an error. */
enum gm_status gm_meter_start(const struct gm_meter_config *config, struct gm_meter **out,
                              struct gm_error *err) GM_MUST_USE;
struct gm_meter_reading gm_meter_read(struct gm_meter *meter);
void gm_meter_stop(struct gm_meter *meter); /* NULL is allowed */

#endif
