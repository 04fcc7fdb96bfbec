#include "roles/broker/billing/settle.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/state/trust.h"

enum effect {
    /* The job pays the lease's price into escrow. For a trusted worker it pays the operator, and
       none of the next four flags applies. */
    PAY = 1 << 0,
    /* The work counts as accepted, and a ban can void it for seven days. If it could be audited, it
       raises the key's chance of being drawn to check others. */
    ESCROW = 1 << 1,
    RELEASE = 1 << 2, /* the new work may free older work from escrow */
    TALLY = 1 << 3,   /* the job's report counts it as an accepted result */
    TRUST = 1 << 4,   /* The confirmed part of the work raises the key's trust. */
    WRONG = 1 << 5,   /* the job's report counts it as a lie */
};

static const struct rule {
    enum gm_verdict_state verdict;
    unsigned effects;
} rules[] = {
    [GM_SETTLE_USED] = {GM_VERDICT_ACCEPTED, PAY | ESCROW | RELEASE | TALLY},
    [GM_SETTLE_UNTRACED] = {GM_VERDICT_ACCEPTED, PAY},
    [GM_SETTLE_UNUSED] = {GM_VERDICT_ACCEPTED, PAY | ESCROW | TALLY},
    [GM_SETTLE_SECOND_RUN] = {GM_VERDICT_ACCEPTED, PAY},
    [GM_SETTLE_UPHELD] = {GM_VERDICT_ACCEPTED, PAY | TRUST},
    [GM_SETTLE_SEGMENT] = {GM_VERDICT_ACCEPTED, PAY | ESCROW | RELEASE | TRUST},
    [GM_SETTLE_CAPACITY] = {GM_VERDICT_ACCEPTED, 0},
    [GM_SETTLE_VOID] = {GM_VERDICT_VOID, 0},
    [GM_SETTLE_REJECTED] = {GM_VERDICT_REJECTED, WRONG},
};

/* ---- escrow and trust ---- */

static void escrow_release(const struct gm_broker *broker, struct gm_broker_worker *worker)
{
    if (gm_broker_key_has_unanswered_audit(broker, &worker->key))
        return;
    gm_broker_escrow_release(&worker->escrow, broker->event->now.unix_ms);
    gm_broker_mark_set(&worker->mark);
}

void gm_broker_escrows_tick(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->worker_count; i++) {
        if (gm_broker_escrow_due(&broker->workers[i]->escrow, broker->event->now.unix_ms))
            escrow_release(broker, broker->workers[i]);
    }
}

static void accepted_work_escrow(const struct gm_broker *broker, struct gm_broker_worker *worker,
                                 uint64_t flops, unsigned effects)
{
    gm_broker_escrow_hold(&worker->escrow, flops, broker->event->now.unix_ms);
    worker->accepted++;
    gm_broker_mark_set(&worker->mark);
    if (worker->banned) /* The key may have been banned since a replay confirmed this result. */
        gm_broker_escrow_void(&worker->escrow);
    else if (effects & RELEASE)
        escrow_release(broker, worker);
}

/* Adds a lease's verified work to its key's trust. For a segment only the audited steps count, and
   those of a training segment were already counted when the job adopted it. */
static void verified_work_credit(const struct gm_broker_job *job,
                                 const struct gm_broker_lease *lease,
                                 struct gm_broker_worker *worker)
{
    const struct gm_broker_segment *segment = lease->segment;
    if (segment == NULL) {
        worker->confirmed++;
        gm_broker_trust_add(worker, gm_broker_lease_flops(job, lease));
    } else if (segment->plan.purpose == GM_SEGMENT_REPLAY) {
        gm_broker_trust_add(worker, gm_broker_segment_audited_flops(job, segment));
    }
}

/* Adds auditable work to the key's weight in random draws of checkers. Restricted jobs do not
   count, or a buyer could boost its own keys with a job that admits no others. */
static void weight_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_lease *lease, struct gm_broker_worker *worker)
{
    const uint64_t now_ms = broker->event->now.unix_ms;
    if (job->workers.size_bytes == 0 &&
        (lease->segment == NULL || lease->segment->plan.audit_ppm != 0))
        gm_broker_weight_set(
            worker, gm_broker_weight(worker, now_ms) + (double)gm_broker_lease_flops(job, lease),
            now_ms);
}

/* ---- settling ---- */

