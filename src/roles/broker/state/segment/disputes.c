#include "roles/broker/state/segment/disputes.h"

#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

/* After a restart, the broker gives both sides 1/168 of a dispute stage's time to reconnect, which
   is an hour of a week. */
enum { RESTART_PART = 168 };

struct gm_broker_segment *gm_broker_challenger_of(const struct gm_broker_job *job,
                                                  const struct gm_broker_segment *segment)
{
    struct gm_broker_segment *second;
    for (size_t at = 0; (second = gm_broker_segment_next(job, segment, GM_SEGMENT_REPLAY, &at));) {
        if (gm_broker_is_challenger(second))
            return second;
    }
    return NULL;
}

struct gm_broker_segment *gm_broker_dispute_of_rerun(const struct gm_broker_job *job,
                                                     const struct gm_broker_segment *rerun)
{
    for (size_t i = 0; rerun->plan.purpose == GM_SEGMENT_DISPUTE && i < job->segments.count; i++) {
        struct gm_broker_segment *second = job->segments.at[i];
        if (second->dispute.phase >= GM_BROKER_DISPUTE_TRACE &&
            gm_broker_id_equal(&second->lease->id, &rerun->answers))
            return second;
    }
    return NULL;
}

struct gm_broker_segment *gm_broker_dispute_side_run(const struct gm_broker *broker,
                                                     struct gm_broker_segment *dispute,
                                                     enum gm_broker_party side)
{
    return side == GM_BROKER_CHALLENGER ? dispute
                                        : gm_broker_segment_find(broker, &dispute->checks);
}

struct gm_broker_segment *gm_broker_dispute_open_rerun(const struct gm_broker_job *job,
                                                       const struct gm_broker_segment *dispute,
                                                       enum gm_broker_party side)
{
    struct gm_broker_segment *rerun;
    for (size_t at = 0; (rerun = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        if (rerun->side == side && gm_broker_lease_open(rerun->lease))
            return rerun;
    }
    return NULL;
}

/* Any answered query belongs to the current stage, since those of earlier stages are removed. */
struct gm_broker_segment *gm_broker_dispute_answered_rerun(const struct gm_broker_job *job,
                                                           const struct gm_broker_segment *dispute,
                                                           enum gm_broker_party side)
{
    struct gm_broker_segment *rerun;
    for (size_t at = 0; (rerun = gm_broker_segment_next(job, dispute, GM_SEGMENT_DISPUTE, &at));) {
        if (rerun->side == side && rerun->query_count > gm_broker_segment_open_queries(rerun))
            return rerun;
    }
    return NULL;
}

bool gm_broker_dispute_expired(const struct gm_broker *broker,
                               const struct gm_broker_segment *dispute)
{
    const struct gm_broker_time now = broker->event->now;
    return now.unix_ms > dispute->dispute.asked_unix_ms + broker->config.dispute_ms &&
           now.mono_ms - broker->loaded_mono_ms > broker->config.dispute_ms / RESTART_PART;
}

/* The challenger answers first, or else new workers could make the defender rerun steps at no cost
   to themselves. */
bool gm_broker_dispute_side_must_answer(const struct gm_broker *broker,
                                        const struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute,
                                        enum gm_broker_party side)
{
    return side == GM_BROKER_CHALLENGER || dispute->dispute.phase != GM_BROKER_DISPUTE_TRACE ||
           gm_broker_dispute_side_run(broker, dispute, GM_BROKER_DEFENDER)->doubted ||
           gm_broker_dispute_answered_rerun(job, dispute, GM_BROKER_CHALLENGER) != NULL;
}

enum gm_broker_party gm_broker_dispute_side_due(const struct gm_broker *broker,
                                                const struct gm_broker_job *job,
                                                struct gm_broker_segment *run,
                                                const struct gm_key_public *key)
{
    if (run->dispute.phase < GM_BROKER_DISPUTE_TRACE || gm_broker_dispute_expired(broker, run))
        return GM_BROKER_NEITHER;
    for (enum gm_broker_party side = GM_BROKER_DEFENDER; side < GM_BROKER_NEITHER; side++) {
        if (gm_key_public_equal(&gm_broker_dispute_side_run(broker, run, side)->lease->key, key) &&
            gm_broker_dispute_side_must_answer(broker, job, run, side) &&
            gm_broker_dispute_open_rerun(job, run, side) == NULL &&
            gm_broker_dispute_answered_rerun(job, run, side) == NULL)
            return side;
    }
    return GM_BROKER_NEITHER;
}

bool gm_broker_nan_claim_is_queued(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run)
{
    for (size_t i = 0; run->is_claim && i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->adopted && gm_broker_runs_compare(segment, run).differs)
            return true;
    }
    return false;
}

bool gm_broker_run_may_outlive_job(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run)
{
    return run->plan.purpose == GM_SEGMENT_DISPUTE || gm_broker_nan_claim_is_queued(job, run) ||
           gm_broker_run_phase(job, run) == GM_BROKER_RUN_DISPUTED;
}

/* A DiLoCo job moves to another step only after the replays of its rounds have ended. */
bool gm_broker_run_survives_rewind(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run)
{
    return gm_broker_run_may_outlive_job(job, run) ||
           (gm_broker_unit(job)->chained &&
            (run->adopted || run->plan.purpose != GM_SEGMENT_TRAIN));
}

bool gm_broker_job_awaits_runs(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if ((!gm_broker_run_may_outlive_job(job, run) && !run->is_claim) ||
            (run->adopted && run->second != GM_BROKER_SECOND_NONE))
            return true;
    }
    return false;
}

static uint32_t steps_disputed(const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment)
{
    if (!gm_broker_segment_is_in_weights(job, segment))
        return 0;
    return gm_broker_unit(job)->chained
               ? gm_broker_provenance_step_count(job, GM_BROKER_STEPS_SINGLE, segment->plan.first,
                                                 gm_broker_segment_end(segment))
               : segment->lease->task.kind == GM_TASK_GRADIENT &&
                     gm_broker_segment_step(segment) < gm_broker_job_head(job);
}

bool gm_broker_run_has_disputed_steps(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *run)
{
    return job->loaded && gm_broker_challenger_of(job, run) != NULL && steps_disputed(job, run) > 0;
}

struct gm_broker_disputed gm_broker_disputed(const struct gm_broker *broker,
                                             const struct gm_broker_job *job)
{
    struct gm_broker_disputed found = {0, 0, 0};
    for (size_t i = 0; job->loaded && i < job->segments.count; i++) {
        struct gm_broker_segment *second = job->segments.at[i];
        const struct gm_broker_segment *segment =
            gm_broker_dispute_side_run(broker, second, GM_BROKER_DEFENDER);
        if (!gm_broker_is_challenger(second) || segment == NULL)
            continue;
        if (found.disputes++ == 0)
            found.first_step = gm_diloco_job_step(gm_broker_segment_recipe(job),
                                                  gm_broker_runs_compare(segment, second).end);
        found.steps += steps_disputed(job, segment);
    }
    return found;
}
