/* Tests the stress test that precedes a service's installation, on the fake CUDA driver and the
   CPU. */
#include <stdlib.h>
#include <string.h>

#include "backends/cuda/kit.h"
#include "features/diagnostics/load_test.h"
#include "gm_test.h"

enum { MEMORY_BYTES = 2 << 20, LATE = 40, HOUR_MS = 3600 * 1000 };

/* The fake driver keeps a pointer into this environment entry, so a test can make a kernel compute
   wrongly at any time. */
static char wrong[64] = "GM_FAKE_CUDA_WRONG=";
static const char KERNEL[] = "gm_k_matmul_64_nn";
static struct gm_load_subject subjects[2];
static struct gm_error err;

static void kernel_corrupt(const char *name)
{
    memcpy(strchr(wrong, '=') + 1, name, strlen(name) + 1);
}

static void tested_devices_open(void)
{
    const struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = MEMORY_BYTES};
    cr_assert_eq(putenv(wrong), 0);
    subjects[0].label = "cpu";
    cr_assert_eq(gm_device_open("cpu", &options, &subjects[0].device, &err), GM_OK);
    subjects[1].label = "cuda:0";
    subjects[1].device = cuda_open_limited(MEMORY_BYTES);
}

static void tested_devices_close(void)
{
    for (int i = 0; i < 2; i++)
        subjects[i].device->ops->close(subjects[i].device);
}

/* Corrupts the kernel named by `ctx`, if any, after LATE matmuls on the GPU, and stops the stress
   test once the fault would have shown. */
static bool gpu_fault_inject_and_stop(void *ctx, const struct gm_load_subject *subject)
{
    if (subject == &subjects[1] && subject->product_count == LATE && ctx != NULL)
        kernel_corrupt(ctx);
    return subject == &subjects[1] && subject->product_count == LATE + 4;
}

static enum gm_status stress_test_run(const char *late_kernel)
{
    const struct gm_load_calls calls = {gpu_fault_inject_and_stop, (void *)late_kernel};
    return gm_load_test(subjects, 2, HOUR_MS, calls, &err);
}

static void card_fault_expect(enum gm_status status, const char *fault)
{
    cr_assert_eq(status, GM_UNAVAILABLE, "%s", err.text);
    cr_assert_str_eq(err.text, "cuda:0 failed the test under load");
    cr_assert_not_null(strstr(subjects[1].fault.text, fault), "%s", subjects[1].fault.text);
    cr_assert_eq(subjects[0].fault.status, GM_OK, "%s", subjects[0].fault.text);
}

Test(stress_test_run, sound_devices_pass_with_most_of_the_cards_memory_in_use)
{
    tested_devices_open();
    cr_assert_eq(stress_test_run(NULL), GM_CANCELLED, "%s: %s", err.text, subjects[1].fault.text);
    cr_assert_gt(subjects[0].product_count, 0);
    cr_assert_gt(subjects[1].memory_bytes, MEMORY_BYTES / 2);
    tested_devices_close();
}

Test(stress_test_run, a_kernel_that_is_always_wrong_differs_from_the_cpu)
{
    tested_devices_open();
    kernel_corrupt(KERNEL);
    card_fault_expect(stress_test_run(NULL), "differs from the CPU's");
    tested_devices_close();
}

Test(stress_test_run, a_kernel_that_goes_wrong_after_a_while_is_found)
{
    tested_devices_open();
    card_fault_expect(stress_test_run(KERNEL), "differs from the same product's first");
    cr_assert_geq(subjects[1].product_count, LATE);
    tested_devices_close();
}

static const struct gm_device_ops *sound_ops;
static bool has_lost;

/* A copy that imitates faulty memory, by changing the lowest bit of one number. */
static enum gm_status lossy_copy(struct gm_buffer *target, uint64_t offset_bytes,
                                 struct gm_buffer *source, uint64_t size_bytes,
                                 struct gm_error *why)
{
    uint8_t byte;
    GM_TRY(sound_ops->copy(target, offset_bytes, source, size_bytes, why));
    if (subjects[1].product_count != LATE || has_lost)
        return GM_OK;
    has_lost = true;
    GM_TRY(sound_ops->read(target, size_bytes / 2, &byte, 1, why));
    byte ^= 1;
    return sound_ops->write(target, size_bytes / 2, &byte, 1, why);
}

Test(stress_test_run, one_wrong_bit_in_memory_is_found)
{
    tested_devices_open();
    sound_ops = subjects[1].device->ops;
    struct gm_device_ops lossy = *sound_ops;
    lossy.copy = lossy_copy;
    subjects[1].device->ops = &lossy;
    card_fault_expect(stress_test_run(NULL), "differs from the same product's first");
    cr_assert_eq(subjects[1].product_count, LATE);
    tested_devices_close();
}
