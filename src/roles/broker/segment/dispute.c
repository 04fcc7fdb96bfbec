#include "roles/broker/segment/dispute.h"

#include <assert.h>

#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/segment/query.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/length.h"

static uint32_t differing_step(const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment,
                               const struct gm_broker_segment *second)
{
    return gm_diloco_job_step(gm_broker_segment_recipe(job),
                              gm_broker_runs_compare(segment, second).end);
}

static bool claims_nan(const struct gm_broker_segment *segment,
                       const struct gm_broker_segment *second)
{
    return gm_broker_runs_compare(segment, second).end == gm_broker_segment_end(second);
}

/* ---- opening a dispute ---- */

/* Whether the second run's differing result is credible enough to recompute the steps before the
   dispute has ended. */
static bool challenge_is_credible(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_segment *segment,
                                  const struct gm_broker_segment *second)
{
    if (gm_broker_is_house(broker, &segment->lease->key))
        return false;
    if (gm_broker_is_challenger(second) &&
        !gm_broker_id_equal(&second->checks, &segment->lease->id))
        return false; /* A second run can cast doubt on only one segment at a time. */
    /* A claim of NaN needs evidence first, or merely making one would undo every finite result. */
    if (second->is_claim)
        return gm_broker_dispute_answered_rerun(job, second, GM_BROKER_CHALLENGER) != NULL;
    if (gm_broker_is_established(broker, job, &second->lease->key))
        return true;
    if (job->segments.disputes > GM_BROKER_DISPUTES_APPROVED)
        /* New keys cost nothing, so they are believed only in a job's first few disputes. */
        return false;
    if (segment->lease->task.kind == GM_TASK_EVALUATE)
        /* An evaluation is cheap to repeat, and its job would otherwise wait for the dispute. */
        return true;
    if (second->demoted)
        return false; /* This key was not drawn at random as a checker. */
    return !claims_nan(segment, second) ||
           gm_broker_dispute_answered_rerun(job, second, GM_BROKER_CHALLENGER) != NULL;
}

static enum gm_status dispute_stage_begin(struct gm_broker *broker, struct gm_broker_job *job,
                                          struct gm_broker_segment *dispute,
                                          enum gm_broker_dispute_phase phase,
                                          struct gm_query_place place)
{
    struct gm_broker_segment *rerun;
    gm_broker_dispute_phase_set(dispute, phase);
    dispute->dispute.place = place;
    dispute->dispute.asked_unix_ms = broker->event->now.unix_ms;
    gm_broker_segment_mark_changed(job, dispute);
    broker->out->sweep = true;
    for (size_t at = 0; (rerun = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        if (rerun->query_count == 0)
            continue;
        gm_broker_segment_mark_changed(job, rerun);
        if (rerun->lease->state == GM_BROKER_LEASE_LIVE && !rerun->finish)
            GM_TRY(gm_broker_dispute_query_issue(broker, job, rerun, dispute));
        else
            gm_broker_query_remove(rerun, rerun->queries);
    }
    return GM_OK;
}

/* Whether a claim of NaN should not dispute this recheck, because it is queued to dispute the
   original run. Otherwise each waiting claim would cast doubt on one recheck. */
static bool claim_skips_recheck(const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment,
                                const struct gm_broker_segment *second)
{
    for (size_t i = 0; second->is_claim && segment->rechecks && i < job->segments.count; i++) {
        const struct gm_broker_segment *first = job->segments.at[i];
        if (gm_broker_runs_compare(first, second).differs &&
            gm_broker_challenger_of(job, first) != NULL)
            return true;
    }
    return false;
}

enum gm_status gm_broker_run_mismatch_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *segment,
                                             struct gm_broker_segment *second, bool *changed)
{
    if (!gm_broker_is_challenger(second) && gm_broker_challenger_of(job, segment) == NULL &&
        !claim_skips_recheck(job, segment, second)) {
        char keys[2][GM_KEY_HEX_SIZE];
        *changed = true;
        second->checks = segment->lease->id;
        if (segment->second == GM_BROKER_SECOND_DRAWN && !segment->owed)
            /* An optional replay is no longer required, so that the job's end does not wait for the
               dispute. */
            segment->second = GM_BROKER_SECOND_NONE;
        second->disputed_trace = segment->disputed_trace = (struct gm_hash){{0}};
        gm_broker_segment_mark_changed(job, segment);
        job->segments.disputes++;
        GM_TRY(gm_broker_dispute_record_open(broker, job, second));
        GM_TRY(dispute_stage_begin(broker, job, second, GM_BROKER_DISPUTE_TRACE,
                                   (struct gm_query_place){0}));
        return gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "job %s: a replay differs in step %u; both workers run it again "
                                  "(first key %.16s, second key %.16s)",
                                  job->recipe.name, differing_step(job, segment, second),
                                  gm_key_public_hex(keys[0], &segment->lease->key),
                                  gm_key_public_hex(keys[1], &second->lease->key));
    }
    if (segment->doubted || !challenge_is_credible(broker, job, segment, second))
        return GM_OK;
    *changed = true;
    return gm_broker_segment_mark_doubtful(broker, job, segment);
}

