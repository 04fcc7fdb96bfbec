#include "roles/broker/billing/budget.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/segment/witness.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "training/job/cost.h"
#include "verification/rules/audit.h"

static uint64_t budget_left_nano(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_JOB, job->id.bytes));
}

static size_t payee_count(const struct gm_broker_job *job)
{
    return job->payees.size_bytes / GM_KEY_SIZE;
}

/* Returns the most that a task can cost. A gradient may be paid to its worker, for a second run,
   and for a trusted worker's replay. Other tasks run once, on a trusted worker. */
static uint64_t task_cost_max_nano(const struct gm_broker_job *job, enum gm_task_kind kind,
                                   uint64_t price)
{
    return gm_cost_reserved_runs(&job->recipe, kind, payee_count(job)) *
               gm_cost_max_nano(job->sizes.flops[kind], price) +
           gm_cost_max_nano(job->sizes.trusted_flops[kind], price);
}

/* Returns what a task may still cost while it runs or its result waits to be checked. */
static uint64_t task_cost(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task)
{
    if (task->state == GM_BROKER_READY ||
        (task->state == GM_BROKER_ACCEPTED && !gm_broker_task_unconfirmed(task)))
        return 0;
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    return lease == NULL ? 0 : task_cost_max_nano(job, task->id.kind, lease->price);
}

/* Returns the paid operations of the whole job, if all of it ran in its present mode. */
static double job_paid_flops(const struct gm_broker_job *job)
{
    const struct gm_recipe owing =
        gm_audit_recipe_owing(&job->recipe, gm_audit_owed_ppm(job->unreached.ppm));
    const struct gm_recipe *recipe = &owing;
    if (recipe->site_count > 0 && job->loaded)
        return job->whole_flops +
               recipe->step_count * gm_cost_sites_flops(recipe, &job->programs, payee_count(job));
    if (!job->segments.chosen || !gm_broker_unit(job)->chained)
        return job->whole_flops;
    const double replayed = fmin(1, (double)(recipe->replay_ppm + recipe->replicate_ppm) / GM_PPM);
    return (1 + replayed) *
           (double)gm_segment_flops(recipe, job->sizes.cost, 0, recipe->step_count);
}

/* Returns the highest price at which the budget, as of the start of the running step, pays for that
   step and all later ones. A quarter is added, since chance may draw more replays than usual. */
static uint64_t affordable_price(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_kept *begun = gm_broker_kept_find(job, job->step);
    const uint64_t spent = begun != NULL ? job->budget.spent_nano - begun->spent_nano : 0;
    const double steps = job->recipe.step_count;
    const double to_do = steps - gm_broker_job_head(job) +
                         (gm_broker_job_rechecking(job) ? gm_broker_recheck_steps(job) : 0);
    const double units = job_paid_flops(job) / (double)GM_COST_UNIT * to_do / steps;
    const double price = 1.25 * (double)(budget_left_nano(broker, job) + spent) / units;
    return price < 1 ? 1 : price < 1e18 ? (uint64_t)price : (uint64_t)1e18;
}

/* Returns the highest price that the job accepts, or 0 for no limit. A job that has ended has none:
   its limits cannot be changed, and its recheck has its own budget, quoted at today's price. */
static uint64_t price_limit(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (job->recheck.outcome != 0)
        return 0;
    return job->budget.price_max == GM_PRICE_LASTS ? affordable_price(broker, job)
                                                   : job->budget.price_max;
}

static bool price_exceeds_limit(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t most = price_limit(broker, job);
    return most != 0 && gm_broker_price(broker) > most;
}

/* ---- work that is done twice ---- */

static uint64_t steps_cost(const struct gm_broker *broker, const struct gm_broker_job *job,
                           uint32_t steps)
{
    const double flops = job_paid_flops(job) * steps / job->recipe.step_count;
    const double nano = flops / (double)GM_COST_UNIT * (double)gm_broker_price(broker);
    return nano < (double)GM_COST_NANO_MAX ? (uint64_t)nano : GM_COST_NANO_MAX;
}

/* A step with a witness takes one run instead of two. */
static uint64_t recheck_steps_cost(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return gm_u64_saturating_sub(
        steps_cost(broker, job, gm_broker_recheck_steps(job)),
        steps_cost(broker, job, gm_broker_witnessed_step_count(broker, job)) / 2);
}

