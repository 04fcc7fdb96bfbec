#include "roles/broker/restore.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/history.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/report/info.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

enum { GATHER_AGAIN_MS = 30000 };

static struct gm_account account_of(const struct gm_broker_id *job)
{
    return gm_account_make(GM_ACCOUNT_JOB, job->bytes);
}

static struct gm_account operator_account(void)
{
    return gm_account_make(GM_ACCOUNT_OPERATOR, NULL);
}

/* ---- the operator's debts ---- */

/* Sets the refund that the operator owes for a job's lost work. The debt is part of the ledger and
   outlives the job. The job keeps a copy, which tells a later restore what was owed at the time of
   its backup. */
static enum gm_status debt_set(struct gm_broker *broker, const struct gm_broker_id *job,
                               const struct gm_key_public *owner, uint64_t nano)
{
    struct gm_broker_debt *debt;
    const enum gm_status status =
        gm_broker_debt_add(broker, &broker->config.key->public_key, job, &debt);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    debt->owner = *owner;
    debt->nano = nano;
    gm_broker_mark_set(&debt->mark);
    return GM_OK;
}

/* Pays as much of a debt as the operator's account covers. The credits always pass through the
   job's account, so that they show in the job's history. */
static enum gm_status debt_pay(struct gm_broker *broker, struct gm_broker_debt *debt)
{
    const struct gm_posting_move move = {
        operator_account(), account_of(&debt->job),
        gm_u64_min(debt->nano, gm_broker_balance(broker, operator_account()))};
    struct gm_broker_job *job = gm_broker_job_find(broker, &debt->job);
    debt->nano -= move.nano;
    if (job != NULL && job->restore.owed_nano != debt->nano) {
        job->restore.owed_nano = debt->nano;
        job->dirty = true;
        job->news = true;
    }
    if (move.nano == 0)
        return GM_OK;
    gm_broker_mark_set(&debt->mark);
    GM_TRY(gm_broker_budget_post(broker, GM_POSTING_REFUND, move, &debt->job, GM_BROKER_NOTE_LOST));
    if (job != NULL && job->state == GM_JOB_RUNNING)
        return GM_OK;
    const struct gm_posting_move on = {move.to, gm_broker_account_free(broker, &debt->owner),
                                       move.nano};
    return gm_broker_budget_post(broker, GM_POSTING_REFUND, on, &debt->job, GM_BROKER_NOTE_LOST);
}

static enum gm_status debt_credits_request(struct gm_broker *broker, uint64_t nano)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    bool coming = false;
    if (nano == 0 || broker->config.partition_count <= 1 ||
        now_ms < broker->ledger.debts_gather_mono_ms)
        return GM_OK;
    GM_TRY(
        gm_broker_remote_credits_request(broker, &broker->config.key->public_key, nano, &coming));
    if (coming)
        broker->ledger.debts_gather_mono_ms = now_ms + GATHER_AGAIN_MS;
    return GM_OK;
}

enum gm_status gm_broker_restore_refund(struct gm_broker *broker)
{
    uint64_t owed = 0;
    for (size_t i = broker->ledger.debt_count; i-- > 0;) {
        struct gm_broker_debt *debt = broker->ledger.debts[i];
        if (!gm_key_public_equal(&debt->key, &broker->config.key->public_key))
            continue;
        GM_TRY(debt_pay(broker, debt));
        owed += debt->nano;
        if (debt->nano > 0)
            continue;
        GM_TRY(gm_broker_out_drop(broker->out, gm_broker_debt_key(debt)));
        gm_list_remove((void **)broker->ledger.debts, &broker->ledger.debt_count, i);
        gm_broker_mark_clear(&debt->mark);
        gm_mem_free(debt);
    }
    if (owed > broker->ledger.debts_logged_nano)
        GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "the operator's account lacks %s to refund buyers for work that "
                                  "a restore lost: credit the broker's own key",
                                  GM_MONEY(owed, broker->config.currency)));
    broker->ledger.debts_logged_nano = owed;
    return debt_credits_request(broker, owed);
}

