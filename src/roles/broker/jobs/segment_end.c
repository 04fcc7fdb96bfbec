#include "roles/broker/jobs/segment_end.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

void gm_broker_unused_steps_refund(const struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment)
{
    const uint64_t unused =
        gm_broker_segment_flops(job, segment) - gm_broker_segment_done_flops(job, segment);
    gm_broker_share_refund(broker, job, segment->lease, unused);
}

enum gm_status gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *dispute, enum gm_broker_party loser)
{
    struct gm_broker_segment *rerun;
    bool paid = loser == GM_BROKER_NEITHER;
    for (size_t at = 0; (rerun = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        /* Evidence that has arrived is dropped. Evidence still in transit is accepted, but decides
           nothing. */
        if (rerun->query_count > gm_broker_segment_open_queries(rerun))
            gm_broker_query_remove(rerun, rerun->queries);
        if (paid || rerun->side == loser)
            rerun->lease->price = 0;
        paid |= rerun->side != loser;
        rerun->finish = true;
        rerun->answers = (struct gm_broker_id){{0}};
        gm_broker_segment_mark_changed(job, rerun);
    }
    gm_broker_dispute_phase_set(dispute, GM_BROKER_DISPUTE_NONE);
    gm_broker_segment_mark_changed(job, dispute);
    broker->out->sweep = true;
    return gm_broker_dispute_record_end(broker, dispute, loser);
}

/* Clears the doubt on a segment whose challenger has lost, if the job is over. A running job
   computes the steps again in any case, which gives it a second run of them. */
static enum gm_status winner_steps_clear(const struct gm_broker *broker, struct gm_broker_job *job,
                                         const struct gm_broker_segment *loser)
{
    struct gm_broker_segment *segment = gm_broker_segment_find(broker, &loser->checks);
    if (!gm_broker_job_over(job) || !gm_broker_unit(job)->chained || !segment->doubted ||
        !gm_broker_segment_is_in_weights(job, segment) || job->segments.zeros_step != 0 ||
        gm_broker_worker_find(broker, &segment->lease->key)->faults > 0)
        return GM_OK;
    segment->doubted = false;
    gm_broker_segment_mark_changed(job, segment);
    for (uint32_t step = segment->plan.first; step < gm_broker_segment_end(segment); step++)
        GM_TRY(gm_broker_provenance_suspect_clear(job, step));
    return GM_OK;
}

/* Marks the steps of a segment that lost its dispute as doubtful, even if one key has reproduced
   them meanwhile. That key may be an accomplice, so its result is no evidence against the
   winner. */
static enum gm_status loser_steps_mark_doubtful(struct gm_broker_job *job,
                                                const struct gm_broker_segment *loser)
{
    const bool repeated =
        gm_broker_unit(job)->chained && gm_broker_segment_is_in_weights(job, loser);
    for (uint32_t step = loser->plan.first; repeated && step < gm_broker_segment_end(loser);
         step++) {
        if (gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step))
            GM_TRY(gm_broker_provenance_doubt(job, step, false));
    }
    return GM_OK;
}

/* Removes a run, and ends the dispute that it takes part in. `lost` makes it the loser. */
static enum gm_status segment_remove(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment, bool lost)
{
    assert(segment->lease->segment == segment && !gm_broker_lease_open(segment->lease));
    assert(segment->lease->verdict != GM_VERDICT_PENDING);
    struct gm_broker_segment *dispute =
        gm_broker_is_challenger(segment) ? segment : gm_broker_challenger_of(job, segment);
    const enum gm_broker_party side =
        dispute == segment ? GM_BROKER_CHALLENGER : GM_BROKER_DEFENDER;
    if (dispute != NULL && lost)
        GM_TRY(dispute == segment ? winner_steps_clear(broker, job, segment)
                                  : loser_steps_mark_doubtful(job, segment));
    if (dispute != NULL)
        GM_TRY(gm_broker_dispute_end(broker, job, dispute, lost ? side : GM_BROKER_NEITHER));
    if (segment->plan.purpose == GM_SEGMENT_REPLAY && lost)
        /* Resetting this timestamp makes the broker draw another checker. */
        job->segments.supply.mono_ms = 0;
    return gm_broker_segment_remove(broker, job, segment);
}

/* Records the validation loss of an evaluation segment that is about to be paid. It counts only
   now, as nothing would correct it later. */
