/* Checks the first four invariants of SECURITY.md. Other files check that honest work is paid
   (faults_oracle.c) and that honest workers keep their escrow (check.c), and test_adversary.c
   measures what cheaters can delay and gain. */
#include <string.h>

#include "faults.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* ---- 1. An honest key loses nothing through what other keys say ---- */

/* The one legitimate way for an honest key to lose trust is to drop a lease with an audit
   unanswered. */
void gm_faults_trust_check(struct gm_faults *faults)
{
    const struct gm_market_sim *market = &faults->sim->market;
    const bool restarted = faults->standings_life != faults->at->life;
    faults->standings_life = faults->at->life;
    for (size_t i = 0; i < market->machine_count; i++) {
        const struct gm_broker_worker *worker =
            gm_broker_worker_find(faults->at->broker, &market->machines[i].key.public_key);
        struct gm_faults_standing *before = &faults->standings[i], now = {0};
        if (worker != NULL)
            now = (struct gm_faults_standing){worker->verified_flops, worker->dropped,
                                              worker->weight_flops};
        const bool judged = !restarted && !market->machines[i].liar;
        GM_FAULTS_CHECK(faults,
                        !judged || now.trust >= before->trust || now.dropped > before->dropped,
                        "trust: honest key %zu has lost it without a fault of its own", i);
        GM_FAULTS_CHECK(faults, !judged || now.weight >= before->weight / 2,
                        "trust: honest key %zu has lost its weight", i);
        *before = now;
    }
}

/* ---- 2. A buyer pays for every correct step whose state it can obtain ---- */

/* Returns whether somebody was paid for the step, or did not have to be. A cheater's pay may have
   been taken back, and a restore may have lost a step's lease but not its pay. */
static bool is_step_paid(const struct gm_faults *faults, size_t job, uint32_t step)
{
    for (const struct gm_faults_lease *lease = faults->leases;
         lease < faults->leases + faults->lease_count; lease++) {
        const uint64_t accepted = gm_faults_note_moment(faults, lease, GM_FAULTS_ATTESTED, false);
        if (lease->job != job || accepted == 0 ||
            (lease->purpose == 0
                 ? lease->step != step
                 : lease->purpose != GM_SEGMENT_TRAIN || step - lease->step >= lease->step_count))
            continue;
        if (lease->pay_count > 0 || lease->holder->trusted || lease->holder->liar ||
            gm_faults_lost_in_fork(faults, accepted))
            return true;
    }
    return false;
}

static void steps_paid_check(struct gm_faults *faults, size_t job, uint64_t steps)
{
    const struct gm_recipe *recipe = &faults->sim->market.jobs[faults->jobs[job].buyer].recipe;
    for (uint32_t step = 0; recipe->site_count == 0 && !gm_diloco_is_outer(recipe) && step < steps;
         step++)
        GM_FAULTS_CHECK(faults, is_step_paid(faults, job, step),
                        "pay: job %zu has step %u, for which nobody was paid", job, step);
}

/* ---- 4. No strategy earns more than honest work, except twins of one owner ---- */

static bool has_accomplice(const struct gm_faults *faults, const struct gm_faults_lease *twin)
{
    for (const struct gm_faults_lease *first = faults->leases;
         first < faults->leases + faults->lease_count; first++) {
        if (first->job == twin->job && first->purpose == GM_SEGMENT_TRAIN && first->holder->liar &&
            first->key != twin->key && first->step < twin->step + twin->plan_count &&
            twin->step < first->step + first->plan_count)
            return true;
    }
    return false;
}

/* A twin is a second worker that repeats a segment's steps. Returns whether it was paid without a
   comparison, because the job ended before any first worker delivered the twin's last step. */
static bool is_paid_uncompared(const struct gm_faults *faults, const struct gm_faults_lease *twin)
{
    const uint32_t last = twin->step + twin->step_count - 1;
    if (twin->purpose != GM_SEGMENT_REPLAY || !twin->untraced || twin->pay_count == 0 ||
        gm_faults_note_moment(faults, twin, GM_FAULTS_ATTESTED, true) == 0)
        return false;
    for (const struct gm_faults_lease *first = faults->leases;
         first < faults->leases + faults->lease_count; first++) {
        const bool has = first->purpose == 0 ? first->step == last && first->granted > twin->granted
                                             : first->purpose == GM_SEGMENT_TRAIN &&
                                                   last - first->step < first->step_count;
        if (first->job == twin->job && has &&
            gm_faults_note_moment(faults, first, GM_FAULTS_DELIVERED, false) +
                    gm_faults_note_moment(faults, first, GM_FAULTS_ACCEPTED, false) +
                    first->pay_count >
                0)
            return false;
    }
    return true;
}

