/* Rounding, tried on every thread: its mode is the thread's own, and a library in this process may
   have changed it. What does not depend on the thread is tried by
   backends/common/selftest/selftest.c. */
#include <stdatomic.h>
#include <string.h>

#include "backends/common/selftest/selftest.h"
#include "backends/cpu/device.h"

enum { COUNT = 1024 };

struct work {
    float a[COUNT];
    float b[COUNT];
    float y[2 * COUNT];
};

static void run(const struct gm_cpu_ops *ops, enum gm_kernel kernel, uint64_t count,
                const union gm_cpu_arg *args)
{
    ops->kernels[kernel](args, &(struct gm_cpu_range){0, count, 0, 1});
}

static void binary(const struct gm_cpu_ops *ops, enum gm_kernel kernel, struct work *w)
{
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {{.p = w->a}, {.p = w->b}, {.p = w->y}};
    run(ops, kernel, COUNT, args);
}

static void test_subnormals(const struct gm_cpu_ops *ops, struct work *w)
{
    gm_selftest_fill(w->a, COUNT, 1, 12, 62); /* products around 2^-130: most are subnormal */
    gm_selftest_fill(w->b, COUNT, 2, 12, 62);
    binary(ops, GM_KERNEL_mul, w);
}

static void test_addition(const struct gm_cpu_ops *ops, struct work *w)
{
    gm_selftest_fill(w->a, COUNT, 3, 20, 127);
    gm_selftest_fill(w->b, COUNT, 4, 20, 127);
    binary(ops, GM_KERNEL_add, w);
}

static void test_division(const struct gm_cpu_ops *ops, struct work *w)
{
    gm_selftest_fill(w->a, COUNT, 5, 100, 127);
    gm_selftest_fill(w->b, COUNT, 6, 100, 127);
    binary(ops, GM_KERNEL_div, w);
}

static void test_square_root(const struct gm_cpu_ops *ops, struct work *w)
{
    gm_selftest_fill(w->a, COUNT, 7, 126, 127);
    for (uint32_t i = 0; i < COUNT; i++) {
        w->a[i] = w->a[i] < 0.0f ? -w->a[i] : w->a[i];
        union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {
            {.p = &w->a[i]}, {.p = &w->y[i]}, {.f32 = 0x1p-70f}};
        run(ops, GM_KERNEL_clip_factor, 1, args);
    }
}

static void test_fma(const struct gm_cpu_ops *ops, struct work *w)
{
    gm_selftest_fill(w->a, COUNT, 8, 30, 127);
    union gm_cpu_arg args[GM_LAUNCH_ARGS_MAX] = {{.p = w->a}, {.p = w->y}, {.u64 = COUNT}};
    run(ops, GM_KERNEL_sum_squares_blocks, 1, args);
}

struct known_answer {
    const char *name;
    void (*run)(const struct gm_cpu_ops *ops, struct work *w);
    uint64_t expected; /* gm_selftest_digest of y, frozen with the profile */
};

static const struct known_answer ANSWERS[] = {
    {"subnormals", test_subnormals, UINT64_C(0x8cd4ea7850d969f4)},
    {"addition", test_addition, UINT64_C(0x2d1658db2261ee8f)},
    {"division", test_division, UINT64_C(0xc0b09c03917a4aab)},
    {"square root", test_square_root, UINT64_C(0x5a857977cdd10004)},
    {"fma", test_fma, UINT64_C(0xff3ffbb652b840d7)},
};

enum { ANSWER_COUNT = sizeof ANSWERS / sizeof *ANSWERS };

struct selftest {
    const struct gm_cpu_ops *ops;
    atomic_uint failed; /* 1 + index of a known answer that was missed */
};

static void test_all(void *ctx, size_t item, size_t thread)
{
    (void)item;
    (void)thread;
    struct selftest *test = ctx;
    struct work w;
    for (uint32_t i = 0; i < ANSWER_COUNT; i++) {
        memset(w.y, 0, sizeof w.y);
        ANSWERS[i].run(test->ops, &w);
        if (gm_selftest_digest(w.y, 2 * COUNT) != ANSWERS[i].expected)
            atomic_store(&test->failed, i + 1);
    }
}

enum gm_status gm_cpu_selftest(struct gm_cpu_device *device, struct gm_error *err)
{
    struct selftest test = {.ops = device->ops};
    gm_pool_run(device->pool, 2 * gm_pool_thread_count(device->pool), test_all, &test);
    unsigned failed = atomic_load(&test.failed);
    if (failed == 0)
        return GM_OK;
    return gm_error_set(err, GM_UNSUPPORTED,
                        "%s: the start-up test of %s on each thread gave different bits",
                        gm_profile_name(GM_PROFILE_EXACT), ANSWERS[failed - 1].name);
}
