#include "roles/broker/billing/payout.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/tlog/leaf.h"
#include "foundations/trust/token/token_payout.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum { WAIT_DAYS = 7, TRIAL_ADDRESSES_PER_DAY = 5 };

static_assert(sizeof(struct gm_account) == GM_CHAIN_ACCOUNT_BYTES, "accounts travel whole");

static uint64_t today_unix_day(const struct gm_broker *broker)
{
    return broker->event->now.unix_ms / GM_DAY_MS;
}

/* Returns the contract through which the broker pays out on a blockchain, or NULL if it has
   none. */
static const struct gm_chain_contract *contract_find(const struct gm_broker *broker, uint64_t chain)
{
    const struct gm_broker_config *config = &broker->config;
    for (size_t i = 0; i < config->contract_count; i++) {
        if (config->contracts[i].chain == chain)
            return &config->contracts[i];
    }
    return NULL;
}

bool gm_broker_pays_on_chain(const struct gm_broker *broker, const struct gm_broker_worker *worker)
{
    bool pays = false;
    for (size_t i = 0; i < worker->payout_count; i++) {
        if (contract_find(broker, worker->payouts[i].chain) != NULL)
            pays = true;
        else if (worker->payouts[i].due_nano != 0)
            return false;
    }
    return pays;
}

/* ---- what addresses are due ---- */

/* A debit or a purchase takes the oldest earnings. The oldest address also gets those that were
   released before it was named, or have returned from a budget or a stake. */
void gm_broker_payouts_fit(const struct gm_broker *broker, struct gm_broker_worker *worker)
{
    uint64_t left_nano = gm_broker_unpaid_nano(broker, &worker->key);
    for (size_t i = worker->payout_count; i-- > 0;) {
        struct gm_broker_payout *payout = &worker->payouts[i];
        const uint64_t due_nano = i == 0 ? left_nano : gm_u64_min(payout->due_nano, left_nano);
        if (due_nano != payout->due_nano)
            gm_broker_mark_set(&worker->mark);
        payout->due_nano = due_nano;
        left_nano -= due_nano;
    }
}

static bool is_on_trial(const struct gm_broker_worker *worker)
{
    return worker->payout_trial.named_count != 0;
}

/* Returns when a first address can be paid. A notice of less than a day shortens the wait too. */
static uint64_t trial_end_unix_ms(const struct gm_broker *broker,
                                  const struct gm_broker_worker *worker)
{
    return worker->payout_trial.named_unix_ms + gm_u64_min(broker->config.notice_ms, GM_DAY_MS);
}

static uint64_t named_today_count(const struct gm_broker *broker,
                                  const struct gm_broker_worker *worker)
{
    const struct gm_broker_payout_trial *trial = &worker->payout_trial;
    return trial->named_unix_ms / GM_DAY_MS == today_unix_day(broker) ? trial->named_count : 0;
}

/* ---- naming an address ---- */

/* Drops the worker's old payout addresses that are owed nothing and can get no more pay. */
static void payouts_forget(const struct gm_broker *broker, struct gm_broker_worker *worker)
{
    const uint64_t since = gm_broker_escrow_oldest_day(broker, &worker->key);
    gm_broker_payouts_fit(broker, worker);
    while (worker->payout_count > 1 && worker->payouts[0].due_nano == 0 &&
           worker->payouts[1].from_day <= since) {
        worker->payout_count--;
        gm_broker_mark_set(&worker->mark);
        memmove(worker->payouts, worker->payouts + 1,
                worker->payout_count * sizeof *worker->payouts);
    }
}

static struct gm_broker_payout *newest_payout(struct gm_broker_worker *worker)
{
    return worker->payout_count > 0 ? &worker->payouts[worker->payout_count - 1] : NULL;
}

static bool is_same_address(const struct gm_broker_payout *payout,
                            const struct gm_payout_token *said)
{
    return payout != NULL && payout->chain == said->chain &&
           memcmp(payout->address, said->address, sizeof payout->address) == 0;
}

