#include "roles/broker/segment/replay.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lost_disputes.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* ---- audits that find mostly zeros ---- */

/* Has the unverified steps before a segment full of zeros rechecked, each of them once. Its replay
   agrees even if the zeros come from a state that an earlier segment has forged. */
static enum gm_status steps_before_zeros_recheck(struct gm_broker *broker,
                                                 struct gm_broker_job *job,
                                                 const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first, end = gm_broker_segment_end(segment);
    if (job->segments.zeros_step >= end)
        return GM_OK;
    uint32_t step = (uint32_t)job->segments.zeros_step, count = 0;
    for (; (step = gm_broker_provenance_first_step(job, GM_BROKER_STEPS_UNVERIFIED, step, first)) <
           first;
         step++, count++)
        GM_TRY(gm_broker_provenance_doubt(job, step, false));
    job->segments.zeros_step = end;
    job->dirty = true;
    if (count == 0)
        return GM_OK;
    job->segments.suspect = segment->lease->key;
    job->step_mono_ms = broker->event->now.mono_ms;
    broker->out->sweep = true;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: an audit found mostly zeros after step %u, so the "
                              "unverified steps before it are rechecked",
                              job->recipe.name, first);
}

/* Pays or voids a segment full of zeros once the earlier steps are rechecked. A buyer who keeps the
   weights without that recheck pays for it. */
static enum gm_status zero_segment_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                          struct gm_broker_segment *segment, bool *changed)
{
    const uint32_t first = segment->plan.first;
    *changed = !gm_broker_state_doubtful(job, first) || !gm_broker_job_rechecking(job);
    if (!*changed)
        return GM_OK;
    if (first == 0 || gm_broker_provenance_gave(job, first - 1, &segment->lease->inputs_root))
        return gm_broker_segment_pay(broker, job, segment);
    return gm_broker_segment_void(broker, job, segment,
                                  "an audit found mostly zeros, and its first state was forged");
}

/* ---- a second run ---- */

/* Records the steps that both runs have, before `end`, as confirmed by the second run's key. */
static enum gm_status steps_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment,
                                    const struct gm_broker_segment *second, uint32_t end)
{
    const uint32_t first = (uint32_t)gm_u64_max(segment->plan.first, second->plan.first);
    const struct gm_key_public *key = &second->lease->key;
    for (uint32_t step = first; step < end; step++) {
        /* A recheck may have made this a step of the second run's owner. */
        if (!gm_broker_may_confirm_step(broker, job, step, key))
            continue;
        if (gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step)) {
            job->segments.replayed++;
            job->dirty = true;
        }
        GM_TRY(gm_broker_provenance_confirm(broker, job, step, key, true));
        if (gm_broker_buyer_trusts(broker, job, key))
            GM_TRY(gm_broker_provenance_author_add(broker, job, step, &segment->lease->key, true));
    }
    return GM_OK;
}

/* Whether the same worker has another replica in this round that is still unconfirmed. */
static bool has_other_unconfirmed(const struct gm_broker_job *job,
                                  const struct gm_broker_segment *replica)
{
    const uint32_t round = gm_broker_segment_step(replica);
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *other = job->segments.at[i];
        if (other->second == GM_BROKER_SECOND_REQUIRED &&
            other->lease->task.kind == GM_TASK_GRADIENT && gm_broker_segment_step(other) == round &&
            gm_key_public_equal(&other->lease->key, &replica->lease->key))
            return true;
    }
    return gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, round);
}

/* Records that `key` has confirmed a DiLoCo replica: in its task while the round runs, and in the
   job's provenance afterwards. */
static enum gm_status replica_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                      const struct gm_broker_segment *replica,
                                      const struct gm_key_public *key)
{
    const struct gm_broker_lease *lease = replica->lease;
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    job->segments.replayed += gm_broker_segment_done(replica);
    if (task != NULL && task->state == GM_BROKER_ACCEPTED &&
        gm_broker_id_equal(&task->lease, &lease->id)) {
        task->confirmer = *key;
        gm_broker_mark_set(&task->mark);
        return GM_OK;
    }
    if (!gm_broker_step_computed_by(job, lease->task.step, &lease->key))
        return GM_OK;
    GM_TRY(gm_broker_provenance_confirm(broker, job, lease->task.step, key, false));
    /* If the buyer has named a second key, the confirmation comes from that key or a trusted
       worker, so it verifies other keys' replicas. */
    if (job->segments.second.choice != GM_SECOND_NAMED ||
        gm_broker_is_named_second(job, &lease->key) || has_other_unconfirmed(job, replica))
        return GM_OK;
    return gm_broker_provenance_author_add(broker, job, lease->task.step, &lease->key, true);
}

