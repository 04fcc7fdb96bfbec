/* Tests the tensor core profiles on the fake driver, which lays out operands as the PTX ISA does.
   For every shape, the bits must match the emulation in integers, and a GPU whose tensor cores
   round differently must be detected. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/selftest/selftest_trial.h"
#include "backends/cuda/device.h"
#include "gm_test.h"
#include "kit.h"
#include "training/conformance/conformance.h"

static void failed_case_print(void *ctx, uint32_t subject,
                              const struct gm_conformance_result *result)
{
    char text[GM_CONFORMANCE_TEXT_CHARS];
    (void)ctx, (void)subject;
    if (!result->passed)
        (void)fprintf(stderr, "%s\n", gm_conformance_result_text(text, result));
}

/* Runs the conformance cases of one operation. They cover sizes on both sides of every tile,
   transposed operands, batches, subnormals, infinities and NaN. */
static void expect_exact(struct gm_device *device, enum gm_profile profile, const char *only)
{
    struct gm_device *reference = reference_open();
    struct gm_conformance_subject subject = {.device = device};
    const struct gm_conformance_options options = {
        .profile = profile, .seed = 1, .part_set = 1u << GM_CONFORMANCE_OPERATIONS, .only = only};
    const struct gm_conformance_calls calls = {.report = failed_case_print};
    struct gm_error err = {0};
    cr_assert_eq(gm_conformance_run(reference, &subject, 1, &options, &calls, &err), GM_OK, "%s",
                 err.text);
    cr_assert(gm_conformance_passed(&subject), "%s differs", only);
    reference->ops->close(reference);
}

static struct gm_device *fake_gpu_open(const char *capability, enum gm_profile native)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(device->native, native);
    return device;
}

static uint64_t tensor_core_launch_count(void)
{
    uint64_t count = 0;
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (gm_kernel_row(kernel)->role == GM_ROLE_MATMUL)
            count += cuda_counter(gm_kernel_name(kernel));
    }
    return count;
}

Test(cuda_tensor, products_of_ampere_and_ada_are_exact)
{
    struct gm_device *device = fake_gpu_open("86", GM_PROFILE_TENSOR24);
    expect_exact(device, GM_PROFILE_TENSOR24, "matmul");
    cr_assert_gt(tensor_core_launch_count(), 0);
    device->ops->close(device);
}

Test(cuda_tensor, products_of_blackwell_are_exact)
{
    struct gm_device *device = fake_gpu_open("100", GM_PROFILE_TENSOR25);
    expect_exact(device, GM_PROFILE_TENSOR25, "matmul");
    cr_assert_gt(tensor_core_launch_count(), 0);
    device->ops->close(device);
}

Test(cuda_tensor, every_matmul_of_the_table_is_exact_on_hopper)
{
    struct gm_device *device = fake_gpu_open("90", GM_PROFILE_TENSOR25);
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (gm_kernel_row(kernel)->role != GM_ROLE_MATMUL)
            continue;
        const uint64_t before = tensor_core_launch_count();
        device->tuning->preferred = kernel;
        expect_exact(device, GM_PROFILE_TENSOR25, "matmul");
        cr_assert_gt(tensor_core_launch_count(), before);
        cr_assert_eq(cuda_counter(gm_kernel_name(kernel)), tensor_core_launch_count() - before);
    }
    device->ops->close(device);
}

/* Runs the conformance cases for convolutions, which cover padding, strides, gradients and values
   of every magnitude. They run again with so little scratch memory that images and summation
   segments are processed in turns. */
static void expect_convolutions(const char *capability, enum gm_profile native)
{
    struct gm_device *device = fake_gpu_open(capability, native);
    const uint64_t before = cuda_counter("gm_k_tensor_windows");
    expect_exact(device, native, "conv2d");
    expect_exact(device, native, "conv2d_grad_x");
    expect_exact(device, native, "conv2d_grad_w");
    const uint64_t once = cuda_counter("gm_k_tensor_windows") - before;
    cr_assert_gt(once, 0);
    gm_cuda_device_of(device)->tuning.scratch_bytes = 1;
    expect_exact(device, native, "conv2d");
    expect_exact(device, native, "conv2d_grad_x");
    expect_exact(device, native, "conv2d_grad_w");
    cr_assert_gt(cuda_counter("gm_k_tensor_windows") - before, 2 * once);
    expect_exact(device, native, "conv");
    expect_exact(device, native, "conv_grad_x");
    expect_exact(device, native, "conv_grad_w");
    cr_assert_gt(cuda_counter("gm_k_tensor_window_tiles"), 0);
    device->ops->close(device);
}

