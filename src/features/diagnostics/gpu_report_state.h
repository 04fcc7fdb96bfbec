/* The state that the source files of the GPU report share. */
#ifndef GM_DIAGNOSTICS_GPU_REPORT_STATE_H
#define GM_DIAGNOSTICS_GPU_REPORT_STATE_H

#include "features/call/json.h"
#include "features/diagnostics/gpu_report.h"

struct gm_gpu_report {
    const struct gm_gpu_report_options *options;
    json_t *root, *failures;
    /* The remaining members describe the device that is being tested. */
    const struct gm_device_info *info;
    char label[GM_DEVICE_LABEL_CHARS];
    json_t *entry;
    uint64_t until_ns; /* The deadline for this device's test cases, or 0 for none. */
};

/* Records that the device has reached this stage, and rewrites the file. Returns GM_CANCELLED if
   the user has asked to stop. */
enum gm_status gm_gpu_report_stage_begin(struct gm_gpu_report *report, const char *stage,
                                         struct gm_error *err) GM_MUST_USE;
void gm_gpu_report_fail(struct gm_gpu_report *report, const char *format, ...) GM_PRINTF(2, 3);

/* These run the test cases and the timings, and add the results to the device's entry. A fault of
   the device is recorded in the report, and is not returned as an error. */
enum gm_status gm_gpu_report_cases_run(struct gm_gpu_report *report, struct gm_device *device,
                                       struct gm_error *err) GM_MUST_USE;
enum gm_status gm_gpu_report_times_measure(struct gm_gpu_report *report, struct gm_device *device,
                                           struct gm_error *err) GM_MUST_USE;

#endif
