/* Several devices share what the owner allows: memory by what they have, and the processor leaves
   a core to each of the others. */
#include "backends/common/share.h"
#include "gm_test.h"

#define GIB (UINT64_C(1) << 30)

static const struct gm_device_info cpu = {
    .backend = "cpu", .id = "cpu", .memory_bytes = 16 * GIB, .thread_count = 8};
static const struct gm_device_info gpu_a = {
    .backend = "cuda", .id = "GPU-a", .memory_bytes = 80 * GIB, .thread_count = 132};
static const struct gm_device_info gpu_b = {
    .backend = "cuda", .id = "GPU-b", .memory_bytes = 80 * GIB, .thread_count = 132};
static const struct gm_device_info cpu_again = {.backend = "opencl",
                                                .id = "opencl:0.0",
                                                .memory_bytes = 16 * GIB,
                                                .thread_count = 8,
                                                .cpu_again = true};

Test(share, memory_goes_by_what_each_has)
{
    const struct gm_device_info *devices[] = {&gpu_a, &cpu};
    struct gm_device_options all = {.memory_bytes_max = 48 * GIB};
    cr_assert_eq(gm_device_share(devices, 2, 0, &all).memory_bytes_max, 40 * GIB);
    cr_assert_eq(gm_device_share(devices, 2, 1, &all).memory_bytes_max, 8 * GIB);
    cr_assert_eq(gm_device_share(devices, 1, 0, &all).memory_bytes_max, 48 * GIB);
    all.memory_bytes_max = 0;
    cr_assert_eq(gm_device_share(devices, 2, 0, &all).memory_bytes_max, 0, "no limit stays none");
    all.memory_bytes_max = 1;
    cr_assert_eq(gm_device_share(devices, 2, 1, &all).memory_bytes_max, 1,
                 "a small limit becomes no freedom");
}

Test(share, host_memory_goes_to_discrete_gpus_and_to_others_only_when_asked_for)
{
    const struct gm_device_info card = {.backend = "cuda", .id = "GPU-c", .discrete = true};
    const struct gm_device_info *devices[] = {&cpu, &cpu_again, &card, &card};
    cr_assert_eq(gm_device_host_memory_default(devices, 4, 30 * GIB, 6 * GIB), 12 * GIB);
    cr_assert_eq(gm_device_host_memory_default(devices, 4, 4 * GIB, 6 * GIB), 0);
    cr_assert_eq(gm_device_host_memory_default(devices, 2, 30 * GIB, 0), 0);
    const struct gm_device_options all = {.host_memory_bytes = 12 * GIB};
    cr_assert_eq(gm_device_share(devices, 4, 3, &all).host_memory_bytes, 6 * GIB);
    cr_assert_eq(gm_device_share(devices, 4, 0, &all).host_memory_bytes, 0);
    cr_assert_eq(gm_device_share(devices, 2, 1, &all).host_memory_bytes, 6 * GIB);
}

Test(share, a_device_of_unknown_size_gets_as_much_as_the_others)
{
    struct gm_device_info unknown = {.backend = "opencl", .id = "opencl:0.1"};
    const struct gm_device_info *devices[] = {&unknown, &unknown};
    struct gm_device_options all = {.memory_bytes_max = 6 * GIB};
    cr_assert_eq(gm_device_share(devices, 2, 1, &all).memory_bytes_max, 3 * GIB);
}

Test(share, the_processor_leaves_a_core_to_each_other_device)
{
    const struct gm_device_info *devices[] = {&cpu, &gpu_a, &gpu_b, &cpu_again};
    struct gm_device_options all = {0};
    cr_assert_eq(gm_device_share(devices, 1, 0, &all).thread_count, 0, "all that it may use");
    cr_assert_eq(gm_device_share(devices, 2, 0, &all).thread_count, 7);
    cr_assert_eq(gm_device_share(devices, 4, 0, &all).thread_count, 6);
    cr_assert_eq(gm_device_share(devices, 4, 3, &all).thread_count, 6);
    cr_assert_eq(gm_device_share(devices, 4, 1, &all).thread_count, 0, "threads are no GPU's");
    all.thread_count = 3;
    cr_assert_eq(gm_device_share(devices, 4, 0, &all).thread_count, 3, "as the owner says");
    cr_assert_eq(gm_device_share(devices, 4, 1, &all).thread_count, 0);

    struct gm_device_info small = cpu;
    small.thread_count = 1;
    const struct gm_device_info *crowded[] = {&small, &gpu_a};
    all.thread_count = 0;
    cr_assert_eq(gm_device_share(crowded, 2, 0, &all).thread_count, 1);
}

Test(share, what_the_owner_reserves_is_taken_from_what_is_free)
{
    const struct gm_device_info *devices[] = {&gpu_a, &cpu, &cpu_again};
    cr_assert_eq(gm_device_leave_free(devices, 3, 0, 0, 60 * GIB, 12 * GIB), 48 * GIB,
                 "others use 20 of the 80 GiB");
    cr_assert_eq(gm_device_leave_free(devices, 3, 0, 10 * GIB, 60 * GIB, 12 * GIB), 10 * GIB,
                 "a tighter limit stands");
    cr_assert_eq(gm_device_leave_free(devices, 3, 0, 0, 4 * GIB, 12 * GIB), 0);
    cr_assert_eq(gm_device_leave_free(devices, 2, 1, 0, 64 * GIB, 8 * GIB), 16 * GIB,
                 "a process that may use a part of the machine leaves the machine its share");
    cr_assert_eq(gm_device_leave_free(devices, 3, 1, 0, 14 * GIB, 4 * GIB), 5 * GIB,
                 "the processor's memory is one, however often it is offered");
}