/* The last task is leased only if the budget also covers the checks that may follow it. */
struct gm_broker_recheck_cost gm_broker_recheck_cost(const struct gm_broker *broker,
                                                     const struct gm_broker_job *job)
{
    if (!job->budget.priced || !job->loaded || gm_broker_price(broker) == 0)
        return (struct gm_broker_recheck_cost){0, 0, 0};
    const uint64_t last = gm_broker_need_nano(broker, job, GM_TASK_GRADIENT);
    const uint32_t all = gm_broker_job_head(job) - gm_broker_recheck_first(job);
    return (struct gm_broker_recheck_cost){
        .least_nano = recheck_steps_cost(broker, job) + last,
        .most_nano = 2 * steps_cost(broker, job, all) + last,
        .rest_nano =
            gm_broker_job_shown_state(job) != GM_JOB_RUNNING &&
                    gm_broker_job_shown_state(job) != GM_JOB_DIVERGED
                ? 0
                : steps_cost(broker, job, job->recipe.step_count - gm_broker_job_head(job)),
    };
}

/* Returns how much the job may spend on redoing work that it has already paid for. */
static uint64_t redo_limit_nano(const struct gm_broker_job *job)
{
    const struct gm_broker_budget *budget = &job->budget;
    return budget->returned_nano + job->recheck.approved_nano +
           budget->given_nano / GM_PPM * budget->redo_ppm;
}

uint64_t gm_broker_redo_left_nano(const struct gm_broker_job *job)
{
    return gm_u64_saturating_sub(redo_limit_nano(job), job->budget.redone_nano);
}

/* Returns whether the owner has agreed to pay for a recheck beyond --redo. That holds for a
   finished job, whose budget has only what was given for its recheck. */
static bool recheck_is_approved(const struct gm_broker_job *job)
{
    return job->recheck.choice == GM_RECHECK_PAY ||
           (job->recheck.outcome != 0 && !job->recheck.closing);
}

static bool redo_limit_applies(const struct gm_broker_job *job)
{
    return gm_broker_job_repeats(job) && !recheck_is_approved(job);
}

/* Returns whether a recheck would cost more than --redo allows, so that the buyer is asked before
   anything is spent on it. The estimate includes the running step, so what that has cost so far is
   subtracted. */
static bool recheck_exceeds_redo(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (!redo_limit_applies(job) || !job->loaded)
        return false;
    const uint64_t begun = gm_u64_saturating_sub(job->budget.spent_nano,
                                                 gm_broker_kept_find(job, job->step)->spent_nano);
    return gm_u64_saturating_sub(recheck_steps_cost(broker, job), begun) >
           gm_broker_redo_left_nano(job);
}

/* Returns whether redone work already exceeds its limit. That can happen because the steps that a
   fed job drops count at once. */
static bool is_over_redo_limit(const struct gm_broker_job *job)
{
    return !recheck_is_approved(job) && job->budget.redone_nano > redo_limit_nano(job);
}

/* Returns the remaining budget, limited by --redo if the running step is being redone. */
static uint64_t usable_budget_nano(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t there = budget_left_nano(broker, job);
    return redo_limit_applies(job) && gm_broker_redo_left_nano(job) < there
               ? gm_broker_redo_left_nano(job)
               : there;
}

static enum gm_status redo_cost_add(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint64_t nano)
{
    struct gm_broker_budget *budget = &job->budget;
    const uint64_t lost = gm_u64_saturating_sub(budget->redone_nano, budget->returned_nano);
    job->dirty = true;
    budget->redone_nano += nano;
    job->recheck.approved_nano += recheck_is_approved(job) ? nano : 0;
    return gm_broker_stake_debt_add(
        broker, job, gm_u64_saturating_sub(budget->redone_nano, budget->returned_nano) - lost);
}

enum gm_status gm_broker_budget_spend(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t nano)
{
    job->budget.spent_nano += nano;
    job->dirty = true;
    return gm_broker_job_repeats(job) ? redo_cost_add(broker, job, nano) : GM_OK;
}

enum gm_status gm_broker_discarded_work_charge(struct gm_broker *broker, struct gm_broker_job *job,
                                               uint64_t flops)
{
    /* A dispute's exemption from --redo covers only the disputed steps, so its remainder lapses. */
    if (flops > 0 && !recheck_is_approved(job))
        job->recheck.approved_nano =
            gm_u64_min(job->recheck.approved_nano, job->budget.redone_nano);
    return redo_cost_add(broker, job,
                         gm_cost_max_nano(flops, job->budget.priced ? gm_broker_price(broker) : 0));
}

uint64_t gm_broker_job_cost_nano(const struct gm_broker_job *job)
{
    return gm_u64_saturating_sub(job->budget.spent_nano,
                                 job->budget.returned_nano + job->budget.repaid_nano);
}

