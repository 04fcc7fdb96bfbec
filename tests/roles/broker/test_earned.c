/* Tests that pay keeps the fees of its lease, and that the ledger knows which credits are unpaid
   earnings and what each buyer has spent. */
#include "gm_test.h"

#include <string.h>

#include "payday.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/origin.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"
#include "upgrade.h"

enum { OPERATOR = 1, WORKER = GM_DESK_WORKER, BUYER = GM_DESK_REQUESTER };

static struct payday payday;
static struct gm_desk *const desk = &payday.story.desk;

static void payday_end(void)
{
    payday_close(&payday);
}

TestSuite(earned, .fini = payday_end);

static uint64_t balance_nano(enum gm_account_kind kind)
{
    return gm_broker_balance(desk->broker,
                             gm_account_make(kind, desk->keys[WORKER].public_key.bytes));
}

/* Puts the desk's configuration into force at once. */
static void terms_change(void)
{
    desk->config.notice_ms = 0;
    gm_desk_restart(desk);
    desk->broker->stored.notice_ms = 0; /* as if it had never promised more */
    gm_desk_tick(desk, 1);
}

Test(earned, a_new_fee_reaches_neither_the_escrow_nor_an_open_lease)
{
    const struct gm_message ask = {.type = GM_MESSAGE_EARNINGS_ASK};
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 10000}, 64);
    payday_work(&payday, WORKER, 2);
    story_begin(&payday.story, WORKER, payday.request++);
    desk->config.fee_ppm = 500000;
    terms_change();
    story_attest(&payday.story, WORKER);
    cr_assert_eq(gm_desk_upload(desk, WORKER, &payday.story.work)->verdict.state,
                 GM_VERDICT_ACCEPTED);
    const uint64_t before = balance_nano(GM_ACCOUNT_HELD);
    payday_work(&payday, WORKER, 2);
    const uint64_t after = balance_nano(GM_ACCOUNT_HELD) - before,
                   fee = (before + 50 * after) / 100;
    desk->config.fee_ppm = 0;
    terms_change();
    cr_assert_eq(gm_desk_ask(desk, WORKER, &ask)->earnings.held_fee_nano, fee);
    payday_wait(&payday, 9);
    cr_assert_eq(balance_nano(GM_ACCOUNT_FREE), before + after - fee);
}

/* Earns at 1.5 times the base price, with a stake that covers the escrow. Returns the pay. */
static uint64_t rebates_earn(void)
{
    const struct gm_broker_config terms = {
        .fee_ppm = 100000, .burn_ppm = 500000, .stake_ppm = 100000, .demand_ppm = 400000};
    const struct gm_message bond = {.type = GM_MESSAGE_BOND,
                                    .bond = {.request = {200}, .nano = 1u << 30}};
    payday_open(&payday, &terms, 64);
    desk->broker->config.price_moves = true;
    desk->broker->ledger.book.price = desk->config.price / 2 * 3;
    payday_work(&payday, WORKER, 10);
    payday_credit(&payday, WORKER, bond.bond.nano, false);
    cr_assert_eq(gm_desk_ask(desk, WORKER, &bond)->type, GM_MESSAGE_OK);
    return balance_nano(GM_ACCOUNT_HELD);
}

static void rebates_expect(uint64_t pay)
{
    desk->config.burn_ppm = desk->config.stake_ppm = desk->config.demand_ppm = 0;
    desk->config.fee_ppm = 900000;
    desk->config.price *= 4;
    terms_change();
    payday_wait(&payday, 9);
    cr_assert_gt(pay, 1000);
    /* Of the fee, a tenth comes back for the stake and a fifth for demand. */
    cr_assert_float_eq((double)balance_nano(GM_ACCOUNT_FREE), 0.93 * (double)pay, 3);
    cr_assert_float_eq((double)balance_nano(GM_ACCOUNT_BURNT), 0.05 * (double)pay, 2);
}

Test(earned, pay_keeps_its_rebates)
{
    rebates_expect(rebates_earn());
}