static enum gm_status worker_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                 const struct gm_broker_lease *lease, unsigned effects)
{
    struct gm_broker_worker *worker;
    const uint64_t flops = gm_broker_lease_flops(job, lease);
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    broker->counts.accepted++;
    broker->counts.accepted_flops += (double)flops;
    if (effects & TRUST)
        verified_work_credit(job, lease, worker);
    if (effects & ESCROW) {
        accepted_work_escrow(broker, worker, flops, effects);
        weight_add(broker, job, lease, worker);
    }
    if (effects & TALLY) {
        job->tally.accepted++;
        job->dirty = true;
    }
    return worker->banned ? GM_OK : gm_broker_lease_pay(broker, job, lease, worker);
}

static enum gm_status operator_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_lease *lease)
{
    struct gm_broker_worker *worker;
    const uint64_t spent_nano = job->budget.spent_nano;
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    GM_TRY(gm_broker_trusted_work_charge(broker, job, lease));
    struct gm_broker_trusted_work *work = &worker->as_trusted;
    work->tasks++;
    work->flops = gm_u64_saturating_add(work->flops, gm_broker_lease_flops(job, lease));
    work->nano = gm_u64_saturating_add(work->nano, job->budget.spent_nano - spent_nano);
    gm_broker_mark_set(&worker->mark);
    return GM_OK;
}

static bool is_banned(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    return worker != NULL && worker->banned;
}

/* Returns whether the job can pay for a segment now. During a restore it cannot, since the ledger
   is newer than the job and may have paid already. A dispute's rerun is paid from what was reserved
   for the loser; if that is spent, it must not take what is reserved for others. */
static bool is_payable(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_lease *lease)
{
    const bool rerun = lease->segment != NULL && lease->segment->plan.purpose == GM_SEGMENT_DISPUTE;
    return !broker->restored.pending &&
           gm_broker_budget_affords(broker, job, gm_broker_lease_flops(job, lease), lease->price) &&
           (!rerun || gm_broker_budget_shortfall_nano(broker, job) == 0);
}

/* Lowers the lease's price to what its job's budget holds. A broker that an earlier release stored
   may have a lease for which too little was reserved, and an overdraft would stop all jobs. */
static enum gm_status price_fit_to_budget(struct gm_broker *broker, const struct gm_broker_job *job,
                                          struct gm_broker_lease *lease)
{
    char hex[GM_KEY_HEX_SIZE];
    const uint64_t promised = lease->price;
    lease->price =
        gm_broker_budget_payable_price(broker, job, gm_broker_lease_flops(job, lease), promised);
    if (lease->price == promised)
        return GM_OK;
    return gm_broker_out_line(
        broker->out, GM_LOG_WARN,
        "job %s: its budget cannot pay a lease of key %s in full; the key gets what is left",
        job->recipe.name, gm_key_public_hex(hex, &lease->key));
}

enum gm_status gm_broker_lease_settle(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      enum gm_settlement outcome)
{
    const struct rule rule = rules[outcome];
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    assert(!(rule.effects & PAY) || job != NULL);
    assert(rule.verdict != GM_VERDICT_ACCEPTED || lease->verdict == 0 ||
           lease->verdict == GM_VERDICT_PENDING);
    if (outcome == GM_SETTLE_UNUSED && is_banned(broker, &lease->key))
        return GM_OK; /* A banned key's lease is voided later, together with its task. */
    if (outcome == GM_SETTLE_SEGMENT && !is_payable(broker, job, lease))
        lease->price = 0;
    if ((rule.effects & PAY) && !gm_broker_is_house(broker, &lease->key))
        GM_TRY(price_fit_to_budget(broker, job, lease));

    lease->verdict = rule.verdict;
    lease->over_mono_ms = broker->event->now.mono_ms;
    gm_broker_mark_set(&lease->mark);
    GM_TRY(gm_broker_sign_verdict(broker, lease));

    if ((rule.effects & WRONG) && job != NULL) { /* a proof of capacity has no job */
        job->rejected++;
        job->tally.wrong++;
        job->dirty = true;
    }
    if (!(rule.effects & PAY))
        return GM_OK;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    if (peer != NULL)
        peer->slots[lease->slot].failures = (struct gm_broker_failures){.count = 0};
    return gm_broker_is_house(broker, &lease->key) ? operator_pay(broker, job, lease)
                                                   : worker_pay(broker, job, lease, rule.effects);
}