static enum gm_status payout_add(struct gm_broker *broker, struct gm_broker_worker *worker,
                                 const struct gm_msg_payout *ask,
                                 const struct gm_payout_token *said)
{
    struct gm_buf leaf;
    /* If the address is the same, the worker is only withdrawing a change that was not in force
       yet. */
    if (!is_same_address(newest_payout(worker), said)) {
        const bool first = worker->payout_count == 0;
        struct gm_broker_payout *payout = &worker->payouts[worker->payout_count++];
        *payout = (struct gm_broker_payout){
            .from_day = first ? 0 : today_unix_day(broker) + WAIT_DAYS, .chain = said->chain};
        memcpy(payout->address, said->address, sizeof payout->address);
        if (first)
            worker->payout_trial = (struct gm_broker_payout_trial){
                broker->event->now.unix_ms, named_today_count(broker, worker) + 1};
    }
    gm_broker_mark_set(&worker->mark);
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    gm_leaf_put_payout(&leaf, ask->token);
    enum gm_status status = leaf.status;
    if (status == GM_OK)
        status = gm_broker_log_leaf_append(broker, gm_buf_view(&leaf));
    gm_buf_fini(&leaf);
    return status;
}

/* Returns why a new payout address is refused, or NULL if it is accepted. Each one enters the
   transparency log, so to prevent spam only keys that have earned something may set one, once a
   day. A first address may be corrected a few times. */
static const char *address_refusal_reason(const struct gm_broker *broker,
                                          struct gm_broker_worker *worker,
                                          const struct gm_payout_token *said)
{
    if (!gm_key_public_equal(&said->worker, &broker->event->peer) ||
        !gm_hash_equal(&said->audience, &broker->audience))
        return "this payout request belongs to another key, or is meant for another broker";
    if (contract_find(broker, said->chain) == NULL)
        return "this broker does not pay out on that chain";
    if (worker == NULL ||
        gm_broker_escrow_held(&worker->pay.escrow) + worker->pay.escrow.released == 0)
        return "this key has earned nothing yet: name an address once it has";
    if (worker->payout_count > 0 &&
        newest_payout(worker)->from_day == today_unix_day(broker) + WAIT_DAYS)
        return "the payout address was already changed today: try again tomorrow";
    if (named_today_count(broker, worker) >= TRIAL_ADDRESSES_PER_DAY)
        return "the payout address was changed too often today: try again tomorrow";
    return NULL;
}

enum gm_status gm_broker_payout_ask(struct gm_broker *broker, const struct gm_msg_payout *ask)
{
    struct gm_payout_token said;
    struct gm_error err;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &broker->event->peer);
    const enum gm_status status = gm_payout_token_open(&said, ask->token, &err);
    if (status != GM_OK)
        return gm_broker_refuse(broker, status, err.text);
    if (worker != NULL && is_same_address(newest_payout(worker), &said))
        return gm_broker_ok(broker);
    const char *why = address_refusal_reason(broker, worker, &said);
    if (why != NULL)
        return gm_broker_refuse(broker, GM_REFUSED, why);
    payouts_forget(broker, worker);
    /* The new address replaces one that is not in force yet, or a first one that was never paid. */
    const size_t pending =
        is_on_trial(worker) ||
        (worker->payout_count > 0 && newest_payout(worker)->from_day > today_unix_day(broker));
    if (worker->payout_count - pending == GM_BROKER_PAYOUTS_MAX)
        return gm_broker_refuse(
            broker, GM_BUSY,
            "earlier addresses are still due a payout: the operator has to settle first");
    worker->payout_count -= pending;
    GM_TRY(payout_add(broker, worker, ask, &said));
    return gm_broker_ok(broker);
}

void gm_broker_payout_add(struct gm_broker_worker *worker, uint64_t day, uint64_t nano)
{
    size_t at = worker->payout_count;
    while (at > 1 && worker->payouts[at - 1].from_day > day)
        at--;
    if (at > 0)
        worker->payouts[at - 1].due_nano += nano;
}