/* ---- ending a dispute ---- */

static enum gm_status run_forfeit(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_segment *run, const char *why)
{
    gm_broker_weight_set(gm_broker_worker_find(broker, &run->lease->key), 0,
                         broker->event->now.unix_ms);
    gm_broker_strikes_add_or_clear(job, &run->lease->key, GM_BROKER_STRIKES_OUT);
    job->tally.silent++;
    /* A false claim of NaN also costs the key its trust, or it would be drawn to test the next
       claim. */
    if (run->is_claim)
        gm_broker_trust_reset(gm_broker_worker_find(broker, &run->lease->key));
    if (run->adopted)
        GM_TRY(gm_broker_segment_mark_doubtful(broker, job, run));
    return gm_broker_segment_void(broker, job, run, why);
}

enum gm_status gm_broker_nan_claim_close(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *claim)
{
    const uint32_t step = claim->plan.first;
    const bool same_input =
        step == 0 || gm_broker_provenance_gave(job, step - 1, &claim->lease->inputs_root);
    if (gm_broker_may_use_shards(job) && same_input && gm_broker_step_is_trusted(broker, job, step))
        return run_forfeit(broker, job, claim, "a trusted worker has refuted its claim of NaN");
    return gm_broker_second_run_close(broker, job, claim);
}

static enum gm_status rerun_side_forfeit(struct gm_broker *broker, struct gm_broker_job *job,
                                         const struct gm_broker_segment *rerun, const char *why)
{
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    return run_forfeit(broker, job, gm_broker_dispute_side_run(broker, dispute, rerun->side), why);
}

/* Ends a dispute that no tile can decide. Nobody loses, and the steps are computed again. */
static enum gm_status dispute_end_undecided(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_segment *dispute)
{
    struct gm_broker_segment *segment =
        gm_broker_dispute_side_run(broker, dispute, GM_BROKER_DEFENDER);
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: no tile can decide the dispute about step %u",
                              job->recipe.name, differing_step(job, segment, dispute)));
    GM_TRY(gm_broker_dispute_end(broker, job, dispute, GM_BROKER_NEITHER));
    GM_TRY(gm_broker_segment_mark_doubtful(broker, job, segment));
    return gm_broker_segment_close(broker, job, segment);
}

static bool answer_passed_check(const struct gm_broker_segment *answer)
{
    return answer != NULL && answer->queries->state == GM_BROKER_QUERY_PASSED;
}

