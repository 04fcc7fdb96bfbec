#include "roles/broker/billing/stake.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/token/token_terms.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum { NOTICE_DAYS = 14, DEBT_DAYS = 7 };

typedef unsigned _BitInt(128) wide;

static uint64_t today_unix_day(const struct gm_broker *broker)
{
    return broker->event->now.unix_ms / GM_DAY_MS;
}

static struct gm_account stake_of(const struct gm_broker_worker *worker)
{
    return gm_account_make(GM_ACCOUNT_STAKE, worker->key.bytes);
}

/* ---- adding and withdrawing stake ---- */

static enum gm_status withdrawal_request(struct gm_broker *broker, struct gm_broker_worker *worker,
                                         uint64_t nano)
{
    const uint64_t there = gm_broker_balance(broker, stake_of(worker));
    if (there < nano)
        return gm_broker_credits_lack(broker, NULL, there, nano);
    worker->stake.notice_nano = nano;
    worker->stake.notice_day = today_unix_day(broker);
    gm_broker_mark_set(&worker->mark);
    GM_TRY(gm_broker_request_record(broker));
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_stake_ask(struct gm_broker *broker, const struct gm_msg_bond *ask)
{
    static const struct gm_broker_id none;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &broker->event->peer);
    bool answered;
    GM_TRY(
        gm_broker_request_replay(broker, &(struct gm_message){.type = GM_MESSAGE_OK}, &answered));
    if (answered)
        return GM_OK;
    if (worker != NULL && worker->banned)
        return gm_broker_refuse(broker, GM_REFUSED,
                                "this key is banned, so its stake cannot change; gradmill account "
                                "says when it is slashed");
    if (worker == NULL || worker->pay.paid_flops == 0)
        return gm_broker_refuse(
            broker, GM_REFUSED,
            "only a key that has earned credits on this broker can put up a stake");
    if (ask->out != 0)
        return withdrawal_request(broker, worker, ask->nano);
    const struct gm_account free_account = gm_broker_account_free(broker, &worker->key);
    const uint64_t there = gm_broker_balance(broker, free_account);
    if (gm_terms_rebate_ppm(broker->config.stake_ppm, broker->config.burn_ppm) == 0)
        return gm_broker_refuse(broker, GM_REFUSED,
                                "this broker's terms give no fee rebate for a stake");
    if (there < ask->nano)
        return gm_broker_credits_lack(broker, &worker->key, there, ask->nano);
    GM_TRY(gm_broker_credits_move(broker, GM_POSTING_STAKE, free_account, stake_of(worker),
                                  ask->nano, &none));
    GM_TRY(gm_broker_request_record(broker));
    return gm_broker_ok(broker);
}

/* Completes a withdrawal of stake once its notice period is over. Until then the stake can still be
   slashed for fraud. */
static enum gm_status withdrawal_complete(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    static const struct gm_broker_id none;
    const uint64_t there = gm_broker_balance(broker, stake_of(worker));
    const uint64_t nano = worker->stake.notice_nano < there ? worker->stake.notice_nano : there;
    if (worker->banned || worker->stake.notice_nano == 0 ||
        today_unix_day(broker) < worker->stake.notice_day + NOTICE_DAYS)
        return GM_OK;
    worker->stake.notice_nano = 0;
    gm_broker_mark_set(&worker->mark);
    return gm_broker_credits_move(broker, GM_POSTING_STAKE, stake_of(worker),
                                  gm_broker_account_free(broker, &worker->key), nano, &none);
}

void gm_broker_stake_describe(const struct gm_broker *broker, const struct gm_broker_worker *worker,
                              char *text, size_t size_bytes)
{
    const uint64_t there = gm_broker_balance(broker, stake_of(worker));
    const size_t length = strlen(text);
    const char *currency = broker->config.currency;
    char day[GM_TEXT_SIZE_CHARS];
    if (there == 0)
        return;
    if (worker->banned)
        (void)snprintf(text + length, size_bytes - length,
                       "%sa stake of %s, which is slashed on %s", length > 0 ? "; " : "",
                       GM_MONEY(there, currency),
                       gm_text_from_day(day, worker->stake.notice_day + DEBT_DAYS));
    else if (worker->stake.notice_nano == 0)
        (void)snprintf(text + length, size_bytes - length, "%sa stake of %s",
                       length > 0 ? "; " : "", GM_MONEY(there, currency));
    else
        (void)snprintf(text + length, size_bytes - length,
                       "%sa stake of %s, of which %s are returned on %s", length > 0 ? "; " : "",
                       GM_MONEY(there, currency), GM_MONEY(worker->stake.notice_nano, currency),
                       gm_text_from_day(day, worker->stake.notice_day + NOTICE_DAYS));
}

