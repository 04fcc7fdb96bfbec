/* Requests for a segment that reach the broker late, or twice. */
#include "gm_test.h"

#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/worker/waits.h"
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

Test(segment_requests, a_device_stays_in_the_supply_between_two_long_requests)
{
    struct gm_desk *desk = &market.story.desk;
    const struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                                   .lease_ask = {.request = {0xff},
                                                 .wait_ms = GM_WORKER_LEASE_WAIT_MS,
                                                 .profiles = GM_PROFILES_ALL}};
    struct run run;
    cr_assert(run_begin(&market, FIRST, &run));
    cr_assert_null(gm_desk_ask(desk, SECOND, &ask));
    while (desk->broker->parked_count > 0)
        market_wait(&market, 1, (const struct run *const[]){&run, NULL});
    const struct gm_broker_peer *peer =
        gm_broker_peer_find(desk->broker, &desk->keys[SECOND].public_key);
    cr_assert(gm_broker_slot_heard(desk->broker, peer, 0, desk->now_ms));
    market_wait(&market, gm_broker_silence_ms(&desk->config) / 1000 + 1, NULL);
    cr_assert_not(gm_broker_slot_heard(desk->broker, peer, 0, desk->now_ms));
}

/* The job has lost a new key's segment, and an established key has just delivered the next. */
static void job_recover(void)
{
    struct run run;
    market_establish(&market, SECOND, 1);
    cr_assert(run_begin(&market, FIRST, &run));
    market_wait(&market, 60, NULL);
    cr_assert(run_begin(&market, SECOND, &run) && run.plan.first == 0);
    run_deliver(&market, &run);
}

Test(segment_requests, a_new_key_does_not_take_a_job_that_has_stalled_by_asking_first)
{
    struct run run;
    job_recover();
    cr_assert_not(run_begin(&market, THIRD, &run));
    cr_assert(run_begin(&market, SECOND, &run));
}

Test(segment_requests, a_new_key_gets_that_job_if_its_worker_does_not_ask_within_a_heartbeat)
{
    struct run run;
    job_recover();
    market_wait(&market, market.story.desk.config.heartbeat_ms / 1000, NULL);
    cr_assert(run_begin(&market, THIRD, &run));
}
