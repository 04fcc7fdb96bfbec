/* Tests on-chain payouts: each key is paid once at the right address, and the public log agrees. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/tlog/books.h"
#include "foundations/trust/token/token_payout.h"
#include "payday.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/state.h"
#include "training/job/cost.h"

static const char *const homes[] = {"0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",
                                    "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359",
                                    "0xdbF03B407c01E7cD3CBea99509d93f8DDDC8C6FB"};

static struct payday payday;

static void default_payday_open(uint32_t fee_ppm)
{
    struct gm_broker_config terms = {.fee_ppm = fee_ppm};
    payday_contract_add(&terms, "8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:18");
    payday_contract_add(&terms, "10:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:6");
    payday_open(&payday, &terms, 64);
}

static void expect_refusal(const struct gm_message *reply, const char *why)
{
    char text[GM_WIRE_TEXT_MAX + 1];
    cr_assert_eq(reply->type, GM_MESSAGE_ERROR);
    (void)snprintf(text, sizeof text, "%.*s", (int)reply->error.text.size_bytes,
                   (const char *)reply->error.text.data);
    cr_assert_not_null(strstr(text, why), "%s", text);
}

/* Returns the total that the last settlement gives the address `home` on `chain`. */
static uint64_t settled_total_nano(uint64_t chain, const char *home)
{
    for (size_t i = 0; i < payday.count; i++) {
        struct gm_chain_contract purse;
        char text[GM_CHAIN_ADDRESS_CHARS];
        const uint8_t *address = gm_account_chain_decode(&payday.list[i].account, &purse);
        if (purse.chain == chain && strcmp(gm_chain_address_text(text, chain, address), home) == 0)
            return payday.list[i].total_nano;
    }
    return 0;
}

Test(payout, the_first_address_gets_all_that_was_earned_and_is_paid_once_a_day)
{
    default_payday_open(100000);
    payday_work(&payday, GM_DESK_WORKER, 10);
    payday_wait(&payday, 9);
    const uint64_t earned = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    cr_assert_gt(earned, 0);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[0])->type,
                 GM_MESSAGE_OK);
    payday_wait(&payday, 1);
    gm_desk_restart(&payday.story.desk);
    for (int i = 0; i < 2; i++) {
        payday_settle(&payday);
        cr_assert_eq(settled_total_nano(8453, homes[0]), earned);
        cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 0);
        gm_desk_restart(&payday.story.desk);
    }
    payday_work(&payday, GM_DESK_WORKER, 1);
    payday_wait(&payday, 9);
    const uint64_t more = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    payday_settle(&payday);
    cr_assert_eq(settled_total_nano(8453, homes[0]), earned + more);
    payday_close(&payday);
}

static void address_expect_ok(uint64_t chain, const char *home)
{
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, chain, home)->type,
                 GM_MESSAGE_OK);
}

/* Has the worker earn for some tasks, and be paid at homes[0], which makes that address final. */
static void first_address_pay(unsigned tasks)
{
    payday_work(&payday, GM_DESK_WORKER, tasks);
    address_expect_ok(8453, homes[0]);
    payday_wait(&payday, 9);
    payday_settle(&payday);
}

Test(payout, a_first_address_can_be_corrected_until_it_is_paid_which_waits_a_day)
{
    struct gm_desk *desk = &payday.story.desk;
    default_payday_open(0);
    payday_work(&payday, GM_DESK_WORKER, 4);
    payday_wait(&payday, 9);
    const uint64_t earned = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    address_expect_ok(8453, homes[0]);
    gm_desk_tick(desk, GM_DAY_MS - 1);
    gm_desk_restart(desk);
    payday_settle(&payday);
    cr_assert_eq(payday.count, 0);
    payday_wait(&payday, 3);
    for (int i = 0; i < 5; i++)
        address_expect_ok(10, homes[1 + i % 2]);
    expect_refusal(payday_address_register(&payday, GM_DESK_WORKER, 10, homes[2]), "too often");
    payday_settle(&payday);
    cr_assert_eq(payday.count, 0, "the corrected address did not wait");
    payday_wait(&payday, 1);
    payday_settle(&payday);
    cr_assert(payday.count == 1 && settled_total_nano(10, homes[1]) == earned);
    payday_close(&payday);
}

Test(payout, a_debit_pays_the_oldest_earnings_whichever_address_they_were_for)
{
    default_payday_open(0);
    first_address_pay(1);
    const uint64_t first = settled_total_nano(8453, homes[0]);
    payday_work(&payday, GM_DESK_WORKER, 3);
    address_expect_ok(8453, homes[1]);
    payday_wait(&payday, 9);
    payday_credit(&payday, GM_DESK_WORKER, payday_free_balance_nano(&payday, GM_DESK_WORKER), true);
    payday_work(&payday, GM_DESK_WORKER, 2);
    payday_wait(&payday, 9);
    const uint64_t later = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    payday_settle(&payday);
    cr_assert_eq(settled_total_nano(8453, homes[0]), first);
    cr_assert_eq(settled_total_nano(8453, homes[1]), later);
    payday_close(&payday);
}

