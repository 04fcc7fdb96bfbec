#include "roles/broker/state/segment/second_runs.h"

#include "foundations/base/mem.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

bool gm_broker_is_parallel_replay(const struct gm_broker_job *job,
                                  const struct gm_broker_segment *run)
{
    return run->plan.purpose == GM_SEGMENT_REPLAY && run->plan.untraced &&
           gm_broker_unit(job)->chained;
}

bool gm_broker_is_named_second(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    return job->segments.second.choice == GM_SECOND_NAMED &&
           gm_key_public_equal(key, &job->segments.second.key);
}

bool gm_broker_buyer_trusts(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *key)
{
    return gm_broker_is_house(broker, key) || gm_broker_is_named_second(job, key);
}

uint32_t gm_broker_run_possible_end_step(const struct gm_broker_segment *run)
{
    return run->lease->state == GM_BROKER_LEASE_LIVE ? run->plan.first + run->plan.count
                                                     : gm_broker_segment_end(run);
}

/* When the buyer supplies each step's data, two runs are comparable only if they had the same data
   and generated answers. A second run that has claimed NaN has not committed the step, so its input
   is taken from `next`. */
static bool had_same_input(const struct gm_broker_segment *segment,
                           const struct gm_broker_segment *second, uint32_t step)
{
    const struct gm_broker_fed_step own = gm_broker_segment_fed(segment, step);
    const struct gm_broker_fed_step other =
        step < gm_broker_segment_end(second) ? gm_broker_segment_fed(second, step) : second->next;
    /* A claim comes from a first worker, which is given no generated answers. */
    if (second->is_claim)
        return gm_feed_equal(&own.fed.feed, &other.fed.feed);
    return gm_broker_fed_steps_share_input(&own, &other);
}

struct gm_broker_overlap gm_broker_runs_compare(const struct gm_broker_segment *segment,
                                                const struct gm_broker_segment *second)
{
    const uint32_t first = (uint32_t)gm_u64_max(segment->plan.first, second->plan.first);
    const uint32_t end =
        (uint32_t)gm_u64_min(gm_broker_segment_end(segment), gm_broker_segment_end(second));
    if (segment->plan.purpose != GM_SEGMENT_TRAIN || second->plan.purpose != GM_SEGMENT_REPLAY ||
        first >= gm_broker_run_possible_end_step(segment) ||
        first >= gm_broker_run_possible_end_step(second) + second->diverged ||
        gm_key_public_equal(&segment->lease->key, &second->lease->key) ||
        (first <= end && !gm_hash_equal(gm_broker_segment_state(segment, first),
                                        gm_broker_segment_state(second, first))))
        return (struct gm_broker_overlap){.exists = false};
    uint32_t step = first;
    while (step < end && had_same_input(segment, second, step) &&
           gm_broker_step_agrees(segment, second, step))
        step++;
    const bool claimed = second->diverged && step == gm_broker_segment_end(second) &&
                         step < gm_broker_segment_end(segment);
    const bool differs = step < end || claimed;
    if (differs && !had_same_input(segment, second, step))
        return (struct gm_broker_overlap){.exists = false};
    return (struct gm_broker_overlap){true, differs, step};
}

/* A DiLoCo replica that lost a race does not count, since its worker was not drawn at random. Any
   other owner may confirm a segment that the owner of the job's drawn checker has run. */
bool gm_broker_second_run_is_eligible(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment,
                                      const struct gm_broker_segment *second)
{
    const struct gm_key_public *key = &second->lease->key, *drawn = &job->segments.second.key;
    const struct gm_key_public *first = &segment->lease->key;
    return !second->demoted && gm_broker_keys_are_independent(broker, job, first, key) &&
           (gm_broker_id_equal(&second->checks, &segment->lease->id) ||
            gm_broker_is_house(broker, key) || gm_key_public_equal(key, drawn) ||
            !gm_broker_keys_are_independent(broker, job, first, drawn));
}

bool gm_broker_may_confirm(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment,
                           const struct gm_broker_segment *second)
{
    return second->plan.first <= segment->plan.first + segment->handed_count &&
           gm_broker_run_possible_end_step(second) >= gm_broker_run_possible_end_step(segment) &&
           gm_broker_second_run_is_eligible(broker, job, segment, second);
}

bool gm_broker_run_contradicted(const struct gm_broker_job *job,
                                const struct gm_broker_segment *run)
{
    const bool first = run->plan.purpose == GM_SEGMENT_TRAIN;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = first ? run : job->segments.at[i];
        const struct gm_broker_segment *second = first ? job->segments.at[i] : run;
        if (!second->is_claim && !gm_broker_is_challenger(second) &&
            gm_broker_runs_compare(segment, second).differs &&
            gm_broker_challenger_of(job, segment) == NULL)
            return true;
    }
    return false;
}

/* Returns whether the second run will either confirm or dispute the segment. A run that has ended
   early may still do so while the segment is being computed. */
static bool will_check_segment(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment,
                               const struct gm_broker_segment *second)
{
    const struct gm_broker_overlap overlap = gm_broker_runs_compare(segment, second);
    if (overlap.differs)
        return !gm_broker_is_challenger(second) && !second->demoted &&
               gm_broker_challenger_of(job, segment) == NULL;
    return overlap.exists && (gm_broker_may_confirm(broker, job, segment, second) ||
                              (!segment->adopted && !gm_broker_is_challenger(second)));
}

