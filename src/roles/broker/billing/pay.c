#include "roles/broker/billing/pay.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/history.h"
#include "roles/broker/billing/income.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/model_pay.h"
#include "roles/broker/billing/payout.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"
#include "verification/rules/audit.h"

/* Escrow is released only hourly, since every release adds a permanent posting. */
enum { LOOK_MS = 3600000 };

static_assert(GM_COST_NANO_MAX <= GM_BROKER_CREDITS_MAX_NANO, "any pay fits into the ledger");

typedef unsigned _BitInt(128) wide;

/* Returns whether the job's owner has named this key to be paid for work that nobody can verify:
   gradients under fast/1, and a site's tasks. */
static bool is_payee(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    for (size_t at = 0; at < job->payees.size_bytes; at += GM_KEY_SIZE) {
        if (memcmp(job->payees.data + at, key->bytes, GM_KEY_SIZE) == 0)
            return true;
    }
    return false;
}

uint64_t gm_broker_price_for(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_task *task, enum gm_broker_role role,
                             const struct gm_key_public *key)
{
    const struct gm_broker_budget *budget = &job->budget;
    const uint64_t price = budget->priced ? gm_broker_price(broker) : 0;
    /* A second run or a trusted worker's replay is paid at the first result's price. If that was
       half the price, the two together cost what one task does. */
    if (role == GM_BROKER_REPLICA || role == GM_BROKER_REPLAY) {
        const struct gm_broker_lease *first = gm_broker_lease_find(broker, &task->lease);
        return first == NULL ? 0 : first->price;
    }
    if (role != GM_BROKER_RESULT)
        return 0;
    if (gm_broker_is_house(broker, key))
        return price;
    if (!gm_profile_is_exact(gm_graph_profile(&job->recipe, task->id.kind)))
        return is_payee(job, key) ? price : 0;
    const bool replayed =
        gm_broker_key_is_new(broker, job, key, gm_broker_task_flops(job, task->id));
    return replayed && budget->newcomers_nano >= budget->given_nano / GM_AUDIT_NEWCOMERS_PART
               ? price / 2
               : price;
}

bool gm_broker_unpaid_declined(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request)
{
    const enum gm_profile profile = gm_graph_profile(&job->recipe, GM_TASK_GRADIENT);
    if (!request->paid_only || request->house || gm_broker_price(broker) == 0 ||
        profile == GM_PROFILE_PRIVATE)
        return false;
    return !job->budget.priced || (!gm_profile_is_exact(profile) && !is_payee(job, &request->key));
}

/* ---- escrow entries (lots), one for each key, day, job and set of fees ---- */

static int compare_lots(const struct gm_broker_lot *a, const struct gm_broker_lot *b)
{
    const struct gm_entry_key left = gm_broker_lot_key(a), right = gm_broker_lot_key(b);
    return gm_entry_key_compare(&left, &right);
}

static int compare_lot(const void *key, const void *element)
{
    return compare_lots(key, element);
}

static size_t escrow_lot_index(const struct gm_broker *broker, const struct gm_broker_lot *sought,
                               int *found)
{
    return gm_list_find((void *const *)broker->ledger.lots, broker->ledger.lot_count, sought,
                        compare_lot, found);
}

enum gm_status gm_broker_lot_add(struct gm_broker *broker, const struct gm_broker_lot *name,
                                 struct gm_broker_lot **out)
{
    const struct gm_broker_lot sought = {
        .key = name->key, .day = name->day, .job = name->job, .fees = name->fees};
    int found;
    const size_t at = escrow_lot_index(broker, &sought, &found);
    if (found) {
        *out = broker->ledger.lots[at];
        return GM_EXISTS;
    }
    struct gm_broker_lot *lot = gm_mem_new(1, sizeof *lot);
    if (lot == NULL)
        return GM_NO_MEMORY;
    *lot = sought;
    gm_broker_mark_init(&lot->mark, &broker->marks, GM_ENTRY_LOT, lot, NULL);
    *out = lot;
    return gm_list_insert((void ***)&broker->ledger.lots, &broker->ledger.lot_count,
                          &broker->ledger.lot_capacity, at, lot);
}