Test(payout, each_address_gets_its_own_work_after_the_fee_although_that_was_in_escrow)
{
    default_payday_open(100000);
    first_address_pay(1);
    const double task = (double)settled_total_nano(8453, homes[0]);
    address_expect_ok(8453, homes[1]);
    payday_wait(&payday, 6);
    payday_work(&payday, GM_DESK_WORKER, 3);
    payday_wait(&payday, 1);
    payday_settle(&payday);
    payday_work(&payday, GM_DESK_WORKER, 2);
    payday_wait(&payday, 9);
    payday_settle(&payday);
    cr_assert_float_eq((double)settled_total_nano(8453, homes[0]), 4 * task, 5);
    cr_assert_float_eq((double)settled_total_nano(8453, homes[1]), 2 * task, 5);
    payday_close(&payday);
}

Test(payout, a_days_settlement_does_not_grow_when_it_is_asked_for_again)
{
    default_payday_open(0);
    first_address_pay(1);
    const uint64_t first = settled_total_nano(8453, homes[0]);
    payday_work(&payday, GM_DESK_WORKER, 25);
    cr_assert_gt(payday_free_balance_nano(&payday, GM_DESK_WORKER), 0);
    payday_settle(&payday);
    cr_assert_eq(settled_total_nano(8453, homes[0]), first);
    payday_close(&payday);
}

Test(payout, another_address_gets_what_is_earned_from_a_week_later_on)
{
    default_payday_open(0);
    first_address_pay(1);
    payday_work(&payday, GM_DESK_WORKER, 3);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 10, homes[1])->type,
                 GM_MESSAGE_OK);
    payday_wait(&payday, 6);
    payday_work(&payday, GM_DESK_WORKER, 3);
    payday_wait(&payday, 1);
    payday_work(&payday, GM_DESK_WORKER, 2);
    payday_wait(&payday, 9);
    payday_settle(&payday);
    const uint64_t task = settled_total_nano(10, homes[1]) / 2;
    cr_assert_gt(task, 0);
    /* Pay is exact over all tasks together, so each single task may be off by a nano-credit. */
    cr_assert_le(settled_total_nano(8453, homes[0]) - 7 * task, 7);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 0);
    payday_close(&payday);
}

Test(payout, a_change_can_be_taken_back_until_it_holds)
{
    default_payday_open(0);
    first_address_pay(1);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[1])->type,
                 GM_MESSAGE_OK);
    expect_refusal(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[2]), "tomorrow");
    payday_wait(&payday, 6);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[0])->type,
                 GM_MESSAGE_OK);
    payday_wait(&payday, 2);
    payday_work(&payday, GM_DESK_WORKER, 1);
    payday_wait(&payday, 9);
    payday_settle(&payday);
    cr_assert_eq(payday.count, 1);
    cr_assert_gt(settled_total_nano(8453, homes[0]), 0);
    payday_close(&payday);
}

Test(payout, two_keys_may_have_one_address)
{
    default_payday_open(0);
    payday_work(&payday, GM_DESK_WORKER, 2);
    payday_work(&payday, GM_DESK_OTHER, 3);
    payday_wait(&payday, 9);
    const uint64_t both = payday_free_balance_nano(&payday, GM_DESK_WORKER) +
                          payday_free_balance_nano(&payday, GM_DESK_OTHER);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[0])->type,
                 GM_MESSAGE_OK);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_OTHER, 8453, homes[0])->type,
                 GM_MESSAGE_OK);
    payday_wait(&payday, 1);
    payday_settle(&payday);
    cr_assert_eq(payday.count, 1);
    cr_assert_eq(settled_total_nano(8453, homes[0]), both);
    payday_close(&payday);
}

/* Deposited credits are only for buying work and are never paid out. Neither are earnings that have
   been paid in another way. */
Test(payout, only_what_was_earned_and_is_there_still_goes)
{
    default_payday_open(0);
    payday_work(&payday, GM_DESK_WORKER, 3);
    cr_assert_eq(payday_address_register(&payday, GM_DESK_WORKER, 8453, homes[0])->type,
                 GM_MESSAGE_OK);
    payday_wait(&payday, 9);
    const uint64_t earned = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    payday_credit(&payday, GM_DESK_WORKER, 500, false);
    payday_settle(&payday);
    cr_assert_eq(settled_total_nano(8453, homes[0]), earned);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 500);

    payday_work(&payday, GM_DESK_WORKER, 3);
    payday_wait(&payday, 9);
    payday_credit(&payday, GM_DESK_WORKER, payday_free_balance_nano(&payday, GM_DESK_WORKER) - 507,
                  true);
    payday_settle(&payday);
    cr_assert_eq(settled_total_nano(8453, homes[0]), earned + 7);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 500);
    payday_close(&payday);
}