static enum gm_status segment_confirm(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment,
                                      const struct gm_broker_segment *second)
{
    /* Zeros need no recheck under DiLoCo, where a round's weights come from a trusted worker and
       cannot be forged. */
    const bool zeros = segment->second == GM_BROKER_SECOND_SUSPECT &&
                       gm_broker_unit(job)->chained && !job->recheck.closing;
    assert(!gm_key_public_equal(&segment->lease->key, &second->lease->key));
    segment->second = zeros ? GM_BROKER_SECOND_ZEROS : GM_BROKER_SECOND_NONE;
    gm_broker_segment_mark_changed(job, segment);
    gm_broker_strikes_add_or_clear(job, &second->lease->key, 0);
    GM_TRY(gm_broker_lost_disputes_judge(broker, segment));
    if (!gm_broker_unit(job)->chained && gm_broker_segment_is_in_weights(job, segment) &&
        segment->lease->task.kind == GM_TASK_GRADIENT)
        GM_TRY(replica_confirm(broker, job, segment, &second->lease->key));
    return zeros ? steps_before_zeros_recheck(broker, job, segment) : GM_OK;
}

static enum gm_status runs_compare(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *segment,
                                   struct gm_broker_segment *second,
                                   struct gm_broker_overlap overlap, bool *changed)
{
    if (overlap.differs)
        return gm_broker_run_mismatch_handle(broker, job, segment, second, changed);
    const uint32_t unmatched = second->plan.first + second->matched;
    if (segment->plan.first <= unmatched && unmatched < overlap.end) {
        second->matched = overlap.end - second->plan.first;
        gm_broker_segment_mark_changed(job, second);
        *changed = true;
    }
    if (segment->second == GM_BROKER_SECOND_NONE || segment->second == GM_BROKER_SECOND_ZEROS ||
        !gm_broker_second_run_is_eligible(broker, job, segment, second))
        return GM_OK;
    if (gm_broker_unit(job)->chained && gm_broker_segment_is_in_weights(job, segment))
        GM_TRY(steps_confirm(broker, job, segment, second, overlap.end));
    if (!gm_broker_may_confirm(broker, job, segment, second))
        return GM_OK;
    *changed = true;
    return segment_confirm(broker, job, segment, second);
}

/* Whether a twin has steps that no segment has matched yet, and that the job may still compute. */
static bool awaits_step_comparison(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *second)
{
    if (!gm_broker_is_parallel_replay(job, second) || job->recheck.closing ||
        second->matched == gm_broker_segment_done(second))
        return false;
    return gm_broker_job_repeats(job) || gm_broker_job_wanted_step(job) != job->step ||
           (gm_broker_segment_end(second) > job->step && !gm_broker_job_stops(job) &&
            !(job->recheck.outcome != 0 && gm_broker_job_at_end(job)));
}

static bool nan_claim_is_open(const struct gm_broker_job *job,
                              const struct gm_broker_segment *claim)
{
    return gm_broker_nan_claim_is_queued(job, claim) ||
           (gm_broker_run_backs_nan_claim(job, claim) &&
            gm_broker_job_wanted_step(job) == job->step);
}

/* Whether the next second run can begin where this twin stopped: it has confirmed the segment up to
   there, and has uploaded its state. */
static bool can_be_continued(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *twin,
                             const struct gm_broker_segment *segment)
{
    const uint32_t next = segment->plan.first + segment->handed_count;
    return twin->hands_over && twin->plan.first <= next && next < gm_broker_segment_end(twin) &&
           gm_broker_second_run_is_eligible(broker, job, segment, twin);
}

/* Settles a second run that ended early. A drawn key that is paid for part of a segment is not
   offered all of it again, as it would compute only the rest. A job's fixed second key cannot be
   passed over, so its part is paid only if the next run can begin from its state. */
static enum gm_status incomplete_replay_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_segment *second,
                                               struct gm_broker_segment *segment)
{
    const bool due = gm_broker_second_run_mandatory(segment);
    const bool unpaid = due && !second->finish;
    /* A second key is not blamed for stopping at a difference, or first workers that differ and
       vanish could get it replaced. */
    const bool blameless = due && second->contradicted;
    if (!gm_broker_is_house(broker, &second->lease->key) && !blameless)
        gm_broker_strikes_add_or_clear(job, &second->lease->key,
                                       unpaid ? 1 : GM_BROKER_STRIKES_MAX);
    if (!due)
        segment->quitter = second->lease->key;
    if (unpaid && can_be_continued(broker, job, second, segment)) {
        segment->handed_count = gm_broker_segment_end(second) - segment->plan.first;
        gm_broker_segment_mark_changed(job, segment);
        GM_TRY(gm_broker_text_set(&segment->handed_roots, gm_broker_text_view(&second->roots)));
        return gm_broker_segment_pay(broker, job, second);
    }
    return unpaid ? gm_broker_segment_void(broker, job, second, "it ended before the segment's end")
                  : gm_broker_second_run_close(broker, job, second);
}