Test(earned, a_stake_that_is_being_withdrawn_earns_no_rebate)
{
    const uint64_t pay = rebates_earn();
    const struct gm_message back = {.type = GM_MESSAGE_BOND,
                                    .bond = {.request = {201}, .nano = 1u << 30, .out = true}};
    cr_assert_eq(gm_desk_ask(desk, WORKER, &back)->type, GM_MESSAGE_OK);
    payday_wait(&payday, 9);
    cr_assert_float_eq((double)balance_nano(GM_ACCOUNT_FREE), 0.92 * (double)pay, 3);
}

Test(earned, pay_that_leaves_escrow_in_parts_gets_the_rebate_for_demand_once)
{
    const uint64_t pay = 4 * rebates_earn();
    payday_work(&payday, WORKER, 30);
    payday_wait(&payday, 9);
    /* Each of the 20 releases may round. */
    cr_assert_float_eq((double)balance_nano(GM_ACCOUNT_FREE), 0.93 * (double)pay, 40);
}

Test(earned, new_terms_wait_for_their_whole_notice)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 1}, 4);
    desk->config.fee_ppm = 2;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 0);
    gm_desk_tick(desk, desk->config.notice_ms - 1000);
    cr_assert_eq(gm_broker_config_of(desk->broker)->fee_ppm, 1);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(gm_broker_config_of(desk->broker)->fee_ppm, 2);
}

Test(earned, a_buyer_can_put_its_whole_balance_into_a_budget_and_no_more)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 4);
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET, .budget = {.request = {99}}};
    memcpy(ask.budget.job, payday.story.job, GM_ID_BYTES);
    ask.budget.nano = payday_free_balance_nano(&payday, BUYER) + 1;
    story_expect_error(gm_desk_ask(desk, BUYER, &ask), GM_REFUSED);
    ask.budget.nano--;
    cr_assert_eq(gm_desk_ask(desk, BUYER, &ask)->type, GM_MESSAGE_OK);
}

Test(earned, a_job_runs_at_exactly_its_highest_price)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 4);
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.request = {99}, .price_max = desk->config.price}};
    memcpy(ask.budget.job, payday.story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &ask)->type, GM_MESSAGE_OK);
    payday_work(&payday, WORKER, 1);
}

Test(earned, the_first_pay_after_a_restore_is_not_for_lost_work)
{
    uint64_t lost_nano;
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 4);
    desk->broker->config.books = (struct gm_broker_books){desk->store, gm_broker_ledger_query};
    payday_work(&payday, WORKER, 1);
    const uint64_t first_nano = balance_nano(GM_ACCOUNT_HELD);
    struct gm_broker_job *job = desk->broker->jobs[0];
    job->lost[1] = desk->broker->ledger.book.next;
    payday_work(&payday, WORKER, 1);
    const struct gm_broker_forfeit forfeit = {desk->keys[WORKER].public_key,
                                              balance_nano(GM_ACCOUNT_HELD), desk->unix_ms / 1000,
                                              desk->broker->ledger.book.next};
    cr_assert_eq(gm_broker_forfeit_lost_work_sum(desk->broker, job, &forfeit, &lost_nano), GM_OK);
    cr_assert_eq(lost_nano, first_nano);
}

/* Lets a test call the broker's functions as if it handled an event. */
static struct gm_broker *event_begin(void)
{
    static struct gm_broker_event event;
    event.now = (struct gm_broker_time){desk->now_ms, desk->unix_ms, 0};
    desk->broker->event = &event;
    desk->broker->out = &desk->out;
    return desk->broker;
}

Test(earned, no_posting_overdraws_an_account)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 4);
    payday_credit(&payday, WORKER, 5, false);
    const struct gm_account own =
        gm_broker_account_free(desk->broker, &desk->keys[WORKER].public_key);
    cr_assert_eq(gm_broker_credits_move(event_begin(), GM_POSTING_BURN, own,
                                        gm_account_make(GM_ACCOUNT_BURNT, NULL), 6,
                                        &(struct gm_broker_id){{0}}),
                 GM_INTERNAL);
}

Test(earned, pay_for_a_dispute_that_a_restore_lost_keeps_its_fee)
{
    const struct gm_broker_disputant party = {.key = {{9}},
                                              .flops = 1000,
                                              .price = GM_COST_UNIT,
                                              .fees = {.known = true, .fee_ppm = 250000}};
    bool paid;
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 10000}, 4);
    payday_credit(&payday, OPERATOR, 1000, false);
    const struct gm_broker_id job = gm_broker_id_of(payday.story.job);
    cr_assert(gm_broker_lost_work_pay(event_begin(), &job, &party, &paid) == GM_OK && paid);
    payday_wait(&payday, 9);
    cr_assert_eq(gm_broker_unpaid_nano(desk->broker, &party.key), 750);
}