/* Sets who gets the job's escrowed pay back if its workers turn out to have lied. */
static void escrow_owner_set(struct gm_broker *broker, const struct gm_broker_id *job,
                             const struct gm_key_public *owner)
{
    for (size_t i = 0; i < broker->ledger.lot_count; i++) {
        struct gm_broker_lot *lot = broker->ledger.lots[i];
        if (!gm_broker_id_equal(&lot->job, job) || gm_key_public_equal(&lot->owner, owner))
            continue;
        lot->owner = *owner;
        gm_broker_mark_set(&lot->mark);
    }
}

/* ---- jobs that the backup has ---- */

/* Keeps a restored lease from earning pay that its worker may already have received. */
static enum gm_status lease_pay_cancel(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    if (gm_broker_lease_open(lease))
        return gm_broker_lease_end(broker, lease, "the broker was restored from a backup");
    if (lease->verdict == GM_VERDICT_VOID || lease->verdict == GM_VERDICT_REJECTED)
        /* Such a lease earns nothing, and a price of 0 would mark it as paid after the backup. */
        return GM_OK;
    lease->price = 0;
    gm_broker_mark_set(&lease->mark);
    return GM_OK;
}

/* Moves refunds that the owner got since the backup into the job's budget again, as far as the
   owner still has them. */
static enum gm_status budget_refill_from_owner(struct gm_broker *broker,
                                               const struct gm_broker_job *job, uint64_t nano)
{
    const struct gm_account owner = gm_broker_account_free(broker, &job->owner);
    const struct gm_posting_move move = {owner, account_of(&job->id),
                                         gm_u64_min(nano, gm_broker_balance(broker, owner))};
    return gm_broker_budget_post(broker, GM_POSTING_BUDGET, move, &job->id, GM_BROKER_NOTE_AGAIN);
}

/* Returns a refund to the operator. It was paid for work that the restore of an older backup had
   lost, and that the present backup has recovered. */
static enum gm_status refund_take_back(struct gm_broker *broker, const struct gm_broker_job *job,
                                       uint64_t nano)
{
    const struct gm_account account = account_of(&job->id);
    GM_TRY(budget_refill_from_owner(
        broker, job, gm_u64_saturating_sub(nano, gm_broker_balance(broker, account))));
    const struct gm_posting_move move = {account, operator_account(),
                                         gm_u64_min(nano, gm_broker_balance(broker, account))};
    return gm_broker_budget_post(broker, GM_POSTING_TRUSTED_PAY, move, &job->id,
                                 GM_BROKER_NOTE_BACK);
}

/* Takes the price off restored leases until the job's budget covers the rest. Leases were granted
   against the budget of the backup's time, so those that it no longer covers were settled or given
   up since. */
static enum gm_status leases_fit_budget(struct gm_broker *broker, struct gm_broker_job *job)
{
    for (size_t i = 0; i < broker->lease_count && gm_broker_budget_shortfall_nano(broker, job) > 0;
         i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (lease->price != 0 && gm_broker_id_equal(&lease->job, &job->id))
            GM_TRY(lease_pay_cancel(broker, lease));
    }
    return GM_OK;
}

static enum gm_status lost_work_record(struct gm_broker *broker, struct gm_broker_job *job,
                                       const struct gm_broker_history *history)
{
    job->budget.priced = true;
    job->budget.given_nano += history->given;
    job->dirty = true;
    if (history->paid == 0)
        return GM_OK;
    memmove(job->lost + 2, job->lost, sizeof job->lost - 2 * sizeof *job->lost);
    job->lost[0] = broker->restored.next;
    job->lost[1] = broker->ledger.book.next;
    job->restore.lost_nano += history->paid;
    job->restore.step = job->step;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: restored at %s %u; forfeits or the operator refund %s "
                              "that were paid for later work",
                              job->recipe.name, gm_broker_unit(job)->word, job->step,
                              GM_MONEY(history->paid, broker->config.currency));
}

