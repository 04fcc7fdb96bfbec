#include "conform.h"

#include <stdio.h>
#include <stdlib.h>

#include "gm_test.h"
#include "gm_trials.h"
#include "training/conformance/conformance.h"

enum { SHOWN_MAX = 10 };

struct watch {
    const struct test_devices *devices;
    uint32_t shown;
};

static void report(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    struct watch *watch = ctx;
    char text[GM_CONFORMANCE_TEXT_CHARS];
    if (!result->passed && watch->shown++ < SHOWN_MAX)
        (void)fprintf(stderr, "%s: %s\n", test_device_text(&watch->devices->devices[subject]),
                      gm_conformance_result_text(text, result));
}

/* GM_CONFORMANCE=full runs the long form. */
static struct gm_conformance_options options_of(enum gm_profile profile)
{
    const char *scale = getenv("GM_CONFORMANCE");
    bool full = scale != NULL && scale[0] == 'f';
    return (struct gm_conformance_options){
        .profile = profile, .scale = full ? GM_CONFORMANCE_FULL : GM_CONFORMANCE_QUICK, .seed = 1};
}

static void expect_passed(const struct test_devices *devices,
                          const struct gm_conformance_options *options)
{
    struct gm_conformance_subject subjects[sizeof devices->devices / sizeof *devices->devices];
    struct watch watch = {.devices = devices};
    const struct gm_conformance_calls calls = {.report = report, .ctx = &watch};
    struct gm_device *reference = test_reference_open();
    for (uint32_t i = 0; i < devices->count; i++)
        subjects[i] =
            (struct gm_conformance_subject){.device = test_device_open(&devices->devices[i])};
    struct gm_error err = {0};
    cr_assert_eq(gm_conformance_run(reference, subjects, devices->count, options, &calls, &err),
                 GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < devices->count; i++) {
        cr_assert(gm_conformance_passed(&subjects[i]), "%s",
                  test_device_text(&devices->devices[i]));
        subjects[i].device->ops->close(subjects[i].device);
    }
    reference->ops->close(reference);
}

void conform_exact(const struct test_devices *devices)
{
    struct gm_conformance_options options = options_of(GM_PROFILE_EXACT);
    options.skip = gm_trials(0, 0, 6);
    expect_passed(devices, &options);
}

void conform_each_kernel(const struct test_devices *devices)
{
    /* These have kernels that only a few shapes reach. */
    static const char *const swept[] = {"matmul", "layernorm", "layernorm_grad_x", "rmsnorm",
                                        "rmsnorm_grad_x"};
    struct gm_conformance_options options = options_of(GM_PROFILE_EXACT);
    options.skip = 4;
    expect_passed(devices, &options);
    options.skip = 0;
    options.part_set = 1u << GM_CONFORMANCE_OPERATIONS;
    for (size_t i = 0; i < sizeof swept / sizeof *swept; i++) {
        options.only = swept[i];
        expect_passed(devices, &options);
    }
}

void conform_tensor(const struct test_devices *devices)
{
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_END; p++) {
        struct gm_conformance_options options = options_of((enum gm_profile)p);
        /* They differ in single products; what is made of these is the same. */
        if (p != GM_PROFILE_TENSOR25 && options.scale == GM_CONFORMANCE_QUICK)
            options.part_set = 1u << GM_CONFORMANCE_GOLDEN | 1u << GM_CONFORMANCE_OPERATIONS;
        expect_passed(devices, &options);
    }
}

void conform_fast(const struct test_devices *devices, const char *only)
{
    struct gm_conformance_options options = options_of(GM_PROFILE_FAST);
    struct test_devices offering = {0};
    for (uint32_t i = 0; i < devices->count; i++) {
        struct gm_device *device = test_device_open(&devices->devices[i]);
        if (device->profiles[GM_PROFILE_FAST])
            offering.devices[offering.count++] = devices->devices[i];
        device->ops->close(device);
    }
    if (offering.count == 0)
        cr_skip_test("none of %u devices offers fast/1", devices->count);
    options.only = only;
    options.skip = gm_trials(0, 2, 16);
    options.part_set = 1u << GM_CONFORMANCE_OPERATIONS;
    expect_passed(&offering, &options);
    options.only = NULL;
    options.part_set = 1u << GM_CONFORMANCE_TRAINING;
    expect_passed(&offering, &options);
}
