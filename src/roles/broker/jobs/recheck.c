#include "roles/broker/jobs/recheck.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "training/job/move.h"

/* ---- starting a recheck ---- */

/* Reopens an ended job for a recheck. It moves to its first doubtful step at once, as it has no
   task that would keep it running. A job that diverged may have done so because of the false
   result, and so becomes an ordinary running job again. */
static enum gm_status job_reopen(struct gm_broker *broker, struct gm_broker_job *job)
{
    gm_broker_job_visit(job);
    const enum gm_job_state state = gm_broker_job_shown_state(job);
    job->recheck.outcome = state == GM_JOB_DIVERGED ? 0 : state;
    job->recheck.closing = GM_BROKER_CLOSING_NOT;
    job->state = GM_JOB_RUNNING;
    return gm_broker_job_move(broker, job, gm_broker_recheck_first(job));
}

static bool can_reopen(const struct gm_broker_job *job)
{
    return !job->broken && job->state != GM_JOB_FAILED &&
           (gm_broker_recheck_first(job) < gm_broker_job_head(job) ||
            (gm_broker_ended_by_claim(job) && !gm_broker_job_doubtful(job)));
}

/* Reads the job's programs again, since a finished job has freed them. Returns whether that
   worked. */
static bool job_programs_reload(const struct gm_broker *broker, struct gm_broker_job *job)
{
    return gm_broker_job_open(broker, job, NULL) == GM_OK;
}

/* Whether the cheating key's escrow covers the recheck of a finished job. The buyer has not asked
   for it, so it must cost neither credits nor the privacy budget of federated sites. */
static bool escrow_covers_recheck(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_key_public *key)
{
    if (key == NULL || !gm_broker_job_over(job) || gm_broker_job_shown_state(job) != GM_JOB_DONE ||
        !can_reopen(job) || job->recheck.choice == GM_RECHECK_KEEP ||
        !gm_profile_is_exact(job->recipe.profile))
        return false;
    const uint64_t held_nano = gm_broker_escrow_from_job_nano(broker, key, &job->id);
    return held_nano > 0 && held_nano >= gm_broker_recheck_cost(broker, job).least_nano;
}

enum gm_status gm_broker_recheck_begin(struct gm_broker *broker, const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        const struct gm_broker_doubted doubted = gm_broker_provenance_distrust(broker, job, key);
        if (doubted.unverified == 0)
            continue;
        gm_broker_job_visit(job);
        job->dirty = true;
        job->touched = job->state == GM_JOB_RUNNING;
        if (key != NULL)
            job->recheck.liar = *key;
        GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "job %s: a key that is no longer trusted took part in %u %s%s, "
                                  "and its results in %u of them were not verified",
                                  job->recipe.name, doubted.computed, gm_broker_unit(job)->word,
                                  gm_text_s(doubted.computed), doubted.unverified));
        if (escrow_covers_recheck(broker, job, key) && job_programs_reload(broker, job))
            GM_TRY(job_reopen(broker, job));
    }
    return GM_OK;
}

/* ---- a step that differs ---- */

static bool result_is_unverified(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_task *task)
{
    return task->id.step == job->step && task->traced && task->replay != GM_BROKER_CONFIRMED &&
           !gm_broker_is_house(broker, &task->key);
}

/* The step's unverified results are replayed first, or one small lie in the recheck would discard
   all later steps. */
enum gm_status gm_broker_recheck_differs(struct gm_broker *broker, struct gm_broker_job *job,
                                         bool *proven)
{
    *proven = true;
    if (gm_broker_provenance_is(job, GM_BROKER_STEPS_STALE, job->step))
        return GM_OK;
    for (size_t i = 0; i < job->task_count; i++) {
        struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind != GM_TASK_GRADIENT || !result_is_unverified(broker, job, task))
            continue;
        task->replay = GM_BROKER_FORCED;
        gm_broker_mark_set(&task->mark);
        *proven = false;
    }
    return *proven ? gm_broker_recheck_rewind(broker, job, job->step) : GM_OK;
}

