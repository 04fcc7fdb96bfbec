/* Decides when a running segment is told to begin no further step. */
#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/segment/plan.h"
#include "roles/broker/segment/second_plan.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "verification/rules/length.h"

static bool has_dispute_due(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &lease->key);
    for (size_t i = 0; i < own.count; i++) {
        struct gm_broker_segment *run = own.at[i]->segment;
        if (run == NULL || own.at[i]->slot != lease->slot || !gm_broker_segment_delivered(run))
            continue;
        const struct gm_broker_job *job = gm_broker_job_find(broker, &own.at[i]->job);
        struct gm_broker_segment *dispute = run->adopted ? gm_broker_challenger_of(job, run) : run;
        if (dispute != NULL && !job->broken &&
            gm_broker_dispute_side_due(broker, job, dispute, &lease->key) != GM_BROKER_NEITHER)
            return true;
    }
    return false;
}

/* Whether the segment is behind its twin. It then runs on to where the twin stops, since that is
   paid only for steps that are compared. */
static bool is_behind_twin(const struct gm_broker_job *job, const struct gm_broker_segment *segment)
{
    return segment->plan.purpose == GM_SEGMENT_TRAIN &&
           gm_broker_twin_at(job, gm_broker_segment_end(segment)) != NULL;
}

/* Whether some job is waiting for a task that only a trusted worker may do. */
static bool trusted_is_needed(const struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (gm_broker_job_over(job) || job->broken || job->budget.stopped_unix_ms != 0 ||
            (gm_broker_in_segments(job) && gm_broker_unit(job)->chained) ||
            broker->event->now.mono_ms - job->step_mono_ms < broker->config.heartbeat_ms)
            continue;
        for (size_t j = 0; j < job->task_count; j++) {
            const struct gm_broker_task *task = job->tasks[j];
            if (task->state == GM_BROKER_READY
                    ? task->id.kind != GM_TASK_GRADIENT &&
                          !gm_broker_only_segments_run(job, task->id.kind) &&
                          gm_broker_need_nano(broker, job, task->id.kind) <=
                              gm_broker_spare_nano(broker, job)
                    : task->replay == GM_BROKER_FORCED && !task->replaying)
                return true;
        }
    }
    return false;
}

bool gm_broker_segment_should_end(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    const uint64_t longest_ms = gm_length_segment_max_ms(broker->config.segment_ms);
    const uint64_t ran_ms =
        segment->paced_mono_ms == 0 ? 0 : broker->event->now.mono_ms - segment->paced_mono_ms;
    if (segment->plan.purpose == GM_SEGMENT_DISPUTE)
        return gm_broker_rerun_should_end(broker, job, segment);
    if (gm_broker_run_contradicted(job, segment) ||
        (gm_broker_is_house(broker, &lease->key) && trusted_is_needed(broker)))
        return true;
    if (job->recheck.closing)
        return !is_behind_twin(job, segment);
    if (segment->plan.purpose == GM_SEGMENT_REPLAY)
        return ran_ms > gm_broker_replay_ms_max(broker, job, segment);
    if (!gm_broker_unit(job)->divisible)
        return false;
    /* A segment whose audits found mostly zeros ends early: its worker may have been given a forged
       state, and steps from that are not paid. */
    return (segment->second == GM_BROKER_SECOND_SUSPECT && job->segments.zeros_step == 0 &&
            job->segments.supply.capacity.segment_devices > 1 && job->workers.size_bytes == 0) ||
           has_dispute_due(broker, lease) || ran_ms > longest_ms + longest_ms / 2 ||
           gm_broker_job_wanted_step(job) != job->step ||
           gm_broker_has_faster_slot(broker, job, segment, lease->slot);
}