/* Checks that at most one twin per job was paid without its result being compared. */
static void uncompared_pay_check(struct gm_faults *faults, size_t job, uint64_t stored_steps)
{
    uint64_t count = 0;
    for (const struct gm_faults_lease *twin = faults->leases;
         twin < faults->leases + faults->lease_count; twin++)
        count += twin->job == job && twin->step + twin->step_count > stored_steps &&
                 is_paid_uncompared(faults, twin);
    faults->counts[GM_FAULTS_PAID_WORD] += count;
    GM_FAULTS_CHECK(faults, count <= 1, "pay: job %zu has paid several twins on their word", job);
}

/* A twin, which repeats another worker's steps, can skip a backward pass only if it learns the
   resulting state's hash, and only leases reveal such hashes. Checks that it learns at most one for
   each run that ended within its steps. */
static void revealed_roots_check(struct gm_faults *faults, const struct gm_faults_lease *twin)
{
    const uint64_t attested = gm_faults_note_moment(faults, twin, GM_FAULTS_ATTESTED, false);
    for (const struct gm_faults_lease *told = twin;
         told < faults->leases + faults->lease_count && told->granted < attested; told++) {
        bool bounded = told->job != twin->job || told->step - twin->step - 1 >= twin->step_count;
        for (const struct gm_faults_lease *run = faults->leases; !bounded && run < told; run++)
            bounded = run->job == twin->job &&
                      run->step + (run->purpose == 0 ? 1 : run->step_count) == told->step;
        GM_FAULTS_CHECK(faults, bounded, "pay: lease %zu tells a twin a root from inside a segment",
                        (size_t)(told - faults->leases));
    }
}

/* A twin, which repeats another worker's steps, is not audited. Only the comparison of both results
   keeps it from inventing its hashes. */
static void twin_check(struct gm_faults *faults, const struct gm_faults_lease *twin)
{
    faults->counts[GM_FAULTS_PAID_TWIN] += !twin->holder->liar;
    revealed_roots_check(faults, twin);
    if (faults->jobs[twin->job].cancelled != 0 && is_paid_uncompared(faults, twin))
        return;
    faults->counts[GM_FAULTS_PAID_PAIR] += twin->lied;
    GM_FAULTS_CHECK(faults, !twin->lied || has_accomplice(faults, twin),
                    "pay: lease %zu is a twin that lied alone, and is paid",
                    (size_t)(twin - faults->leases));
}

void gm_faults_invariants_check(struct gm_faults *faults)
{
    for (size_t i = 0; i < faults->job_count; i++) {
        const struct gm_msg_job_info *info = gm_faults_status(faults, &faults->jobs[i]);
        if (info == NULL)
            continue;
        /* Invariant 3: no job of these markets diverges, so each must be done or cancelled by
           now. */
        GM_FAULTS_CHECK(faults, info->state == GM_JOB_DONE || faults->jobs[i].cancelled != 0,
                        "progress: job %zu has ended in state %d", i, (int)info->state);
        GM_FAULTS_CHECK(faults, info->disputes == 0, "progress: job %zu is still in dispute", i);
        if (!faults->sim->options.pool)
            steps_paid_check(faults, i, info->step);
        uncompared_pay_check(faults, i, info->stored_steps);
        gm_faults_report_check(faults, &faults->jobs[i], info);
    }
    for (size_t i = 0; i < faults->lease_count; i++) {
        const struct gm_faults_lease *lease = &faults->leases[i];
        const struct gm_faults_job *job = &faults->jobs[lease->job];
        const uint64_t ended = job->done != 0 ? job->done : job->cancelled;
        if (lease->purpose == GM_SEGMENT_REPLAY && lease->untraced && lease->pay_count > 0)
            twin_check(faults, lease);
        if (lease->purpose != GM_SEGMENT_DISPUTE)
            continue;
        faults->counts[GM_FAULTS_DISPUTE_WON] += !lease->holder->liar && lease->pay_count > 0;
        faults->counts[GM_FAULTS_DISPUTE_OUTLIVES] += ended != 0 && lease->granted > ended;
    }
}
