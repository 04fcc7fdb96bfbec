#include "roles/broker/segment/second_plan.h"

#include <math.h>

#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/devices/siblings.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/fit.h"
#include "verification/rules/group.h"
#include "verification/rules/length.h"

/* ---- second runs ---- */

/* Whether a trusted worker is fast enough to check the segment. Under DiLoCo it must match the
   first worker, since each outer step would interrupt a replay that takes longer than a round. */
static bool trusted_keeps_up(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment,
                             const struct gm_broker_parked *request)
{
    const double rate = gm_broker_slot_rate(broker, job, &request->key, request->slot);
    const double first_rate =
        gm_broker_slot_rate(broker, job, &segment->lease->key, segment->lease->slot);
    return gm_broker_unit(job)->chained ? gm_fit_is_fast_enough(rate, first_rate)
                                        : rate >= first_rate;
}

static bool may_check(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_broker_segment *segment,
                      const struct gm_broker_parked *request)
{
    if (!gm_broker_keys_are_independent(broker, job, &request->key, &segment->lease->key) ||
        (!request->house && !gm_key_public_equal(&request->key, &segment->checker)) ||
        !gm_broker_segment_fits(broker, job, request) ||
        !gm_broker_slot_keeps_up(broker, job, request))
        return false;
    const struct gm_broker_segment *dispute = gm_broker_challenger_of(job, segment);
    /* While one key disputes the segment, a new key's replay could only run up the bill. */
    if (!request->house)
        return gm_broker_key_can_run(broker, job, &request->key) &&
               (dispute == NULL || dispute->is_claim ||
                gm_broker_is_established(broker, job, &request->key));
    const bool waited =
        broker->event->now.mono_ms - segment->waits_mono_ms >= broker->config.segment_ms;
    if (job->segments.second.choice == GM_SECOND_NAMED && !waited &&
        !gm_broker_is_named_second(job, &request->key) &&
        !gm_broker_is_named_second(job, &segment->lease->key))
        return false;
    /* A new segment has no checker until the next update of the supply has drawn one. */
    const bool nobody_else =
        gm_broker_is_nobody(&segment->checker) && job->segments.supply.mono_ms != 0;
    return trusted_keeps_up(broker, job, segment, request) ||
           ((waited || nobody_else) &&
            gm_broker_replay_fits(broker, job, segment,
                                  gm_broker_slot_rate(broker, job, &request->key, request->slot)));
}

/* Whether the slot leaves this second run to an idle trusted worker, whose result is stronger
   evidence, or is needed for a DiLoCo round instead. */
static bool leaves_check_to_others(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment,
                                   const struct gm_broker_parked *request)
{
    for (size_t i = 0; !request->house && i < broker->parked_count; i++) {
        if (broker->parked[i].house && may_check(broker, job, segment, &broker->parked[i]))
            return true;
    }
    return gm_broker_is_diloco(job) && segment->lease->task.kind == GM_TASK_GRADIENT &&
           broker->event->now.mono_ms - segment->waits_mono_ms < broker->config.segment_ms &&
           gm_broker_has_room_for_segment(broker, job) &&
           gm_broker_diloco_round_needs_slot(broker, job, request);
}

static bool is_confirmed_soon(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *second = job->segments.at[i];
        const struct gm_broker_overlap overlap = gm_broker_runs_compare(segment, second);
        if (overlap.exists && !overlap.differs && second->lease->state != GM_BROKER_LEASE_LIVE &&
            gm_broker_may_confirm(broker, job, segment, second))
            return true;
    }
    return false;
}

/* Whether all earlier segments are about to be confirmed, so that this one may get a twin. A twin
   is paid only for steps that the job keeps, so it must not begin from a forged state. Nor may it
   learn the final root of a segment that it is still running. */
static bool earlier_segments_agree(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *earlier = job->segments.at[i];
        if (earlier->second == GM_BROKER_SECOND_REQUIRED &&
            earlier->plan.first < segment->plan.first && !is_confirmed_soon(broker, job, earlier))
            return false;
    }
    return true;
}

/* Whether a recheck has replaced the state that the segment began from, so that the job will keep
   none of its steps. */
static bool is_superseded(const struct gm_broker_job *job, const struct gm_broker_segment *segment)
{
    const uint32_t first = segment->plan.first;
    return gm_broker_unit(job)->chained && segment->adopted && first > 0 &&
           !gm_broker_provenance_gave(job, first - 1, gm_broker_segment_state(segment, first));
}