enum gm_status gm_broker_lot_remove(struct gm_broker *broker, size_t at)
{
    struct gm_broker_lot *lot = broker->ledger.lots[at];
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_lot_key(lot)));
    gm_list_remove((void **)broker->ledger.lots, &broker->ledger.lot_count, at);
    gm_broker_mark_clear(&lot->mark);
    gm_mem_free(lot);
    return GM_OK;
}

/* Finds the index of the key's oldest escrow entry. Returns false if it has none. */
static bool oldest_escrow_lot_find(const struct gm_broker *broker, const struct gm_key_public *key,
                                   size_t *at)
{
    const struct gm_broker_lot before = {.key = *key};
    int found;
    *at = escrow_lot_index(broker, &before, &found);
    return *at < broker->ledger.lot_count &&
           gm_key_public_equal(&broker->ledger.lots[*at]->key, key);
}

/* ---- earning ---- */

/* Completes the posting and puts its amount into escrow. A forfeit returns it to `owner`. */
static enum gm_status pay_move_to_escrow(struct gm_broker *broker, struct gm_broker_worker *worker,
                                         const struct gm_key_public *owner,
                                         const struct gm_broker_fees *fees, uint64_t nano,
                                         struct gm_posting_token *posting)
{
    const uint64_t now_ms = broker->event->now.unix_ms;
    const struct gm_broker_lot name = {.key = worker->key,
                                       .day = now_ms / GM_DAY_MS,
                                       .job = gm_broker_id_of(posting->job),
                                       .fees = *fees};
    struct gm_broker_lot *lot;
    posting->moves[0] =
        (struct gm_posting_move){gm_account_make(GM_ACCOUNT_JOB, name.job.bytes),
                                 gm_account_make(GM_ACCOUNT_HELD, worker->key.bytes), nano};
    /* Pay that is due is released first, with its own posting. Pay that cannot be released yet
       stays in escrow. */
    GM_TRY(gm_broker_pay_release(broker, worker));
    gm_broker_escrow_postpone(&worker->pay.escrow, now_ms);
    gm_broker_escrow_hold(&worker->pay.escrow, nano, now_ms);
    gm_broker_income_add(&worker->pay.income, nano, now_ms / 1000);
    const enum gm_status status = gm_broker_lot_add(broker, &name, &lot);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    lot->owner = *owner;
    lot->nano += nano;
    gm_broker_demand_rebate_add(lot, nano, posting->price);
    gm_broker_mark_set(&lot->mark);
    return GM_OK;
}

enum gm_status gm_broker_lease_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_lease *lease,
                                   struct gm_broker_worker *worker)
{
    if (lease->price == 0)
        return GM_OK;
    struct gm_posting_token posting = {
        .kind = GM_POSTING_PAY,
        .move_count = 1,
        .verdict = gm_token_hash(gm_broker_text_view(&lease->verdict_token)),
        .flops = gm_broker_lease_flops(job, lease),
        .price = lease->price,
    };
    const uint64_t nano = gm_cost_nano(posting.flops, posting.price, &worker->pay.pay_rest);
    worker->pay.paid_flops += posting.flops;
    broker->ledger.market.epoch.delivered += posting.flops;
    broker->ledger.market.load.paid_flops += (double)posting.flops;
    gm_broker_mark_set(&worker->mark);
    if (nano == 0)
        return GM_OK;
    memcpy(posting.job, job->id.bytes, GM_ID_BYTES);
    memcpy(posting.lease, lease->id.bytes, GM_ID_BYTES);
    GM_TRY(pay_move_to_escrow(broker, worker, &job->owner, &lease->fees, nano, &posting));
    GM_TRY(gm_broker_budget_spend(broker, job, nano));
    GM_TRY(gm_broker_model_pay_add(broker, lease, nano));
    return gm_broker_ledger_post(broker, &posting);
}

/* The credits pass through the job's account, as a refund and then a payment, so that a later
   restore finds the job in balance. */