Test(payout, credits_that_are_bought_after_a_payment_by_bank_stay)
{
    default_payday_open(0);
    payday_work(&payday, GM_DESK_WORKER, 3);
    payday_wait(&payday, 9);
    const uint64_t earned = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    payday_credit(&payday, GM_DESK_WORKER, earned, true);
    payday_credit(&payday, GM_DESK_WORKER, 2 * earned, false);
    address_expect_ok(8453, homes[0]);
    payday_wait(&payday, 1);
    payday_settle(&payday);
    cr_assert(payday.count == 0 && payday_free_balance_nano(&payday, GM_DESK_WORKER) == 2 * earned);
    payday_close(&payday);
}

Test(payout, strangers_cannot_write_into_the_log_nor_settle)
{
    struct gm_message settle = {.type = GM_MESSAGE_SETTLE};
    default_payday_open(0);
    expect_refusal(payday_address_register(&payday, GM_DESK_OTHER, 8453, homes[0]),
                   "earned nothing yet");
    payday_work(&payday, GM_DESK_WORKER, 1);
    expect_refusal(payday_address_register(&payday, GM_DESK_WORKER, 1, homes[0]),
                   "does not pay out on");
    expect_refusal(gm_desk_ask(&payday.story.desk, GM_DESK_WORKER, &settle), "only the operator");
    struct gm_desk *desk = &payday.story.desk;
    struct gm_payout_token payout = {.audience = desk->broker->audience, .chain = 8453};
    memset(payout.address, 9, 20);
    struct gm_message ask = {.type = GM_MESSAGE_PAYOUT};
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, &desk->keys[GM_DESK_OTHER], &token, NULL), GM_OK);
    ask.payout.token = gm_buf_view(&token);
    expect_refusal(gm_desk_ask(desk, GM_DESK_WORKER, &ask), "another key");
    token.data[token.size_bytes - 1] ^= 1;
    expect_refusal(gm_desk_ask(desk, GM_DESK_OTHER, &ask), "signature");
    gm_buf_fini(&token);
    payday_close(&payday);
}

/* ---- the public log ---- */

static struct gm_tlog_books books;
static struct gm_leaf leaf;

static enum gm_status leaf_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_LEAF_BYTES_MAX);
    cr_assert_eq(gm_broker_log_leaf_encode(entry->value, &bytes), GM_OK);
    cr_assert_eq(gm_leaf_read(&leaf, gm_buf_view(&bytes), err), GM_OK, "%s", err->text);
    cr_assert_eq(gm_tlog_books_leaf_apply(&books, &leaf, err), GM_OK, "%s", err->text);
    *(size_t *)ctx += leaf.kind == GM_LEAF_PAYOUT;
    gm_buf_fini(&bytes);
    return GM_OK;
}

Test(payout, the_log_tells_what_every_address_has)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_LOG}, to = {.kind = GM_ENTRY_LOG + 1};
    struct gm_error err = {.text = ""};
    size_t named = 0;
    default_payday_open(50000);
    for (int i = 0; i < 3; i++) {
        payday_work(&payday, GM_DESK_WORKER, 2);
        payday_work(&payday, GM_DESK_OTHER, 1);
        (void)payday_address_register(&payday, GM_DESK_WORKER, i == 1 ? 10 : 8453, homes[i]);
        (void)payday_address_register(&payday, GM_DESK_OTHER, 8453, homes[0]);
        payday_wait(&payday, 9);
        payday_settle(&payday);
    }
    payday_wait(&payday, 1);
    cr_assert_eq(gm_store_range(payday.story.desk.store, &from, &to, leaf_visit, &named, &err),
                 GM_OK);
    cr_assert_eq(named, 4);
    cr_assert_eq(payday.count, 2);
    for (size_t i = 0; i < payday.count; i++)
        cr_assert_eq(gm_tlog_books_balance(&books, &payday.list[i].account),
                     (int64_t)payday.list[i].total_nano);
    int64_t sum = 0;
    for (int kind = 0; kind < GM_ACCOUNT_KINDS; kind++)
        sum += books.totals_nano[kind];
    cr_assert_eq(sum, 0);
    gm_tlog_books_fini(&books);
    payday_close(&payday);
}
