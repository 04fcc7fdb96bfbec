/* Requests for a segment that reach the broker late, or twice. */
#include "gm_test.h"

#include "segment_story.h"

static struct market market;

static void market_begin(void)
{
    const struct gm_lab_options options = market_options(700);
    market_open(&market, &options, 0);
}

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(segment_requests, .init = market_begin, .fini = market_close);

Test(segment_requests, an_old_request_that_arrives_late_voids_nothing)
{
    struct run run, none;
    cr_assert(run_begin(&market, FIRST, &run));
    market_wait(&market, 4, NULL);
    cr_assert_not(run_begin(&market, FIRST, &none));
    run_deliver(&market, &run);
    cr_assert_eq(run_verdict(&market, &run), GM_VERDICT_ACCEPTED);
}

Test(segment_requests, a_request_that_is_granted_again_after_a_failover_gets_another_lease)
{
    struct run lost, ghost;
    struct gm_desk *desk = &market.story.desk;
    struct gm_store *lagging = gm_desk_store_copy(desk);
    cr_assert(run_begin(&market, FIRST, &lost));
    gm_store_close(desk->store);
    desk->store = lagging;
    gm_desk_restart(desk);
    market.requests--;
    cr_assert(run_begin(&market, FIRST, &ghost));
    cr_assert_arr_neq(lost.lease.lease, ghost.lease.lease, GM_ID_BYTES);
    market.requests--;
    cr_assert(run_begin(&market, FIRST, &lost));
    cr_assert_arr_eq(lost.lease.lease, ghost.lease.lease, GM_ID_BYTES);
}
