/* The profile is frozen: every operation gives the known answers of tests/golden/operations.txt, on
   every level. */
#include <string.h>

#include "devices.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "training/conformance/golden.h"

static const enum gm_profile PROFILES[] = {
    GM_PROFILE_EXACT,    GM_PROFILE_TENSOR25_1, GM_PROFILE_TENSOR24_1, GM_PROFILE_TENSOR25,
    GM_PROFILE_TENSOR24, GM_PROFILE_INT8,       GM_PROFILE_INT8_2};
enum { PROFILE_COUNT = sizeof PROFILES / sizeof *PROFILES };

static void expect_known(const struct gm_case_op *op, enum gm_profile profile,
                         struct gm_device *device, const char *level)
{
    struct gm_golden known, golden;
    struct gm_error err = {0};
    char name[GM_GOLDEN_NAME_CHARS];
    if (!gm_case_is_of(op, profile))
        return;
    (void)gm_golden_name(name, op, profile);
    cr_assert_eq(gm_golden_known(name, &known, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_golden_compute(op, profile, device, &golden, &err), GM_OK, "%s: %s", name,
                 err.text);
    cr_assert(gm_hash_equal(&golden.inputs, &known.inputs), "%s: this compiler draws other cases",
              name);
    char line[GM_GOLDEN_LINE_CHARS], expected[GM_GOLDEN_LINE_CHARS];
    cr_assert_str_eq(gm_golden_line(line, name, &golden), gm_golden_line(expected, name, &known),
                     "%s at level %s", name, level);
}

Test(golden, every_level_gives_the_known_answers)
{
    struct test_devices devices;
    test_devices_cpu(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        if (devices.devices[i].thread_count != 2)
            continue;
        struct gm_device *device = test_device_open(&devices.devices[i]);
        for (uint32_t n = 0; n < PROFILE_COUNT * gm_case_op_count; n++) {
            const enum gm_profile profile = PROFILES[n / gm_case_op_count];
            /* A replaced profile runs its successor's code, so sanitizers see it on one level. */
            if (!gm_trials_least() || gm_profile_latest(profile) == profile ||
                i + 2 == devices.count)
                expect_known(&gm_case_ops[n % gm_case_op_count], profile, device,
                             devices.devices[i].level);
        }
        device->ops->close(device);
    }
}

Test(golden, the_program_holds_the_file)
{
    uint32_t at = 0;
    for (uint32_t n = 0; n < PROFILE_COUNT * gm_case_op_count; n++) {
        const struct gm_case_op *op = &gm_case_ops[n % gm_case_op_count];
        const enum gm_profile profile = PROFILES[n / gm_case_op_count];
        struct gm_golden known;
        char name[GM_GOLDEN_NAME_CHARS], line[GM_GOLDEN_LINE_CHARS];
        if (!gm_case_is_of(op, profile))
            continue;
        cr_assert_lt(at, gm_golden_line_count);
        cr_assert_eq(gm_golden_known(gm_golden_name(name, op, profile), &known, NULL), GM_OK);
        cr_assert_str_eq(gm_golden_line(line, name, &known), gm_golden_lines[at++]);
    }
    cr_assert_eq(at, gm_golden_line_count);
}
