#include "roles/broker/segment/plan.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/disk_turns.h"
#include "roles/broker/devices/first_key.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/devices/siblings.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/segment/dispute.h"
#include "roles/broker/segment/feed.h"
#include "roles/broker/segment/second_plan.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "verification/rules/fit.h"
#include "verification/rules/length.h"

enum {
    /* A job may have this many unpaid segments, which can wait long for their replays. */
    UNPAID_MAX = 16,
    /* The states of a job's unpaid segments may fill a quarter of the broker's blob storage. */
    QUOTA_PART = 4,
};

/* A group of devices must be this many times as fast as a slot to get the job before it. */
static const double GROUP_TIMES = 1.5;

/* Returns the slot's time for one step of the job, or 0 if it is unknown. */
static double step_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_key_public *key, uint32_t slot)
{
    const double rate = gm_broker_slot_rate(broker, job, key, slot);
    return rate == 0 ? 0 : (double)job->sizes.cost.step_flops * 1000 / rate;
}

/* ---- a segment's length and audit rate ---- */

static uint32_t audit_ppm(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_parked *request)
{
    const uint64_t known_bytes = job->segments.evidence_bytes;
    const double ms = gm_broker_segment_upload_ms(
        broker, &request->key, request->slot,
        known_bytes != 0 ? known_bytes : job->sizes.upload_bytes[GM_TASK_GRADIENT]);
    if (request->house || broker->config.audit_samples == 0)
        return 0;
    return gm_audit_rate_ppm(step_ms(broker, job, &request->key, request->slot), ms);
}

static bool is_last_step(const struct gm_broker_job *job, uint32_t step)
{
    return step + 1 == gm_broker_loss_curve_last_step(job, step);
}

/* Returns the step at which a segment from `first` must end at the latest. Besides the job's own
   limits, it ends where a twin that can check it does, and in a recheck where its state can be
   compared. */
static uint32_t segment_end_max(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *request, uint32_t first)
{
    const struct gm_broker_segment *twin = gm_broker_twin_at(job, first);
    const bool checked = !gm_broker_is_vouched(broker, job, &request->key) &&
                         !gm_recipe_has_twins(&job->recipe) &&
                         job->segments.supply.capacity.segment_devices > 1;
    uint32_t end = gm_length_segment_end_step_max(
        &job->recipe, first, gm_broker_loss_curve_last_step(job, first), checked);
    if (twin != NULL && gm_broker_run_possible_end_step(twin) < end)
        end = gm_broker_run_possible_end_step(twin);
    if (!gm_broker_job_repeats(job))
        return end;
    for (size_t i = job->kept_count; i-- > 0 && job->kept[i]->step > first;)
        end = job->kept[i]->step < end ? job->kept[i]->step : end;
    const uint32_t doubt_end = gm_broker_doubtful_steps_end(job, first, end);
    return doubt_end == first || gm_broker_provenance_is(job, GM_BROKER_STEPS_STALE, first)
               ? end
               : doubt_end;
}

static uint32_t steps_wanted(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request, uint32_t first, uint64_t most)
{
    return gm_length_segment_steps(
        &(struct gm_length_facts){.recipe = &job->recipe,
                                  .segment_ms = broker->config.segment_ms,
                                  .step_ms = step_ms(broker, job, &request->key, request->slot) /
                                             gm_broker_group_speedup(broker, job, request),
                                  .upload_ms = gm_broker_segment_upload_ms(
                                      broker, &request->key, request->slot, job->sizes.state_bytes),
                                  .first = first,
                                  .end_max = segment_end_max(broker, job, request, first),
                                  .steps_max = most});
}

/* Returns how many of `count` steps the job's budget covers. */
static uint32_t steps_affordable(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key, uint32_t first, uint32_t count,
                                 uint64_t price)
{
    const uint64_t spare =
        gm_broker_spare_nano(broker, job) / (gm_broker_needs_twin(broker, job, key) ? 2 : 1);
    while (count > 0 && gm_broker_steps_nano(job, first, count, price) > spare)
        count -= count / 16 + 1;
    return count;
}

/* ---- who runs a job's next segment ---- */

/* Returns how many unpaid segments the job may have. Each keeps a state on disk, and if these
   filled it, not even the replays that free them could be leased. */
static uint64_t unpaid_segments_max(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_blobs *blobs = &broker->config.blobs;
    uint64_t used_bytes, quota_bytes;
    blobs->usage(blobs->ctx, &used_bytes, &quota_bytes);
    return quota_bytes == 0
               ? UNPAID_MAX
               : gm_u64_max(2, gm_u64_min(quota_bytes / QUOTA_PART / (job->sizes.state_bytes + 1),
                                          UNPAID_MAX));
}