/* ---- a share of the fee ---- */

static uint64_t proportional_share(uint64_t amount, uint64_t of, uint64_t whole)
{
    return whole == 0 ? 0 : of >= whole ? amount : (uint64_t)((wide)amount * of / whole);
}

/* A key that buys its own work must lose money, so the rebate stays below the fee, whatever its
   stake. */
struct gm_broker_fee gm_broker_fee_split(const struct gm_broker_fees *terms, uint64_t fee,
                                         uint64_t freed, uint64_t held, uint64_t stake,
                                         uint64_t wanted)
{
    const uint64_t burnt = proportional_share(fee, terms->burn_ppm, GM_PPM);
    const uint64_t back =
        proportional_share(proportional_share(fee, terms->stake_ppm, GM_PPM), stake, held) +
        proportional_share(proportional_share(fee, terms->demand_ppm, GM_PPM), wanted, freed);
    return (struct gm_broker_fee){
        burnt, gm_u64_min(back, gm_u64_min(gm_u64_min(burnt, fee - burnt), fee / 2))};
}

struct gm_broker_fee gm_broker_release_fee_split(const struct gm_broker *broker,
                                                 const struct gm_broker_worker *worker,
                                                 struct gm_broker_lot *lot, uint64_t fee,
                                                 uint64_t freed, uint64_t held)
{
    const uint64_t wanted = proportional_share(lot->wanted_nano, freed, lot->nano);
    const uint64_t there = gm_broker_balance(broker, stake_of(worker));
    const uint64_t leaving = gm_u64_min(worker->stake.notice_nano, there);
    lot->wanted_nano -= wanted;
    return gm_broker_fee_split(&lot->fees, fee, freed, held, there - leaving, wanted);
}

/* The share rises linearly with the price, and is the whole pay at twice the base price. */
void gm_broker_demand_rebate_add(struct gm_broker_lot *lot, uint64_t nano, uint64_t price)
{
    const uint64_t base = lot->fees.base_price;
    if (lot->fees.demand_ppm != 0 && price > base)
        lot->wanted_nano += proportional_share(nano, price - base, base);
}

/* ---- slashing after proven fraud ---- */

static int compare_debt(const void *key, const void *element)
{
    const struct gm_broker_debt *a = key, *b = element;
    const int order = memcmp(a->key.bytes, b->key.bytes, GM_KEY_SIZE);
    return order != 0 ? order : memcmp(a->job.bytes, b->job.bytes, GM_ID_BYTES);
}

enum gm_status gm_broker_debt_add(struct gm_broker *broker, const struct gm_key_public *key,
                                  const struct gm_broker_id *job, struct gm_broker_debt **out)
{
    const struct gm_broker_debt sought = {.key = *key, .job = *job};
    int found;
    const size_t at = gm_list_find((void *const *)broker->ledger.debts, broker->ledger.debt_count,
                                   &sought, compare_debt, &found);
    if (found) {
        *out = broker->ledger.debts[at];
        return GM_EXISTS;
    }
    struct gm_broker_debt *debt = gm_mem_new(1, sizeof *debt);
    if (debt == NULL)
        return GM_NO_MEMORY;
    *debt = sought;
    *out = debt;
    gm_broker_mark_init(&debt->mark, &broker->marks, GM_ENTRY_DEBT, debt, NULL);
    return gm_list_insert((void ***)&broker->ledger.debts, &broker->ledger.debt_count,
                          &broker->ledger.debt_capacity, at, debt);
}

enum gm_status gm_broker_debt_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r)
{
    struct gm_broker_debt *debt;
    struct gm_key_public liar;
    if (key->size_bytes != GM_KEY_SIZE + GM_ID_BYTES)
        return gm_error_set(r->err, GM_INVALID, "a debt's key of %u bytes", key->size_bytes);
    memcpy(liar.bytes, key->bytes, GM_KEY_SIZE);
    const struct gm_broker_id job = gm_broker_id_of(key->bytes + GM_KEY_SIZE);
    GM_TRY(gm_broker_debt_add(broker, &liar, &job, &debt));
    return gm_schema_pairs_read(gm_broker_debt_fields, debt, r);
}