/* Credits that reach the owner after the job's end allow no further work, but lower its cost. */
void gm_broker_budget_repayment_add(struct gm_broker_job *job, uint64_t nano)
{
    if (job == NULL)
        return;
    if (job->state == GM_JOB_RUNNING) {
        job->budget.returned_nano += nano;
    } else {
        job->budget.repaid_nano += nano;
        gm_broker_job_visit(job);
    }
    job->dirty = true;
}

/* ---- the unreserved budget ---- */

/* Returns the nano-credits reserved for the job's segments. With `resting`, it counts only those
   that wait for a dispute, a recheck, a mandatory replay or the job's next steps. */
static uint64_t segments_reserved_nano(const struct gm_broker_job *job, bool resting)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        const bool rests = gm_broker_run_may_outlive_job(job, segment) ||
                           (segment->owed && segment->adopted) ||
                           (gm_broker_segment_delivered(segment) &&
                            (gm_broker_is_parallel_replay(job, segment) ||
                             gm_broker_state_doubtful(job, gm_broker_segment_step(segment))));
        if (rests || !resting)
            sum += gm_cost_max_nano(gm_broker_segment_reserve_flops(job, segment),
                                    segment->lease->price);
    }
    return sum;
}

static uint64_t reserved_nano(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    uint64_t sum = segments_reserved_nano(job, false);
    for (size_t i = 0; i < job->task_count; i++)
        sum += task_cost(broker, job, job->tasks[i]);
    return sum;
}

uint64_t gm_broker_spare_nano(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    if (!job->budget.priced || gm_broker_price(broker) == 0)
        return UINT64_MAX;
    if (price_exceeds_limit(broker, job) || is_over_redo_limit(job) ||
        recheck_exceeds_redo(broker, job))
        return 0;
    /* Pay that is reserved for waiting segments is for work from before the recheck, so --redo does
       not have to cover it. */
    const uint64_t aside = reserved_nano(broker, job);
    return gm_u64_min(gm_u64_saturating_sub(budget_left_nano(broker, job), aside),
                      gm_u64_saturating_sub(
                          usable_budget_nano(broker, job),
                          redo_limit_applies(job) ? aside - segments_reserved_nano(job, true) : 0));
}

/* Returns the operations of the shortest segment that would do a task of this kind, or 0 if the
   task is leased on its own. */
static uint64_t segment_least_flops(const struct gm_broker_job *job, enum gm_task_kind kind)
{
    const struct gm_segment_cost cost = job->sizes.cost;
    if (kind == GM_TASK_EVALUATE && gm_broker_only_segments_run(job, kind))
        return cost.evaluate_flops;
    if (kind != GM_TASK_GRADIENT)
        return 0;
    if (gm_broker_unit(job)->divisible)
        return job->segments.chosen && job->step < job->recipe.step_count
                   ? gm_segment_flops(&job->recipe, cost, job->step, 1)
                   : 0;
    const uint32_t round = job->step < job->recipe.step_count ? job->step : 0;
    const struct gm_diloco_run run =
        gm_diloco_run_of(&job->recipe.diloco, (struct gm_task_id){kind, round, 0, 0});
    return gm_segment_flops(&job->segments.inner, cost, run.first, run.count);
}

uint64_t gm_broker_need_nano(const struct gm_broker *broker, const struct gm_broker_job *job,
                             enum gm_task_kind kind)
{
    const uint64_t price = job->budget.priced ? gm_broker_price(broker) : 0;
    const uint64_t flops = segment_least_flops(job, kind);
    if (flops == 0)
        return task_cost_max_nano(job, kind, price);
    return gm_cost_max_nano(flops, price) * (gm_recipe_has_twins(&job->recipe) ? 2 : 1);
}

bool gm_broker_budget_affords(const struct gm_broker *broker, const struct gm_broker_job *job,
                              uint64_t flops, uint64_t price)
{
    return gm_cost_max_nano(flops, price) <= budget_left_nano(broker, job);
}

uint64_t gm_broker_budget_payable_price(const struct gm_broker *broker,
                                        const struct gm_broker_job *job, uint64_t flops,
                                        uint64_t price)
{
    typedef unsigned _BitInt(128) wide;
    if (gm_broker_budget_affords(broker, job, flops, price))
        return price;
    /* One nano-credit is kept for the fraction that the worker carries over from earlier pay. */
    const uint64_t nano = gm_u64_saturating_sub(budget_left_nano(broker, job), 1);
    return (uint64_t)((wide)nano * GM_COST_UNIT / flops);
}

bool gm_broker_budget_covers_all(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return gm_broker_job_over(job) || reserved_nano(broker, job) <= budget_left_nano(broker, job);
}

/* ---- why a job waits ---- */

