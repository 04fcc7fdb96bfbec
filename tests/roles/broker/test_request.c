/* A request id makes a ledger request idempotent: permanently, only for its sender, and also after
   a restore from backup. */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/token/token_folder.h"
#include "payday.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "upgrade.h"

enum { OPERATOR = 1, MANY = 1030 };

static struct payday payday;
static struct gm_desk *const desk = &payday.story.desk;

static enum gm_status request_send(int who, const struct gm_message *message)
{
    const struct gm_message *reply = gm_desk_ask(desk, who, message);
    return reply->type == GM_MESSAGE_ERROR ? (enum gm_status)reply->error.status : GM_OK;
}

static struct gm_message credit_message_make(int key, uint64_t nano, bool out, uint64_t id)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = nano, .out = out}};
    gm_store_u64(message.credit.request + 8, id);
    memcpy(message.credit.key, desk->keys[key].public_key.bytes, GM_KEY_BYTES);
    return message;
}

static enum gm_status credit(int key, uint64_t nano, bool out, uint64_t id)
{
    const struct gm_message message = credit_message_make(key, nano, out, id);
    return request_send(OPERATOR, &message);
}

static enum gm_status bond_request_send(uint64_t nano, bool out, uint64_t id)
{
    struct gm_message message = {.type = GM_MESSAGE_BOND, .bond = {.nano = nano, .out = out}};
    gm_store_u64(message.bond.request + 8, id);
    return request_send(GM_DESK_WORKER, &message);
}

Test(request, an_id_is_never_forgotten_and_keeps_its_arguments)
{
    gm_desk_init(desk);
    for (uint64_t id = 1; id <= MANY; id++)
        cr_assert_eq(credit(GM_DESK_WORKER, 5, false, id), GM_OK);
    gm_desk_restart(desk);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
    cr_assert_eq(credit(GM_DESK_WORKER, 6, false, 1), GM_EXISTS);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, true, 1), GM_EXISTS);
    cr_assert_eq(credit(GM_DESK_OTHER, 5, false, 1), GM_EXISTS);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 5 * MANY);
    gm_desk_fini(desk);
}

Test(request, two_in_one_transaction_book_once)
{
    gm_desk_init(desk);
    const struct gm_message message = credit_message_make(GM_DESK_WORKER, 5, false, 1);
    const struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = desk->keys[OPERATOR].public_key, .message = &message};
    for (int i = 0; i < 2; i++)
        cr_assert_eq(gm_broker_step(desk->broker, &event, &desk->out), GM_OK);
    cr_assert_eq(gm_broker_issued_nano(desk->broker), 5);
    gm_desk_fini(desk);
}

Test(request, an_id_belongs_to_its_key)
{
    payday_open(&payday, &(struct gm_broker_config){.burn_ppm = 1, .stake_ppm = 1}, 4);
    payday_work(&payday, GM_DESK_WORKER, 1);
    const uint64_t before = payday_free_balance_nano(&payday, GM_DESK_WORKER);
    cr_assert_eq(credit(GM_DESK_WORKER, 100, false, 1), GM_OK);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(bond_request_send(10, false, 1), GM_OK);
        cr_assert_eq(bond_request_send(10, false, 2), GM_OK);
    }
    cr_assert_eq(bond_request_send(10, true, 2), GM_EXISTS);
    cr_assert_eq(credit(GM_DESK_WORKER, 100, false, 2), GM_OK);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), before + 180);
    payday_close(&payday);
}

Test(request, a_restore_brings_ids_back_with_their_postings)
{
    struct gm_store *backup;
    bool copied;
    gm_desk_init(desk);
    cr_assert_eq(gm_store_mem_open(&backup), GM_OK);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
    /* Imitate a copy of the ledger that was cut off between the next request's record and its
       balances. */
    const struct gm_message second = credit_message_make(GM_DESK_WORKER, 7, false, 2);
    const struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = desk->keys[OPERATOR].public_key, .message = &second};
    gm_broker_out_reset(&desk->out);
    cr_assert_eq(gm_broker_step(desk->broker, &event, &desk->out), GM_OK);
    for (size_t i = 0; i < desk->out.entry_count; i++) {
        if (desk->out.entries[i].key.kind == GM_ENTRY_REQUEST)
            cr_assert_eq(gm_store_apply(desk->store, &desk->out.entries[i], 1, NULL), GM_OK);
    }
    cr_assert_eq(gm_broker_ledger_copy(desk->store, backup, true, &copied, NULL), GM_OK);
    gm_store_close(desk->store);
    desk->store = backup;
    gm_desk_restart(desk);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
    cr_assert_eq(credit(GM_DESK_WORKER, 7, false, 2), GM_OK);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 12);
    gm_desk_fini(desk);
}