/* Works out what the operator and the job's owner owe each other after a restore. The job agreed
   with the ledger at the backup, so the postings since then give the new balance. Forfeited pay for
   lost work belongs to the operator, whoever received it. */
static enum gm_status job_accounts_rebalance(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_broker_history *history)
{
    uint64_t lost = 0;
    GM_TRY(lost_work_record(broker, job, history));
    if (history->kept != 0)
        GM_TRY(gm_broker_budget_spend(broker, job, history->kept));
    for (size_t i = 0; i < history->forfeit_count; i++) {
        uint64_t nano = 0;
        GM_TRY(gm_broker_forfeit_lost_work_sum(broker, job, &history->forfeits[i], &nano));
        lost += nano;
    }
    const uint64_t due =
        job->restore.owed_nano + history->paid + history->taken_back + history->to_operator;
    const uint64_t received = history->refunded + lost;
    job->restore.owed_nano = gm_u64_saturating_sub(due, received);
    escrow_owner_set(broker, &job->id, &job->owner);
    gm_broker_budget_repayment_add(job, history->forfeited - lost + history->amends);
    if (job->state == GM_JOB_RUNNING && !history->cancelled)
        GM_TRY(budget_refill_from_owner(broker, job,
                                        gm_u64_saturating_sub(history->to_owner, history->again)));
    GM_TRY(refund_take_back(broker, job, gm_u64_saturating_sub(received, due)));
    return job->state == GM_JOB_RUNNING ? GM_OK : gm_broker_budget_end(broker, job);
}

/* Returns whether the job has delivered results that are still unpaid. Cancelling a job pays for
   them unless they are contradicted, so a cancellation that left them unpaid came after the restore
   of an older backup, which lacked them. */
static bool has_unpaid_results(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    for (size_t i = 0; job->loaded && i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (gm_broker_id_equal(&lease->job, &job->id) && lease->price != 0 &&
            lease->state == GM_BROKER_LEASE_DONE && lease->verdict == GM_VERDICT_PENDING)
            return true;
    }
    return false;
}

/* Carries out what the owner has decided since the backup. */
static enum gm_status owner_decisions_apply(struct gm_broker *broker, struct gm_broker_job *job,
                                            bool cancelled)
{
    struct gm_broker_job_record record;
    GM_TRY(gm_broker_job_record_find(broker, &job->id, &job->owner, &record));
    if (record.found) {
        job->budget.price_max = record.price_max;
        job->budget.redo_ppm = record.redo_ppm;
        job->dirty = true;
    }
    /* The owner's choice to skip a recheck is restored. A lost choice to pay for one is not, since
       it may have been about other doubtful steps. */
    if (record.no_recheck && gm_broker_job_doubtful(job)) {
        job->recheck.choice = GM_RECHECK_KEEP;
        job->touched = true;
        GM_TRY(job->loaded ? gm_broker_job_fill(job) : GM_OK);
    }
    if (!cancelled && !record.cancelled)
        return GM_OK;
    const bool unpaid = !record.contradicted && has_unpaid_results(broker, job);
    if (unpaid)
        GM_TRY(budget_refill_from_owner(broker, job, gm_broker_budget_shortfall_nano(broker, job)));
    /* A job that was closing still holds the pay of the results that it waits for. Nothing is paid
       while a restore is reconciled, so its delivered segments are settled right afterwards. */
    const bool pays =
        (unpaid || job->recheck.closing) && gm_broker_balance(broker, account_of(&job->id)) != 0;
    if (!job->loaded || (!pays && job->segments.count == 0))
        return gm_broker_job_end(broker, job, GM_JOB_CANCELLED, "cancelled");
    if (!job->recheck.closing) {
        gm_broker_job_closing_begin(job);
        job->touched = true;
    }
    return GM_OK;
}

