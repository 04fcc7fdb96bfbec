/* The scheduler on a simulated clock. Every device takes a fixed time for a shard, and takes its
   next one as soon as it is free. */
#include "gm_test.h"

#include "training/trainer/parallel/shard_scheduler.h"

enum { SHARDS_MAX = 64, DEVICES_MAX = 4, WARM_STEPS = 4 };

struct table {
    struct gm_shard_scheduler scheduler;
    uint8_t owners[SHARDS_MAX];
    uint64_t shard_ns[DEVICES_MAX][2];
    uint64_t now_ns;
    uint32_t taken[DEVICES_MAX]; /* shards that each device took in the last step */
};

/* Simulates one step, and returns its duration in nanoseconds. */
static uint64_t step_run(struct table *t)
{
    struct gm_shard_scheduler *scheduler = &t->scheduler;
    const uint64_t start_ns = t->now_ns;
    uint64_t end_ns[DEVICES_MAX] = {0}, took_ns[DEVICES_MAX] = {0}, done = 0;
    uint32_t shard[DEVICES_MAX] = {0};
    memset(t->taken, 0, sizeof t->taken);
    gm_shard_scheduler_begin(scheduler, t->now_ns);
    for (uint32_t left = scheduler->shard_count; left > 0; left--) {
        uint32_t first = DEVICES_MAX;
        for (uint32_t i = 0; i < scheduler->device_count; i++) {
            if (end_ns[i] == 0 &&
                gm_shard_scheduler_next_claim(scheduler, i, t->now_ns, &shard[i])) {
                took_ns[i] = t->shard_ns[i][scheduler->second_first > 0 &&
                                            shard[i] >= scheduler->second_first];
                end_ns[i] = t->now_ns + took_ns[i];
                t->taken[i]++;
            }
            if (end_ns[i] != 0 && (first == DEVICES_MAX || end_ns[i] < end_ns[first]))
                first = i;
        }
        cr_assert_lt(first, DEVICES_MAX, "%u shards are left, and nobody computes", left);
        cr_assert_eq(done >> shard[first] & 1, 0, "shard %u was assigned twice", shard[first]);
        done |= (uint64_t)1 << shard[first];
        t->now_ns = end_ns[first];
        end_ns[first] = 0;
        gm_shard_scheduler_finish(scheduler, shard[first], took_ns[first], t->now_ns);
    }
    return t->now_ns - start_ns;
}

/* Runs the first steps, in which the scheduler is still measuring the devices' speeds. */
static void scheduler_warm_up(struct table *t, uint32_t device_count, uint32_t shard_count)
{
    t->scheduler.device_count = device_count;
    t->scheduler.shard_count = shard_count;
    t->scheduler.owners = t->owners;
    for (int i = 0; i < WARM_STEPS; i++)
        (void)step_run(t);
}

Test(scheduler, equal_devices_get_equal_parts)
{
    for (uint32_t shards = 4; shards <= SHARDS_MAX; shards *= 2) {
        struct table t = {.shard_ns = {{100}, {103}, {98}, {101}}};
        scheduler_warm_up(&t, 4, shards);
        cr_assert_eq(step_run(&t), shards / 4 * 103);
    }
}

Test(scheduler, a_device_three_times_as_fast_gets_three_times_as_many)
{
    struct table t = {.shard_ns = {{100}, {300}}};
    scheduler_warm_up(&t, 2, 16);
    cr_assert_eq(step_run(&t), 1200);
    cr_assert_eq(t.taken[0], 12);
}

Test(scheduler, a_device_that_would_delay_the_step_costs_little_and_returns_when_it_is_fast)
{
    enum { STEPS = 4000 };
    struct table t = {.shard_ns = {{100}, {10000}}};
    uint64_t total_ns = 0;
    scheduler_warm_up(&t, 2, 8);
    for (int i = 0; i < STEPS; i++)
        total_ns += step_run(&t);
    cr_assert_lt(total_ns, (uint64_t)STEPS * 800 * 102 / 100);
    t.shard_ns[1][0] = 100;
    for (int i = 0; i < STEPS; i++)
        (void)step_run(&t);
    cr_assert_eq(step_run(&t), 400);
}

Test(scheduler, a_pause_does_not_give_shards_to_a_slow_device)
{
    struct table t = {.shard_ns = {{100}, {10000}}};
    scheduler_warm_up(&t, 2, 8);
    t.now_ns += 20000;
    cr_assert_eq(step_run(&t), 800);
}

Test(scheduler, a_slow_main_device_only_adds)
{
    struct table t = {.shard_ns = {{500}, {100}}};
    scheduler_warm_up(&t, 2, 16);
    (void)step_run(&t);
    cr_assert_eq(t.taken[0], 0);
}

Test(scheduler, shards_of_two_profiles_go_to_the_devices_that_are_native_to_them)
{
    struct table t = {.scheduler.second_first = 4, .shard_ns = {{100, 3000}, {3000, 100}}};
    scheduler_warm_up(&t, 2, 8);
    cr_assert_eq(step_run(&t), 400);
    for (uint32_t i = 0; i < 8; i++)
        cr_assert_eq(t.owners[i], i / 4);
}