void gm_broker_payout_describe(const struct gm_broker *broker,
                               const struct gm_broker_worker *worker, char *text, size_t size_bytes)
{
    char time[GM_TEXT_TIME_CHARS];
    const size_t first = worker->payout_count > 2 ? worker->payout_count - 2 : 0;
    for (size_t i = first; i < worker->payout_count; i++) {
        const struct gm_broker_payout *payout = &worker->payouts[i];
        char chain[GM_CHAIN_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
        char day[GM_TEXT_SIZE_CHARS];
        const size_t length = strlen(text);
        (void)snprintf(
            text + length, size_bytes - length, "%spaid to %s on chain %s%s%s: %s due",
            length > 0 ? "; " : "", gm_chain_address_text(address, payout->chain, payout->address),
            gm_chain_text(chain, payout->chain), payout->from_day > 0 ? " for work from " : "",
            payout->from_day > 0 ? gm_text_from_day(day, payout->from_day) : "",
            GM_MONEY(payout->due_nano, broker->config.currency));
    }
    if (is_on_trial(worker))
        gm_text_append(text, size_bytes,
                       "; the address can be replaced until it is first paid, which waits until %s",
                       gm_text_from_time(time, trial_end_unix_ms(broker, worker) / 1000));
}

/* ---- settling ---- */

static enum gm_status worker_settle(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    static const struct gm_broker_id none;
    const struct gm_account there = gm_broker_account_free(broker, &worker->key);
    if (is_on_trial(worker) && broker->event->now.unix_ms < trial_end_unix_ms(broker, worker))
        return GM_OK;
    GM_TRY(gm_broker_pay_release(broker, worker));
    gm_broker_payouts_fit(broker, worker);
    for (size_t i = 0; i < worker->payout_count; i++) {
        struct gm_broker_payout *payout = &worker->payouts[i];
        const struct gm_chain_contract *contract = contract_find(broker, payout->chain);
        if (contract == NULL || payout->due_nano == 0)
            continue;
        GM_TRY(gm_broker_credits_move(broker, GM_POSTING_SETTLE, there,
                                      gm_account_of_chain(contract, payout->address),
                                      payout->due_nano, &none));
        payout->due_nano = 0;
        worker->payout_trial = (struct gm_broker_payout_trial){0};
        gm_broker_mark_set(&worker->mark);
    }
    payouts_forget(broker, worker);
    return GM_OK;
}

/* Settles all workers, at most once a day, so that the log's entry at the day's end matches what
   was settled. */
static enum gm_status all_payouts_settle(struct gm_broker *broker)
{
    GM_TRY(gm_broker_ledger_tick(broker));
    if (broker->ledger.book.settled_day == broker->ledger.book.day)
        return GM_OK;
    broker->ledger.book.settled_day = broker->ledger.book.day;
    broker->ledger.book.dirty = true;
    for (size_t i = 0; i < broker->worker_count; i++) {
        if (broker->workers[i]->payout_count > 0)
            GM_TRY(worker_settle(broker, broker->workers[i]));
    }
    return GM_OK;
}

static void account_row_encode(uint8_t *out, const struct gm_broker_account *account)
{
    memcpy(out, account->row.account.bytes, GM_ACCOUNT_SIZE);
    gm_store_u64(out + GM_ACCOUNT_SIZE, (uint64_t)account->nano);
    gm_store_u64(out + GM_ACCOUNT_SIZE + 8, (uint64_t)(account->nano - account->row.change_nano));
}

enum gm_status gm_broker_settle(struct gm_broker *broker, const struct gm_msg_settle *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_SETTLED};
    if (!gm_key_public_equal(&broker->event->peer, &broker->config.key->public_key))
        return gm_broker_refuse(broker, GM_REFUSED,
                                "only the operator (the broker's own key) may settle");
    GM_TRY(all_payouts_settle(broker));
    uint8_t *rows = gm_broker_out_room(broker->out, GM_SETTLED_ROWS * GM_SETTLED_BYTES);
    if (rows == NULL)
        return GM_NO_MEMORY;
    size_t count = 0;
    for (size_t i = 0; i < broker->ledger.account_count && count < GM_SETTLED_ROWS; i++) {
        const struct gm_broker_account *account = broker->ledger.accounts[i];
        if (account->row.account.bytes[0] == GM_ACCOUNT_CHAIN &&
            memcmp(account->row.account.bytes, ask->after, GM_ACCOUNT_SIZE) > 0)
            account_row_encode(rows + count++ * GM_SETTLED_BYTES, account);
    }
    reply.settled.day = broker->ledger.book.day;
    reply.settled.rows = (struct gm_bytes){rows, count * GM_SETTLED_BYTES};
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
