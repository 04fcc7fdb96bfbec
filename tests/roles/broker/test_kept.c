/* Tests what a broker keeps: its terms and storage options over a restart, and a result until
   it is fetched. */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/os/clock.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "segment_story.h"

enum { STEPS = 12 };

static struct market market;
static struct gm_desk *const desk = &market.story.desk;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(kept, .fini = market_close);

static void paid_job_finish(void)
{
    const struct gm_lab_options options = market_options(STEPS);
    struct run run;
    market_open(&market, &options, 0);
    desk->roomy = true;
    market_establish(&market, FIRST, 1);
    while (run_await(&market, FIRST, &run))
        run_deliver(&market, &run);
    cr_assert_eq(gm_desk_job(desk, market.story.job).state, GM_JOB_DONE);
}

static void fetch_confirm(int who, uint64_t step)
{
    struct gm_message message = {.type = GM_MESSAGE_FETCHED, .fetched.step = step};
    memcpy(message.fetched.job, market.story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, who, &message)->type, GM_MESSAGE_OK);
}

static uint64_t days_left(void)
{
    return (gm_desk_job(desk, market.story.job).kept_unix_ms - desk->unix_ms + GM_DAY_MS / 2) /
           GM_DAY_MS;
}

Test(kept, the_week_begins_when_the_owner_has_fetched_the_result)
{
    paid_job_finish();
    market_sleep(&market, 30);
    cr_assert_eq(gm_desk_state_step(desk, market.story.job, UINT64_MAX), STEPS);
    fetch_confirm(OPERATOR, STEPS);
    fetch_confirm(BUYER, 0);
    fetch_confirm(BUYER, STEPS - 1);
    cr_assert_eq(days_left(), 60);
    fetch_confirm(BUYER, STEPS);
    gm_desk_restart(desk);
    market_sleep(&market, 6);
    fetch_confirm(BUYER, STEPS);
    cr_assert_eq(days_left(), 1);
    market_sleep(&market, 2);
    cr_assert_null(market_job(&market));
}

Test(kept, a_result_that_nobody_fetches_goes_after_90_days)
{
    paid_job_finish();
    market_sleep(&market, 89);
    cr_assert_not_null(market_job(&market));
    market_sleep(&market, 2);
    cr_assert_null(market_job(&market));
}

Test(kept, a_result_that_cost_nothing_waits_for_its_fetch_too)
{
    const struct gm_lab_options options = market_options(STEPS);
    struct run run;
    market_price = 0;
    market_open(&market, &options, 0);
    desk->roomy = true;
    market_establish(&market, FIRST, 1);
    while (run_await(&market, FIRST, &run))
        run_deliver(&market, &run);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    market_sleep(&market, 30);
    cr_assert_eq(days_left(), 60);
}

Test(kept, a_shorter_notice_does_not_hasten_new_terms)
{
    paid_job_finish();
    const uint32_t fee_ppm = desk->broker->config.fee_ppm;
    desk->config.notice_ms = 0;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 0);
    gm_desk_tick(desk, GM_DAY_MS / 2);
    desk->config.fee_ppm = 900000;
    gm_desk_restart(desk);
    gm_desk_tick(desk, GM_DAY_MS / 2 - 60000);
    cr_assert_eq(desk->broker->config.fee_ppm, fee_ppm);
    gm_desk_tick(desk, 120000);
    cr_assert_eq(desk->broker->config.fee_ppm, 900000);
    desk->config.fee_ppm = 0;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(desk->broker->config.fee_ppm, 0, "the old notice has passed");
}

Test(kept, a_full_disk_leaves_it_only_the_week)
{
    paid_job_finish();
    desk->roomy = false;
    market_sleep(&market, 6);
    cr_assert_not_null(market_job(&market));
    market_sleep(&market, 2);
    cr_assert_null(market_job(&market));
}