/* The replicas of a running DiLoCo round share one state, and so do not count. Nor does a disputed
   segment, or absent keys could stop the job for a week. */
bool gm_broker_has_room_for_segment(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    uint64_t unpaid = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        unpaid += segment->plan.purpose == GM_SEGMENT_TRAIN &&
                  gm_broker_challenger_of(job, segment) == NULL &&
                  (gm_broker_unit(job)->chained || gm_broker_segment_step(segment) < job->step);
    }
    /* The limit doubles during a recheck, or the segments that wait for it would leave it no
       room. */
    return unpaid < unpaid_segments_max(broker, job) * (gm_broker_job_repeats(job) ? 2 : 1);
}

/* Whether the job may begin a segment, if a worker has the state for it. */
static bool job_may_begin_segment(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_segmenting *all = &job->segments;
    return all->chosen && gm_broker_has_room_for_segment(broker, job) && !job->recheck.closing &&
           gm_broker_kept_find(job, job->step) != NULL && !gm_broker_job_at_end(job) &&
           gm_broker_job_wanted_step(job) == job->step && gm_broker_job_behind(job) == NULL &&
           !gm_broker_shards_begun(job) &&
           (!gm_broker_divergence_claimed(job) || all->claim == GM_BROKER_CLAIM_OPEN);
}

/* Whether the slot leaves the job's last step to a trusted worker that is done sooner. That step
   would cost the slot a second upload of the whole state, with nothing to compute meanwhile. */
static bool leaves_last_step(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request, uint32_t first)
{
    const double trusted_ms = job->segments.supply.trusted_step_ms;
    return is_last_step(job, first) && !request->house && trusted_ms > 0 &&
           trusted_ms <
               gm_broker_upload_ms(broker, &request->key, request->slot, job->sizes.state_bytes) &&
           (first > job->step ||
            broker->event->now.mono_ms - job->step_mono_ms < broker->config.heartbeat_ms);
}

/* Whether some waiting provider leaves the job's running step to a trusted worker. */
static bool is_left_to_trusted(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    bool left = false;
    const bool last = is_last_step(job, job->step);
    for (size_t i = 0; last && i < broker->parked_count; i++)
        left = left || leaves_last_step(broker, job, &broker->parked[i], job->step);
    return left;
}

static bool has_no_twin(const struct gm_broker *broker, const struct gm_broker_job *job,
                        const struct gm_key_public *key)
{
    return !gm_broker_keys_are_independent(broker, job, &job->segments.supply.lone, key);
}

/* Whether the slot may take the job's next segment, regardless of any better slots that are
   waiting. */
static bool slot_may_take_segment(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_parked *request)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    const bool suspect =
        gm_key_public_equal(&request->key, &all->suspect) || (worker != NULL && worker->faults > 0);
    const bool claimed = gm_broker_divergence_claimed(job);
    if (!gm_broker_segment_fits(broker, job, request) ||
        (claimed ? !gm_broker_may_test_nan_claim(broker, job, &request->key)
                 : has_no_twin(broker, job, &request->key) ||
                       !gm_broker_may_be_first(broker, job, &request->key)))
        return false;
    if (claimed ? !gm_broker_slot_keeps_up(broker, job, request)
                : gm_broker_disk_is_taken(broker, job, request))
        return false;
    if (request->house)
        return is_left_to_trusted(broker, job) || claimed || all->stalls >= GM_BROKER_STALLS_MAX ||
               gm_fit_is_fast_enough(gm_broker_slot_rate(broker, job, &request->key, request->slot),
                                     all->supply.capacity.segment_flops_per_s) ||
               broker->event->now.mono_ms - job->step_mono_ms > broker->config.segment_ms;
    return !(suspect && gm_broker_job_repeats(job) && all->supply.others > 0 &&
             broker->event->now.mono_ms - job->step_mono_ms < broker->config.segment_ms);
}

/* Returns the time that the job loses if this slot has to download the base model. After repeated
   stalls it is 0, or a failing worker that has the model would keep the job. */
static double download_delay_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *request)
{
    if (job->segments.stalls >= GM_BROKER_STALLS_MAX ||
        gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job))
        return 0;
    return (double)job->sizes.frozen_bytes / GM_SPEED_HOME_DOWN_BYTES_PER_MS;
}

/* Returns the job's total time if this slot finishes it, or infinity unless its key is established
   and it has the base model. Elapsed time is included, so that a wrong speed is not believed for
   long. */
