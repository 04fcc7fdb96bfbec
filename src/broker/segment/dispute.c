#include "broker/segment/dispute.h"

#include <assert.h>

#include "broker/billing/budget.h"
#include "broker/devices/choice.h"
#include "broker/devices/second_key.h"
#include "broker/jobs/segment_end.h"
#include "broker/segment/query.h"
#include "broker/state/segment/assurance.h"
#include "broker/state/segment/dispute_records.h"
#include "broker/state/segment/disputes.h"
#include "broker/state/segment/phase.h"
#include "broker/state/segment/provenance.h"
#include "broker/state/segment/second_runs.h"
#include "broker/state/segment/unit.h"
#include "broker/state/table.h"
#include "broker/state/trust.h"
#include "rules/length.h"

static uint32_t step_of(const struct gm_broker_job *job, const struct gm_broker_segment *segment,
                        const struct gm_broker_segment *second)
{
    return gm_diloco_job_step(gm_broker_segment_recipe(job),
                              gm_broker_overlap(segment, second).end);
}

static bool claims_nan(const struct gm_broker_segment *segment,
                       const struct gm_broker_segment *second)
{
    return gm_broker_overlap(segment, second).end == gm_broker_segment_end(second);
}

/* ---- the beginning ---- */

/* Whether the difference is reason to compute the steps again before the dispute has ended. */
static bool is_credible(const struct gm_broker *broker, const struct gm_broker_job *job,
                        const struct gm_broker_segment *segment,
                        const struct gm_broker_segment *second)
{
    if (gm_broker_is_house(broker, &segment->lease->key))
        return false;
    if (gm_broker_disputes(second) && !gm_broker_id_equal(&second->checks, &segment->lease->id))
        return false;     /* each run is believed once */
    if (second->is_claim) /* or a mere word would undo every finite result */
        return gm_broker_dispute_answer(job, second, GM_BROKER_CHALLENGER) != NULL;
    if (gm_broker_is_established(broker, job, &second->lease->key))
        return true;
    if (job->segments.disputes > GM_BROKER_DISPUTES_APPROVED)
        return false; /* new keys are free, so only a job's first few are believed */
    if (segment->lease->task.kind == GM_TASK_EVALUATE)
        return true; /* an evaluation is cheap, and its job would wait for it */
    if (second->demoted)
        return false; /* nobody has drawn this key */
    return !claims_nan(segment, second) ||
           gm_broker_dispute_answer(job, second, GM_BROKER_CHALLENGER) != NULL;
}

static enum gm_status both_ask(struct gm_broker *broker, struct gm_broker_job *job,
                               struct gm_broker_segment *dispute,
                               enum gm_broker_dispute_phase phase, struct gm_query_place place)
{
    struct gm_broker_segment *rerun;
    gm_broker_dispute_enter(dispute, phase);
    dispute->dispute.place = place;
    dispute->dispute.asked_unix_ms = broker->event->now.unix_ms;
    gm_broker_segment_touch(job, dispute);
    broker->out->sweep = true;
    for (size_t at = 0; (rerun = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        if (rerun->query_count == 0)
            continue;
        gm_broker_segment_touch(job, rerun);
        if (rerun->lease->state == GM_BROKER_LEASE_LIVE && !rerun->finish)
            GM_TRY(gm_broker_dispute_query(broker, job, rerun, dispute));
        else
            gm_broker_query_remove(rerun, rerun->queries);
    }
    return GM_OK;
}

/* Or each waiting claim would taint one recheck. It gets its turn against the first run. */
static bool spares_recheck(const struct gm_broker_job *job, const struct gm_broker_segment *segment,
                           const struct gm_broker_segment *second)
{
    for (size_t i = 0; second->is_claim && segment->rechecks && i < job->segments.count; i++) {
        const struct gm_broker_segment *first = job->segments.at[i];
        if (gm_broker_overlap(first, second).differs && gm_broker_dispute_of(job, first) != NULL)
            return true;
    }
    return false;
}

enum gm_status gm_broker_difference_note(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *segment,
                                         struct gm_broker_segment *second, bool *changed)
{
    if (second->dispute.phase == GM_BROKER_DISPUTE_UNSTAGED)
        GM_TRY(gm_broker_dispute_end(broker, job, second, GM_BROKER_NEITHER));
    if (!gm_broker_disputes(second) && gm_broker_dispute_of(job, segment) == NULL &&
        !spares_recheck(job, segment, second)) {
        *changed = true;
        second->checks = segment->lease->id;
        if (segment->second == GM_BROKER_SECOND_DRAWN && !segment->owed)
            segment->second = GM_BROKER_SECOND_NONE; /* the job's end does not wait for it */
        second->disputed_trace = segment->disputed_trace = (struct gm_hash){{0}};
        gm_broker_segment_touch(job, segment);
        job->segments.disputes++;
        GM_TRY(gm_broker_dispute_record_open(broker, job, second));
        GM_TRY(both_ask(broker, job, second, GM_BROKER_DISPUTE_TRACE, (struct gm_query_place){0}));
        return gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "job %s: a replay differs in step %u; both workers run it again",
                                  job->recipe.name, step_of(job, segment, second));
    }
    if (segment->doubted || !is_credible(broker, job, segment, second))
        return GM_OK;
    *changed = true;
    return gm_broker_segment_doubt(broker, job, segment);
}

