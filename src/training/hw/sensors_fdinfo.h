/* Finds the programs that use a GPU from /proc/PID/fdinfo, as the kernel's drm-usage-stats.rst
   describes it. Only root can read those files of other users' processes. */
#ifndef GM_HW_SENSORS_FDINFO_H
#define GM_HW_SENSORS_FDINFO_H

#include "training/hw/sensors.h"

enum { GM_FDINFO_CLIENTS_MAX = 256 };

/* A DRM client is one open handle of the GPU, which several descriptors and processes may share. */
struct gm_fdinfo_client {
    uint32_t pid, fd;
    uint64_t id;
    uint64_t memory_bytes;
    uint64_t busy, clock; /* Both are in nanoseconds, or both in the GPU's cycles. */
};

/* The GPU's clients that have been found so far. Initialize this struct to zeros. */
struct gm_fdinfo {
    uint64_t read_ns;
    uint32_t turn;
    uint32_t count;
    struct gm_fdinfo_client clients[GM_FDINFO_CLIENTS_MAX];
};

/* Lists the programs of the GPU whose folder in /sys is `folder`. It returns whether this process's
   own load is known, which is not so under ROCm, whose queues the kernel does not time. */
bool gm_fdinfo_read(struct gm_fdinfo *fdinfo, const struct gm_sensors *sensors, const char *folder,
                    uint64_t now_ns, struct gm_sensors_programs *out);

#endif
