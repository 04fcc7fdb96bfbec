/* Tests workers' stakes ("bonds"), and how the broker's fee is split under its terms. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/draw.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/token/token_terms.h"
#include "payday.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/state/table.h"

static const struct gm_broker_config shared = {
    .fee_ppm = 100000, .burn_ppm = 400000, .stake_ppm = 300000, .demand_ppm = 300000};

static struct payday payday;

static enum gm_message_type bond_request_send(int who, uint64_t nano, bool out)
{
    struct gm_message message = {
        .type = GM_MESSAGE_BOND,
        .bond = {.request = {++payday.request, 2}, .nano = nano, .out = out}};
    return gm_desk_ask(&payday.story.desk, who, &message)->type;
}

static uint64_t account_balance_nano(enum gm_account_kind kind, int who)
{
    const struct gm_desk *desk = &payday.story.desk;
    return gm_broker_balance(desk->broker, gm_account_make(kind, desk->keys[who].public_key.bytes));
}

static void ledger_zero_sum_expect(void)
{
    const struct gm_broker *broker = payday.story.desk.broker;
    int64_t sum = 0;
    for (size_t i = 0; i < broker->ledger.account_count; i++)
        sum += broker->ledger.accounts[i]->nano;
    cr_assert_eq(sum, 0);
}

/* Trading with oneself must lose money under any fee terms and with any stake. */
Test(bond_request_send, nobody_gains_by_paying_himself)
{
    uint64_t state = 5;
    for (int i = 0; i < 100000; i++) {
        const struct gm_broker_fees terms = {
            .burn_ppm = (uint32_t)(gm_draw_next(&state) % 1000001),
            .stake_ppm = (uint32_t)(gm_draw_next(&state) % 1000001),
            .demand_ppm = (uint32_t)(gm_draw_next(&state) % 1000001)};
        const uint64_t freed =
            1 + gm_draw_next(&state) % (UINT64_C(1) << (1 + gm_draw_next(&state) % 60));
        const uint64_t fee = gm_draw_next(&state) % (freed + 1);
        const uint64_t held = freed + gm_draw_next(&state) % (UINT64_C(1) << 60);
        const uint64_t wanted = gm_draw_next(&state) % (freed + 1);
        const struct gm_broker_fee split = gm_broker_fee_split(
            &terms, fee, freed, held, gm_draw_next(&state) % (UINT64_C(1) << 61), wanted);
        cr_assert(split.back <= fee / 2 && split.back <= split.burnt &&
                  split.burnt + split.back <= fee);
    }
}

Test(bond_request_send, the_rebate_that_terms_promise_is_the_one_that_is_paid)
{
    for (uint32_t burn_ppm = 0; burn_ppm <= GM_PPM; burn_ppm += 100000) {
        for (uint32_t stake_ppm = 0; stake_ppm <= GM_PPM; stake_ppm += 125000) {
            const struct gm_broker_fees terms = {.burn_ppm = burn_ppm, .stake_ppm = stake_ppm};
            cr_assert_eq(gm_broker_fee_split(&terms, GM_PPM, 1, 1, 1, 0).back,
                         gm_terms_rebate_ppm(stake_ppm, burn_ppm));
        }
    }
}

Test(bond_request_send, is_refused_where_nothing_is_burnt_and_so_nothing_comes_back)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 100000, .stake_ppm = 300000}, 64);
    payday_work(&payday, GM_DESK_WORKER, 8);
    payday_credit(&payday, GM_DESK_WORKER, 1000, false);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, 1000, false), GM_MESSAGE_ERROR);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_STAKE, GM_DESK_WORKER), 0);
    payday_close(&payday);
}

Test(bond_request_send, brings_back_a_part_of_the_fee_and_returns_after_notice)
{
    payday_open(&payday, &shared, 64);
    /* The worker has earned nothing to stake yet. */
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, 1, false), GM_MESSAGE_ERROR);
    payday_work(&payday, GM_DESK_WORKER, 8);
    payday_work(&payday, GM_DESK_OTHER, 8);
    payday_wait(&payday, 9);
    const uint64_t earned = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    const uint64_t burnt = account_balance_nano(GM_ACCOUNT_BURNT, 0);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_OTHER), earned);
    cr_assert_gt(burnt, 0);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, earned + 1, false), GM_MESSAGE_ERROR);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, earned, false), GM_MESSAGE_OK);
    gm_desk_restart(&payday.story.desk);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_STAKE, GM_DESK_WORKER), earned);

    payday_work(&payday, GM_DESK_WORKER, 8);
    payday_work(&payday, GM_DESK_OTHER, 8);
    payday_wait(&payday, 9);
    const uint64_t more = payday_free_balance_nano(&payday, GM_DESK_OTHER) - earned;
    const uint64_t fee = more / 9; /* The fee is a tenth of the gross pay. */
    cr_assert_gt(payday_free_balance_nano(&payday, GM_DESK_WORKER), more + fee / 5);
    cr_assert_lt(payday_free_balance_nano(&payday, GM_DESK_WORKER), more + fee / 3);

    const uint64_t before = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, earned + 1, true), GM_MESSAGE_ERROR);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, earned, true), GM_MESSAGE_OK);
    payday_wait(&payday, 13);
    gm_desk_restart(&payday.story.desk);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), before);
    payday_wait(&payday, 1);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), before + earned);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_STAKE, GM_DESK_WORKER), 0);
    ledger_zero_sum_expect();
    payday_close(&payday);
}

/* Runs one step. Worker `first` computes one gradient, `others` the rest, and the trusted worker
   whatever else the step needs. */
static void training_step_run(int first, int others)
{
    struct story *story = &payday.story;
    const uint32_t step = story->desk.broker->jobs[0]->step;
    payday_work(&payday, first, 1);
    payday_work(&payday, others, 1);
    while (story->desk.broker->jobs[0]->step == step)
        (void)gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, payday.request++);
}