enum gm_status gm_broker_recheck_rewind(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step)
{
    job->rewinds++;
    gm_broker_segment_totals_reduce(job, gm_broker_job_head(job) - job->step);
    job->tally.drawn = gm_broker_kept_find(job, job->step)->drawn;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: %s %u gives another state than before, so the %ss up to "
                              "%u are recomputed",
                              job->recipe.name, gm_broker_unit(job)->word,
                              step + gm_broker_unit(job)->first_number, gm_broker_unit(job)->word,
                              gm_broker_job_head(job));
}

bool gm_broker_recheck_awaits_replays(const struct gm_broker_job *job)
{
    for (size_t i = 0; gm_broker_job_repeats(job) && i < job->task_count; i++) {
        if (job->tasks[i]->id.step == job->step && job->tasks[i]->replay == GM_BROKER_FORCED)
            return true;
    }
    return false;
}

/* ---- moving the job to another step ---- */

/* Whether the job may move to another step now. A step that has begun is finished first, so that no
   honest result is wasted, unless it has diverged or the buyer has declined the recheck. */
static bool may_change_step(const struct gm_broker_job *job)
{
    const bool abandoned =
        job->recheck.choice == GM_RECHECK_KEEP || gm_broker_job_diverged(job) != NULL;
    for (size_t i = 0; !abandoned && i < job->task_count; i++) {
        if (job->tasks[i]->state != GM_BROKER_READY || job->tasks[i]->id.kind == GM_TASK_EVALUATE)
            return false;
    }
    return gm_broker_job_idle(job) && gm_broker_job_behind(job) == NULL;
}

/* Adjusts where the job ends. Recomputed weights have other losses, so early stopping may end it
   sooner or later than before. */
static enum gm_status job_end_adjust(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (gm_broker_job_repeats(job) && job->recheck.choice != GM_RECHECK_KEEP &&
        gm_broker_job_stops(job) && gm_broker_job_wanted_step(job) >= job->step &&
        may_change_step(job))
        return gm_broker_job_cut(broker, job, "early stopping ends the rechecked job sooner");
    if (job->recheck.outcome == GM_JOB_DONE && !gm_broker_job_repeats(job) &&
        !gm_broker_job_at_end(job)) {
        job->recheck.outcome = 0;
        job->dirty = true;
    }
    return GM_OK;
}

enum gm_status gm_broker_recheck_settle(struct gm_broker *broker, struct gm_broker_job *job)
{
    GM_TRY(job_end_adjust(broker, job));
    const uint32_t wanted = gm_broker_job_wanted_step(job);
    if (wanted != job->step && may_change_step(job))
        GM_TRY(gm_broker_job_move(broker, job, wanted));
    if (gm_broker_job_repeats(job)) {
        /* The job may have come here only to move on, and now has to compute this step after all,
           so its old results are dropped. */
        if (wanted == job->step)
            GM_TRY(gm_broker_past_forget(broker, job, wanted, wanted));
        return gm_broker_job_fill(job); /* the update may have waited for replays */
    }
    if (!gm_broker_job_doubtful(job) && job->recheck.choice != 0) {
        job->recheck.choice = 0;
        job->dirty = true;
    }
    return GM_OK;
}

/* ---- weights that must not pass as clean ---- */

bool gm_broker_recheck_knows(const struct gm_broker *broker, const struct gm_move *move)
{
    if (move->step == 0)
        return false;
    const struct gm_hash root = gm_state_root((const struct gm_hash *)move->state.data,
                                              move->state.size_bytes / GM_HASH_SIZE);
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        if (gm_key_public_equal(&job->owner, &broker->event->peer) &&
            gm_broker_provenance_gave(job, move->step - 1, &root) &&
            gm_broker_state_doubtful(job, move->step))
            return true;
    }
    return false;
}

