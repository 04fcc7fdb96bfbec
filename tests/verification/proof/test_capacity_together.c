/* What several proofs of capacity prove together: what one device can have done by itself counts
   once, however many devices are said to have done it. */
#include <string.h>

#include "gm_test.h"
#include "verification/proof/capacity/capacity_together.h"

#define RATE UINT64_C(1000000000)

enum { BOOT_S = 1790000000 };

/* A proof of `rate` from one second to another of a broker's clock, of a lease of its own. */
static struct gm_capacity_part proof(uint8_t lease, uint64_t from_s, uint64_t to_s, uint64_t rate)
{
    struct gm_capacity_part part = {.flops_per_s = rate};
    memset(part.receipt.broker.bytes, 1, sizeof part.receipt.broker.bytes);
    part.receipt.lease[0] = lease;
    part.receipt.has_t0 = true;
    part.receipt.t0_ns = from_s * 1000000000;
    part.receipt.t1_ns = to_s * 1000000000;
    part.receipt.issued_s = BOOT_S + to_s;
    return part;
}

static double counted(struct gm_capacity_part *parts, uint32_t count)
{
    double sum = 0;
    gm_capacity_together(parts, count);
    for (uint32_t i = 0; i < count; i++) {
        cr_assert((parts[i].use == GM_CAPACITY_COUNTS) == (parts[i].counted_flops_per_s > 0));
        sum += parts[i].counted_flops_per_s;
    }
    return sum;
}

Test(capacity_together, devices_that_worked_at_the_same_time_add_up)
{
    struct gm_capacity_part parts[] = {proof(1, 10, 20, RATE), proof(2, 10, 20, 3 * RATE)};
    cr_assert_float_eq(counted(parts, 2), 4.0 * (double)RATE, 1);
    cr_assert_float_eq(parts[1].counted_flops_per_s, 3.0 * (double)RATE, 1);
}

Test(capacity_together, one_lease_counts_once)
{
    struct gm_capacity_part parts[] = {proof(1, 10, 20, RATE), proof(1, 10, 20, RATE),
                                       proof(1, 10, 20, RATE)};
    cr_assert_float_eq(counted(parts, 3), RATE, 1);
    cr_assert_eq(parts[0].use, GM_CAPACITY_COUNTS);
    cr_assert_eq(parts[2].use, GM_CAPACITY_REPEATED);
}

Test(capacity_together, one_device_after_another_is_no_more_than_one_device)
{
    struct gm_capacity_part parts[] = {proof(1, 10, 20, RATE), proof(2, 20, 30, 2 * RATE),
                                       proof(3, 31, 41, RATE)};
    cr_assert_float_eq(counted(parts, 3), 2.0 * (double)RATE, 1);
    cr_assert_eq(parts[0].use, GM_CAPACITY_APART);
    cr_assert_eq(parts[1].use, GM_CAPACITY_COUNTS);
}

/* Two leases at once, served one after the other: the second receipt comes late, or both do. */
Test(capacity_together, a_device_that_serves_several_leases_by_turns_gains_nothing)
{
    struct gm_capacity_part late[] = {proof(1, 10, 20, RATE), proof(2, 10, 30, RATE / 2)};
    cr_assert_float_eq(counted(late, 2), RATE, 1);
    struct gm_capacity_part both[] = {proof(1, 10, 30, RATE / 2), proof(2, 10, 30, RATE / 2)};
    cr_assert_float_eq(counted(both, 2), RATE, 1);
    struct gm_capacity_part nearly[] = {proof(1, 10, 20, RATE), proof(2, 19, 29, RATE)};
    cr_assert_float_eq(counted(nearly, 2), 2.0 * (double)RATE * 10 / 19, 1);
}

Test(capacity_together, times_of_other_clocks_are_not_compared)
{
    struct gm_capacity_part restarted[] = {proof(1, 10, 20, RATE), proof(2, 10, 20, RATE)};
    restarted[1].receipt.issued_s += 3600;
    cr_assert_float_eq(counted(restarted, 2), RATE, 1);
    struct gm_capacity_part brokers[] = {proof(1, 10, 20, RATE), proof(1, 10, 20, 2 * RATE)};
    brokers[1].receipt.broker.bytes[0] ^= 1;
    cr_assert_float_eq(counted(brokers, 2), 2.0 * (double)RATE, 1);
    cr_assert_eq(brokers[0].use, GM_CAPACITY_APART);
}