/* ---- the end ---- */

static enum gm_status run_forfeit(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_segment *run, const char *why)
{
    gm_broker_weight_set(gm_broker_worker_find(broker, &run->lease->key), 0,
                         broker->event->now.unix_ms);
    gm_broker_strike(job, &run->lease->key, GM_BROKER_STRIKES_OUT);
    job->tally.silent++;
    if (run->is_claim) /* or the key would be asked about the next claim again */
        gm_broker_trust_reset(gm_broker_worker_find(broker, &run->lease->key));
    if (run->adopted)
        GM_TRY(gm_broker_segment_doubt(broker, job, run));
    return gm_broker_segment_void(broker, job, run, why);
}

enum gm_status gm_broker_claim_close(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *claim)
{
    const uint32_t step = claim->plan.first;
    const bool same_input =
        step == 0 || gm_broker_provenance_gave(job, step - 1, &claim->lease->inputs_root);
    if (gm_broker_may_use_shards(job) && same_input && gm_broker_step_is_trusted(broker, job, step))
        return run_forfeit(broker, job, claim, "a trusted worker has refuted its claim of NaN");
    return gm_broker_second_close(broker, job, claim);
}

static enum gm_status side_loses(struct gm_broker *broker, struct gm_broker_job *job,
                                 const struct gm_broker_segment *rerun, const char *why)
{
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    return run_forfeit(broker, job, gm_broker_dispute_run(broker, dispute, rerun->side), why);
}

/* Nobody loses, and nobody is believed. */
static enum gm_status undecided(struct gm_broker *broker, struct gm_broker_job *job,
                                struct gm_broker_segment *dispute)
{
    struct gm_broker_segment *segment = gm_broker_dispute_run(broker, dispute, GM_BROKER_DEFENDER);
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: no tile can decide the dispute about step %u",
                              job->recipe.name, step_of(job, segment, dispute)));
    GM_TRY(gm_broker_dispute_end(broker, job, dispute, GM_BROKER_NEITHER));
    GM_TRY(gm_broker_segment_doubt(broker, job, segment));
    return gm_broker_segment_close(broker, job, segment);
}

static bool has_passed(const struct gm_broker_segment *answer)
{
    return answer != NULL && answer->queries->state == GM_BROKER_QUERY_PASSED;
}