/* Restarts the broker on `database`, with `ledger` as its ledger.db. */
static void broker_start(struct gm_store *database, struct gm_store *ledger)
{
    bool copied;
    cr_assert_eq(gm_broker_ledger_copy(ledger, database, true, &copied, NULL), GM_OK);
    if (database != desk->store)
        gm_store_close(desk->store);
    desk->store = database;
    desk->config.books = (struct gm_broker_books){database, gm_broker_ledger_query};
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    cr_assert_eq(gm_broker_ledger_copy(database, ledger, false, &copied, NULL), GM_OK);
}

static void cancel(const uint8_t job[static GM_ID_BYTES])
{
    struct gm_message message = {.type = GM_MESSAGE_CANCEL};
    memcpy(message.cancel.job, job, GM_ID_BYTES);
    cr_assert_eq(request_send(OPERATOR, &message), GM_OK);
}

/* The job is free, so its cancellation has no ledger posting that would reveal that the two
   histories differ. The first broker's ledger.db is either longer than the database's ledger, or
   equally long. */
Test(request, a_cancel_at_the_standby_survives_a_later_restore)
{
    const struct gm_lab_options options = {.name = "free",
                                           .shard_count = 2,
                                           .step_count = 2,
                                           .checkpoint_every = 2,
                                           .diverge_step = UINT32_MAX};
    for (int loses_credit = 0; loses_credit < 2; loses_credit++) {
        struct gm_lab lab;
        uint8_t job[GM_ID_BYTES], other[GM_ID_BYTES];
        gm_desk_init(desk);
        gm_lab_init(&lab, &options);
        gm_desk_submit(desk, &lab, job);
        gm_desk_submit(desk, &lab, other);
        struct gm_store *backup = gm_desk_store_copy(desk), *replica = gm_desk_store_copy(desk);
        if (loses_credit)
            cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
        else
            cancel(other);
        struct gm_store *first_ledger = gm_desk_store_copy(desk);

        /* The standby's own ledger.db has nothing that the replica lacks. */
        broker_start(replica, backup);
        cancel(job);
        broker_start(replica, first_ledger);
        broker_start(backup, first_ledger);
        cr_assert_eq(gm_desk_job(desk, job).state, GM_JOB_CANCELLED, "case %d", loses_credit);
        gm_store_close(first_ledger);
        gm_desk_fini(desk);
        gm_lab_fini(&lab);
    }
}

Test(request, a_retry_after_an_upgrade_books_once)
{
    gm_desk_init(desk);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
    /* Drop the request records, which an earlier version did not store. */
    for (size_t i = 0; i < desk->out.entry_count; i++) {
        const struct gm_entry drop = {.key = desk->out.entries[i].key, .drop = true};
        if (drop.key.kind == GM_ENTRY_REQUEST)
            cr_assert_eq(gm_store_apply(desk->store, &drop, 1, NULL), GM_OK);
    }
    gm_desk_upgrade(desk);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 1), GM_OK);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), 5);
    gm_desk_fini(desk);
}

static void hash_expect(const struct gm_message *message, const char *expected)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_hash hash;
    cr_assert_eq(gm_broker_request_hash(message, &hash), GM_OK);
    cr_expect_str_eq(gm_hash_hex(hex, &hash), expected);
}