/* Returns the budget that the job needs to go on, or UINT64_MAX if nothing is ready. That is the
   cost of the most expensive ready task, since cheaper ones may be queued behind it. A required
   second run of a segment that was paid before a restore counts too, as nothing is reserved for
   it. */
static uint64_t next_task_cost_nano(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const bool segment_evaluates =
        job->segments.chosen && gm_broker_unit(job)->chained && job->step == 0;
    uint64_t most = 0;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->state == GM_BROKER_READY &&
            !(segment_evaluates && task->id.kind == GM_TASK_EVALUATE))
            most = gm_u64_max(most, gm_broker_need_nano(broker, job, task->id.kind));
    }
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->owed && gm_broker_second_run_wanted(broker, job, segment))
            most = gm_u64_max(most, gm_cost_max_nano(gm_broker_second_run_flops(job, segment),
                                                     gm_broker_price(broker)));
    }
    uint64_t least = most == 0 ? UINT64_MAX : most;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->lease->price == 0 && segment->second == GM_BROKER_SECOND_REQUIRED &&
            gm_broker_second_run_wanted(broker, job, segment))
            least = gm_u64_min(least, gm_cost_max_nano(gm_broker_second_run_flops(job, segment),
                                                       gm_broker_price(broker)));
    }
    return least;
}

enum gm_reason gm_broker_budget_stops(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_budget *budget = &job->budget;
    const char *currency = broker->config.currency;
    char id[2 * GM_ID_BYTES + 1];
    if (!budget->priced || gm_broker_price(broker) == 0 || job->state != GM_JOB_RUNNING ||
        job->recheck.closing)
        return GM_REASON_NONE;
    gm_hex_encode(id, job->id.bytes, GM_ID_BYTES);
    if (price_exceeds_limit(broker, job)) {
        (void)snprintf(
            out, GM_WIRE_TEXT_MAX,
            "waits for a lower price: it is %s per TFLOPS-hour, and the job pays at most %s; "
            "to pay more, run gradmill budget %s 0 --max-price PRICE",
            GM_MONEY(gm_broker_price(broker), currency),
            GM_MONEY(price_limit(broker, job), currency), id);
        return GM_REASON_PRICE_TOO_HIGH;
    }
    if (is_over_redo_limit(job)) {
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "waits for its owner: work worth %s had to be redone after proven "
                       "fraud, more than --redo allows",
                       GM_MONEY(budget->redone_nano - budget->returned_nano, currency));
        return GM_REASON_NEEDS_OWNER;
    }
    /* The job lacks credits only once no work is under way, since that may cost less than was
       reserved for it. */
    const uint64_t need = next_task_cost_nano(broker, job);
    const uint64_t held = segments_reserved_nano(job, true),
                   there = gm_u64_saturating_sub(budget_left_nano(broker, job), held);
    const bool lacks = need != UINT64_MAX && need > gm_broker_spare_nano(broker, job) &&
                       reserved_nano(broker, job) == held;
    if (recheck_exceeds_redo(broker, job) || (lacks && need <= there)) {
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "waits for its owner: the recheck needs more than the %s that --redo "
                       "leaves; gradmill recheck pays, and with --keep goes on without it",
                       GM_MONEY(gm_broker_redo_left_nano(job), currency));
        return GM_REASON_NEEDS_OWNER;
    }
    if (!lacks)
        return GM_REASON_NONE;
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "waits for credits: its budget has %s left, and the next task may cost %s; "
                   "add to it with gradmill budget %s AMOUNT (gradmill terms says how to get "
                   "credits)",
                   GM_MONEY(there, currency), GM_MONEY(need, currency), id);
    return GM_REASON_NEEDS_CREDITS;
}

bool gm_broker_job_is_unfunded(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    char why[GM_WIRE_TEXT_MAX];
    return job->loaded && gm_broker_job_shown_state(job) == GM_JOB_RUNNING &&
           gm_broker_budget_stops(broker, job, why) != GM_REASON_NONE;
}

uint64_t gm_broker_funded_jobs_count(const struct gm_broker *broker)
{
    uint64_t count = 0;
    for (size_t i = 0; i < broker->index.active_count; i++)
        count += broker->index.active[i]->state == GM_JOB_RUNNING &&
                 !gm_broker_job_is_unfunded(broker, broker->index.active[i]);
    return count;
}

/* ---- funding, charges and refunds ---- */

enum gm_status gm_broker_budget_add(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint64_t nano)
{
    job->budget.given_nano += nano;
    job->dirty = true;
    job->news = true;
    return gm_broker_credits_move(broker, GM_POSTING_BUDGET,
                                  gm_broker_account_free(broker, &job->owner),
                                  gm_account_make(GM_ACCOUNT_JOB, job->id.bytes), nano, &job->id);
}

