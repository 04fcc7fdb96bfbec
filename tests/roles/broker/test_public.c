/* Tests the public page's pay by device model, and the operator's list of balances. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "payday.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/model_pay.h"
#include "roles/broker/report/public.h"
#include "roles/broker/state/table.h"

enum { OPERATOR = 1, WORKER = GM_DESK_WORKER, OTHER = GM_DESK_OTHER, DAY_MS = 86400000 };

static struct payday payday;
static struct gm_desk *const desk = &payday.story.desk;
static struct gm_broker_model_pay sums[GM_MODEL_PAY_LISTED + 1];

static void payday_end(void)
{
    payday_close(&payday);
}

TestSuite(public, .fini = payday_end);

static void sums_read(void)
{
    cr_assert_eq(gm_broker_model_pay_sum(desk->broker, desk->unix_ms / DAY_MS, sums), GM_OK);
}

static void greet(int who, const char *name)
{
    const struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                                     .hello = {.name = gm_message_text(name), .profiles = 1}};
    cr_assert_eq(gm_desk_ask(desk, who, &hello)->type, GM_MESSAGE_HELLO_OK);
}

/* Computes a task for `ms`, whose audit then takes the broker a second. */
static void task_do(int who, uint64_t ms)
{
    story_begin(&payday.story, who, payday.request++);
    gm_desk_tick(desk, ms);
    story_attest(&payday.story, who);
    desk->checks_held = true;
    cr_assert_eq(gm_desk_upload(desk, who, &payday.story.work)->verdict.state, GM_VERDICT_PENDING);
    gm_desk_tick(desk, 1000);
    gm_desk_checked(desk, desk->check_lease, GM_BROKER_OUTCOME_RIGHT);
}

/* Counts a paid lease of one second, as the step that settles it would. */
static void paid_count(const char *name, uint64_t nano)
{
    const struct gm_broker_lease lease = {.key = desk->keys[WORKER].public_key,
                                          .upload_mono_ms = 1000};
    const struct gm_broker_event event = {.now.unix_ms = desk->unix_ms};
    greet(WORKER, name);
    gm_broker_out_reset(&desk->out);
    desk->broker->event = &event;
    desk->broker->out = &desk->out;
    cr_assert_eq(gm_broker_model_pay_add(desk->broker, &lease, nano), GM_OK);
    desk->broker->event = NULL;
    cr_assert_eq(gm_store_apply(desk->store, desk->out.entries, desk->out.entry_count, NULL),
                 GM_OK);
}

Test(public, a_models_pay_and_time_outlast_a_restart_and_count_for_thirty_days)
{
    payday_open(&payday, &(struct gm_broker_config){.fee_ppm = 250000}, 64);
    greet(WORKER, "RTX 4090");
    greet(OTHER, "RTX 4090");
    task_do(WORKER, 2000);
    task_do(OTHER, 3000);
    uint64_t held = 0;
    for (int who = WORKER; who <= OTHER; who++)
        held += gm_broker_balance(
            desk->broker, gm_account_make(GM_ACCOUNT_HELD, desk->keys[who].public_key.bytes));
    gm_desk_restart(desk);
    payday_wait(&payday, 29);
    sums_read();
    cr_assert_str_eq(sums[0].name, "RTX 4090");
    cr_assert_eq(sums[0].ms, 5000);
    cr_assert(held > 100 && sums[0].nano - held * 3 / 4 <= 2, "%llu of %llu",
              (unsigned long long)sums[0].nano, (unsigned long long)held);
    cr_assert_eq(sums[1].ms, 0);
    payday_wait(&payday, 1);
    sums_read();
    cr_assert_eq(sums[0].ms, 0);
    paid_count("A100", 5);
    gm_desk_restart(desk);
    cr_assert_eq(desk->broker->ledger.model_count, 1);
}

Test(public, a_flood_of_names_displaces_no_model_and_grows_neither_the_store_nor_the_page)
{
    enum { DAYS = 3, NAMES = 200, REAL_NANO = 1000000 };
    char name[64];
    struct gm_buf page;
    payday_open(&payday, &(struct gm_broker_config){0}, 4);
    for (unsigned i = 0; i < DAYS * NAMES; i++) {
        (void)snprintf(name, sizeof name, "visit spam %u", i);
        paid_count(name, 10);
        if (i % NAMES == NAMES / 2) {
            paid_count("<b>\x1b\"card\"", REAL_NANO);
        } else if (i % NAMES == NAMES - 1) {
            payday_wait(&payday, 1);
        }
    }
    gm_desk_restart(desk);
    cr_assert_eq(desk->broker->ledger.model_count, DAYS * (GM_MODEL_PAY_NAMES_PER_DAY + 1));
    sums_read();
    cr_assert_str_eq(sums[0].name, "<b>?\"card\"");
    cr_assert_eq(sums[0].nano, DAYS * REAL_NANO);
    cr_assert_eq(sums[1].ms, 0);
    cr_assert_eq(sums[GM_MODEL_PAY_LISTED].nano, DAYS * NAMES * 10);

    for (unsigned i = 0; i < NAMES; i++) {
        (void)snprintf(name, sizeof name, "%060u", i);
        paid_count(name, REAL_NANO);
    }
    gm_buf_init(&page, 8 << 10);
    gm_broker_public_write(desk->broker, (struct gm_broker_time){.unix_ms = desk->unix_ms}, "",
                           &page);
    gm_buf_append(&page, "", 1);
    cr_assert_eq(page.status, GM_OK);
    cr_assert(strstr((char *)page.data, "card") != NULL && strchr((char *)page.data, '<') == NULL);
    gm_buf_fini(&page);
}