static double cached_slot_total_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_key_public *key, uint32_t slot, uint32_t next)
{
    if (!gm_broker_is_established(broker, job, key) ||
        !gm_broker_has_model(gm_broker_peer_find(broker, key), job))
        return INFINITY;
    return (double)(broker->event->now.mono_ms - job->begun_mono_ms) +
           (job->recipe.step_count - next) * step_ms(broker, job, key, slot);
}

/* Whether the key is among those that have recently stalled the job. Established keys could take
   turns at that, so that none is ever the last to fail. */
static bool keeps_stalling(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    const struct gm_broker_segmenting *all = &job->segments;
    return all->stalls >= 2 * GM_BROKER_STALLS_MAX &&
           gm_key_public_among(key, all->losers, gm_u64_min(all->stalls, GM_BROKER_KEYS_NOTED));
}

/* Whether a waiting slot, other than the twin, is twice as fast, and could download the base model
   before the job would end. One that has not run this model is compared by both slots' benchmarks,
   as few jobs reach those. `gain` is this slot's speedup from its device group; the other slot's
   group does not count. */
static bool faster_slot_waits(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key, uint32_t slot, double gain,
                              bool by_established)
{
    const double rate = gain * gm_broker_slot_rate(broker, job, key, slot);
    const double nominal = (double)gm_broker_rate_claimed(broker, key, slot, job->recipe.profile);
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const uint32_t next = tip == NULL ? job->step : tip->plan.first + gm_broker_segment_done(tip);
    for (size_t i = 0;
         job->segments.supply.capacity.segment_flops_per_s > 2 * rate && i < broker->parked_count;
         i++) {
        const struct gm_broker_parked *other = &broker->parked[i];
        const bool measured = gm_broker_has_measured_speed(broker, job, &other->key, other->slot);
        if (gm_broker_slot_rate(broker, job, &other->key, other->slot) >
                2 * (measured || rate > nominal ? rate : nominal) &&
            rate > 0 && (!by_established || gm_broker_is_established(broker, job, &other->key)) &&
            slot_may_take_segment(broker, job, other) && !keeps_stalling(job, &other->key) &&
            !gm_broker_requester_replays_step(broker, job, other, next) &&
            download_delay_ms(broker, job, other) <=
                cached_slot_total_ms(broker, job, key, slot, next))
            return true;
    }
    return false;
}

bool gm_broker_has_faster_slot(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment, uint32_t slot)
{
    return faster_slot_waits(broker, job, &segment->lease->key, slot,
                             gm_broker_run_speedup(broker, job, segment),
                             !broker->roster.closed || job->segments.stalls > 0);
}

static bool prefers_provider(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    const double idle_rate = job->segments.supply.idle_rate;
    return request->house && idle_rate > 0 &&
           gm_fit_is_fast_enough(idle_rate,
                                 gm_broker_slot_rate(broker, job, &request->key, request->slot));
}

/* Whether an idle slot that has the base model would finish the job before this one. A trusted one
   counts only if it would finish before this slot's download, since it leaves work to providers. */
static bool cached_slot_is_sooner(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_parked *request)
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const double steps = gm_broker_loss_curve_last_step(job, job->step) - job->step;
    const double own_ms = steps * step_ms(broker, job, &request->key, request->slot);
    const double lost_ms =
        download_delay_ms(broker, job, request) - (double)gm_broker_silence_ms(&broker->config);
    const double work = steps * (double)job->sizes.cost.step_flops * 1000;
    return lost_ms > 0 && (work < supply->trusted_holder_rate * lost_ms ||
                           work < supply->holder_rate * (lost_ms + own_ms));
}

/* Returns how long to wait for a preferred slot, which may first have to finish a task and report
   it. */
static uint64_t preferred_slot_wait_ms(const struct gm_broker *broker)
{
    return 2 * gm_broker_silence_ms(&broker->config);
}

/* Whether this key has to wait after one of the job's segments has failed, so that more reliable
   keys go first. */
static bool waits_after_stall(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key, uint64_t waited_ms)
{
    const struct gm_broker_segmenting *all = &job->segments;
    const bool proven_there = all->stalls >= GM_BROKER_STALLS_MAX
                                  ? all->supply.proven_rate >= 0
                                  : all->supply.established_count > 0;
    /* New keys cost nothing, so an attacker could stall the job with one after another. */
    if (!gm_broker_is_established(broker, job, key) && proven_there &&
        waited_ms < gm_broker_checker_start_wait_ms(broker))
        return true;
    if (all->supply.capacity.segment_devices <= 1)
        return false;
    /* The key that has just failed is free first, and would otherwise always get the job again. */
    if (gm_key_public_equal(key, &all->losers[0]) &&
        waited_ms < gm_broker_silence_ms(&broker->config))
        return true;
    /* Keys that fail in turns wait longer than one that has failed once. */
    return keeps_stalling(job, key) && waited_ms < preferred_slot_wait_ms(broker);
}