static bool weights_are_wrong(const struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    return gm_broker_provenance_first_step(job, GM_BROKER_STEPS_STALE, 0, head) < head &&
           gm_profile_is_exact(job->recipe.profile);
}

struct gm_broker_suspicion gm_broker_recheck_suspicion(const struct gm_broker *broker,
                                                       const struct gm_broker_job *job)
{
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    struct gm_broker_suspicion found = {known.doubtful, known.disputed,
                                        gm_broker_first_doubtful_step(broker, job),
                                        weights_are_wrong(job)};
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (gm_broker_run_has_disputed_steps(job, run))
            found.sound_steps = gm_u64_min(found.sound_steps, gm_broker_segment_step(run));
    }
    return found;
}

bool gm_broker_recheck_is_kept(const struct gm_broker_job *job, struct gm_broker_suspicion now)
{
    return now.doubtful_steps + now.disputed_steps > 0 &&
           memcmp(&now, &job->recheck.kept, sizeof now) == 0;
}

/* ---- disputed steps ---- */

/* Marks the steps of disputed segments as doubtful, or clears them. An absent key holds a dispute
   open for a week, so the buyer may have those steps recomputed. That decides nothing about the
   dispute or its pay. */
static enum gm_status disputed_steps_mark(struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (!gm_broker_run_has_disputed_steps(job, run))
            continue;
        const uint32_t first = gm_broker_segment_step(run);
        const uint32_t end = gm_broker_unit(job)->chained ? gm_broker_segment_end(run) : first + 1;
        for (uint32_t step = first; step < end; step++)
            GM_TRY(gm_broker_provenance_doubt(job, step, false));
    }
    return GM_OK;
}

/* Has the disputed steps recomputed. The job's record does not tell a DiLoCo round's replicas
   apart, so a disputed replica has to be replaced. */
static enum gm_status disputed_steps_recompute(struct gm_broker *broker, struct gm_broker_job *job)
{
    GM_TRY(disputed_steps_mark(job));
    for (size_t i = 0; !gm_broker_unit(job)->chained && i < job->segments.count; i++) {
        if (gm_broker_run_has_disputed_steps(job, job->segments.at[i]))
            GM_TRY(gm_broker_segment_mark_doubtful(broker, job, job->segments.at[i]));
    }
    return GM_OK;
}

enum gm_status gm_broker_withheld_steps_doubt(const struct gm_broker *broker,
                                              struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    for (uint32_t step; (step = gm_broker_first_withheld_step(broker, job)) < head;) {
        do
            GM_TRY(gm_broker_provenance_doubt(job, step++, false));
        while (step < head && gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step));
        job->dirty = true;
    }
    return GM_OK;
}

/* Clears the doubt of a job that had none before a request was refused. */
static enum gm_status doubts_withdraw(struct gm_broker_job *job)
{
    const uint32_t head = gm_broker_job_head(job);
    for (uint32_t step = 0;
         (step = gm_broker_provenance_first_step(job, GM_BROKER_STEPS_DOUBTFUL, step, head)) < head;
         step++)
        GM_TRY(gm_broker_provenance_suspect_clear(job, step));
    return GM_OK;
}

/* ---- the buyer ---- */

static const char *recheck_refusal_reason(const struct gm_broker *broker, struct gm_broker_job *job,
                                          uint64_t choice)
{
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    if (known.doubtful == 0 &&
        !(choice == GM_RECHECK_PAY ? gm_broker_ended_by_claim(job) : known.disputed > 0))
        return "no step of the job is in doubt";
    if (job->recheck.closing == GM_BROKER_CLOSING_FOR_PAY)
        return "the job is being cancelled: ask again when its last tasks have ended";
    if (job->broken)
        return "blobs of the job are missing: ask again when they are back";
    if (choice == GM_RECHECK_PAY && gm_broker_job_over(job) &&
        !(can_reopen(job) && job_programs_reload(broker, job)))
        return "the checkpoints or files that a recheck needs are no longer kept: submit the job "
               "again";
    return NULL;
}

