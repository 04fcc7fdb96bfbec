/* Tests a worker's weight (its recent paid work), which sets its chance of being drawn to repeat a
   job's steps. */
#include "gm_test.h"

#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "segment_story.h"

enum { STEPS = 21 };

static struct market market;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(weight, .fini = market_close);

static double weight_after_job(bool restricted)
{
    const struct gm_lab_options options = market_options(STEPS);
    struct gm_desk *desk = &market.story.desk;
    market_restricts = restricted;
    market_open(&market, &options, 0);
    run_all(&market, FIRST);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, STEPS));
    return gm_broker_weight(gm_broker_worker_find(desk->broker, &desk->keys[FIRST].public_key),
                            desk->unix_ms);
}

Test(weight, paid_work_gives_weight)
{
    const double weight = weight_after_job(false);
    cr_assert_eq(weight, (double)market_flops(&market, 0, STEPS));
}

Test(weight, a_restricted_job_gives_none)
{
    cr_assert_eq(weight_after_job(true), 0);
}