Test(earned, a_forfeit_after_the_jobs_end_goes_to_its_buyer_and_lowers_its_cost)
{
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 4);
    payday_work(&payday, WORKER, 2);
    memcpy(cancel.cancel.job, payday.story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
    cr_assert_eq(desk->broker->jobs[0]->state, GM_JOB_CANCELLED);
    const uint64_t pay = balance_nano(GM_ACCOUNT_HELD),
                   before = payday_free_balance_nano(&payday, BUYER);
    const uint64_t cost = gm_desk_job(desk, payday.story.job).cost_nano;
    struct gm_broker_worker *liar =
        gm_broker_worker_find(desk->broker, &desk->keys[WORKER].public_key);
    cr_assert_eq(gm_broker_forfeit(event_begin(), liar), GM_OK);
    cr_assert(pay > 0 && payday_free_balance_nano(&payday, BUYER) == before + pay);
    cr_assert_eq(gm_desk_job(desk, payday.story.job).cost_nano, cost - pay);
}

/* Rewrites the broker's pay and accounts as version 19 stored them. */
static void store_downgrade(void)
{
    struct gm_broker *broker = desk->broker;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &desk->keys[WORKER].public_key);
    struct gm_broker_out out;
    for (size_t i = 0; i < broker->ledger.lot_count; i++) {
        struct gm_broker_lot *lot = broker->ledger.lots[i];
        worker->stake.wanted_nano += lot->wanted_nano;
        lot->fees = (struct gm_broker_fees){.known = false};
        lot->wanted_nano = 0;
    }
    for (size_t i = 0; i < broker->lease_count; i++)
        broker->leases[i]->fees = (struct gm_broker_fees){.known = false};
    for (size_t i = 0; i < broker->ledger.account_count; i++)
        broker->ledger.accounts[i]->unpaid_nano = broker->ledger.accounts[i]->budgeted_nano = 0;
    gm_broker_out_init(&out);
    for (size_t i = 0; i < broker->ledger.lot_count; i++) {
        struct gm_broker_lot stored = *broker->ledger.lots[i];
        stored.fees = gm_broker_fees_of(&broker->config);
        cr_assert_eq(gm_broker_out_drop(&out, gm_broker_lot_key(&stored)), GM_OK);
    }
    cr_assert_eq(gm_broker_snapshot(broker, &out), GM_OK);
    cr_assert_eq(gm_store_apply(desk->store, out.entries, out.entry_count, NULL), GM_OK);
    gm_broker_out_fini(&out);
}

Test(earned, an_old_escrow_keeps_the_fees_that_were_in_force_at_the_upgrade)
{
    const uint64_t pay = rebates_earn();
    store_downgrade();
    gm_desk_upgrade(desk);
    gm_desk_upgrade(desk);
    rebates_expect(pay);
}

Test(earned, an_upgrade_finds_unpaid_earnings_and_spending_in_the_postings)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 0}, 64);
    desk->config.books = (struct gm_broker_books){desk->store, gm_broker_ledger_query};
    payday_work(&payday, WORKER, 3);
    payday_wait(&payday, 9);
    payday_credit(&payday, WORKER, balance_nano(GM_ACCOUNT_FREE) - 7, true);
    payday_credit(&payday, WORKER, 500, false);
    store_downgrade();
    for (int i = 0; i < 2; i++) {
        gm_desk_upgrade(desk);
        gm_desk_restart(desk);
        cr_assert_eq(gm_broker_unpaid_nano(desk->broker, &desk->keys[WORKER].public_key), 7);
        cr_assert_eq(gm_broker_budgeted_nano(desk->broker, &desk->keys[BUYER].public_key),
                     desk->budget_nano);
    }
}

/* ---- single moves ---- */

static struct gm_broker_account accounts[GM_ACCOUNT_KINDS];
static const struct gm_broker_account *const own = &accounts[GM_ACCOUNT_FREE];