/* Records the job's cancellation again. A standby broker may have handled it, and then it is
   missing from the first broker's ledger.db. */
static enum gm_status cancel_record_again(struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_job_record record;
    GM_TRY(gm_broker_job_record_find(broker, &job->id, &job->owner, &record));
    job->dropped_contradicted |= record.contradicted;
    return gm_broker_job_record(broker, job);
}

/* Brings a restored job into line with the ledger. `before` receives the budget that the job had
   left at the backup, or 0 if no credits have moved since. */
static enum gm_status job_reconcile(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_history *history, uint64_t *before)
{
    *before = 0;
    gm_broker_job_visit(job);
    if (job->state == GM_JOB_RUNNING)
        (void)snprintf(job->setback.why, sizeof job->setback.why,
                       "the broker was restored from a backup or replica that had it at %s %u",
                       gm_broker_unit(job)->word, gm_broker_job_progress(job));
    if (gm_broker_id_equal(&history->job, &job->id)) {
        *before = gm_broker_balance(broker, account_of(&job->id)) + history->out - history->in;
        GM_TRY(job_accounts_rebalance(broker, job, history));
    }
    GM_TRY(debt_set(broker, &job->id, &job->owner, job->restore.owed_nano));
    if (job->state == GM_JOB_RUNNING)
        GM_TRY(owner_decisions_apply(broker, job, history->cancelled));
    return gm_broker_job_shown_state(job) == GM_JOB_CANCELLED ? cancel_record_again(broker, job)
                                                              : GM_OK;
}

static enum gm_status jobs_reconcile(struct gm_broker *broker,
                                     const struct gm_broker_histories *histories)
{
    uint64_t *before = gm_broker_out_room(broker->out, (broker->job_count + 1) * sizeof *before);
    if (before == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        GM_TRY(job_reconcile(broker, job, gm_broker_history_find(histories, &job->id), &before[i]));
    }
    GM_TRY(gm_broker_restore_refund(broker));
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        if (job->state == GM_JOB_RUNNING &&
            gm_broker_balance(broker, account_of(&job->id)) < before[i])
            GM_TRY(leases_fit_budget(broker, job));
    }
    return GM_OK;
}

/* ---- jobs that the backup lacks ---- */

struct orphan {
    struct gm_broker_id job;
    struct gm_key_public owner;
    bool budgeted;
    uint64_t first; /* This is the number of the job's first posting. */
    struct gm_broker_histories histories;
};

static enum gm_status orphan_owner_visit(void *ctx, const struct gm_posting_token *posting)
{
    struct orphan *orphan = ctx;
    const struct gm_account *giver = &posting->moves[0].from;
    if (posting->kind != GM_POSTING_BUDGET)
        return GM_OK;
    if (giver->bytes[0] == GM_ACCOUNT_FREE)
        memcpy(orphan->owner.bytes, gm_account_owner_id(giver).data, GM_KEY_SIZE);
    orphan->budgeted = true;
    orphan->first = posting->number;
    return GM_CANCELLED;
}

static enum gm_status orphan_posting_add(void *ctx, const struct gm_posting_token *posting)
{
    struct orphan *orphan = ctx;
    return memcmp(posting->job, orphan->job.bytes, GM_ID_BYTES) == 0
               ? gm_broker_histories_add(&orphan->histories, posting, false)
               : GM_OK;
}

/* Settles a job that the backup lacks. The operator refunds all of its work, and in return gets
   whatever its workers forfeit. */