static enum gm_status evaluation_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment)
{
    struct gm_broker_task *task = gm_broker_task_find(job, segment->lease->task);
    if (!segment->adopted || segment->doubted || task == NULL || task->id.kind != GM_TASK_EVALUATE)
        return GM_OK;
    job->losses.validation = gm_load_u32(segment->results.data);
    GM_TRY(gm_broker_loss_curve_note(job, task->id.step, true, job->losses.validation));
    GM_TRY(gm_broker_task_remove(broker, job, task));
    return !gm_broker_job_over(job) ? gm_broker_job_evaluated(broker, job) : GM_OK;
}

enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment)
{
    assert(segment->lease->state == GM_BROKER_LEASE_DONE);
    GM_TRY(evaluation_confirm(broker, job, segment));
    if (segment->lease->verdict != GM_VERDICT_ACCEPTED)
        GM_TRY(gm_broker_lease_settle(broker, segment->lease, GM_SETTLE_SEGMENT));
    return segment_remove(broker, job, segment, false);
}

/* Removes the losses of a void segment's steps from the job's curve. */
static enum gm_status losses_forget(struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first, end = gm_broker_segment_end(segment);
    for (uint32_t step = first; step < end && !gm_broker_job_repeats(job); step++) {
        GM_TRY(gm_broker_loss_curve_note(job, step, false, GM_STEP_NO_LOSS));
        GM_TRY(gm_broker_loss_curve_note(job, step + 1, true, GM_STEP_NO_LOSS));
    }
    if (end > first)
        job->losses.last = first == 0 ? GM_STEP_NO_LOSS : gm_broker_loss_curve_at(job, first - 1);
    if (end > first && first == 0)
        job->losses.first = GM_STEP_NO_LOSS;
    return GM_OK;
}

/* Records that no second run will confirm this segment any more. */
static enum gm_status segment_mark_unconfirmed(const struct gm_broker *broker,
                                               struct gm_broker_job *job,
                                               struct gm_broker_segment *segment)
{
    const enum gm_broker_second_run second = segment->second;
    const bool vouched = gm_broker_run_is_vouched(broker, job, segment);
    const uint32_t step = gm_broker_segment_step(segment);
    for (uint32_t at = step; at < step + gm_broker_segment_done(segment); at++) {
        if (gm_broker_recheck_is_unconfirmed(job, segment, at))
            GM_TRY(gm_broker_provenance_doubt(job, at, false));
    }
    segment->second = GM_BROKER_SECOND_NONE;
    gm_broker_segment_mark_changed(job, segment);
    if (second == GM_BROKER_SECOND_NONE || second == GM_BROKER_SECOND_ZEROS || vouched ||
        segment->lease->task.kind == GM_TASK_EVALUATE ||
        !gm_broker_segment_is_in_weights(job, segment))
        return GM_OK;
    job->segments.unreplayed +=
        gm_broker_unit(job)->chained
            ? gm_broker_provenance_step_count(job, GM_BROKER_STEPS_SINGLE, step,
                                              gm_broker_segment_end(segment))
            : gm_broker_segment_done(segment);
    return gm_broker_is_diloco(job) && step < gm_broker_job_head(job)
               ? gm_broker_provenance_unconfirmed_mark(job, step)
               : GM_OK;
}

enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment, const char *why)
{
    struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_segment *next;
    char hex[GM_KEY_HEX_SIZE], name[GM_BROKER_SEGMENT_NAME_SIZE];
    if (segment->plan.purpose == GM_SEGMENT_TRAIN && !segment->adopted &&
        gm_broker_unit(job)->chained) {
        size_t at = 0;
        if ((next = gm_broker_segment_next(job, segment, GM_SEGMENT_TRAIN, &at)) != NULL)
            GM_TRY(gm_broker_segment_void(broker, job, next, "the segment before it is void"));
        if (gm_broker_segment_done(segment) > 0)
            gm_broker_setback_note(job, "a segment is void (%s)", why);
        GM_TRY(losses_forget(job, segment));
        job->step_mono_ms = broker->event->now.mono_ms;
    }
    if (segment->plan.purpose != GM_SEGMENT_DISPUTE || gm_broker_lease_open(lease))
        GM_TRY(gm_broker_out_line(
            broker->out, GM_LOG_INFO, "job %s: %s by key %s is void after %u step%s: %s",
            job->recipe.name, gm_broker_unit(job)->segment_name(lease->task, name),
            gm_key_public_hex(hex, &lease->key), gm_broker_segment_done(segment),
            gm_text_s(gm_broker_segment_done(segment)), why));
    if (segment->adopted && gm_broker_is_diloco(job))
        GM_TRY(segment_mark_unconfirmed(broker, job, segment));
    gm_broker_unused_steps_refund(broker, job, segment);
    GM_TRY(gm_broker_lease_void(broker, &lease->id));
    return segment_remove(broker, job, segment, true);
}

