/* Tests when the scheduler keeps a worker's slot free for a buyer who has had less than a fair
   share, and for how long. */
#include "gm_test.h"

#include "roles/broker/schedule/reserve.h"

/* Gradients take 5 s, and the job's next two are expected in 2 s. */
static const struct gm_reserve_case usual = {
    .job = {.served = 35, .flops = 1e12, .task_ms = 5000},
    .rival = {.served = 65, .flops = 1e12, .task_ms = 5000},
    .busy_ms = 5000,
    .step_ms = 20000,
    .elapsed_ms = 18000,
    .slowness = 1,
    .shards = 2,
    .pool = 3};

#define EXPECT_MS(field, value, ms)                                                                \
    do {                                                                                           \
        struct gm_reserve_case changed = usual;                                                    \
        changed.field = (value);                                                                   \
        cr_assert_eq(gm_reserve_duration_ms(&changed), (ms), #field " = " #value);                 \
    } while (0)

Test(reserve, only_for_a_buyer_who_is_clearly_behind)
{
    EXPECT_MS(job.served, 58, 12000);
    EXPECT_MS(job.served, 59, 0);
    EXPECT_MS(rival.served, 0, 0);
}

Test(reserve, a_task_that_fits_into_the_gap_is_started)
{
    EXPECT_MS(elapsed_ms, 14999, 0);
    EXPECT_MS(elapsed_ms, 15000, 15000);
    EXPECT_MS(busy_ms, 1000, 0);
    EXPECT_MS(step_ms, 600000, 0);
}

Test(reserve, not_for_a_job_that_has_stalled_or_not_begun)
{
    EXPECT_MS(elapsed_ms, 29999, 1);
    EXPECT_MS(elapsed_ms, 30000, 0);
    EXPECT_MS(step_ms, 0, 0);
    EXPECT_MS(job.task_ms, 0, 0);
    EXPECT_MS(rival.task_ms, 0, 0);
}

Test(reserve, not_where_it_would_gain_little)
{
    EXPECT_MS(job.flops, 5e11, 12000);
    EXPECT_MS(job.flops, 4e11, 0);
    EXPECT_MS(slowness, 4, 0);
    EXPECT_MS(pool, 4, 12000);
    EXPECT_MS(pool, 5, 0);
}

Test(reserve, a_slot_for_each_shard_and_a_trusted_one)
{
    struct gm_reserve_case c = usual;
    EXPECT_MS(slots, 1, 12000);
    EXPECT_MS(slots, 2, 0);
    c.slots = 2;
    c.trusted = true;
    cr_assert_eq(gm_reserve_duration_ms(&c), 12000);
}

Test(reserve, a_slot_makes_up_for_the_time_that_it_was_held)
{
    EXPECT_MS(debt_ms, 77000, 1000);
    EXPECT_MS(debt_ms, 80000, 0);
    EXPECT_MS(debt_ms, UINT64_MAX, 0);
}