static enum gm_status orphan_settle(struct gm_broker *broker, const struct orphan *orphan,
                                    const struct gm_broker_history *history)
{
    const struct gm_broker_id *job = &orphan->job;
    const struct gm_posting_move rest = {account_of(job),
                                         gm_broker_account_free(broker, &orphan->owner),
                                         gm_broker_balance(broker, account_of(job))};
    char hex[2 * GM_ID_BYTES + 1];
    GM_TRY(
        debt_set(broker, job, &orphan->owner,
                 gm_u64_saturating_sub(history->paid + history->taken_back + history->to_operator,
                                       history->refunded + history->forfeited)));
    escrow_owner_set(broker, job, &broker->config.key->public_key);
    GM_TRY(gm_broker_budget_post(broker, GM_POSTING_REFUND, rest, job,
                                 "the job was lost in a restore"));
    gm_hex_encode(hex, job->bytes, GM_ID_BYTES);
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s is not in the backup: its owner is refunded, and has to "
                              "submit it again",
                              hex);
}

/* Refunds a job that the backup lacks. `recent` has the job's postings since the backup, or is NULL
   if those have not been read. */
static enum gm_status orphan_refund(struct gm_broker *broker, const struct gm_broker_id *job,
                                    const struct gm_broker_history *recent)
{
    struct orphan orphan = {.job = *job, .owner = broker->config.key->public_key};
    GM_TRY(gm_broker_postings_read(broker, (struct gm_bytes){job->bytes, GM_ID_BYTES}, 0,
                                   orphan_owner_visit, &orphan));
    if (!orphan.budgeted)
        return GM_OK;
    if (recent != NULL && orphan.first >= broker->restored.next)
        return orphan_settle(broker, &orphan, recent);
    enum gm_status status = gm_broker_postings_read(broker, GM_BROKER_PARTY_ALL, orphan.first,
                                                    orphan_posting_add, &orphan);
    if (status == GM_OK)
        status = orphan_settle(broker, &orphan, gm_broker_history_find(&orphan.histories, job));
    gm_broker_histories_fini(&orphan.histories);
    return status;
}

enum gm_status gm_broker_restore_budgets_refund(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->ledger.account_count; i++) {
        const struct gm_broker_account *account = broker->ledger.accounts[i];
        const struct gm_broker_id job = gm_broker_id_of(account->row.account.bytes + 1);
        if (account->row.account.bytes[0] == GM_ACCOUNT_JOB && account->nano != 0 &&
            gm_broker_job_find(broker, &job) == NULL)
            GM_TRY(orphan_refund(broker, &job, NULL));
    }
    return GM_OK;
}

/* Refunds all jobs that the ledger has and the backup lacks. It skips those that were removed
   before the backup, which have no budget and can only have received refunds since. */
static enum gm_status orphans_refund(struct gm_broker *broker,
                                     const struct gm_broker_histories *histories)
{
    for (size_t i = 0; i < histories->count; i++) {
        const struct gm_broker_history *history = histories->at[i];
        if (history->given + history->again + history->paid + history->taken_back != 0 &&
            gm_broker_job_find(broker, &history->job) == NULL)
            GM_TRY(orphan_refund(broker, &history->job, history));
    }
    return gm_broker_restore_budgets_refund(broker);
}

/* ---- bans that a failover has lost ---- */

enum gm_status gm_broker_ban_due_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r)
{
    struct gm_broker_worker *worker;
    struct gm_key_public liar;
    struct gm_bytes why;
    if (key->size_bytes != GM_KEY_SIZE)
        return gm_error_set(r->err, GM_INVALID, "a ban's key of %u bytes", key->size_bytes);
    memcpy(liar.bytes, key->bytes, GM_KEY_SIZE);
    GM_TRY(gm_cbor_map_key(r, 0, "why"));
    GM_TRY(gm_cbor_read_bytes(r, "why", &why));
    GM_TRY(gm_broker_worker_get(broker, &liar, &worker));
    worker->ban_due = true;
    if (!worker->banned)
        (void)snprintf(worker->why, sizeof worker->why, "%.*s", (int)why.size_bytes,
                       (const char *)why.data);
    return GM_OK;
}

