/* What a device reports of itself while it works: clock, temperature, power, and why it was held
   back. Read from /sys for the processor and from NVIDIA's management library (NVML, opened at run
   time) for its GPUs; other devices report nothing. A reading that is not there is left out, never
   guessed.

   Threads: one at a time for each gm_sensors. */
#ifndef GM_HW_SENSORS_H
#define GM_HW_SENSORS_H

#include "backend/backend.h"

enum { GM_SENSORS_SOURCE_SIZE = 96 };

/* Why a device runs slower than it could; bits of a set. Numbers are stable. */
enum gm_throttle {
    GM_THROTTLE_POWER = 1,    /* the power limit */
    GM_THROTTLE_THERMAL = 2,  /* it is too hot */
    GM_THROTTLE_HARDWARE = 4, /* the board's own protection: power brake, hardware slowdown */
    GM_THROTTLE_SETTING = 8,  /* clocks that somebody set */
    GM_THROTTLE_ALL = 15
};

struct gm_sensors_reading {
    uint32_t at_ms; /* since the run began */
    bool has_clock, has_temperature, has_power, has_throttle, has_others;
    uint64_t clock_khz;
    int64_t temperature_mc; /* thousandths of a degree Celsius */
    uint64_t power_mw;      /* since the reading before, or of the moment, as the source has it */
    uint64_t others;        /* processes that compute on it, without this one */
    uint64_t throttle;      /* enum gm_throttle; of the processor: since the reading before */
    /* These are for the whole device, with what other programs use. Reports do not store them. */
    bool has_utilization;
    uint32_t utilization_percent;
    uint64_t memory_used_bytes, memory_total_bytes; /* both 0 if unknown */
};

struct gm_sensors;

/* `sys` is "/sys", or where a test keeps one. Finding nothing is no fault. */
enum gm_status gm_sensors_open(const struct gm_device_info *device, const char *sys,
                               struct gm_sensors **out, struct gm_error *err) GM_MUST_USE;
void gm_sensors_close(struct gm_sensors *sensors); /* NULL is allowed */
/* "cpufreq, k10temp", "NVML"; "" when there is nothing to read. Lives as long as the sensors. */
const char *gm_sensors_source(const struct gm_sensors *sensors);
/* Everything but at_ms. `now_ns` is the monotonic time. */
void gm_sensors_read(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_reading *out);
/* "power limit, too hot"; "" for none; returns `out`. */
enum { GM_THROTTLE_TEXT_SIZE = 64 };
char *gm_throttle_text(char out[GM_THROTTLE_TEXT_SIZE], uint64_t throttle);

/* ---- for the files that read ---- */

struct gm_sensors_ops {
    void (*read)(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_reading *out);
    void (*close)(struct gm_sensors *sensors);
};

struct gm_sensors {
    const struct gm_sensors_ops *ops;
    char source[GM_SENSORS_SOURCE_SIZE];
};

/* NULL in *out: it reports nothing. */
enum gm_status gm_sensors_cpu_open(const char *sys, struct gm_sensors **out,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_sensors_nvml_open(const struct gm_device_info *device, struct gm_sensors **out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
