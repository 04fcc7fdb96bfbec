/* What gradmill selftest finds out about one device, and how it is told. */
#ifndef GM_CLI_HARDWARE_SELFTEST_H
#define GM_CLI_HARDWARE_SELFTEST_H

#include "backends/common/select.h"
#include "cli/hardware/selftest_bench.h"
#include "features/call/args.h"
#include "training/conformance/conformance.h"

enum { GM_SELFTEST_FAILURES_SHOWN = 5 };

/* One profile on one device. */
struct gm_selftest_profile {
    bool asked;   /* it is to be tested */
    bool offered; /* by the device, after the start-up test */
    bool ran;     /* to its end */
    struct gm_conformance_subject subject;
    uint32_t failure_count; /* of those kept: */
    enum gm_conformance_part failure_parts[GM_SELFTEST_FAILURES_SHOWN];
    char failures[GM_SELFTEST_FAILURES_SHOWN][GM_CONFORMANCE_TEXT_CHARS];
};

struct gm_selftest_device {
    char label[GM_DEVICE_LABEL_CHARS]; /* "cuda:1" */
    struct gm_device_info info;
    bool opened;
    char reason[GM_ERROR_TEXT_SIZE]; /* why it cannot be opened, or is not offered for more */
    struct gm_selftest_profile profiles[GM_PROFILE_END];
    bool benched;
    struct gm_report_device bench;
};

/* Whether all that was asked is there and right. */
bool gm_selftest_passed(const struct gm_selftest_device *device);

/* The parts of one profile as they are done, and the rest, in lines for people. */
void gm_selftest_print_head(const struct gm_selftest_device *device);
void gm_selftest_print_part(const struct gm_selftest_profile *profile, enum gm_profile which,
                            enum gm_conformance_part part);
void gm_selftest_print_verdict(const struct gm_selftest_device *device);
/* One object for the device. */
enum gm_status gm_selftest_print_json(const struct gm_selftest_device *device,
                                      struct gm_error *err) GM_MUST_USE;

/* This is what `selftest --for` tests. */
struct gm_selftest_load {
    const struct gm_args *args;
    const struct gm_device_list *list;
    const struct gm_device_info *const *infos;
    uint32_t count;
    const struct gm_device_options *options;
    atomic_bool *stop;
};
enum gm_status gm_selftest_load_run(const struct gm_selftest_load *load,
                                    struct gm_error *err) GM_MUST_USE;

#endif