/* A side that is running the step when the deadline passes may still answer. */
enum gm_status gm_broker_dispute_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute, bool *changed)
{
    static const char why[] = "its worker did not answer in a dispute";
    struct gm_broker_segment *segment = gm_broker_dispute_run(broker, dispute, GM_BROKER_DEFENDER);
    const struct gm_broker_segment *answers[2];
    bool absent[2];
    assert(segment != NULL && segment->adopted);
    for (enum gm_broker_party side = GM_BROKER_DEFENDER; side < GM_BROKER_NEITHER; side++) {
        answers[side] = gm_broker_dispute_answer(job, dispute, side);
        absent[side] = answers[side] == NULL && gm_broker_dispute_expired(broker, dispute) &&
                       gm_broker_dispute_rerun(job, dispute, side) == NULL &&
                       gm_broker_dispute_calls_for(broker, job, dispute, side);
    }
    const bool passed =
        has_passed(answers[GM_BROKER_DEFENDER]) && has_passed(answers[GM_BROKER_CHALLENGER]);
    *changed = passed || absent[GM_BROKER_DEFENDER] || absent[GM_BROKER_CHALLENGER];
    if (passed)
        return undecided(broker, job, dispute);
    if (absent[GM_BROKER_DEFENDER]) /* first, so that it is not recorded as the winner */
        GM_TRY(run_forfeit(broker, job, segment, why));
    return absent[GM_BROKER_CHALLENGER] ? run_forfeit(broker, job, dispute, why) : GM_OK;
}

/* ---- reruns ---- */

/* The disputed step must be the side's own, and have the same trace in every rerun. Of a NaN that
   it has claimed the side has signed nothing, except that it is not what the other side has. */
static bool stands_by(const struct gm_broker *broker, struct gm_broker_segment *dispute,
                      const struct gm_broker_segment *rerun, const struct gm_step_commit *commit)
{
    static const struct gm_hash unknown;
    const struct gm_broker_segment *run = gm_broker_dispute_run(broker, dispute, rerun->side);
    const uint32_t step = gm_broker_segment_end(rerun) - 1;
    if (step < gm_broker_segment_end(run)
            ? !gm_broker_step_agrees(run, rerun, step)
            : gm_broker_step_agrees(gm_broker_dispute_run(broker, dispute, GM_BROKER_DEFENDER),
                                    rerun, step))
        return false;
    return !gm_segment_disputes(&rerun->plan, step) ||
           gm_hash_equal(&run->disputed_trace, &unknown) ||
           gm_hash_equal(&run->disputed_trace, &commit->trace);
}

enum gm_status gm_broker_rerun_step(struct gm_broker *broker, struct gm_broker_job *job,
                                    struct gm_broker_segment *rerun,
                                    const struct gm_step_commit *commit)
{
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    if (dispute == NULL)
        return GM_OK;
    if (!stands_by(broker, dispute, rerun, commit))
        return side_loses(broker, job, rerun, "its worker contradicted it in a dispute");
    if (!gm_segment_disputes(&rerun->plan, gm_broker_segment_end(rerun) - 1))
        return GM_OK;
    struct gm_broker_segment *run = gm_broker_dispute_run(broker, dispute, rerun->side);
    run->disputed_trace = commit->trace;
    gm_broker_segment_touch(job, run);
    GM_TRY(gm_broker_step_query_add(rerun, commit));
    return gm_broker_dispute_query(broker, job, rerun, dispute);
}

void gm_broker_rerun_answered(struct gm_broker *broker, struct gm_broker_job *job,
                              struct gm_broker_segment *rerun)
{
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    rerun->waits_mono_ms = broker->event->now.mono_ms;
    gm_broker_segment_touch(job, rerun);
    if (dispute == NULL) {
        gm_broker_query_remove(rerun, rerun->queries);
    } else if (rerun->side == GM_BROKER_CHALLENGER &&
               dispute->dispute.phase == GM_BROKER_DISPUTE_TRACE) {
        dispute->dispute.asked_unix_ms = broker->event->now.unix_ms; /* for the first worker */
        gm_broker_segment_touch(job, dispute);
        job->news = true;
    }
}