enum gm_status gm_broker_lost_work_pay(struct gm_broker *broker, const struct gm_broker_id *id,
                                       const struct gm_broker_disputant *party, bool *paid)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, id);
    struct gm_posting_token posting = {
        .kind = GM_POSTING_PAY, .move_count = 1, .flops = party->flops, .price = party->price};
    struct gm_broker_worker *worker;
    GM_TRY(gm_broker_worker_get(broker, &party->key, &worker));
    uint64_t rest = worker->pay.pay_rest;
    const struct gm_posting_move refund = {gm_account_make(GM_ACCOUNT_OPERATOR, NULL),
                                           gm_account_make(GM_ACCOUNT_JOB, id->bytes),
                                           gm_cost_nano(party->flops, party->price, &rest)};
    *paid = gm_broker_balance(broker, refund.from) >= refund.nano;
    if (!*paid || refund.nano == 0)
        return GM_OK;
    worker->pay.pay_rest = rest;
    worker->pay.paid_flops += party->flops;
    gm_broker_mark_set(&worker->mark);
    memcpy(posting.job, id->bytes, GM_ID_BYTES);
    memcpy(posting.lease, party->lease.bytes, GM_ID_BYTES);
    GM_TRY(gm_broker_budget_post(broker, GM_POSTING_REFUND, refund, id, GM_BROKER_NOTE_LOST));
    GM_TRY(pay_move_to_escrow(broker, worker,
                              job != NULL ? &job->owner : &broker->config.key->public_key,
                              &party->fees, refund.nano, &posting));
    return gm_broker_ledger_post(broker, &posting);
}

/* ---- releasing and forfeiting escrow ---- */

uint64_t gm_broker_escrow_oldest_day(const struct gm_broker *broker,
                                     const struct gm_key_public *key)
{
    size_t at;
    return oldest_escrow_lot_find(broker, key, &at) ? broker->ledger.lots[at]->day
                                                    : broker->event->now.unix_ms / GM_DAY_MS;
}

uint64_t gm_broker_escrow_from_job_nano(const struct gm_broker *broker,
                                        const struct gm_key_public *key,
                                        const struct gm_broker_id *job)
{
    uint64_t nano = 0;
    size_t at;
    (void)oldest_escrow_lot_find(broker, key, &at);
    for (; at < broker->ledger.lot_count && gm_key_public_equal(&broker->ledger.lots[at]->key, key);
         at++)
        nano += gm_broker_id_equal(&broker->ledger.lots[at]->job, job)
                    ? broker->ledger.lots[at]->nano
                    : 0;
    return nano;
}

uint64_t gm_broker_escrow_fee_nano(const struct gm_broker *broker, const struct gm_key_public *key)
{
    wide fees = 0;
    size_t at;
    (void)oldest_escrow_lot_find(broker, key, &at);
    for (; at < broker->ledger.lot_count && gm_key_public_equal(&broker->ledger.lots[at]->key, key);
         at++)
        fees += (wide)broker->ledger.lots[at]->nano * broker->ledger.lots[at]->fees.fee_ppm;
    return (uint64_t)(fees / GM_PPM);
}

struct release {
    uint64_t held_nano; /* This is the worker's escrow before the release. */
    uint64_t fee_nano;  /* The fees are counted after their rebates. */
    uint64_t burnt_nano;
};

/* Takes `nano` out of a lot. That amount, less the lot's own fee, becomes owed to the payout
   address that applied on the day of the work. */
static enum gm_status lot_release(struct gm_broker *broker, struct gm_broker_worker *worker,
                                  struct gm_broker_lot *lot, uint64_t nano, struct release *sum)
{
    const wide fees = (wide)nano * lot->fees.fee_ppm + worker->pay.fee_rest;
    if (fees / GM_PPM > nano) /* Only a damaged store can cause this. */
        return gm_error_set(&broker->out->err, GM_INTERNAL,
                            "a fee is larger than the pay that it is taken from");
    const uint64_t fee = (uint64_t)(fees / GM_PPM);
    const struct gm_broker_fee shared =
        gm_broker_release_fee_split(broker, worker, lot, fee, nano, sum->held_nano);
    assert(shared.back + shared.burnt <= fee);
    worker->pay.fee_rest = (uint64_t)(fees % GM_PPM);
    sum->fee_nano += fee - shared.back;
    sum->burnt_nano += shared.burnt;
    lot->nano -= nano;
    gm_broker_mark_set(&lot->mark);
    gm_broker_payout_add(worker, lot->day, nano - (fee - shared.back));
    return GM_OK;
}