/* Returns the budget that a recheck still lacks in the worst case. If the buyer is already paying
   for one, the job holds part of that, besides what its remaining steps need. */
static uint64_t worst_case_shortfall_nano(const struct gm_broker *broker,
                                          const struct gm_broker_job *job,
                                          struct gm_broker_recheck_cost cost)
{
    const uint64_t left = gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_JOB, job->id.bytes));
    const bool paying = job->recheck.choice == GM_RECHECK_PAY ||
                        (job->recheck.outcome != 0 && !job->recheck.closing);
    const uint64_t held = paying && left > cost.rest_nano ? left - cost.rest_nano : 0;
    /* A diverged job's budget has been refunded, so its remaining steps need one too. */
    if (gm_broker_job_shown_state(job) == GM_JOB_DIVERGED)
        return cost.most_nano + 2 * cost.rest_nano;
    return cost.most_nano > held ? cost.most_nano - held : 0;
}

/* Adds `nano` to the budget for a recheck. If it is 0, adds enough for the worst case, as far as
   the owner's account covers it. */
static enum gm_status recheck_fund(struct gm_broker *broker, struct gm_broker_job *job,
                                   uint64_t nano, bool *funded)
{
    const struct gm_broker_recheck_cost cost = gm_broker_recheck_cost(broker, job);
    const uint64_t there = gm_broker_balance(broker, gm_broker_account_free(broker, &job->owner));
    const uint64_t least_nano = gm_broker_job_over(job) ? cost.least_nano : 0;
    const uint64_t lack_nano = worst_case_shortfall_nano(broker, job, cost);
    if (nano == 0)
        nano = there < lack_nano ? there : lack_nano;
    *funded = there >= nano && nano >= least_nano;
    if (*funded)
        return gm_broker_budget_add(broker, job, nano);
    if (there < nano || there < least_nano)
        return gm_broker_credits_lack(broker, &job->owner, there,
                                      nano > least_nano ? nano : least_nano);
    return gm_broker_out_error(broker->out, broker->event->handle, GM_REFUSED, 0,
                               "the recheck needs a budget of at least %s",
                               GM_MONEY(least_nano, broker->config.currency));
}

/* Decides a buyer's request about a recheck, and replies unless it is granted. The checkpoints and
   cost depend on which steps are doubtful, so disputed steps, and those that an ended job
   withholds, are marked as such first, and cleared again after a refusal. */
static enum gm_status recheck_request_decide(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_msg_budget *ask, bool *granted)
{
    const bool pays = ask->recheck == GM_RECHECK_PAY, was_clean = !gm_broker_job_doubtful(job);
    if (pays && was_clean)
        GM_TRY(disputed_steps_mark(job));
    if (gm_broker_job_over(job))
        GM_TRY(gm_broker_withheld_steps_doubt(broker, job));
    const char *why = recheck_refusal_reason(broker, job, ask->recheck);
    *granted = why == NULL;
    if (why != NULL)
        GM_TRY(gm_broker_refuse(broker, GM_REFUSED, why));
    else if (pays)
        GM_TRY(recheck_fund(broker, job, ask->nano, granted));
    if (*granted)
        return pays ? disputed_steps_recompute(broker, job) : GM_OK;
    return was_clean ? doubts_withdraw(job) : GM_OK;
}

