/* The conformance suite on the fake driver: every kernel by its text as CUDA reads it, every launch
   by the backend's own hand. */
#include <stdio.h>
#include <stdlib.h>

#include "backends/common/tuning.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "training/conformance/conformance.h"

static void report(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    static uint32_t shown;
    char text[GM_CONFORMANCE_TEXT_CHARS];
    (void)ctx;
    if (!result->passed && shown++ < 10)
        (void)fprintf(stderr, "%u: %s\n", subject, gm_conformance_result_text(text, result));
}

/* Of the suite's parts `part_set` (0: all), and of them `only` (NULL: all). */
static void device_passes(struct gm_device *device, enum gm_profile profile, uint32_t part_set,
                          const char *only)
{
    struct gm_device *reference = reference_open();
    struct gm_conformance_subject subject = {.device = device};
    const struct gm_conformance_options options = {
        .profile = profile,
        .seed = 1,
        .part_set = part_set,
        .only = only,
        .skip = profile == GM_PROFILE_FAST ? gm_trials(0, 2, 2) : 0};
    const struct gm_conformance_calls calls = {.report = report};
    struct gm_error err = {0};
    cr_assert_eq(gm_conformance_run(reference, &subject, 1, &options, &calls, &err), GM_OK, "%s",
                 err.text);
    cr_assert(gm_conformance_passed(&subject), "%s", "the cuda backend gives other bits");
    subject.device->ops->close(subject.device);
    reference->ops->close(reference);
}

static void expect_passed(const char *order, const char *level, enum gm_profile profile,
                          uint32_t part_set, const char *only)
{
    setenv("GM_FAKE_CUDA_ORDER", order, 1);
    device_passes(cuda_open(level), profile, part_set, only);
}

/* The kernels of int8/1 belong to another profile, and the largest tiles of a transposed left
   operand need the long form of the suite. */
static void expect_launched(const char *kernel)
{
    if (strstr(kernel, "int8") == NULL && strstr(kernel, "expert_tiles_dots") == NULL &&
        strstr(kernel, "expert_tiles_floats") == NULL && strstr(kernel, "matmul_128_t") == NULL)
        cr_assert_gt(cuda_counter(kernel), 0, "no case has launched %s", kernel);
}

Test(cuda_conformance, kernels_that_work_in_groups_are_exact)
{
    expect_passed("lazy", NULL, GM_PROFILE_EXACT, 0, NULL);
#define GM_GROUP_ROW(name, items) expect_launched("gm_k_" #name);
#include "kernels/groups.def"
#undef GM_GROUP_ROW
}

/* As a table may say of a GPU with few registers. */
Test(cuda_conformance, wide_heads_are_exact_in_narrow_parts)
{
    const struct gm_tuning tuning = {.gpu = {{100, 80, 50}, {64, 64, 64}}};
    static const char *const names[] = {"attention", "attention_grad", "attention_first",
                                        "attention_grad_first"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        device_passes(cuda_open_tuned(&tuning), GM_PROFILE_EXACT, 1u << GM_CONFORMANCE_OPERATIONS,
                      names[i]);
}

Test(cuda_conformance, plain_kernels_are_exact)
{
    expect_passed("7", "plain", GM_PROFILE_EXACT,
                  1u << GM_CONFORMANCE_GOLDEN | 1u << GM_CONFORMANCE_PROGRAMS, NULL);
}

Test(cuda_conformance, traces_are_exact_in_any_order_of_streams)
{
    expect_passed("eager", NULL, GM_PROFILE_EXACT, 1u << GM_CONFORMANCE_ROOTS, NULL);
    expect_passed("5", NULL, GM_PROFILE_EXACT, 1u << GM_CONFORMANCE_ROOTS, NULL);
    expect_passed("8", "plain", GM_PROFILE_EXACT, 1u << GM_CONFORMANCE_ROOTS, NULL);
}

/* Single operations are test_tensor.c's. */
static void expect_native(const char *capability, enum gm_profile profile, enum gm_kernel preferred)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(device->native, profile);
    device->tuning->preferred = preferred;
    device_passes(device, profile,
                  1u << GM_CONFORMANCE_GOLDEN | 1u << GM_CONFORMANCE_PROGRAMS |
                      1u << GM_CONFORMANCE_TRAINING,
                  NULL);
}

Test(cuda_conformance, programs_and_training_are_exact_on_amperes_tensor_cores)
{
    expect_native("80", GM_PROFILE_TENSOR24, 0);
}

Test(cuda_conformance, programs_and_training_are_exact_on_hoppers_tensor_cores)
{
    expect_native("90", GM_PROFILE_TENSOR25, GM_KERNEL_tensor_matmul_warpgroups);
}

Test(cuda_conformance, products_by_the_library_are_inside_the_bounds)
{
    expect_passed("eager", NULL, GM_PROFILE_FAST, 1u << GM_CONFORMANCE_OPERATIONS, "matmul");
}

Test(cuda_conformance, training_in_bf16_stays_near_the_exact_one)
{
    expect_passed("lazy", NULL, GM_PROFILE_FAST, 1u << GM_CONFORMANCE_TRAINING, NULL);
}