/* Takes `nano` out of the worker's lots, oldest first. */
static enum gm_status lots_release(struct gm_broker *broker, struct gm_broker_worker *worker,
                                   uint64_t nano, struct release *sum)
{
    size_t at;
    gm_broker_payouts_fit(broker, worker);
    while (nano > 0 && oldest_escrow_lot_find(broker, &worker->key, &at)) {
        struct gm_broker_lot *lot = broker->ledger.lots[at];
        const uint64_t taken = gm_u64_min(lot->nano, nano);
        GM_TRY(lot_release(broker, worker, lot, taken, sum));
        nano -= taken;
        if (lot->nano == 0)
            GM_TRY(gm_broker_lot_remove(broker, at));
    }
    return GM_OK;
}

/* Posts a release from escrow: the worker's part, then the operator's, then the burnt part. Parts
   of 0 are left out. */
static enum gm_status escrow_release_post(struct gm_broker *broker,
                                          const struct gm_broker_worker *worker, uint64_t own,
                                          uint64_t to_operator, uint64_t burnt)
{
    const struct gm_account held = gm_account_make(GM_ACCOUNT_HELD, worker->key.bytes);
    const struct gm_posting_move moves[] = {
        {held, gm_account_make(GM_ACCOUNT_FREE, worker->key.bytes), own},
        {held, gm_account_make(GM_ACCOUNT_OPERATOR, NULL), to_operator},
        {held, gm_account_make(GM_ACCOUNT_BURNT, NULL), burnt}};
    struct gm_posting_token posting = {.kind = GM_POSTING_RELEASE};
    for (size_t i = 0; i < GM_POSTING_MOVES_MAX; i++) {
        if (moves[i].nano > 0)
            posting.moves[posting.move_count++] = moves[i];
    }
    return gm_broker_ledger_post(broker, &posting);
}

enum gm_status gm_broker_pay_release(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    struct gm_broker_pay *pay = &worker->pay;
    const uint64_t held = gm_broker_escrow_held(&pay->escrow);
    if (held == 0 || gm_broker_key_has_unanswered_audit(broker, &worker->key))
        return GM_OK;
    const uint64_t before = pay->escrow.released;
    gm_broker_escrow_release(&pay->escrow, broker->event->now.unix_ms);
    gm_broker_mark_set(&worker->mark);
    const uint64_t due = pay->escrow.released - before;
    if (due == 0)
        return GM_OK;
    assert(due <= held);
    struct release sum = {.held_nano = held};
    GM_TRY(lots_release(broker, worker, due, &sum));
    pay->income.released_nano += due;
    pay->income.fee_nano += sum.fee_nano;
    return escrow_release_post(broker, worker, due - sum.fee_nano, sum.fee_nano - sum.burnt_nano,
                               sum.burnt_nano);
}

enum gm_status gm_broker_pay_tick(struct gm_broker *broker)
{
    const uint64_t now = broker->event->now.mono_ms;
    gm_broker_load_tick(broker);
    if (now - broker->ledger.paid_mono_ms < LOOK_MS)
        return GM_OK;
    broker->ledger.paid_mono_ms = now;
    for (size_t i = 0; i < broker->worker_count; i++)
        GM_TRY(gm_broker_pay_release(broker, broker->workers[i]));
    return GM_OK;
}

static enum gm_status escrow_lot_refund(struct gm_broker *broker, const struct gm_broker_lot *lot)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &lot->job);
    const bool runs = job != NULL && job->state == GM_JOB_RUNNING;
    gm_broker_budget_repayment_add(job, lot->nano);
    return gm_broker_credits_move(broker, GM_POSTING_FORFEIT,
                                  gm_account_make(GM_ACCOUNT_HELD, lot->key.bytes),
                                  runs ? gm_account_make(GM_ACCOUNT_JOB, lot->job.bytes)
                                       : gm_broker_account_free(broker, &lot->owner),
                                  lot->nano, &lot->job);
}

enum gm_status gm_broker_forfeit(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    size_t at;
    GM_TRY(gm_broker_forfeit_operator_repay(broker, &worker->key));
    gm_broker_income_forfeit(&worker->pay.income, gm_broker_escrow_held(&worker->pay.escrow));
    gm_broker_escrow_void(&worker->pay.escrow);
    gm_broker_mark_set(&worker->mark);
    while (oldest_escrow_lot_find(broker, &worker->key, &at)) {
        GM_TRY(escrow_lot_refund(broker, broker->ledger.lots[at]));
        GM_TRY(gm_broker_lot_remove(broker, at));
    }
    return GM_OK;
}