/* Returns the pay that untrusted workers are sure to get if their unsettled leases prove
   correct. */
static uint64_t open_leases_pay_nano(const struct gm_broker *broker,
                                     const struct gm_broker_job *job)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (lease->price != 0 && gm_broker_id_equal(&lease->job, &job->id) &&
            !gm_broker_is_house(broker, &lease->key) &&
            (gm_broker_lease_open(lease) || lease->verdict == GM_VERDICT_PENDING))
            sum += gm_cost_max_nano(lease->segment != NULL
                                        ? gm_broker_segment_reserve_flops(job, lease->segment)
                                        : job->sizes.flops[lease->task.kind],
                                    lease->price);
    }
    return sum;
}

enum gm_status gm_broker_trusted_work_charge(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_broker_lease *lease)
{
    struct gm_broker_budget *budget = &job->budget;
    if (lease->price == 0)
        return GM_OK;
    uint64_t nano =
        gm_cost_nano(lease->segment != NULL
                         ? gm_broker_lease_flops(job, lease)
                         : gm_cost_task_flops(&job->recipe, &job->programs, lease->task, true),
                     lease->price, &budget->rest);
    const uint64_t spare =
        gm_u64_saturating_sub(usable_budget_nano(broker, job), open_leases_pay_nano(broker, job));
    nano = nano < spare ? nano : spare;
    GM_TRY(gm_broker_budget_spend(broker, job, nano));
    if (lease->role == GM_BROKER_REPLAY) {
        const struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
        /* The budget has an allowance for replaying new workers' results. Replays that cover work
           which audits cannot reach must not use it up. */
        const bool forced =
            task != NULL && task->replay == GM_BROKER_FORCED &&
            (gm_broker_owed_ppm(broker, job) == 0 ||
             gm_broker_key_is_new(broker, job, &task->key, gm_broker_task_flops(job, task->id)));
        budget->newcomers_nano += forced ? nano : 0;
    }
    return gm_broker_credits_move(broker, GM_POSTING_TRUSTED_PAY,
                                  gm_account_make(GM_ACCOUNT_JOB, job->id.bytes),
                                  gm_account_make(GM_ACCOUNT_OPERATOR, NULL), nano, &job->id);
}

uint64_t gm_broker_budget_shortfall_nano(const struct gm_broker *broker,
                                         const struct gm_broker_job *job)
{
    return gm_u64_saturating_sub(
        gm_u64_max(reserved_nano(broker, job), open_leases_pay_nano(broker, job)),
        budget_left_nano(broker, job));
}

enum gm_status gm_broker_budget_post(struct gm_broker *broker, enum gm_posting_kind kind,
                                     struct gm_posting_move move, const struct gm_broker_id *job,
                                     const char *note)
{
    struct gm_posting_token posting = {.kind = kind, .move_count = 1, .moves = {move}};
    memcpy(posting.job, job->bytes, GM_ID_BYTES);
    (void)snprintf(posting.note, sizeof posting.note, "%s", note);
    return move.nano == 0 ? GM_OK : gm_broker_ledger_post(broker, &posting);
}

static const char *refund_note(const struct gm_broker_job *job)
{
    return gm_broker_job_shown_state(job) == GM_JOB_CANCELLED ? GM_BROKER_NOTE_CANCELLED
                                                              : "the job has ended";
}

enum gm_status gm_broker_budget_close(struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t kept = gm_broker_job_over(job)
                              ? segments_reserved_nano(job, false)
                              : reserved_nano(broker, job) + open_leases_pay_nano(broker, job);
    const struct gm_posting_move move = {
        gm_account_make(GM_ACCOUNT_JOB, job->id.bytes), gm_broker_account_free(broker, &job->owner),
        gm_u64_saturating_sub(budget_left_nano(broker, job), kept)};
    return gm_broker_budget_post(broker, GM_POSTING_REFUND, move, &job->id, refund_note(job));
}

enum gm_status gm_broker_budget_end(struct gm_broker *broker, struct gm_broker_job *job)
{
    const struct gm_posting_move move = {gm_account_make(GM_ACCOUNT_JOB, job->id.bytes),
                                         gm_broker_account_free(broker, &job->owner),
                                         budget_left_nano(broker, job)};
    GM_TRY(gm_broker_budget_post(broker, GM_POSTING_REFUND, move, &job->id, refund_note(job)));
    assert(budget_left_nano(broker, job) == 0);
    return GM_OK;
}