/* A side that is running the step when the deadline passes may still answer. */
enum gm_status gm_broker_dispute_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute, bool *changed)
{
    static const char why[] = "its worker did not answer in a dispute";
    struct gm_broker_segment *segment =
        gm_broker_dispute_side_run(broker, dispute, GM_BROKER_DEFENDER);
    const struct gm_broker_segment *answers[2];
    bool absent[2];
    assert(segment != NULL && segment->adopted);
    for (enum gm_broker_party side = GM_BROKER_DEFENDER; side < GM_BROKER_NEITHER; side++) {
        answers[side] = gm_broker_dispute_answered_rerun(job, dispute, side);
        absent[side] = answers[side] == NULL && gm_broker_dispute_expired(broker, dispute) &&
                       gm_broker_dispute_open_rerun(job, dispute, side) == NULL &&
                       gm_broker_dispute_side_must_answer(broker, job, dispute, side);
    }
    const bool passed = answer_passed_check(answers[GM_BROKER_DEFENDER]) &&
                        answer_passed_check(answers[GM_BROKER_CHALLENGER]);
    *changed = passed || absent[GM_BROKER_DEFENDER] || absent[GM_BROKER_CHALLENGER];
    if (passed)
        return dispute_end_undecided(broker, job, dispute);
    /* The defender goes first, so that it is not recorded as the winner if both sides are
       absent. */
    if (absent[GM_BROKER_DEFENDER])
        GM_TRY(run_forfeit(broker, job, segment, why));
    return absent[GM_BROKER_CHALLENGER] ? run_forfeit(broker, job, dispute, why) : GM_OK;
}

/* ---- reruns ---- */

/* Whether a rerun is consistent with its side's original run: it must repeat that run's steps, and
   give the disputed step the same trace every time. A side that claimed NaN has signed no result
   for that step, which only has to differ from the other side's. */
static bool rerun_is_consistent(const struct gm_broker *broker, struct gm_broker_segment *dispute,
                                const struct gm_broker_segment *rerun,
                                const struct gm_step_commit *commit)
{
    static const struct gm_hash unknown;
    const struct gm_broker_segment *run = gm_broker_dispute_side_run(broker, dispute, rerun->side);
    const uint32_t step = gm_broker_segment_end(rerun) - 1;
    if (step < gm_broker_segment_end(run)
            ? !gm_broker_step_agrees(run, rerun, step)
            : gm_broker_step_agrees(gm_broker_dispute_side_run(broker, dispute, GM_BROKER_DEFENDER),
                                    rerun, step))
        return false;
    return !gm_segment_step_is_disputed(&rerun->plan, step) ||
           gm_hash_equal(&run->disputed_trace, &unknown) ||
           gm_hash_equal(&run->disputed_trace, &commit->trace);
}

enum gm_status gm_broker_rerun_commit_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                             struct gm_broker_segment *rerun,
                                             const struct gm_step_commit *commit)
{
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    if (dispute == NULL)
        return GM_OK;
    if (!rerun_is_consistent(broker, dispute, rerun, commit))
        return rerun_side_forfeit(broker, job, rerun, "its worker contradicted it in a dispute");
    if (!gm_segment_step_is_disputed(&rerun->plan, gm_broker_segment_end(rerun) - 1))
        return GM_OK;
    struct gm_broker_segment *run = gm_broker_dispute_side_run(broker, dispute, rerun->side);
    run->disputed_trace = commit->trace;
    gm_broker_segment_mark_changed(job, run);
    GM_TRY(gm_broker_step_query_add(rerun, commit));
    return gm_broker_dispute_query_issue(broker, job, rerun, dispute);
}

void gm_broker_rerun_answer_handle(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *rerun)
{
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    rerun->waits_mono_ms = broker->event->now.mono_ms;
    gm_broker_segment_mark_changed(job, rerun);
    if (dispute == NULL) {
        gm_broker_query_remove(rerun, rerun->queries);
    } else if (rerun->side == GM_BROKER_CHALLENGER &&
               dispute->dispute.phase == GM_BROKER_DISPUTE_TRACE) {
        /* The deadline restarts, since the first worker may have to answer only now. */
        dispute->dispute.asked_unix_ms = broker->event->now.unix_ms;
        gm_broker_segment_mark_changed(job, dispute);
        job->news = true;
    }
}

/* A side that has answered keeps running, and so keeps its state for the next stage, unless the
   other side is absent. */