enum gm_status gm_broker_recheck_ask(struct gm_broker *broker, const struct gm_msg_budget *ask)
{
    const struct gm_broker_id id = gm_broker_id_of(ask->job);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    bool answered, granted;
    GM_TRY(
        gm_broker_request_replay(broker, &(struct gm_message){.type = GM_MESSAGE_OK}, &answered));
    if (answered)
        return GM_OK;
    if (job == NULL || !gm_key_public_equal(&job->owner, &broker->event->peer))
        return gm_broker_no_job(broker);
    GM_TRY(recheck_request_decide(broker, job, ask, &granted));
    if (!granted)
        return GM_OK;
    const bool keeps = ask->recheck == GM_RECHECK_KEEP;
    job->recheck.kept =
        keeps ? gm_broker_recheck_suspicion(broker, job) : (struct gm_broker_suspicion){0};
    /* Keeping disputed weights declines no recheck of steps that may become doubtful later. */
    if (!keeps || job->recheck.kept.doubtful_steps > 0)
        job->recheck.choice = ask->recheck;
    job->segments.nan_contested |= ask->recheck == GM_RECHECK_PAY && gm_broker_ended_by_claim(job);
    job->dirty = job->news = true;
    if (gm_broker_job_over(job) && ask->recheck == GM_RECHECK_PAY)
        GM_TRY(job_reopen(broker, job));
    job->touched = !gm_broker_job_over(job);
    if (job->touched)
        /* A job that was about to move to another step may lack tasks for this one. */
        GM_TRY(gm_broker_job_fill(job));
    GM_TRY(gm_broker_job_record(broker, job));
    GM_TRY(gm_broker_request_record(broker));
    return gm_broker_ok(broker);
}

static void recheck_cost_write(const struct gm_broker *broker, const struct gm_broker_job *job,
                               char *text, size_t size_bytes)
{
    const struct gm_broker_recheck_cost cost = gm_broker_recheck_cost(broker, job);
    if (gm_broker_job_over(job) && !can_reopen(job))
        (void)snprintf(text, size_bytes, "what a recheck needs is no longer kept");
    else if (cost.most_nano == 0)
        (void)snprintf(text, size_bytes, "gradmill recheck recomputes what is in doubt");
    else
        (void)snprintf(text, size_bytes, "gradmill recheck costs about %s, at most %s",
                       GM_MONEY(cost.least_nano, broker->config.currency),
                       GM_MONEY(cost.most_nano, broker->config.currency));
}

enum gm_reason gm_broker_recheck_tell(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char text[static GM_WIRE_TEXT_MAX])
{
    const uint32_t head = gm_broker_job_head(job);
    const uint32_t stale = gm_broker_provenance_first_step(job, GM_BROKER_STEPS_STALE, 0, head);
    char why[GM_WIRE_TEXT_MAX / 4], then[GM_WIRE_TEXT_MAX / 4];
    const size_t length = strlen(text);
    if (!gm_broker_job_doubtful(job)) {
        if (job->recheck.replaced)
            (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length,
                           "; a recheck replaced the weights after the job had ended: fetch them "
                           "again");
        return GM_REASON_NONE;
    }
    const bool wrong = weights_are_wrong(job);
    if (stale < head)
        (void)snprintf(why, sizeof why, "a recheck gave other weights by %s %u%s",
                       gm_broker_unit(job)->word, stale, wrong ? ", so these are wrong" : "");
    else
        (void)snprintf(why, sizeof why,
                       "%u %s%s used unverified results of a key that cheated or was contradicted",
                       job->doubtful_steps, gm_broker_unit(job)->word,
                       gm_text_s(job->doubtful_steps));
    if (gm_broker_job_rechecking(job) && job->budget.stopped_unix_ms == 0)
        (void)snprintf(then, sizeof then, "the recheck is at %s %u, with %u to go",
                       gm_broker_unit(job)->word, gm_broker_recheck_first(job),
                       gm_broker_recheck_steps(job));
    else
        recheck_cost_write(broker, job, then, sizeof then);
    (void)snprintf(text + length, GM_WIRE_TEXT_MAX - length, "; DOUBTFUL weights: %s; %s", why,
                   then);
    return wrong ? GM_REASON_WEIGHTS_WRONG : GM_REASON_NONE;
}