bool gm_broker_second_run_mandatory(const struct gm_broker_segment *segment)
{
    return segment->second == GM_BROKER_SECOND_REQUIRED ||
           (segment->owed && segment->second != GM_BROKER_SECOND_NONE &&
            segment->second != GM_BROKER_SECOND_ZEROS);
}

/* A simultaneous second run can begin as soon as the segment's first state is stored. If the buyer
   feeds the job, the second run needs the generated answers, and begins after the segment so that
   it never waits for them. Steps that follow a suspect state wait for its recheck, which may
   replace them. */
bool gm_broker_second_run_wanted(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment)
{
    const bool chained = gm_broker_unit(job)->chained;
    const bool early = chained && !job->recipe.fed &&
                       segment->second == GM_BROKER_SECOND_REQUIRED &&
                       segment->plan.first == job->step &&
                       gm_broker_run_possible_end_step(segment) > segment->plan.first;
    if (segment->plan.purpose != GM_SEGMENT_TRAIN || segment->second == GM_BROKER_SECOND_NONE ||
        segment->second == GM_BROKER_SECOND_ZEROS || !(segment->adopted || early) ||
        (chained && gm_broker_job_rechecking(job) &&
         gm_broker_state_doubtful(job, segment->plan.first)))
        return false;
    for (size_t i = 0; i < job->segments.count; i++) {
        if (will_check_segment(broker, job, segment, job->segments.at[i]))
            return false;
    }
    return true;
}

const struct gm_broker_segment *gm_broker_twin_at(const struct gm_broker_job *job, uint32_t step)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (gm_broker_is_parallel_replay(job, run) && run->plan.first + run->matched <= step &&
            step < gm_broker_run_possible_end_step(run))
            return run;
    }
    return NULL;
}

bool gm_broker_requester_replays_step(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_parked *request, uint32_t step)
{
    const struct gm_broker_segment *twin = gm_broker_twin_at(job, step);
    if (step == job->step && gm_broker_divergence_claimed(job))
        return false; /* The second worker may be the only honest one, so it may refute a NaN. */
    return twin != NULL &&
           !gm_broker_keys_are_independent(broker, job, &twin->lease->key, &request->key) &&
           !gm_broker_is_vouched(broker, job, &request->key);
}

bool gm_broker_segment_is_in_weights(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment)
{
    const uint32_t end = gm_broker_segment_end(segment);
    if (!gm_broker_unit(job)->chained)
        return !segment->doubted;
    for (uint32_t step = segment->plan.first; job->recipe.fed && step < end; step++) {
        if (!gm_broker_feed_matches_job(job, segment, step))
            return false;
    }
    return end > segment->plan.first &&
           gm_broker_provenance_gave(job, end - 1, gm_broker_segment_state(segment, end));
}

bool gm_broker_recheck_is_unconfirmed(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment, uint32_t step)
{
    if (!job->loaded || !segment->rechecks || segment->second != GM_BROKER_SECOND_REQUIRED ||
        step >= gm_broker_job_head(job))
        return false;
    const bool covers = gm_broker_unit(job)->chained
                            ? segment->plan.first <= step &&
                                  step < gm_broker_segment_end(segment) &&
                                  gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step)
                            : segment->lease->task.kind == GM_TASK_GRADIENT &&
                                  step == gm_broker_segment_step(segment);
    return covers && gm_broker_step_computed_by(job, step, &segment->lease->key) &&
           !gm_broker_is_named_second(job, &segment->lease->key);
}

static uint64_t already_replayed_flops(const struct gm_broker_job *job,
                                       const struct gm_broker_segment *segment)
{
    if (segment->handed_count == 0)
        return 0;
    const struct gm_segment_head head = gm_broker_segment_head(segment, segment->handed_count);
    return gm_segment_head_flops(&segment->plan, &job->recipe, job->sizes.cost, &head);
}

uint64_t gm_broker_second_run_flops(const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first;
    const uint64_t flops =
        job->recipe.fed ? gm_broker_segment_done_flops(job, segment)
                        : gm_segment_flops(gm_broker_segment_recipe(job), job->sizes.cost, first,
                                           gm_broker_run_possible_end_step(segment) - first);
    return flops - already_replayed_flops(job, segment);
}

bool gm_broker_second_run_needs_reserve(const struct gm_broker_job *job,
                                        const struct gm_broker_segment *segment)
{
    bool reserved = segment->second == GM_BROKER_SECOND_REQUIRED;
    for (size_t i = 0; reserved && i < job->segments.count; i++) {
        const struct gm_broker_segment *second = job->segments.at[i];
        const struct gm_broker_overlap overlap = gm_broker_runs_compare(segment, second);
        reserved = !overlap.exists || second->demoted ||
                   (overlap.differs && gm_broker_is_challenger(second));
    }
    return reserved;
}

/* A rerun in a dispute needs no reserve, since the winner is paid from what was set aside for the
   loser. */
uint64_t gm_broker_segment_reserve_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment)
{
    if (gm_broker_dispute_of_rerun(job, segment) != NULL)
        return 0;
    const uint64_t flops = gm_broker_segment_flops(job, segment);
    const uint64_t own = segment->lease->verdict == GM_VERDICT_ACCEPTED ? 0 : flops;
    return gm_broker_second_run_needs_reserve(job, segment) && flops <= UINT64_MAX / 2
               ? own + flops - already_replayed_flops(job, segment)
               : own;
}