static void wrong_result_deliver(int who)
{
    struct story *story = &payday.story;
    story_begin(story, who, payday.request++);
    story_attest(story, who);
    story->desk.outcome = GM_BROKER_OUTCOME_WRONG;
    (void)gm_desk_upload(&story->desk, who, &story->work);
    story->desk.outcome = GM_BROKER_OUTCOME_RIGHT;
    cr_assert(story_standing(story, who).banned);
}

/* A worker with a stake of `bond_nano` is caught cheating after two steps were built on its
   results, so those steps are rechecked. */
static void staked_cheater_catch(uint64_t bond_nano, uint64_t *harm, uint64_t *left)
{
    payday_open(&payday, &shared, 2);
    training_step_run(GM_DESK_WORKER, GM_DESK_OTHER);
    payday_credit(&payday, GM_DESK_WORKER, bond_nano, false);
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, bond_nano, false), GM_MESSAGE_OK);
    /* A withdrawn stake can still be slashed until its notice period ends. */
    cr_assert_eq(bond_request_send(GM_DESK_WORKER, bond_nano, true), GM_MESSAGE_OK);
    training_step_run(GM_DESK_WORKER, GM_DESK_OTHER);
    wrong_result_deliver(GM_DESK_WORKER);
    const struct gm_broker *broker = payday.story.desk.broker;
    char told[256] = "";
    gm_broker_stake_describe(
        broker, gm_broker_worker_find(broker, &payday.story.desk.keys[GM_DESK_WORKER].public_key),
        told, sizeof told);
    cr_assert_not_null(strstr(told, "which is slashed on 2"), "%s", told);
    const struct gm_message back = {
        .type = GM_MESSAGE_BOND,
        .bond = {.request = {++payday.request, 2}, .nano = 1, .out = true}};
    const struct gm_bytes refusal =
        gm_desk_ask(&payday.story.desk, GM_DESK_WORKER, &back)->error.text;
    (void)snprintf(told, sizeof told, "%.*s", (int)refusal.size_bytes, (const char *)refusal.data);
    cr_assert_not_null(strstr(told, "banned"), "%s", told);
    training_step_run(GM_DESK_OTHER, GM_DESK_OTHER);
    training_step_run(GM_DESK_OTHER, GM_DESK_OTHER);
    cr_assert_eq(broker->jobs[0]->doubtful_steps, 0);
    cr_assert_eq(broker->ledger.debt_count, 1);
    *harm = broker->ledger.debts[0]->nano;
    *left = broker->jobs[0]->budget.returned_nano;
    payday_wait(&payday, 6);
    gm_desk_restart(&payday.story.desk);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_STAKE, GM_DESK_WORKER), bond_nano);
    payday_wait(&payday, 1);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_STAKE, GM_DESK_WORKER), 0);
    cr_assert_eq(payday.story.desk.broker->ledger.debt_count, 0);
    *left = payday.story.desk.broker->jobs[0]->budget.returned_nano - *left;
    ledger_zero_sum_expect();
}

Test(bond_request_send, of_a_liar_pays_who_was_harmed_and_half_of_the_rest_is_burnt)
{
    for (uint64_t odd = 0; odd < 2; odd++) {
        uint64_t harm, amends;
        staked_cheater_catch((UINT64_C(1) << 50) + odd, &harm, &amends);
        cr_assert_gt(harm, 0);
        cr_assert_eq(amends, harm);
        const uint64_t rest = (UINT64_C(1) << 50) + odd - harm;
        cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), rest / 2);
        cr_assert_eq(account_balance_nano(GM_ACCOUNT_BURNT, 0), rest - rest / 2);
        payday_close(&payday);
    }
}

Test(bond_request_send, that_is_too_small_goes_to_the_harmed_alone)
{
    uint64_t harm, amends;
    staked_cheater_catch(1000, &harm, &amends);
    cr_assert_gt(harm, 1000);
    cr_assert_eq(amends, 1000);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 0);
    cr_assert_eq(account_balance_nano(GM_ACCOUNT_BURNT, 0), 0);
    payday_close(&payday);
}

/* Returns a worker that has been paid, for tests that then corrupt its numbers. A damaged database
   can hold any values, and the broker must report that instead of aborting. */
static struct gm_broker_worker *paid_worker(void)
{
    payday_open(&payday, &shared, 64);
    payday_work(&payday, GM_DESK_WORKER, 8);
    const struct gm_desk *desk = &payday.story.desk;
    return gm_broker_worker_find(desk->broker, &desk->keys[GM_DESK_WORKER].public_key);
}

static void tick_expect_fault(const char *text)
{
    struct gm_desk *desk = &payday.story.desk;
    const uint64_t month_ms = 30 * (uint64_t)GM_DAY_MS;
    const struct gm_broker_event event = {
        .kind = GM_BROKER_TICK, .now = {desk->now_ms + month_ms, desk->unix_ms + month_ms, 0}};
    gm_broker_out_reset(&desk->out);
    cr_assert_eq(gm_broker_step(desk->broker, &event, &desk->out), GM_INTERNAL);
    cr_assert_str_eq(desk->out.err.text, text);
    payday_close(&payday);
}

Test(bond_request_send, a_damaged_fee_remainder_is_an_error)
{
    paid_worker()->pay.fee_rest = UINT64_MAX;
    tick_expect_fault("a fee is larger than the pay that it is taken from");
}

Test(bond_request_send, a_damaged_escrow_is_an_error)
{
    paid_worker()->pay.escrow.held[0] = UINT64_MAX - (UINT64_C(1) << 40);
    tick_expect_fault("a posting moves more than an account can hold");
}
