/* Tests escrow, which holds a worker's pay for a week, or until it has done enough further work. */
#include "gm_test.h"

#include "roles/broker/state/escrow.h"

static const uint64_t DAY = 24 * 60 * 60 * 1000;

static void tasks_hold_and_release(struct gm_broker_escrow *escrow, unsigned tasks, uint64_t flops,
                                   uint64_t day)
{
    while (tasks-- > 0) {
        gm_broker_escrow_hold(escrow, flops, day * DAY);
        gm_broker_escrow_release(escrow, day * DAY);
    }
}

Test(escrow, small_tasks_do_not_free_the_pay_of_a_large_one)
{
    struct gm_broker_escrow escrow = {0};
    tasks_hold_and_release(&escrow, 1, 1000, 100);
    tasks_hold_and_release(&escrow, 500, 1, 100);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 1500);
    tasks_hold_and_release(&escrow, 20, 1000, 101);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 20000);
    cr_assert_eq(escrow.released, 1500);
}

Test(escrow, a_week_frees_what_was_accepted_before_it)
{
    struct gm_broker_escrow escrow = {0};
    for (uint64_t day = 100; day < 110; day++) {
        tasks_hold_and_release(&escrow, 2, 10, day);
        cr_assert_eq(gm_broker_escrow_held(&escrow), day < 108 ? 20 * (day - 99) : 160);
    }
    cr_assert(!gm_broker_escrow_due(&escrow, 109 * DAY + 1));
    cr_assert(gm_broker_escrow_due(&escrow, 110 * DAY));
    gm_broker_escrow_release(&escrow, 116 * DAY);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 20);
    gm_broker_escrow_release(&escrow, 400 * DAY);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 0);
    cr_assert_eq(escrow.released, 200);
}

/* The pay for the largest task was released long ago, but its size still determines how much stays
   in escrow. */
Test(escrow, a_large_task_is_remembered_for_a_week)
{
    struct gm_broker_escrow escrow = {0};
    tasks_hold_and_release(&escrow, 30, 100, 100);
    tasks_hold_and_release(&escrow, 3000, 1, 101);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 2000);
    tasks_hold_and_release(&escrow, 1, 1, 108);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 20);
}

Test(escrow, a_clock_that_is_set_back_frees_nothing)
{
    struct gm_broker_escrow escrow = {0};
    tasks_hold_and_release(&escrow, 5, 10, 1000);
    gm_broker_escrow_release(&escrow, 10 * DAY);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 50);
    gm_broker_escrow_release(&escrow, 17 * DAY);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 50);
    gm_broker_escrow_release(&escrow, 18 * DAY);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 0);
}

Test(escrow, what_is_void_was_never_free)
{
    struct gm_broker_escrow escrow = {0};
    tasks_hold_and_release(&escrow, 25, 10, 50);
    gm_broker_escrow_void(&escrow);
    cr_assert_eq(gm_broker_escrow_held(&escrow), 0);
    cr_assert_eq(escrow.voided, 200);
    cr_assert_eq(escrow.released, 50);
}