Test(cuda_tensor, convolutions_of_ampere_and_ada_are_exact)
{
    expect_convolutions("86", GM_PROFILE_TENSOR24);
}

Test(cuda_tensor, convolutions_of_hopper_and_blackwell_are_exact)
{
    expect_convolutions("90", GM_PROFILE_TENSOR25);
}

Test(cuda_tensor, quantized_weights_are_exact_on_tensor_cores_and_beside_them)
{
    struct gm_device *device = fake_gpu_open("89", GM_PROFILE_TENSOR24);
    for (int i = 0; i < 4; i++) {
        const uint64_t before = tensor_core_launch_count();
        expect_exact(device, i < 2 ? GM_PROFILE_TENSOR24 : GM_PROFILE_EXACT,
                     i % 2 == 0 ? "matmul_nf4" : "matmul_q8");
        cr_assert_eq(tensor_core_launch_count() > before, i < 2);
    }
    device->ops->close(device);
}

/* A profile for another architecture's tensor cores must be emulated, and never run on this
   GPU's. */
Test(cuda_tensor, the_other_profile_is_computed_in_whole_numbers)
{
    struct gm_device *device = fake_gpu_open("120", GM_PROFILE_TENSOR25);
    expect_exact(device, GM_PROFILE_TENSOR24, "matmul_bf16");
    cr_assert_eq(tensor_core_launch_count(), 0);
    device->ops->close(device);
    device = fake_gpu_open("75", GM_PROFILE_EXACT);
    device->ops->close(device);
}

static void expect_selftests_pass(const char *capability, enum gm_profile native)
{
    uint64_t before[GM_KERNEL_TENSOR_END];
    struct gm_error err = {0};
    struct gm_device *device = fake_gpu_open(capability, native);
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++)
        before[kernel] = cuda_counter(gm_kernel_name(kernel));
    cr_assert_eq(gm_selftest_tensor_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_selftest_int8_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->native, native);
    cr_assert_str_eq(device->reason, "");
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const unsigned only = gm_kernel_row(kernel)->only;
        cr_expect_eq(cuda_counter(gm_kernel_name(kernel)) > before[kernel],
                     only == 0 || only == strtoul(capability, NULL, 10), "%s",
                     gm_kernel_name(kernel));
    }
    device->ops->close(device);
}

Test(cuda_tensor, the_start_up_test_runs_every_kernel)
{
    expect_selftests_pass("80", GM_PROFILE_TENSOR24);
    expect_selftests_pass("90", GM_PROFILE_TENSOR25);
    expect_selftests_pass("100", GM_PROFILE_TENSOR25);
}