enum gm_status gm_broker_second_run_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *second, bool *changed)
{
    struct gm_broker_segment *unconfirmed = NULL;
    bool awaited = false;
    for (size_t i = 0; i < job->segments.count && !*changed; i++) {
        struct gm_broker_segment *segment = job->segments.at[i];
        const struct gm_broker_overlap overlap = gm_broker_runs_compare(segment, second);
        awaited |= overlap.exists && !segment->adopted;
        if (!overlap.exists || !segment->adopted)
            continue;
        GM_TRY(runs_compare(broker, job, segment, second, overlap, changed));
        if (!overlap.differs && segment->second != GM_BROKER_SECOND_NONE &&
            overlap.end < gm_broker_segment_end(segment))
            unconfirmed = segment;
    }
    if (*changed)
        return GM_OK;
    if (gm_broker_is_challenger(second))
        return gm_broker_dispute_settle(broker, job, second, changed);
    *changed = second->is_claim ? !nan_claim_is_open(job, second)
                                : !awaited && !awaits_step_comparison(job, second);
    if (!*changed)
        return GM_OK;
    if (second->is_claim)
        return gm_broker_nan_claim_close(broker, job, second);
    const bool cut = gm_broker_segment_done(second) < second->plan.count;
    return cut && unconfirmed != NULL && !second->demoted && !job->recheck.closing
               ? incomplete_replay_settle(broker, job, second, unconfirmed)
               : gm_broker_second_run_close(broker, job, second);
}

/* ---- a segment that the job has continued from ---- */

static bool may_be_contradicted(const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *second = job->segments.at[i];
        if (!gm_broker_segment_delivered(second) && gm_broker_runs_compare(segment, second).exists)
            return true;
    }
    return false;
}

/* Whether a second run is still worth waiting for. */
static bool second_run_may_come(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment)
{
    const struct gm_broker_config *config = &broker->config;
    const uint64_t now = broker->event->now.mono_ms;
    if (job->recheck.closing || !gm_broker_segment_is_in_weights(job, segment))
        return false;
    if (gm_broker_second_run_mandatory(segment) || job->segments.supply.mono_ms == 0 ||
        !gm_broker_second_run_wanted(broker, job, segment))
        return true;
    if (!gm_broker_is_nobody(&segment->checker) ||
        gm_broker_replay_fits(broker, job, segment, job->segments.supply.trusted_rate))
        return now - segment->waits_mono_ms < gm_broker_checker_start_wait_ms(broker) &&
               gm_broker_second_run_affordable(broker, job, segment);
    /* A broker that has just started does not know yet which workers are there. */
    return now - broker->loaded_mono_ms < config->lease_ms_min &&
           segment->waits_mono_ms == broker->loaded_mono_ms;
}

/* Whether the segment is paid without waiting for its second run. A checker that the buyer has
   named must not be able to withhold the pay, which goes into escrow as usual. */
static bool is_paid_early(const struct gm_broker_job *job, const struct gm_broker_segment *segment)
{
    return segment->second == GM_BROKER_SECOND_REQUIRED &&
           job->segments.second.choice == GM_SECOND_NAMED &&
           segment->lease->verdict == GM_VERDICT_PENDING &&
           !gm_broker_run_contradicted(job, segment);
}

/* Ends a segment's wait for its twin, because the operator has come to vouch for its worker. */
static enum gm_status twin_waive(struct gm_broker_job *job, struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    segment->second = GM_BROKER_SECOND_NONE;
    gm_broker_segment_mark_changed(job, segment);
    if (lease->task.kind != GM_TASK_GRADIENT || !gm_broker_segment_is_in_weights(job, segment))
        return GM_OK;
    if (gm_broker_unit(job)->chained) {
        for (uint32_t step = segment->plan.first; step < gm_broker_segment_end(segment); step++)
            GM_TRY(gm_broker_provenance_vouch(job, step));
        return GM_OK;
    }
    if (task == NULL || !gm_broker_id_equal(&task->lease, &lease->id))
        return gm_broker_provenance_vouched_mark(job, lease->task.step);
    task->replica = GM_BROKER_REPLICA_VOUCHED;
    gm_broker_mark_set(&task->mark);
    return GM_OK;
}

enum gm_status gm_broker_adopted_segment_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                                struct gm_broker_segment *segment, bool *changed)
{
    if (gm_broker_challenger_of(job, segment) != NULL)
        return GM_OK;
    if (is_paid_early(job, segment))
        GM_TRY(gm_broker_lease_settle(broker, segment->lease, GM_SETTLE_SEGMENT));
    if (may_be_contradicted(job, segment))
        return GM_OK;
    if (segment->second == GM_BROKER_SECOND_REQUIRED &&
        !gm_broker_needs_twin(broker, job, &segment->lease->key) &&
        gm_broker_second_run_wanted(broker, job, segment))
        GM_TRY(twin_waive(job, segment));
    if (segment->second == GM_BROKER_SECOND_ZEROS)
        return zero_segment_settle(broker, job, segment, changed);
    *changed =
        segment->second == GM_BROKER_SECOND_NONE || !second_run_may_come(broker, job, segment);
    return *changed ? gm_broker_segment_close(broker, job, segment) : GM_OK;
}