/* Starts the broker with no option that it could keep. */
static void bare_restart(void)
{
    const struct gm_broker_config given = desk->config;
    gm_broker_config_init(&desk->config);
    desk->config.key = given.key;
    desk->config.blobs = given.blobs;
    desk->config.requests = given.requests;
    desk->config.kept_options = UINT32_MAX;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
}

static void options_give(void)
{
    struct gm_broker_config *config = &desk->config;
    config->price_moves = true;
    config->currency = "euros";
    config->fee_ppm = 1, config->burn_ppm = 2, config->stake_ppm = 3, config->demand_ppm = 4;
    config->replay_first = 5, config->audit_samples = 6;
    config->keep_checkpoints = 7, config->recheck_checkpoints = 8;
    config->job_kept_ms = 0, config->quotas.disk_bytes = 9, config->notice_ms = 2 * GM_DAY_MS;
    config->contracts[config->contract_count++] = (struct gm_chain_contract){10, 6, {1}, {2}};
    config->operators = &desk->keys[THIRD].public_key;
    config->operator_count = config->operators_needed = 1;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
}

Test(kept, a_restored_backup_without_options_keeps_the_terms_and_the_storage)
{
    const struct gm_lab_options options = market_options(STEPS);
    bool copied;
    market_open(&market, &options, 0);
    struct gm_store *backup = gm_desk_store_copy(desk);
    options_give();
    const uint64_t length = desk->broker->ledger.book.next;
    cr_assert(gm_broker_ledger_copy(desk->store, backup, true, &copied, NULL) == GM_OK && copied);
    gm_store_close(desk->store);
    desk->store = backup;
    bare_restart();
    cr_assert_eq(desk->broker->ledger.book.next, length, "other terms were announced");
    market_sleep(&market, 3);
    bare_restart();
    const struct gm_broker_config *kept = gm_broker_config_of(desk->broker);
    cr_assert(desk->broker->ledger.book.terms_next.size_bytes == 0 &&
              !desk->broker->ledger.assent_told);
    cr_assert(kept->price == PRICE && kept->fee_ppm == 1 && kept->contracts[0].token[0] == 2);
    cr_assert(kept->keep_checkpoints == 7 && kept->recheck_checkpoints == 8);
    cr_assert(kept->job_kept_ms == 0 && kept->quotas.disk_bytes == 9 &&
              kept->notice_ms == 2 * GM_DAY_MS);
}

Test(kept, a_restart_without_options_keeps_a_proposal_that_has_a_signature)
{
    const struct gm_lab_options options = market_options(STEPS);
    const struct gm_message ask = {.type = GM_MESSAGE_PROPOSED_ASK};
    struct gm_message assent = {.type = GM_MESSAGE_ASSENT};
    struct gm_terms_token terms;
    struct gm_buf token;
    market_open(&market, &options, 0);
    const struct gm_key_public operators[] = {desk->keys[THIRD].public_key,
                                              desk->keys[FOURTH].public_key};
    desk->config.operators = operators;
    desk->config.operator_count = desk->config.operators_needed = 2;
    for (uint32_t fee_ppm = 1; fee_ppm <= 2; fee_ppm++) {
        desk->config.fee_ppm = fee_ppm;
        gm_desk_restart(desk);
        gm_desk_tick(desk, 1);
    }
    cr_assert_eq(gm_terms_token_open(&terms, gm_desk_ask(desk, THIRD, &ask)->proposed.token, NULL),
                 GM_OK);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_terms_token_sign(&terms, &desk->keys[THIRD], &token, NULL), GM_OK);
    assent.assent.token = gm_buf_view(&token);
    cr_assert_eq(gm_desk_ask(desk, THIRD, &assent)->type, GM_MESSAGE_OK);
    gm_buf_fini(&token);
    bare_restart();
    cr_assert_eq(gm_desk_ask(desk, FOURTH, &ask)->proposed.lacking, 1);
}