void gm_broker_job_stall_record(struct gm_broker_job *job, const struct gm_key_public *key)
{
    job->segments.stalls++;
    struct gm_key_public *losers = job->segments.losers;
    memmove(losers + 1, losers, sizeof job->segments.losers - sizeof *losers);
    losers[0] = *key;
}

enum gm_status gm_broker_segment_void_blamed(struct gm_broker *broker,
                                             struct gm_broker_segment *segment, const char *why)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    worker->dropped++;
    gm_broker_mark_set(&worker->mark);
    if (segment->plan.purpose != GM_SEGMENT_DISPUTE && gm_broker_segment_owes_proof(segment)) {
        gm_broker_trust_reset(worker);
        job->tally.silent++;
    }
    broker->offers_serial++;
    if (segment->plan.purpose == GM_SEGMENT_TRAIN)
        gm_broker_job_stall_record(job, &lease->key);
    else if (!gm_broker_segment_began_as_training(segment))
        gm_broker_strikes_add_or_clear(job, &lease->key, 1);
    return gm_broker_segment_void(broker, job, segment, why);
}

enum gm_status gm_broker_segment_fail(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      enum gm_broker_blame blame, const char *why)
{
    GM_TRY(gm_broker_failure_note(broker, segment->lease, blame, why));
    return gm_broker_segment_void_blamed(broker, segment, why);
}

/* Marks a DiLoCo replica's round as doubtful. If its result is not in the weights yet, the replica
   is simply computed again. */
static enum gm_status replica_mark_doubtful(struct gm_broker *broker, struct gm_broker_job *job,
                                            const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    if (lease->task.kind == GM_TASK_EVALUATE)
        return GM_OK;
    if (lease->task.step != job->step)
        return gm_broker_provenance_doubt(job, lease->task.step, false);
    return task != NULL && task->state == GM_BROKER_ACCEPTED &&
                   gm_broker_id_equal(&task->lease, &lease->id)
               ? gm_broker_job_reset(broker, job, task)
               : GM_OK;
}

static enum gm_status steps_mark_doubtful(struct gm_broker_job *job,
                                          const struct gm_broker_segment *segment)
{
    for (uint32_t step = segment->plan.first; step < gm_broker_segment_end(segment); step++)
        GM_TRY(gm_broker_provenance_doubt(job, step, false));
    return GM_OK;
}

/* The segment needs no second run any more, since the run that replaces it gets its own. */
enum gm_status gm_broker_segment_mark_doubtful(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_segment *segment)
{
    char name[GM_BROKER_SEGMENT_NAME_SIZE];
    const bool due = !segment->doubted && gm_broker_segment_is_in_weights(job, segment);
    struct gm_broker_segment *dispute = gm_broker_challenger_of(job, segment);
    /* The dispute's deadline restarts, since the segment's worker may be asked to answer only
       now. */
    if (!segment->doubted && dispute != NULL) {
        dispute->dispute.asked_unix_ms = broker->event->now.unix_ms;
        gm_broker_segment_mark_changed(job, dispute);
    }
    segment->doubted = true;
    segment->second = GM_BROKER_SECOND_NONE;
    gm_broker_segment_mark_changed(job, segment);
    if (!due)
        return GM_OK;
    const uint64_t before_nano =
        gm_broker_job_doubtful(job) ? gm_broker_recheck_cost(broker, job).least_nano : 0;
    job->segments.suspect = segment->lease->key;
    job->step_mono_ms = broker->event->now.mono_ms;
    gm_broker_job_stall_record(job, &segment->lease->key);
    GM_TRY(gm_broker_unit(job)->chained ? steps_mark_doubtful(job, segment)
                                        : replica_mark_doubtful(broker, job, segment));
    const uint64_t after_nano = gm_broker_recheck_cost(broker, job).least_nano;
    if (job->segments.disputes <= GM_BROKER_DISPUTES_APPROVED && gm_broker_job_doubtful(job) &&
        after_nano > before_nano)
        job->recheck.approved_nano += after_nano - before_nano;
    return gm_broker_out_line(
        broker->out, GM_LOG_WARN, "job %s: %s is in doubt, because a replay of it differs",
        job->recipe.name, gm_broker_unit(job)->segment_name(segment->lease->task, name));
}