/* Stores hold these hashes for ever, so a change would refuse every repeated --id. */
Test(request, the_hashes_of_arguments_never_change)
{
    static const uint8_t keys[2 * GM_KEY_BYTES] = {1, 2, 3, [GM_KEY_BYTES] = 4};
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT};
    message.submit = (struct gm_msg_submit){.request = {1}, .recipe = {2}, .priority = 3};
    hash_expect(&message, "78de568b5ad1c3f6a8c09a371ce816dfe7aecbaf301e1adc3e4c39b5311a8778");
    message.submit.budget_nano = UINT64_C(1) << 40;
    message.submit.price_max = 70000;
    message.submit.redo_ppm = 300;
    message.submit.payees = (struct gm_bytes){keys, sizeof keys};
    message.submit.manifest[0] = 5;
    message.submit.trial_bytes = 6;
    hash_expect(&message, "f453848c6a297cce239563ef41e2152075e5dc41aabb4a8b472323abb5508274");
    message.submit.second = (struct gm_bytes){keys, GM_KEY_BYTES};
    hash_expect(&message, "8cc95b6e79d083af0a5dd8d931499379af80ce57fc6fb9a1a55309454c089828");
    message.submit.workers = gm_message_text("office");
    hash_expect(&message, "b950b50a2967270187ecabdef5f548d04bb8694ea14eb55379377c63ba81c912");
    message.submit.second = (struct gm_bytes){NULL, 0};
    hash_expect(&message, "67ddeba808354a480039f545add74e16b016b53329a2b3921fd87767b4361d5d");

    message.type = GM_MESSAGE_BUDGET;
    message.budget = (struct gm_msg_budget){
        .request = {1}, .job = {2}, .nano = 3, .price_max = GM_AS_IT_IS, .redo_ppm = 400};
    hash_expect(&message, "591bfc787e693a9663962b5307a2265582d5e418933169a6d88fa82588f5f8b0");
    message.budget.recheck = GM_RECHECK_KEEP;
    hash_expect(&message, "7d02bfa68593293e0f319ab19a551b6050fcbed22660dd5e455548774e1ebe8c");

    message.type = GM_MESSAGE_BOND;
    message.bond = (struct gm_msg_bond){.request = {1}, .nano = 2000, .out = 1};
    hash_expect(&message, "6bce7986e51a71edba40b532799247468484301df922003e4d697942b32a17d3");

    message.type = GM_MESSAGE_CREDIT;
    message.credit = (struct gm_msg_credit){
        .request = {1}, .key = {2}, .nano = 3, .out = 1, .note = gm_message_text("invoice 4")};
    hash_expect(&message, "770ad619e4d8104cd43c39aa98b7cad41fdb99f0895437897d9d37f84ee5d63f");
}

static enum gm_status claim(int who, uint64_t id, uint64_t partition)
{
    struct gm_message message = {.type = GM_MESSAGE_REQUEST_ASK, .request_ask.claim = partition};
    gm_store_u64(message.request_ask.request + 8, id);
    return request_send(who, &message);
}

Test(request, an_id_is_claimed_for_one_partition_at_a_time)
{
    gm_desk_init(desk);
    cr_assert_eq(claim(GM_DESK_WORKER, 1, 2), GM_OK);
    gm_desk_restart(desk);
    cr_assert_eq(claim(GM_DESK_WORKER, 1, 3), GM_EXISTS);
    cr_assert_eq(claim(GM_DESK_WORKER, 1, 2), GM_OK);
    cr_assert_eq(claim(GM_DESK_OTHER, 1, 3), GM_OK);
    cr_assert_eq(claim(GM_DESK_WORKER, 1, 0), GM_NOT_FOUND, "a claim does not use the id up");
    gm_desk_tick(desk, (uint64_t)30 * 60000);
    cr_assert_eq(claim(GM_DESK_WORKER, 1, 3), GM_OK);
    gm_desk_fini(desk);
}