Test(cuda_tensor, the_long_attention_of_a_larger_card_passes)
{
    setenv("GM_FAKE_CUDA_UNITS", "8", 1);
    struct gm_device *device = fake_gpu_open("90", GM_PROFILE_TENSOR25);
    struct gm_error err = {0};
    cr_assert_eq(device->tuning->compute_units, 8);
    cr_assert_eq(gm_selftest_tensor_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(device->reason, "");
    device->ops->close(device);
}

Test(cuda_tensor, a_hopper_runs_code_that_lacks_its_own_kernels)
{
    setenv("GM_FAKE_CUDA_WITHOUT", "gm_k_tensor_matmul_warpgroups", 1);
    struct gm_device *device = fake_gpu_open("90", GM_PROFILE_TENSOR25);
    device->tuning->preferred = GM_KERNEL_tensor_matmul_warpgroups;
    expect_exact(device, GM_PROFILE_TENSOR25, "matmul_nf4");
    cr_assert_gt(tensor_core_launch_count(), 0);
    device->ops->close(device);
}

static void expect_bad_cores_detected(const char *capability, enum gm_profile native)
{
    struct gm_error err = {0};
    struct gm_device *device = fake_gpu_open(capability, native);
    cr_assert_eq(gm_selftest_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->native, GM_PROFILE_EXACT);
    cr_assert(device->profiles[GM_PROFILE_EXACT]);
    char said[80];
    (void)snprintf(said, sizeof said, "%s: its tensor cores gave different bits",
                   gm_profile_name(native));
    cr_assert(strstr(device->reason, said) != NULL, "it says \"%s\"", device->reason);
    cr_assert(strstr(device->reason, "with integers") != NULL);
    uint64_t before = tensor_core_launch_count();
    expect_exact(device, native, "matmul_bf16");
    cr_assert_eq(tensor_core_launch_count(), before);
    device->ops->close(device);
}

Test(cuda_tensor, cores_that_drop_one_bit_too_many_are_not_used)
{
    setenv("GM_FAKE_CUDA_TENSOR_BITS_OFF", "1", 1);
    expect_bad_cores_detected("90", GM_PROFILE_TENSOR25);
    expect_bad_cores_detected("89", GM_PROFILE_TENSOR24);
}

/* ---- fallbacks ---- */

static void expect_fused_exact(struct gm_device *device, enum gm_profile profile)
{
    struct gm_trial t = {.device = device, .profile = profile, .seed = 1};
    struct gm_error err = {0};
    t.end = gm_selftest_case_count(profile);
    cr_assert_eq(gm_trial_begin(&t, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_trial_check(&t, &err), GM_OK, "%s", err.text);
    gm_trial_fini(&t);
}

/* The device is opened as a worker opens it, which runs the start-up test on a second instance. The
   conformance cases `only` would launch the faulty kernel. Only the cases of the start-up test
   launch a fused one, which has NULL there. */
static void expect_alone_dropped(enum gm_kernel faulty, enum gm_profile profile, const char *only)
{
    struct gm_device *device;
    struct gm_error err = {0};
    char said[120];
    cr_assert_eq(gm_device_open("cuda", NULL, &device, &err), GM_OK, "%s", err.text);
    cr_assert(device->native == GM_PROFILE_TENSOR25 && device->int8 == GM_INT8_MMA, "%s",
              device->reason);
    for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_ALL_COUNT; kernel++)
        cr_assert_eq(device->tuning->failed.has[kernel], kernel == faulty, "%s", device->reason);
    (void)snprintf(said, sizeof said,
                   "full speed under %s: %s failed the start-up test: different bits",
                   gm_profile_name(profile), gm_kernel_name(faulty));
    cr_assert(strstr(device->reason, said) == device->reason, "%s", device->reason);
    cr_assert_not_null(strstr(device->reason, "seed"), "%s", device->reason);

    const enum gm_kernel fallback = gm_kernel_row(faulty)->fallback;
    const uint64_t launches = cuda_counter(gm_kernel_name(faulty));
    const uint64_t replaced = cuda_counter(gm_kernel_name(fallback));
    device->tuning->preferred = faulty;
    device->tuning->compute_units = 1;
    if (only != NULL)
        expect_exact(device, profile, only);
    else
        expect_fused_exact(device, profile);
    cr_assert_eq(cuda_counter(gm_kernel_name(faulty)), launches);
    cr_assert(fallback == 0 || gm_kernel_row(faulty)->cols == 0 ||
              cuda_counter(gm_kernel_name(fallback)) > replaced);
    device->ops->close(device);
}

Test(cuda_tensor, warpgroups_that_drop_one_bit_too_many_leave_the_other_kernels)
{
    setenv("GM_FAKE_CUDA_WGMMA_BITS_OFF", "1", 1);
    expect_alone_dropped(GM_KERNEL_tensor_matmul_warpgroups, GM_PROFILE_TENSOR25, "matmul");
}

#define FAULT_TEST(name, profile, only)                                                            \
    Test(cuda_tensor, a_faulty_##name##_alone_gives_way)                                           \
    {                                                                                              \
        setenv("GM_FAKE_CUDA_WRONG", "gm_k_" #name, 1);                                            \
        expect_alone_dropped(GM_KERNEL_##name, profile, only);                                     \
    }

FAULT_TEST(tensor_matmul_64, GM_PROFILE_TENSOR25, "matmul_bf16")
FAULT_TEST(tensor_weights, GM_PROFILE_TENSOR25, "matmul_nf4")
FAULT_TEST(tensor_attention_grad_q_128, GM_PROFILE_TENSOR25, "attention_grad")
FAULT_TEST(tensor_map, GM_PROFILE_TENSOR25, NULL)
FAULT_TEST(tensor_int8_128, GM_PROFILE_INT8, "matmul")
FAULT_TEST(tensor_norm_codes, GM_PROFILE_INT8, NULL)
