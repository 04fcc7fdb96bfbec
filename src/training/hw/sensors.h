/* What a device reports of itself while it works: clock, temperature, power, and why it was held
   back. The processor and the GPUs of AMD and Intel are read from /sys, and NVIDIA's GPUs through
   its management library (NVML, opened at run time). Windows counts what programs use of any GPU. A
   reading that is not there is left out, never guessed, and is looked for again later.

   Threads: one at a time for each gm_sensors. */
#ifndef GM_HW_SENSORS_H
#define GM_HW_SENSORS_H

#include "backends/common/backend.h"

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
    /* The GPU is powered down, and was not woken to be read. It has no load, and those of its
       sensors that exist read 0, so that no limit keeps it from being opened again. */
    bool suspended;
    struct gm_sensors *sensors; /* These took the reading of a GPU; otherwise this is NULL. */
};

enum { GM_SENSORS_PROGRAMS_MAX = 128, GM_SENSORS_PATH_SIZE = 320 };

struct gm_sensors_program {
    uint32_t pid;
    bool own; /* It is this process, under whatever id the driver knows it. */
    uint64_t memory_bytes;
    uint32_t percent; /* It kept the GPU busy for this share of the time since the last call. */
};

/* This describes who uses a GPU. */
struct gm_sensors_programs {
    bool known;    /* Something is known, about single programs or about the whole GPU. */
    bool complete; /* No program that matters is hidden, so none counts as unseen. */
    /* The ids name processes in this folder. It is NULL if they belong to a container's host. */
    const char *proc;
    uint32_t count;
    struct gm_sensors_program list[GM_SENSORS_PROGRAMS_MAX];
    /* Programs that cannot be seen, such as other users', account for this much. Each figure is 0
       if it cannot be told apart from this process's own use. */
    uint64_t unseen_memory_bytes;
    uint32_t unseen_percent;
};

/* `sys` is "/sys", or where a test keeps one. Finding nothing is no fault. */
enum gm_status gm_sensors_open(const struct gm_device_info *device, const char *sys,
                               struct gm_sensors **out, struct gm_error *err) GM_MUST_USE;
void gm_sensors_close(struct gm_sensors *sensors); /* NULL is allowed */
/* "cpufreq, k10temp", "NVML"; "" when there is nothing to read. Lives as long as the sensors. */
const char *gm_sensors_source(const struct gm_sensors *sensors);
/* Everything but at_ms. `now_ns` is the monotonic time. */
void gm_sensors_read(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_reading *out);
/* Says whether this process has closed the device. Until then it is taken to be open, and use that
   the driver does not attribute is taken to be this process's. */
void gm_sensors_closed_set(struct gm_sensors *sensors, bool closed);
/* Finds who uses the GPU of a reading that has just been taken. This costs more than the reading,
   which is why it is a call of its own. */
void gm_sensors_programs_read(const struct gm_sensors_reading *reading, uint64_t now_ns,
                              struct gm_sensors_programs *out);
/* "power limit, too hot"; "" for none; returns `out`. */
enum { GM_THROTTLE_TEXT_SIZE = 64 };
char *gm_throttle_text(char out[GM_THROTTLE_TEXT_SIZE], uint64_t throttle);

/* ---- for the files that read ---- */

enum { GM_SENSORS_TEXT_SIZE = 64 };
/* A program that may only be drawing counts as computing from this load on. */
enum { GM_SENSORS_COMPUTING_PERCENT = 25 };
#define GM_SENSORS_RETRY_NS UINT64_C(5000000000)

struct gm_sensors_ops {
    /* `out` is empty, except that `suspended` is already set. */
    void (*read)(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_reading *out);
    void (*close)(struct gm_sensors *sensors);
    /* Lists a GPU's programs, and returns whether the rest of its load is surely not this
       process's. */
    bool (*programs)(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_programs *out);
};

struct gm_sensors {
    const struct gm_sensors_ops *ops;
    char source[GM_SENSORS_SOURCE_SIZE];
    bool closed;
    uint32_t own_pid; /* This is the process's id in /proc, or 0 if that is unknown. */
    const char *proc;
};

/* These read the first line of a small file, as text or as a whole number. */
bool gm_sensors_text_read(const char *path, char out[static GM_SENSORS_TEXT_SIZE]);
bool gm_sensors_number_read(const char *path, int64_t *out);
/* Returns the entry of a process, which is added if need be, or NULL if the list is full. */
struct gm_sensors_program *gm_sensors_program_of(struct gm_sensors_programs *programs,
                                                 uint32_t pid);

/* NULL in *out: it reports nothing. */
enum gm_status gm_sensors_cpu_open(const char *sys, struct gm_sensors **out,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_sensors_nvml_open(const struct gm_device_info *device, struct gm_sensors **out,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_sensors_wddm_open(const struct gm_device_info *device, struct gm_sensors **out,
                                    struct gm_error *err) GM_MUST_USE;
/* `folder` is the GPU's folder under /sys/bus/pci/devices. */
enum gm_status gm_sensors_drm_open(const char *folder, struct gm_sensors **out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