/* Whether new keys must briefly wait for the job's next segment, since the last worker may not have
   asked again yet when its state arrives. This applies once the job has lost a segment, or
   strangers could stall it again after each one. */
static bool new_keys_must_wait(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return !broker->roster.closed && !gm_broker_is_nobody(&job->segments.losers[0]) &&
           job->segments.stalls == 0 && job->segments.supply.proven_rate >= 0;
}

/* Whether the slot leaves the job's next segment to a better one. That one may never ask, so each
   rule times out, unless it rests on a request that is waiting. */
static bool yields_to_better_slot(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_parked *request)
{
    const uint64_t waited_ms = broker->event->now.mono_ms - job->step_mono_ms;
    const bool fresh = waited_ms < broker->config.heartbeat_ms;
    const bool stalled = job->segments.stalls > 0;
    /* The providers are waiting for this slot, so it must not wait for them. */
    if (request->house && is_left_to_trusted(broker, job))
        return false;
    if (gm_key_public_equal(&request->key, &job->segments.first.key))
        return false;
    /* A trusted worker stays free for the work that nobody else may do. */
    if (prefers_provider(broker, job, request) && waited_ms < gm_broker_silence_ms(&broker->config))
        return true;
    /* Under --draw even, a key that serves another job stands back, or that job would have to wait
       for it. */
    if (fresh && gm_broker_lottery_skips_key(broker, job, &request->key))
        return true;
    /* Downloading a large base can take longer than the job. */
    if (waited_ms < preferred_slot_wait_ms(broker) && cached_slot_is_sooner(broker, job, request))
        return true;
    if (stalled && waits_after_stall(broker, job, &request->key, waited_ms))
        return true;
    const bool established = gm_broker_is_established(broker, job, &request->key);
    const bool wary = fresh && new_keys_must_wait(broker, job);
    if (wary && !established)
        return true;
    const double gain = established ? gm_broker_group_speedup(broker, job, request) : 1;
    /* A group of devices never takes a job over later, so a faster one has to get it now. */
    if (fresh && !stalled &&
        job->segments.supply.group_rate >
            GROUP_TIMES * gain * gm_broker_slot_rate(broker, job, &request->key, request->slot))
        return true;
    /* The job runs on one slot at a time, and so only as fast as that slot. */
    return faster_slot_waits(broker, job, &request->key, request->slot, gain, stalled || wary);
}

/* Returns the key's trust, including the audits of segments that are still being delivered. These
   may count because the new segment is void if they fail. */
static uint64_t trust_with_pending_audits(const struct gm_broker *broker,
                                          const struct gm_broker_job *job,
                                          const struct gm_key_public *key)
{
    uint64_t trust = gm_broker_verified_shard_count(broker, job, key);
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->plan.purpose == GM_SEGMENT_TRAIN && !segment->adopted)
            trust += gm_broker_segment_audits_asked(segment);
    }
    return trust;
}

/* Whether the slot may continue from `tip`, its own newest segment, whose last state it is still
   uploading. */
static bool may_continue(const struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_segment *tip,
                         const struct gm_broker_parked *request)
{
    const uint32_t end = gm_broker_segment_end(tip);
    return gm_broker_id_equal(&request->continues, &tip->lease->id) &&
           gm_key_public_equal(&request->key, &tip->lease->key) &&
           tip->lease->state != GM_BROKER_LEASE_LIVE && !tip->diverged &&
           !gm_broker_job_repeats(job) && end < gm_broker_loss_curve_last_step(job, end) &&
           !prefers_provider(broker, job, request) &&
           !gm_broker_has_faster_slot(broker, job, tip, request->slot);
}

