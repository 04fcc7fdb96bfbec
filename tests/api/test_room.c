/* Tests that a device's memory budget never exceeds what it can really get, even when several
   devices share the RAM. */
#include "backends/common/share.h"
#include "features/device_choice/room.h"
#include "gm_test.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static const struct gm_device_info cpu = {.backend = "cpu", .id = "cpu", .memory_bytes = 128 * GIB};
static const struct gm_device_info cpu_again = {
    .backend = "opencl", .id = "pocl", .memory_bytes = 128 * GIB, .cpu_again = true};
static const struct gm_device_info card = {
    .backend = "cuda", .id = "GPU-a", .memory_bytes = 24 * GIB, .discrete = true, .speed_rank = 9};
static const struct gm_device_info spark = {
    .backend = "cuda", .id = "GPU-b", .memory_bytes = 128 * GIB, .speed_rank = UINT64_MAX};
static const struct gm_device_info integrated = {
    .backend = "opencl", .id = "apu", .memory_bytes = 96 * GIB};
static const struct gm_device_info opencl_card = {
    .backend = "opencl", .id = "GPU-c", .memory_bytes = 24 * GIB, .speed_rank = 24 * GIB};

static const struct gm_room_limits WORKER = {.host_memory_auto = true, .offered = true};
static const struct gm_room_limits LOCAL = {.host_memory_auto = true};
static const uint64_t REFUSED = UINT64_MAX;

static uint64_t single_device_room(const struct gm_device_info *device,
                                   struct gm_room_limits limits, uint64_t ram_bytes,
                                   uint64_t own_bytes)
{
    struct gm_device_options options;
    const struct gm_room_free is_free = {ram_bytes, own_bytes, false};
    return gm_room_share_compute(&device, 1, 0, &limits, is_free, &options)
               ? options.memory_bytes_max
               : REFUSED;
}

Test(room, an_offered_cpu_leaves_the_process_its_margin)
{
    cr_assert_eq(single_device_room(&cpu, WORKER, 4 * GIB, 0), 4 * GIB - 640 * MIB);
    cr_assert_eq(single_device_room(&cpu_again, WORKER, 4 * GIB, 0), 4 * GIB - 640 * MIB);
    cr_assert_eq(single_device_room(&cpu, WORKER, 400 * MIB, 0), 300 * MIB,
                 "a small container still works");
    cr_assert_eq(single_device_room(&cpu, WORKER, 0, 0), REFUSED, "a limit of 0 would be none");
    cr_assert_eq(single_device_room(&cpu, LOCAL, 4 * GIB, 0), 0,
                 "the owner's own job may take the machine");
}

Test(room, a_given_limit_stands_unless_it_could_hang_the_machine)
{
    struct gm_room_limits given = WORKER;
    given.all.memory_bytes_max = 20 * GIB;
    cr_assert_eq(single_device_room(&cpu, given, 8 * GIB, 0), 20 * GIB);
    cr_assert_eq(single_device_room(&integrated, given, 8 * GIB, 0), 20 * GIB);
    cr_assert_eq(single_device_room(&card, given, 8 * GIB, 8 * GIB), 20 * GIB);
    cr_assert_eq(single_device_room(&spark, given, 100 * GIB, 0), 20 * GIB);
    cr_assert_eq(single_device_room(&spark, given, 8 * GIB, 0), 7 * GIB);
}

static uint64_t paging_device_room(const struct gm_device_info *device,
                                   struct gm_room_limits limits, uint64_t own_bytes)
{
    struct gm_device_options options;
    const struct gm_room_free is_free = {32 * GIB, own_bytes, true};
    return gm_room_share_compute(&device, 1, 0, &limits, is_free, &options)
               ? options.memory_bytes_max
               : REFUSED;
}

Test(room, a_card_that_pages_gets_only_what_stays_in_the_card)
{
    const uint64_t margin = 384 * MIB + 24 * GIB / 16;
    struct gm_room_limits given = WORKER, reserving = WORKER;
    given.all.memory_bytes_max = 20 * GIB;
    reserving.reserve_bytes = 2 * GIB;
    cr_assert_eq(paging_device_room(&card, LOCAL, 22 * GIB), 22 * GIB - margin,
                 "CUDA is not asked");
    cr_assert_eq(paging_device_room(&opencl_card, WORKER, 22 * GIB), 22 * GIB - margin);
    cr_assert_eq(paging_device_room(&card, given, 24 * GIB), 20 * GIB);
    cr_assert_eq(paging_device_room(&card, given, 8 * GIB), 8 * GIB - margin,
                 "no allocation would fail");
    cr_assert_eq(paging_device_room(&card, reserving, 8 * GIB), 6 * GIB - margin);
    cr_assert_eq(paging_device_room(&card, WORKER, GIB), REFUSED);
    cr_assert_eq(paging_device_room(&cpu, WORKER, 0),
                 single_device_room(&cpu, WORKER, 32 * GIB, 0));
}