/* A side that has answered keeps its state for the next stage, unless the other one is away. */
bool gm_broker_rerun_yields(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *rerun)
{
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    if (dispute == NULL || gm_broker_dispute_answer(job, dispute, rerun->side) != rerun)
        return dispute == NULL;
    const enum gm_broker_party opponent =
        rerun->side == GM_BROKER_DEFENDER ? GM_BROKER_CHALLENGER : GM_BROKER_DEFENDER;
    const bool comes = gm_broker_dispute_rerun(job, dispute, opponent) != NULL ||
                       gm_broker_dispute_answer(job, dispute, opponent) != NULL;
    const struct gm_broker_lease *other = gm_broker_dispute_run(broker, dispute, opponent)->lease;
    const uint64_t patience_ms =
        comes ? gm_length_longest_ms(broker->config.segment_ms) + broker->config.lease_ms_min
        : gm_broker_key_can_run(broker, job, &other->key) ? broker->config.lease_ms_min
                                                          : 0;
    return broker->event->now.mono_ms - rerun->waits_mono_ms >= patience_ms;
}

/* Workers of earlier releases stop at a NaN, and so cannot trace it. */
static enum gm_status nan_untraced(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *dispute,
                                   const struct gm_broker_segment *rerun)
{
    const struct gm_broker_lease *lease = rerun->lease;
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const bool older = peer == NULL || (peer->features & GM_FEATURE_TWINS) == 0;
    if (older && rerun->side == GM_BROKER_CHALLENGER && dispute->diverged &&
        gm_broker_segment_end(rerun) == gm_broker_segment_end(dispute) &&
        gm_broker_is_established(broker, job, &lease->key))
        return undecided(broker, job, dispute);
    return side_loses(broker, job, rerun, "its worker did not trace the step in a dispute");
}

/* A side's first whole rerun stays, because that one is paid if the side wins. */
static bool is_kept(const struct gm_broker_job *job, const struct gm_broker_segment *dispute,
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
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    *changed = dispute == NULL || !is_kept(job, dispute, rerun);
    if (!*changed)
        return GM_OK;
    if (dispute == NULL && rerun->lease->price != 0 && gm_broker_segment_done(rerun) > 0 &&
        gm_broker_budget_covers_all(broker, job))
        return gm_broker_segment_pay(broker, job, rerun);
    if (dispute != NULL && rerun->diverged)
        return nan_untraced(broker, job, dispute, rerun);
    return dispute != NULL && rerun->asked == 0
               ? gm_broker_segment_lose(broker, rerun, "it ended before the disputed step")
               : gm_broker_segment_void(broker, job, rerun, "its part in the dispute is over");
}

enum gm_status gm_broker_dispute_checked(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_segment *rerun,
                                         const struct gm_broker_checked *checked)
{
    static const char unfit[] = "its worker's evidence in a dispute does not fit its commit";
    const struct gm_evidence_difference *difference = &checked->difference;
    struct gm_broker_segment *dispute = gm_broker_rerun_dispute(job, rerun);
    if (dispute == NULL)
        return GM_OK;
    if (checked->outcome == GM_BROKER_OUTCOME_UNANSWERED)
        return side_loses(broker, job, rerun, unfit);
    if (dispute->dispute.phase == GM_BROKER_DISPUTE_TILE) {
        rerun->queries->state = GM_BROKER_QUERY_PASSED;
        return GM_OK;
    }
    /* The other side's answer was lost during the check, and another one may have come since. */
    const struct gm_broker_segment *other =
        gm_broker_dispute_answer(job, dispute, GM_BROKER_CHALLENGER);
    rerun->queries->checking = false;
    broker->checks_wanted = true;
    if (other == NULL || !other->queries->checking)
        return GM_OK;
    const bool compared = checked->outcome == GM_BROKER_OUTCOME_RIGHT;
    if (compared &&
        !(difference->valid[GM_BROKER_DEFENDER] && difference->valid[GM_BROKER_CHALLENGER]))
        return side_loses(broker, job, difference->valid[GM_BROKER_CHALLENGER] ? rerun : other,
                          unfit);
    if (!compared || !difference->found)
        return undecided(broker, job, dispute);
    return both_ask(broker, job, dispute,
                    dispute->dispute.phase == GM_BROKER_DISPUTE_TRACE ? GM_BROKER_DISPUTE_CHUNKS
                                                                      : GM_BROKER_DISPUTE_TILE,
                    difference->place);
}