bool gm_broker_rerun_should_end(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_segment *rerun)
{
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    if (dispute == NULL || gm_broker_dispute_answered_rerun(job, dispute, rerun->side) != rerun)
        return dispute == NULL;
    const enum gm_broker_party opponent =
        rerun->side == GM_BROKER_DEFENDER ? GM_BROKER_CHALLENGER : GM_BROKER_DEFENDER;
    const bool comes = gm_broker_dispute_open_rerun(job, dispute, opponent) != NULL ||
                       gm_broker_dispute_answered_rerun(job, dispute, opponent) != NULL;
    const struct gm_broker_lease *other =
        gm_broker_dispute_side_run(broker, dispute, opponent)->lease;
    const uint64_t patience_ms =
        comes ? gm_length_segment_max_ms(broker->config.segment_ms) + broker->config.lease_ms_min
        : gm_broker_key_can_run(broker, job, &other->key) ? broker->config.lease_ms_min
                                                          : 0;
    return broker->event->now.mono_ms - rerun->waits_mono_ms >= patience_ms;
}

/* Whether an ended rerun is kept. A side's first complete rerun is, because it is paid if the side
   wins. */
static bool rerun_is_kept(const struct gm_broker_job *job, const struct gm_broker_segment *dispute,
                          const struct gm_broker_segment *rerun)
{
    const struct gm_broker_segment *other;
    for (size_t at = 0; (other = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        if (other != rerun && other->side == rerun->side && other->asked > 0 &&
            gm_broker_segment_delivered(other))
            return rerun->query_count > 0;
    }
    return rerun->asked > 0;
}

enum gm_status gm_broker_rerun_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *rerun, bool *changed)
{
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    *changed = dispute == NULL || !rerun_is_kept(job, dispute, rerun);
    if (!*changed)
        return GM_OK;
    if (dispute == NULL && rerun->lease->price != 0 && gm_broker_segment_done(rerun) > 0 &&
        gm_broker_budget_covers_all(broker, job))
        return gm_broker_segment_pay(broker, job, rerun);
    if (dispute != NULL && rerun->diverged)
        return rerun_side_forfeit(broker, job, rerun,
                                  "its worker did not trace the step in a dispute");
    return dispute != NULL && rerun->asked == 0
               ? gm_broker_segment_void_blamed(broker, rerun, "it ended before the disputed step")
               : gm_broker_segment_void(broker, job, rerun, "its part in the dispute is over");
}

enum gm_status gm_broker_dispute_verdict_apply(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_segment *rerun,
                                               const struct gm_broker_checked *checked)
{
    static const char unfit[] = "its worker's evidence in a dispute does not fit its commit";
    const struct gm_evidence_difference *difference = &checked->difference;
    struct gm_broker_segment *dispute = gm_broker_dispute_of_rerun(job, rerun);
    if (dispute == NULL)
        return GM_OK;
    if (checked->outcome == GM_BROKER_OUTCOME_UNANSWERED)
        return rerun_side_forfeit(broker, job, rerun, unfit);
    if (dispute->dispute.phase == GM_BROKER_DISPUTE_TILE) {
        rerun->queries->state = GM_BROKER_QUERY_PASSED;
        return GM_OK;
    }
    /* The other side's answer may have been lost during the check, and replaced by a new one. */
    const struct gm_broker_segment *other =
        gm_broker_dispute_answered_rerun(job, dispute, GM_BROKER_CHALLENGER);
    rerun->queries->checking = false;
    broker->checks_wanted = true;
    if (other == NULL || !other->queries->checking)
        return GM_OK;
    const bool compared = checked->outcome == GM_BROKER_OUTCOME_RIGHT;
    if (compared &&
        !(difference->valid[GM_BROKER_DEFENDER] && difference->valid[GM_BROKER_CHALLENGER]))
        return rerun_side_forfeit(broker, job,
                                  difference->valid[GM_BROKER_CHALLENGER] ? rerun : other, unfit);
    if (!compared || !difference->found)
        return dispute_end_undecided(broker, job, dispute);
    return dispute_stage_begin(broker, job, dispute,
                               dispute->dispute.phase == GM_BROKER_DISPUTE_TRACE
                                   ? GM_BROKER_DISPUTE_CHUNKS
                                   : GM_BROKER_DISPUTE_TILE,
                               difference->place);
}