static enum gm_status bans_due_enforce(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->worker_count; i++) {
        struct gm_broker_worker *worker = broker->workers[i];
        struct gm_entry_key key = gm_broker_worker_key(&worker->key);
        char why[GM_WIRE_TEXT_MAX];
        if (!worker->ban_due)
            continue;
        worker->ban_due = false;
        key.kind = GM_ENTRY_BAN_DUE;
        GM_TRY(gm_broker_out_drop(broker->out, key));
        memcpy(why, worker->why, sizeof why);
        if (!worker->banned)
            GM_TRY(gm_broker_ban(broker, &worker->key, why));
    }
    return GM_OK;
}

/* ---- the first step after a restore ---- */

enum gm_status gm_broker_restored_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                       struct gm_cbor_reader *r)
{
    if (key->size_bytes != 0)
        return gm_error_set(r->err, GM_INVALID, "a restore's key of %u bytes", key->size_bytes);
    broker->restored.pending = true;
    GM_TRY(gm_cbor_map_key(r, 0, "next"));
    return gm_cbor_read_u64(r, "next", &broker->restored.next);
}

struct recent {
    struct gm_broker *broker;
    struct gm_broker_histories histories;
};

static enum gm_status recent_posting_add(void *ctx, const struct gm_posting_token *posting)
{
    struct recent *recent = ctx;
    const struct gm_broker_id id = gm_broker_id_of(posting->lease);
    struct gm_broker_lease *lease = gm_broker_lease_find(recent->broker, &id);
    if (posting->kind == GM_POSTING_PAY && lease != NULL)
        GM_TRY(lease_pay_cancel(recent->broker, lease));
    if (posting->kind == GM_POSTING_PAY)
        GM_TRY(gm_broker_dispute_lease_price_clear(recent->broker, id));
    return gm_broker_histories_add(&recent->histories, posting,
                                   gm_broker_pay_survived_restore(recent->broker, posting));
}

static enum gm_status restored_state_reconcile(struct gm_broker *broker, struct recent *recent)
{
    if (!broker->restored.pending)
        return GM_OK;
    /* Open segments are ended, since their workers may know audit nonces of steps that the restored
       broker has not seen. */
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (broker->leases[i]->segment != NULL && gm_broker_lease_open(broker->leases[i]))
            GM_TRY(lease_pay_cancel(broker, broker->leases[i]));
    }
    GM_TRY(gm_broker_postings_read(broker, GM_BROKER_PARTY_ALL, broker->restored.next,
                                   recent_posting_add, recent));
    GM_TRY(orphans_refund(broker, &recent->histories));
    GM_TRY(jobs_reconcile(broker, &recent->histories));
    broker->restored.pending = false;
    return gm_broker_out_drop(broker->out, (struct gm_entry_key){.kind = GM_ENTRY_RESTORED});
}

enum gm_status gm_broker_restore_reconcile(struct gm_broker *broker)
{
    struct recent recent = {.broker = broker};
    /* This comes first, since ending a day removes accounts from the list that is walked below. */
    GM_TRY(gm_broker_ledger_tick(broker));
    const enum gm_status status = restored_state_reconcile(broker, &recent);
    gm_broker_histories_fini(&recent.histories);
    return status == GM_OK ? bans_due_enforce(broker) : status;
}

/* ---- what the owner is told ---- */

enum gm_status gm_broker_restore_job_ask(struct gm_broker *broker, const struct gm_msg_job_ask *ask)
{
    const struct gm_broker_id id = gm_broker_id_of(ask->job);
    struct gm_broker_job_record record = {.owned = false};
    if (gm_broker_job_find(broker, &id) == NULL)
        GM_TRY(gm_broker_job_record_find(broker, &id, &broker->event->peer, &record));
    if (!record.owned)
        return gm_broker_job_ask(broker, ask);
    const enum gm_status status =
        gm_broker_refuse(broker, GM_NOT_FOUND,
                         "this job was lost when the broker was restored from an older backup: "
                         "the operator refunds what it cost (see gradmill account); submit it "
                         "again, with a new --id if it had one");
    return gm_broker_refused_because(broker, GM_REASON_JOB_LOST, status);
}
