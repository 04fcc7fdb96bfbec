/* Writes a diagnostic file from which developers can find a fault or a slow kernel on a user's GPU.
   See docs/reference/devices.md. */
#ifndef GM_DIAGNOSTICS_GPU_REPORT_H
#define GM_DIAGNOSTICS_GPU_REPORT_H

#include "features/device_choice/device.h"
#include "training/conformance/conformance.h"

struct gm_gpu_report_options {
    const char *path;
    const struct gm_device_list *list;
    const char *probe_notes; /* One line for each backend that found no device, saying why. */
    /* The devices of `list` to test. If there are none, one GPU of each model is tested. */
    const struct gm_device_info *const *named;
    uint32_t named_count;
    struct gm_device_options device;
    struct gm_conformance_options suite; /* Only the scale, the seed and `only` are used. */
    uint64_t limit_ms;                   /* The time limit, or 0 for none. */
    const atomic_bool *stop;
    struct gm_device_notes notes; /* Receives one line for each progress step or failure. */
};

/* Tests the devices and writes the report. The file is rewritten at every stage, so that it names
   the stage in which a driver crashed or hung. GM_UNAVAILABLE means that the report was written,
   and lists a failure. */
enum gm_status gm_gpu_report(const struct gm_gpu_report_options *options,
                             struct gm_error *err) GM_MUST_USE;

#endif
