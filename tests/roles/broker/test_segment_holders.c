/* Tests who gets a segment: a slow worker that already has the job's base model (the holder), or a
   fast newcomer that must download it. The holder needs 2,800 s for the job. The newcomer downloads
   1 GB in 100 s. */
#include "gm_test.h"

#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { HOLDER = FIRST, NEWCOMER = SECOND, STEP_COUNT = 700, HOLDER_STEP_S = 4 };

static struct market market;
static struct run run; /* the holder's first segment */

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(segment_holders, .fini = market_close);

static void worker_join(int who, uint64_t step_s)
{
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.flops_per_s = market_job(&market)->sizes.cost.step_flops / step_s,
                  .profiles = GM_PROFILES_ALL}};
    market_ask(&market, who, &hello);
    market_establish(&market, who, 1);
}

static void newcomer_lease_ask(void)
{
    const struct gm_message waits = {.type = GM_MESSAGE_LEASE_ASK,
                                     .lease_ask = {.wait_ms = 60000,
                                                   .memory_bytes = market.memory_bytes,
                                                   .profiles = GM_PROFILES_ALL,
                                                   .segment_bytes = market.memory_bytes}};
    cr_assert_null(market_ask(&market, NEWCOMER, &waits));
}

/* The holder has committed two steps, and the newcomer waits for work. */
static void market_begin(uint64_t base_gb)
{
    struct gm_lab_options options = market_options(STEP_COUNT);
    options.quantized = true;
    market_open(&market, &options, 0);
    market.holder = HOLDER;
    market.memory_bytes = UINT64_C(80) << 30;
    market.story.desk.broker->jobs[0]->sizes.frozen_bytes = base_gb * 1000000000;
    worker_join(HOLDER, HOLDER_STEP_S);
    cr_assert(run_begin(&market, HOLDER, &run));
    worker_join(NEWCOMER, 1);
    newcomer_lease_ask();
    for (int step = 0; step < 2; step++) {
        market_wait(&market, HOLDER_STEP_S, (const struct run *const[]){&run, NULL});
        run_commit(&market, &run, 1);
    }
}

static bool newcomer_has_lease(void)
{
    const struct gm_desk *desk = &market.story.desk;
    return gm_broker_leases_of(desk->broker, &desk->keys[NEWCOMER].public_key).count > 0;
}

Test(segment_holders, a_holder_that_finishes_sooner_is_not_stopped)
{
    market_begin(30);
    cr_assert_not(run.said.finish);
}

Test(segment_holders, a_holder_that_finishes_sooner_does_not_wait_for_the_newcomer)
{
    market_begin(30);
    run_deliver(&market, &run);
    cr_assert_not(newcomer_has_lease());
    cr_assert(run_begin(&market, HOLDER, &run));
}

Test(segment_holders, a_newcomer_that_finishes_sooner_takes_over)
{
    market_begin(16);
    cr_assert(run.said.finish);
    run_deliver(&market, &run);
    cr_assert(newcomer_has_lease());
}

Test(segment_holders, a_holder_that_keeps_failing_loses_the_job)
{
    market_begin(30);
    run_answer(&market, &run); /* Answering the audits keeps the holder established. */
    for (int turn = 0; turn < 100 && !newcomer_has_lease(); turn++) {
        market_wait(&market, 5, NULL);
        /* Asking for a new segment abandons the previous one. */
        (void)run_begin(&market, HOLDER, &run);
        if (market.story.desk.broker->parked_count == 0 && !newcomer_has_lease())
            newcomer_lease_ask();
    }
    cr_assert(newcomer_has_lease());
}

Test(segment_holders, a_holder_that_is_slower_than_its_benchmark_is_stopped)
{
    market_begin(30);
    run_answer(&market, &run);
    market_wait(&market, 150, (const struct run *const[]){&run, NULL});
    newcomer_lease_ask();
    run_commit(&market, &run, 1);
    cr_assert_not(run.said.finish);
    market_wait(&market, 100, (const struct run *const[]){&run, NULL});
    newcomer_lease_ask();
    run_commit(&market, &run, 1);
    cr_assert(run.said.finish);
}