Test(request, a_key_has_a_daily_quota_of_ids)
{
    payday_open(&payday, &(struct gm_broker_config){.burn_ppm = 1, .stake_ppm = 1}, 4);
    payday_work(&payday, GM_DESK_WORKER, 1);
    for (uint64_t id = 1; id <= GM_BROKER_REQUESTS_PER_DAY; id++) {
        desk->now_ms += 100; /* Stay below the rate limit. */
        cr_assert_eq(bond_request_send(0, true, id), GM_OK);
    }
    gm_desk_restart(desk);
    cr_assert_eq(bond_request_send(0, true, 0), GM_LIMIT);
    cr_assert_eq(claim(GM_DESK_WORKER, 0, 1), GM_LIMIT);
    cr_assert_eq(bond_request_send(0, true, 1), GM_OK, "a repetition is still answered");
    cr_assert_eq(claim(GM_DESK_OTHER, 0, 1), GM_OK);
    gm_desk_tick(desk, (uint64_t)24 * 3600 * 1000);
    cr_assert_eq(bond_request_send(0, true, 0), GM_OK);
    payday_close(&payday);
}

static const struct gm_store_ops *plain_ops;
static size_t records_written;

static enum gm_status counting_apply(struct gm_store *store, const struct gm_entry *entries,
                                     size_t count, struct gm_error *err)
{
    for (size_t i = 0; i < count; i++)
        records_written += entries[i].key.kind == GM_ENTRY_REQUEST;
    return plain_ops->apply(store, entries, count, err);
}

Test(request, a_copy_that_is_behind_takes_only_the_newer_records)
{
    struct gm_store *replica;
    bool copied;
    gm_desk_init(desk);
    cr_assert_eq(gm_store_mem_open(&replica), GM_OK);
    for (uint64_t id = 1; id <= 100; id++)
        cr_assert_eq(credit(GM_DESK_WORKER, 5, false, id), GM_OK);
    cr_assert_eq(gm_broker_ledger_copy(desk->store, replica, false, &copied, NULL), GM_OK);
    cr_assert_eq(credit(GM_DESK_WORKER, 5, false, 101), GM_OK);
    plain_ops = replica->ops;
    struct gm_store_ops counting = *plain_ops;
    counting.apply = counting_apply;
    replica->ops = &counting;
    cr_assert_eq(gm_broker_ledger_copy(desk->store, replica, false, &copied, NULL), GM_OK);
    cr_assert_eq(records_written, 3, "the last two ids and the quota");
    gm_store_close(replica);
    gm_desk_fini(desk);
}

Test(request, the_limit_on_credits_does_not_stop_a_debit)
{
    gm_desk_init(desk);
    cr_assert_eq(credit(GM_DESK_WORKER, GM_BROKER_CREDITS_MAX_NANO, false, 1), GM_OK);
    cr_assert_eq(credit(GM_DESK_WORKER, 1, false, 2), GM_LIMIT);
    cr_assert_eq(credit(GM_DESK_WORKER, GM_BROKER_CREDITS_MAX_NANO, true, 2), GM_OK);
    gm_desk_fini(desk);
}

static enum gm_status posting_order_check(void *ctx, const char *file, struct gm_bytes token,
                                          struct gm_error *err)
{
    uint64_t *count = ctx;
    struct gm_posting_token posting;
    (void)file;
    GM_TRY(gm_posting_token_open(&posting, token, err));
    cr_assert_eq(posting.moves[0].nano, ++*count);
    return GM_OK;
}

/* The operator's entries start after the first page of the ledger, and fill more than one page. */
Test(request, the_operators_account_lists_its_own_entries_once)
{
    const uint64_t each = 260;
    uint64_t count = 0;
    gm_desk_init(desk);
    desk->config.books = (struct gm_broker_books){desk->store, gm_broker_ledger_query};
    gm_desk_restart(desk);
    for (uint64_t i = 1; i <= each; i++)
        cr_assert_eq(credit(GM_DESK_WORKER, MANY, false, MANY + i), GM_OK);
    for (uint64_t i = 1; i <= each; i++)
        cr_assert_eq(credit(OPERATOR, i, false, i), GM_OK);
    struct gm_message message = {.type = GM_MESSAGE_ACCOUNT_ASK};
    do {
        const struct gm_msg_account page = gm_desk_ask(desk, OPERATOR, &message)->account;
        cr_assert_eq(
            gm_token_sequence_read("a page", page.postings, posting_order_check, &count, NULL),
            GM_OK);
        message.account_ask.first = page.next;
    } while (message.account_ask.first != 0);
    cr_assert_eq(count, each);
    gm_desk_fini(desk);
}