static bool had_same_feed(const struct gm_broker_job *job, const struct gm_broker_segment *run,
                          uint32_t step)
{
    const struct gm_broker_feed *feed = gm_broker_feed_find(job, step);
    const struct gm_broker_fed_step own = gm_broker_segment_fed(run, step);
    return !job->recipe.fed || (feed != NULL && gm_feed_equal(&feed->at.fed.feed, &own.fed.feed));
}

/* Whether the job's recorded steps contradict a twin (a simultaneous second run). A step that is
   doubtful, or follows one that is, is no evidence against it. */
static bool is_refuted(const struct gm_broker_job *job, const struct gm_broker_segment *twin)
{
    const uint32_t head = gm_broker_job_head(job);
    const uint32_t clean = gm_broker_provenance_first_step(job, GM_BROKER_STEPS_DOUBTFUL, 0, head);
    if (gm_broker_divergence_claimed(job) && job->segments.claim == GM_BROKER_CLAIM_CONFIRMED &&
        clean == head && gm_broker_segment_end(twin) > head)
        return true; /* The twin claims to have passed a step that is confirmed to give NaN. */
    for (uint32_t step = twin->plan.first + twin->matched;
         step < gm_broker_segment_end(twin) && step < clean && had_same_feed(job, twin, step);
         step++) {
        if (!gm_broker_provenance_gave(job, step, gm_broker_segment_state(twin, step + 1)))
            return true;
    }
    return false;
}

enum gm_status gm_broker_second_run_close(struct gm_broker *broker, struct gm_broker_job *job,
                                          struct gm_broker_segment *second)
{
    if (second->is_claim)
        return gm_broker_segment_void(broker, job, second, "its claim of NaN is settled");
    if (gm_broker_segment_done(second) == 0)
        return gm_broker_segment_void(broker, job, second, "it has no step");
    if (gm_broker_is_parallel_replay(job, second) && is_refuted(job, second))
        return gm_broker_segment_void(broker, job, second, "the job's steps differ from it");
    return gm_broker_segment_pay(broker, job, second);
}

enum gm_status gm_broker_segment_close(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *segment)
{
    /* A dispute is still open here only if the job has lost its blobs and cannot continue it. */
    if (gm_broker_challenger_of(job, segment) != NULL)
        GM_TRY(gm_broker_segment_mark_doubtful(broker, job, segment));
    GM_TRY(segment_mark_unconfirmed(broker, job, segment));
    return gm_broker_segment_pay(broker, job, segment);
}

static bool run_survives_close(const struct gm_broker_job *job, const struct gm_broker_segment *run,
                               uint32_t step)
{
    if (job->broken)
        return false;
    return job->recheck.closing
               ? gm_broker_run_may_outlive_job(job, run)
               : gm_broker_segment_step(run) < step || gm_broker_run_survives_rewind(job, run);
}

/* Returns the next run to close, or NULL. Segments come first, so that the runs that dispute them
   still exist. */
static struct gm_broker_segment *next_run_to_close(const struct gm_broker_job *job, uint32_t step)
{
    struct gm_broker_segment *found = NULL;
    for (size_t i = 0; i < job->segments.count; i++) {
        struct gm_broker_segment *run = job->segments.at[i];
        if (!run_survives_close(job, run, step) &&
            (found == NULL || run->plan.purpose < found->plan.purpose))
            found = run;
    }
    return found;
}

enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step)
{
    for (struct gm_broker_segment *run; (run = next_run_to_close(job, step)) != NULL;) {
        if (job->loaded && run->adopted)
            GM_TRY(gm_broker_segment_close(broker, job, run));
        else if (job->loaded && run->plan.purpose == GM_SEGMENT_REPLAY &&
                 gm_broker_segment_delivered(run))
            GM_TRY(gm_broker_second_run_close(broker, job, run));
        else
            GM_TRY(gm_broker_segment_void(broker, job, run, "the job no longer needs it"));
    }
    for (size_t i = 0; job->recheck.closing && i < job->segments.count; i++)
        GM_TRY(segment_mark_unconfirmed(broker, job, job->segments.at[i]));
    return GM_OK;
}