static bool train_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                        const struct gm_broker_parked *request, struct gm_broker_segment_offer *out)
{
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const uint32_t first = tip == NULL ? job->step : gm_broker_segment_end(tip);
    if (!job_may_begin_segment(broker, job) || !gm_broker_feed_is_ready(job, tip) ||
        !slot_may_take_segment(broker, job, request) ||
        leaves_last_step(broker, job, request, first) ||
        gm_broker_requester_replays_step(broker, job, request, first) ||
        (tip == NULL ? yields_to_better_slot(broker, job, request)
                     : !may_continue(broker, job, tip, request)))
        return false;
    const uint64_t trust = trust_with_pending_audits(broker, job, &request->key);
    const uint32_t ppm = audit_ppm(broker, job, request);
    const bool probation = ppm != 0 && trust < GM_AUDIT_PROBATION;
    const uint64_t most = tip == NULL && gm_broker_divergence_claimed(job) ? 1
                          : ppm == 0                                       ? UINT64_MAX
                                     : gm_audit_segment_steps_max(trust);
    const uint64_t price = gm_broker_segment_price(broker, job);
    const uint32_t count = steps_wanted(broker, job, request, first, most);
    *out = (struct gm_broker_segment_offer){
        .job = job,
        .plan = {.recipe = job->recipe_root,
                 .purpose = GM_SEGMENT_TRAIN,
                 .first = first,
                 .count = steps_affordable(broker, job, &request->key, first, count, price),
                 .audit_ppm = probation ? GM_PPM : ppm,
                 .state_count = job->recipe.state_count,
                 .state = tip == NULL ? gm_broker_kept_find(job, first)->roots
                                      : (const struct gm_hash *)tip->roots.data},
        .other = tip,
        .price = price};
    return out->plan.count > 0;
}

static bool diloco_task_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_parked *request, bool replicas,
                              struct gm_broker_segment_offer *out)
{
    const struct gm_broker_task *task = gm_broker_diloco_pick(broker, job, request, replicas);
    if (task == NULL || gm_broker_disk_is_taken(broker, job, request) ||
        has_no_twin(broker, job, &request->key))
        return false;
    *out = (struct gm_broker_segment_offer){.job = job,
                                            .plan = gm_broker_diloco_plan(job, task->id),
                                            .price = gm_broker_segment_price(broker, job)};
    out->plan.audit_ppm = audit_ppm(broker, job, request);
    return steps_affordable(broker, job, &request->key, out->plan.first, out->plan.count,
                            out->price) == out->plan.count;
}

/* Offers a DiLoCo replica, or else an evaluation, which is given out even if no replica can be. */
static bool diloco_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                         const struct gm_broker_parked *request,
                         struct gm_broker_segment_offer *out)
{
    return (gm_broker_has_room_for_segment(broker, job) &&
            diloco_task_offer(broker, job, request, true, out)) ||
           diloco_task_offer(broker, job, request, false, out);
}

/* ---- the pick ---- */

static bool checking_run_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                               struct gm_broker_segment *run,
                               const struct gm_broker_parked *request,
                               enum gm_segment_purpose purpose, struct gm_broker_segment_offer *out)
{
    if (!(purpose == GM_SEGMENT_DISPUTE
              ? gm_broker_rerun_offer(broker, job, run, request, out)
              : gm_broker_second_run_offer(broker, job, run, request, out)))
        return false;
    out->plan.audit_ppm =
        purpose == GM_SEGMENT_DISPUTE || out->plan.untraced ? 0 : audit_ppm(broker, job, request);
    return true;
}

static bool job_segment_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_parked *request,
                              enum gm_segment_purpose purpose, struct gm_broker_segment_offer *out)
{
    if (job->state != GM_JOB_RUNNING || job->broken ||
        (job->recheck.closing && purpose != GM_SEGMENT_DISPUTE))
        return false;
    for (size_t i = 0; purpose != GM_SEGMENT_TRAIN && i < job->segments.count; i++) {
        if (checking_run_offer(broker, job, job->segments.at[i], request, purpose, out))
            return true;
    }
    if (purpose != GM_SEGMENT_TRAIN ||
        !(gm_broker_unit(job)->chained ? train_offer : diloco_offer)(broker, job, request, out))
        return false;
    /* Nobody audits a trusted worker. */
    out->plan.untraced = request->house;
    return true;
}

struct gm_broker_segment_offer gm_broker_segment_pick(const struct gm_broker *broker,
                                                      const struct gm_broker_parked *request)
{
    const struct gm_broker_job_list jobs = gm_broker_jobs_asked(broker, request);
    struct gm_broker_segment_offer best = {.job = NULL}, next;
    for (int purpose = GM_SEGMENT_DISPUTE;
         request->segment_bytes != 0 && best.job == NULL && purpose >= GM_SEGMENT_TRAIN;
         purpose--) {
        for (size_t i = 0; i < jobs.count; i++) {
            struct gm_broker_job *job = jobs.at[i];
            if ((best.job == NULL || gm_broker_job_precedes(job, best.job)) &&
                job_segment_offer(broker, job, request, (enum gm_segment_purpose)purpose, &next))
                best = next;
        }
    }
    return best;
}