Test(public, a_stored_row_keeps_its_meaning)
{
    /* The key is the day 20824 and a name, and the value is {0: 1000 ms, 1: 23 nano-credits}. */
    const struct gm_entry entry = {.key = {GM_ENTRY_MODEL_PAY, 12, "\x58\x51\0\0\0\0\0\0H100"},
                                   .value = {(const uint8_t *)"\xa2\0\x19\x03\xe8\x01\x17", 7}};
    payday_open(&payday, &(struct gm_broker_config){0}, 4);
    cr_assert_eq(gm_store_apply(desk->store, &entry, 1, NULL), GM_OK);
    gm_desk_restart(desk);
    cr_assert_eq(gm_broker_model_pay_sum(desk->broker, 20824, sums), GM_OK);
    cr_assert(strcmp(sums[0].name, "H100") == 0 && sums[0].ms == 1000 && sums[0].nano == 23);
}

static size_t count_of(struct gm_bytes rows, const char *text)
{
    size_t count = 0;
    for (size_t at = 0; at + strlen(text) <= rows.size_bytes; at++)
        count += memcmp(rows.data + at, text, strlen(text)) == 0;
    return count;
}

Test(public, the_list_of_balances_has_each_key_once_and_marks_those_paid_on_a_chain)
{
    enum { KEYS = 300 };
    struct gm_broker_config terms = {0};
    payday_contract_add(&terms, "10:0x1111111111111111111111111111111111111111:6");
    payday_open(&payday, &terms, 64);
    payday_work(&payday, WORKER, 1); /* This key has only escrow, and the next also credits. */
    payday_work(&payday, OTHER, 1);
    payday_credit(&payday, OTHER, 1, false);
    cr_assert_eq(
        payday_address_register(&payday, WORKER, 10, "0x2222222222222222222222222222222222222222")
            ->type,
        GM_MESSAGE_OK);
    for (unsigned i = 0; i < KEYS; i++) {
        struct gm_message credit = {.type = GM_MESSAGE_CREDIT, .credit.nano = 7};
        gm_store_u64(credit.credit.key, i);
        gm_store_u64(credit.credit.request + 8, i + 1);
        cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
    }
    struct gm_message ask = {.type = GM_MESSAGE_BALANCES_ASK};
    size_t rows = 0, bought = 0, on_chain = 0, pages = 0;
    for (bool more = true; more; pages++) {
        const struct gm_msg_listing *page = &gm_desk_ask(desk, OPERATOR, &ask)->listing;
        rows += count_of(page->rows, "\"key\"");
        bought += count_of(page->rows, "\"free\":7,\"unpaid\":0,");
        on_chain += count_of(page->rows, "\"on_chain\":true");
        more = memcmp(page->next, ask.balances_ask.first, GM_KEY_BYTES) > 0;
        memcpy(ask.balances_ask.first, page->next, GM_KEY_BYTES);
    }
    cr_assert(rows == KEYS + 3 && bought == KEYS && on_chain == 1 && pages > 1);
}

static size_t on_chain_count(void)
{
    struct gm_message ask = {.type = GM_MESSAGE_BALANCES_ASK};
    return count_of(gm_desk_ask(desk, OPERATOR, &ask)->listing.rows, "\"on_chain\":true");
}

Test(public, earnings_for_a_dropped_chain_are_due_at_the_bank)
{
    static const char address[] = "0x2222222222222222222222222222222222222222";
    struct gm_broker_config terms = {0};
    payday_contract_add(&terms, "10:0x1111111111111111111111111111111111111111:6");
    payday_contract_add(&terms, "8453:0x1111111111111111111111111111111111111111:6");
    payday_open(&payday, &terms, 64);
    payday_work(&payday, WORKER, 1);
    cr_assert_eq(payday_address_register(&payday, WORKER, 8453, address)->type, GM_MESSAGE_OK);
    for (int round = 0; round < 2; round++) {
        payday_work(&payday, WORKER, 1);
        payday_wait(&payday, 9);
        if (round == 0)
            payday_settle(&payday);
    }
    cr_assert_eq(payday_address_register(&payday, WORKER, 10, address)->type, GM_MESSAGE_OK);
    cr_assert_eq(on_chain_count(), 1);
    desk->broker->config.contract_count = 1;
    cr_assert_eq(on_chain_count(), 0);
}