static void move(enum gm_posting_kind kind, enum gm_account_kind from, enum gm_account_kind to,
                 uint64_t nano)
{
    accounts[from].row.account.bytes[0] = (uint8_t)from;
    accounts[to].row.account.bytes[0] = (uint8_t)to;
    gm_broker_move_apply(&(struct gm_posting_token){.kind = kind}, &accounts[from], &accounts[to],
                         nano);
}

static void earn_100_and_buy_50(void)
{
    move(GM_POSTING_CREDIT, GM_ACCOUNT_OUTSIDE, GM_ACCOUNT_HELD, 100);
    move(GM_POSTING_RELEASE, GM_ACCOUNT_HELD, GM_ACCOUNT_FREE, 100);
    move(GM_POSTING_CREDIT, GM_ACCOUNT_OUTSIDE, GM_ACCOUNT_FREE, 50);
}

Test(origin, a_job_spends_bought_credits_first_and_returns_the_other_earnings)
{
    earn_100_and_buy_50();
    move(GM_POSTING_BUDGET, GM_ACCOUNT_FREE, GM_ACCOUNT_JOB, 120);
    cr_assert_eq(own->unpaid_nano, 30);
    move(GM_POSTING_PAY, GM_ACCOUNT_JOB, GM_ACCOUNT_HELD, 60);
    move(GM_POSTING_REFUND, GM_ACCOUNT_JOB, GM_ACCOUNT_FREE, 60);
    cr_assert(own->unpaid_nano == 90 && own->budgeted_nano == 60);
    cr_assert_eq(accounts[GM_ACCOUNT_HELD].unpaid_nano, 0);
    move(GM_POSTING_FORFEIT, GM_ACCOUNT_HELD, GM_ACCOUNT_FREE, 20);
    move(GM_POSTING_CREDIT, GM_ACCOUNT_OUTSIDE, GM_ACCOUNT_STAKE, 5);
    move(GM_POSTING_AMENDS, GM_ACCOUNT_STAKE, GM_ACCOUNT_FREE, 5);
    cr_assert(own->unpaid_nano == 90 && own->budgeted_nano == 35);
}

Test(origin, a_gift_does_not_become_earnings_by_passing_through_a_budget)
{
    earn_100_and_buy_50();
    move(GM_POSTING_BUDGET, GM_ACCOUNT_FREE, GM_ACCOUNT_JOB, 150);
    move(GM_POSTING_TRUSTED_PAY, GM_ACCOUNT_JOB, GM_ACCOUNT_OPERATOR, 150);
    move(GM_POSTING_CREDIT, GM_ACCOUNT_OUTSIDE, GM_ACCOUNT_FREE, 80);
    move(GM_POSTING_BUDGET, GM_ACCOUNT_FREE, GM_ACCOUNT_JOB, 80);
    move(GM_POSTING_REFUND, GM_ACCOUNT_JOB, GM_ACCOUNT_FREE, 80);
    cr_assert(own->nano == 80 && own->unpaid_nano == 0);
}

Test(origin, staked_earnings_come_back_as_earnings)
{
    earn_100_and_buy_50();
    move(GM_POSTING_STAKE, GM_ACCOUNT_FREE, GM_ACCOUNT_STAKE, 70);
    cr_assert_eq(own->unpaid_nano, 80);
    move(GM_POSTING_STAKE, GM_ACCOUNT_STAKE, GM_ACCOUNT_FREE, 30);
    cr_assert_eq(own->unpaid_nano, 100);
}

Test(origin, a_part_of_a_budget_that_returns_brings_its_earnings_first)
{
    earn_100_and_buy_50();
    move(GM_POSTING_BUDGET, GM_ACCOUNT_FREE, GM_ACCOUNT_JOB, 150);
    move(GM_POSTING_REFUND, GM_ACCOUNT_JOB, GM_ACCOUNT_FREE, 100);
    cr_assert_eq(own->unpaid_nano, 100);
}

Test(origin, a_fee_is_nobodys_unpaid_earnings)
{
    move(GM_POSTING_CREDIT, GM_ACCOUNT_OUTSIDE, GM_ACCOUNT_HELD, 10);
    move(GM_POSTING_RELEASE, GM_ACCOUNT_HELD, GM_ACCOUNT_OPERATOR, 10);
    cr_assert_eq(accounts[GM_ACCOUNT_OPERATOR].unpaid_nano, 0);
}