void gm_broker_stake_freeze(const struct gm_broker *broker, struct gm_broker_worker *worker)
{
    if (gm_broker_balance(broker, stake_of(worker)) == 0)
        return;
    worker->stake.notice_day =
        today_unix_day(broker); /* From now on this field holds the day of the ban. */
    worker->stake.notice_nano = 0;
}

enum gm_status gm_broker_stake_debt_add(struct gm_broker *broker, const struct gm_broker_job *job,
                                        uint64_t nano)
{
    struct gm_broker_debt *debt;
    const struct gm_broker_worker *liar = gm_broker_worker_find(broker, &job->recheck.liar);
    if (nano == 0 || liar == NULL || !liar->banned ||
        gm_broker_balance(broker, stake_of(liar)) == 0)
        return GM_OK;
    const enum gm_status status = gm_broker_debt_add(broker, &liar->key, &job->id, &debt);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    debt->owner = job->owner;
    debt->nano += nano;
    gm_broker_mark_set(&debt->mark);
    return GM_OK;
}

/* Pays a debt from a cheater's stake: to the job if it still runs, and otherwise to its owner. */
static enum gm_status debt_pay(struct gm_broker *broker, const struct gm_broker_worker *worker,
                               const struct gm_broker_debt *debt, uint64_t nano)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &debt->job);
    const bool runs = job != NULL && job->state == GM_JOB_RUNNING;
    gm_broker_budget_repayment_add(job, nano);
    return gm_broker_credits_move(broker, GM_POSTING_AMENDS, stake_of(worker),
                                  runs ? gm_account_make(GM_ACCOUNT_JOB, debt->job.bytes)
                                       : gm_broker_account_free(broker, &debt->owner),
                                  nano, &debt->job);
}

/* Returns how many debts the key has. They are adjacent in the sorted list, from index *first
   on. */
static size_t debts_of(const struct gm_broker *broker, const struct gm_key_public *key,
                       size_t *first)
{
    const struct gm_broker_debt before = {.key = *key};
    int found;
    size_t count = 0;
    *first = gm_list_find((void *const *)broker->ledger.debts, broker->ledger.debt_count, &before,
                          compare_debt, &found);
    while (*first + count < broker->ledger.debt_count &&
           gm_key_public_equal(&broker->ledger.debts[*first + count]->key, key))
        count++;
    return count;
}

/* Slashes a banned key's stake. The harmed buyers are paid first, pro rata if there is not enough.
   Half of the rest is burnt, so that fraud costs stake even where it did no harm, and the key keeps
   the other half. */
static enum gm_status stake_slash(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    static const struct gm_broker_id none;
    const uint64_t there = gm_broker_balance(broker, stake_of(worker));
    uint64_t owed = 0;
    size_t first;
    if (!worker->banned || there == 0 ||
        today_unix_day(broker) < worker->stake.notice_day + DEBT_DAYS)
        return GM_OK;
    const size_t count = debts_of(broker, &worker->key, &first);
    for (size_t i = 0; i < count; i++)
        owed += broker->ledger.debts[first + i]->nano;
    for (size_t i = 0; i < count; i++) {
        struct gm_broker_debt *debt = broker->ledger.debts[first];
        GM_TRY(debt_pay(broker, worker, debt,
                        owed <= there ? debt->nano : proportional_share(there, debt->nano, owed)));
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_debt_key(debt)));
        gm_list_remove((void **)broker->ledger.debts, &broker->ledger.debt_count, first);
        gm_broker_mark_clear(&debt->mark);
        gm_mem_free(debt);
    }
    const uint64_t left = gm_broker_balance(broker, stake_of(worker));
    assert(there - left <= owed);
    GM_TRY(gm_broker_credits_move(broker, GM_POSTING_BURN, stake_of(worker),
                                  gm_account_make(GM_ACCOUNT_BURNT, NULL), left - left / 2, &none));
    GM_TRY(gm_broker_credits_move(broker, GM_POSTING_STAKE, stake_of(worker),
                                  gm_broker_account_free(broker, &worker->key), left / 2, &none));
    assert(gm_broker_balance(broker, stake_of(worker)) == 0);
    return GM_OK;
}

enum gm_status gm_broker_stakes_tick(struct gm_broker *broker)
{
    if (broker->ledger.stakes_day == today_unix_day(broker))
        return GM_OK;
    broker->ledger.stakes_day = today_unix_day(broker);
    for (size_t i = 0; i < broker->worker_count; i++) {
        GM_TRY(withdrawal_complete(broker, broker->workers[i]));
        GM_TRY(stake_slash(broker, broker->workers[i]));
    }
    return GM_OK;
}