bool gm_broker_second_run_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                                const struct gm_broker_segment *segment,
                                const struct gm_broker_parked *request,
                                struct gm_broker_segment_offer *out)
{
    if (!gm_broker_second_run_wanted(broker, job, segment) ||
        !may_check(broker, job, segment, request) ||
        leaves_check_to_others(broker, job, segment, request) ||
        !gm_broker_second_run_affordable(broker, job, segment))
        return false;
    const bool twin = segment->second == GM_BROKER_SECOND_REQUIRED &&
                      gm_broker_unit(job)->chained && earlier_segments_agree(broker, job, segment);
    /* A segment from store version 10 or older has no stored losses, so only a traced run's hash
       chain can compare them. */
    const bool older = segment->losses.size_bytes == 0 && gm_broker_segment_done(segment) > 0;
    /* The buyer does not pay again for a replay that the operator's worker had to interrupt. */
    const bool paid = request->house && segment->part_paid;
    *out =
        (struct gm_broker_segment_offer){.job = job,
                                         .plan = segment->plan,
                                         .other = segment,
                                         .price = paid ? 0 : gm_broker_segment_price(broker, job)};
    out->plan.purpose = GM_SEGMENT_REPLAY;
    out->plan.first += segment->handed_count;
    out->plan.count = gm_broker_run_possible_end_step(segment) - out->plan.first;
    if (segment->handed_count > 0)
        out->plan.state = (const struct gm_hash *)segment->handed_roots.data;
    out->plan.untraced = (twin || request->house) && !older && !is_superseded(job, segment);
    return segment->adopted || out->plan.untraced;
}

/* A segment computed on several devices has more steps, and a checker with one device must have the
   time for them all. */
uint64_t gm_broker_replay_ms_max(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *second)
{
    const struct gm_broker_segment *first = gm_broker_segment_find(broker, &second->checks);
    const uint64_t longest_ms = gm_length_segment_max_ms(broker->config.segment_ms);
    const double rate =
        first != NULL ? gm_broker_slot_rate(broker, job, &first->lease->key, first->lease->slot)
                      : 0;
    const double alone_ms =
        rate > 0 ? (double)gm_broker_segment_flops(job, second) * 1000 / rate : 0;
    const uint32_t devices =
        gm_group_devices_needed(gm_broker_segment_recipe(job)->shard_count, GM_SLOTS_MAX);
    const double times = fmin(
        fmax(gm_broker_run_speedup(broker, job, first), alone_ms / (double)longest_ms), devices);
    return (uint64_t)(2 * times * (double)gm_fit_replay_time_max_ms(broker->config.segment_ms)) +
           broker->config.lease_ms_min;
}

/* ---- reruns ---- */

/* A rerun begins where the later of the two disputed runs does, since both agree on that state. */
bool gm_broker_rerun_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *run, const struct gm_broker_parked *request,
                           struct gm_broker_segment_offer *out)
{
    const enum gm_broker_party side = gm_broker_dispute_side_due(broker, job, run, &request->key);
    struct gm_broker_parked unpaid = *request;
    unpaid.price_min = 0;
    unpaid.for_dispute = true;
    if (side == GM_BROKER_NEITHER || !gm_broker_segment_fits(broker, job, &unpaid))
        return false;
    const struct gm_broker_segment *segment =
        gm_broker_dispute_side_run(broker, run, GM_BROKER_DEFENDER);
    const struct gm_broker_segment *own = side == GM_BROKER_DEFENDER ? segment : run;
    if (request->slot != own->lease->slot && !gm_broker_slot_keeps_up(broker, job, request))
        return false;
    *out = (struct gm_broker_segment_offer){
        .job = job,
        .plan = segment->plan.first > run->plan.first ? segment->plan : run->plan,
        .other = run,
        .side = side,
        .price = !own->is_claim && own->lease->price >= request->price_min
                     ? own->lease->price
                     : gm_broker_segment_price(broker, job)};
    out->plan.purpose = GM_SEGMENT_DISPUTE;
    out->plan.count = gm_broker_runs_compare(segment, run).end + 1 - out->plan.first;
    /* A rerun is traced if its side's run was, since the runs may differ only in a trace, and it
       has to give the same hash chain again. */
    out->plan.untraced = own->plan.untraced;
    return request->house || out->price >= request->price_min;
}
