/* Runs each program of the start-up self-tests for tensor cores and for the int8 profiles. They
   reach the fused kernels and large tiles that single operations do not. The reference is the
   device's own emulation of the same arithmetic. An exported ResNet follows, under every exact
   profile. */
#include <inttypes.h>
#include <stdio.h>

#include "backends/common/selftest/selftest.h"
#include "training/conformance/resnet/resnet.h"
#include "training/conformance/suite.h"

static void selftest_program_check(struct gm_suite *suite, uint32_t subject, uint32_t index)
{
    char text[64];
    struct gm_error fault = {0};
    struct gm_selftest_difference found;
    const uint64_t seed = suite->options->seed * 1000 + index;
    (void)snprintf(text, sizeof text, "program %u, seed %" PRIu64, index, seed);
    if (gm_selftest_case(suite->subjects[subject].device, suite->options->profile, index, seed,
                         &found, &fault) != GM_OK) {
        gm_suite_report_broken(suite, subject, "fusions", text, &fault);
        return;
    }
    struct gm_conformance_result result = {.name = "fusions",
                                           .text = text,
                                           .values = found.word_count,
                                           .values_differing = found.differing_count,
                                           .bits_differing = found.bit_count,
                                           .element = found.element,
                                           .got = found.got,
                                           .want = found.want};
    (void)snprintf(result.output, sizeof result.output, "%s", found.output);
    gm_suite_report(suite, subject, &result);
}

/* Tests the device's int8 matmul method and each slower one, except f32, which is the reference. */
static void int8_matmuls_check(struct gm_suite *suite, uint32_t subject)
{
    struct gm_device *device = suite->subjects[subject].device;
    const enum gm_int8_way own = device->int8;
    for (; device->int8 != GM_INT8_FLOATS && !suite->subjects[subject].lost; device->int8--)
        selftest_program_check(suite, subject, suite->index);
    device->int8 = own;
}

enum gm_status gm_suite_fusions(struct gm_suite *suite, struct gm_error *err)
{
    const enum gm_profile profile = suite->options->profile;
    const uint32_t count = profile >= GM_PROFILE_COUNT && gm_suite_wants(suite, "fusions")
                               ? gm_selftest_case_count(profile)
                               : 0;
    const bool has_resnet = gm_suite_wants(suite, GM_RESNET_NAME);
    suite->count = count + (has_resnet ? GM_SUITE_RESNET_CASES : 0);
    for (; suite->index < count; suite->index++) {
        GM_TRY(gm_suite_go_on(suite, err));
        for (uint32_t i = 0; i < suite->subject_count; i++) {
            if (gm_profile_is_int8(profile))
                int8_matmuls_check(suite, i);
            else if (!suite->subjects[i].lost && suite->subjects[i].device->native == profile)
                selftest_program_check(suite, i, suite->index);
        }
    }
    return has_resnet ? gm_suite_resnet(suite, err) : GM_OK;
}