Test(room, an_integrated_gpu_keeps_to_the_available_ram_in_every_verb)
{
    struct gm_room_limits reserving = LOCAL;
    reserving.reserve_bytes = 32 * GIB;
    cr_assert_eq(single_device_room(&spark, LOCAL, 40 * GIB, 0), 38 * GIB);
    cr_assert_eq(single_device_room(&spark, reserving, 40 * GIB, 0), 7 * GIB);
    cr_assert_eq(single_device_room(&spark, reserving, 30 * GIB, 0), REFUSED);
    cr_assert_eq(single_device_room(&integrated, LOCAL, 8 * GIB, 512 * MIB), 7 * GIB);
    cr_assert_eq(single_device_room(&integrated, LOCAL, 8 * GIB, 90 * GIB), 90 * GIB - 384 * MIB,
                 "what the firmware has set aside is not in the system's RAM");
    cr_assert_eq(single_device_room(&integrated, LOCAL, 400 * GIB, 0), 96 * GIB,
                 "the driver gives no more");
}

Test(room, a_card_keeps_to_its_own_free_memory)
{
    cr_assert_eq(single_device_room(&opencl_card, WORKER, 2 * GIB, 16 * GIB), 16 * GIB - 384 * MIB);
    cr_assert_eq(single_device_room(&opencl_card, WORKER, 64 * GIB, 0), REFUSED);
    cr_assert_eq(single_device_room(&card, WORKER, 2 * GIB, 16 * GIB), 0,
                 "CUDA asks when it opens the card");
}

/* Returns all RAM that the devices may take together, and stores how many got no room. */
static uint64_t total_ram_claimed_bytes(const struct gm_device_info *const *devices, uint32_t count,
                                        const struct gm_room_limits *limits, uint64_t ram_bytes,
                                        uint32_t *refused)
{
    uint64_t sum = 0;
    *refused = 0;
    for (uint32_t i = 0; i < count; i++) {
        const bool ram = devices[i] != &card && devices[i] != &opencl_card;
        const struct gm_room_free is_free = {ram_bytes, ram ? 0 : 24 * GIB, false};
        struct gm_device_options options;
        if (!gm_room_share_compute(devices, count, i, limits, is_free, &options)) {
            ++*refused;
            continue;
        }
        cr_assert(!ram || options.memory_bytes_max != 0, "a device in RAM has no limit");
        sum += options.host_memory_bytes + (ram ? options.memory_bytes_max : 0);
    }
    return sum;
}

Test(room, every_mix_of_devices_fits_the_ram_together)
{
    const struct gm_device_info *const kinds[] = {&cpu,        &cpu_again,   &card, &card,
                                                  &integrated, &opencl_card, &spark};
    enum { KIND_COUNT = sizeof kinds / sizeof(void *) };
    for (uint32_t mix = 1; mix < 1u << KIND_COUNT; mix++) {
        const struct gm_device_info *devices[KIND_COUNT];
        uint32_t count = 0, refused;
        for (uint32_t k = 0; k < KIND_COUNT; k++) {
            if ((mix >> k & 1) != 0)
                devices[count++] = kinds[k];
        }
        for (uint64_t ram = 4 * GIB; ram <= 128 * GIB; ram *= 2) {
            struct gm_room_limits limits = WORKER;
            for (; limits.reserve_bytes <= 2 * GIB; limits.reserve_bytes += 2 * GIB) {
                const uint64_t claimed =
                    total_ram_claimed_bytes(devices, count, &limits, ram, &refused);
                cr_assert_leq(claimed + limits.reserve_bytes + 512 * MIB, ram, "mix %u", mix);
                cr_assert_eq(refused, 0, "mix %u", mix);
            }
        }
    }
}

Test(room, given_host_memory_comes_before_the_cpu)
{
    const struct gm_device_info *const devices[] = {&cpu, &card};
    struct gm_room_limits limits = {.all.host_memory_bytes = 30 * GIB, .offered = true};
    uint32_t refused;
    cr_assert_eq(total_ram_claimed_bytes(devices, 2, &limits, 40 * GIB, &refused), 38 * GIB);
    cr_assert_eq(refused, 0);
    cr_assert_eq(total_ram_claimed_bytes(devices, 2, &limits, 31 * GIB, &refused), 30 * GIB);
    cr_assert_eq(refused, 1);
    cr_assert_eq(single_device_room(&cpu, limits, 16 * GIB, 0), 15 * GIB / 2,
                 "a CPU alone still works");
}
