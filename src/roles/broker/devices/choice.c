#include "roles/broker/devices/choice.h"

#include <math.h>
#include <stdio.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/first_key.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/second_key.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "training/job/cost.h"
#include "verification/rules/fit.h"

enum {
    LOCAL_BYTES_PER_MS = 100000,
    SUPPLY_MS = 1000,
    /* While peers times jobs is at most this, each job's supply of devices is recomputed at every
       change. */
    SMALL_MARKET = 1024,
};

/* ---- one slot ---- */

struct gm_broker_parked gm_broker_slot_request(const struct gm_broker_peer *peer, uint32_t slot)
{
    const struct gm_broker_slot *own = &peer->slots[slot];
    return (struct gm_broker_parked){.key = peer->key,
                                     .house = peer->house,
                                     .slot = slot,
                                     .profiles = own->profiles,
                                     .operations = own->operations,
                                     .memory_bytes = own->memory_bytes,
                                     .host_memory_bytes = own->host_memory_bytes,
                                     .segment_bytes = own->segment_bytes,
                                     .price_min = own->price_min,
                                     .disk_bytes = own->disk_bytes,
                                     .paid_only = own->paid_only,
                                     .has_hub = own->has_hub};
}

uint64_t gm_broker_segment_price(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return job->budget.priced ? gm_broker_price(broker) : 0;
}

bool gm_broker_segment_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    const struct gm_fit_offer offer = {
        .memory_bytes = request->memory_bytes,
        .host_bytes = request->host_memory_bytes,
        .segment_bytes = request->segment_bytes,
        .flops_per_s = gm_broker_slot_rate(broker, job, &request->key, request->slot)};
    if (!gm_fit_offer_can_run_segment(&job->sizes, &offer) || (worker != NULL && worker->banned) ||
        gm_broker_unpaid_declined(broker, job, request) ||
        (!request->house && gm_broker_segment_price(broker, job) < request->price_min))
        return false;
    for (enum gm_task_kind kind = GM_TASK_GRADIENT; kind <= GM_TASK_PACK; kind++) {
        const enum gm_broker_lack lack = gm_fit_segment_has_task_kind(&job->sizes, kind)
                                             ? gm_broker_lacks(broker, job, kind, request)
                                             : GM_BROKER_LACKS_NOTHING;
        if (lack != GM_BROKER_LACKS_NOTHING && lack != GM_BROKER_LACKS_LINE)
            return false;
    }
    return true;
}

uint64_t gm_broker_verified_shard_count(const struct gm_broker *broker,
                                        const struct gm_broker_job *job,
                                        const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const uint64_t flops = job->sizes.audit_flops;
    if (gm_broker_is_vouched(broker, job, key))
        return GM_SEGMENT_STEPS_MAX;
    return worker == NULL ? 0 : worker->verified_flops / (flops == 0 ? 1 : flops);
}

bool gm_broker_is_established(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key)
{
    return broker->config.audit_samples == 0 ||
           gm_broker_verified_shard_count(broker, job, key) >= GM_AUDIT_PROBATION;
}

bool gm_broker_has_measured_speed(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_key_public *key, uint32_t slot)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL &&
           gm_hash_equal(&peer->slots[slot].pace.program, &job->recipe.gradient_program);
}

double gm_broker_slot_rate(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key, uint32_t slot)
{
    return gm_broker_has_measured_speed(broker, job, key, slot)
               ? gm_broker_peer_find(broker, key)->slots[slot].pace.flops_per_s
               : (double)gm_broker_rate_claimed(broker, key, slot, job->recipe.profile);
}

void gm_broker_pace_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_lease *lease, uint64_t flops, double took_ms)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    if (peer != NULL && took_ms > 0)
        peer->slots[lease->slot].pace =
            (struct gm_broker_pace){job->recipe.gradient_program, (double)flops * 1000 / took_ms};
}

double gm_broker_provider_shard_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_parked *request)
{
    const uint64_t flops = gm_u64_max(1, job->sizes.flops[GM_TASK_GRADIENT]);
    const double rate = gm_broker_slot_rate(broker, job, &request->key, request->slot);
    if (request->house || rate == 0 || gm_broker_segment_price(broker, job) < request->price_min ||
        gm_broker_unpaid_declined(broker, job, request) ||
        (gm_profile_is_exact(job->recipe.profile) &&
         gm_broker_key_is_new(broker, job, &request->key, flops)))
        return 0;
    return (double)flops * 1000 / rate +
           gm_broker_upload_ms(broker, &request->key, request->slot,
                               job->sizes.upload_bytes[GM_TASK_GRADIENT]);
}

/* ---- second runs ---- */

uint64_t gm_broker_steps_nano(const struct gm_broker_job *job, uint32_t first, uint32_t count,
                              uint64_t price)
{
    return gm_cost_max_nano(
        gm_segment_flops(gm_broker_segment_recipe(job), job->sizes.cost, first, count), price);
}

bool gm_broker_second_run_affordable(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment)
{
    const uint64_t flops = gm_broker_second_run_flops(job, segment);
    const uint64_t there = gm_broker_second_run_needs_reserve(job, segment)
                               ? gm_cost_max_nano(flops, segment->lease->price)
                               : 0;
    const uint64_t needed = gm_cost_max_nano(flops, gm_broker_segment_price(broker, job));
    return needed <= there || needed - there <= gm_broker_spare_nano(broker, job);
}

bool gm_broker_replay_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment, double flops_per_s)
{
    const struct gm_broker_lease *lease = segment->lease;
    /* A segment computed on several devices is longer. It counts as one device's, so that its
       length cannot rule out a checker that could replay that. */
    const double flops =
        (double)gm_broker_segment_flops(job, segment) / gm_broker_run_speedup(broker, job, segment);
    return flops_per_s >= 0 &&
           gm_fit_replay_is_timely(flops_per_s,
                                   gm_broker_slot_rate(broker, job, &lease->key, lease->slot),
                                   flops, broker->config.segment_ms);
}

/* ---- all slots ---- */

static bool lack_is_lasting(enum gm_broker_lack lack)
{
    return lack != GM_BROKER_LACKS_NOTHING && lack != GM_BROKER_LACKS_LINE &&
           lack != GM_BROKER_LACKS_LUCK;
}

/* Whether the slot can run the reductions, updates and evaluations, which a job in shards leaves to
   trusted workers. */
static bool runs_all_tasks(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_parked *request)
{
    for (enum gm_task_kind kind = GM_TASK_REDUCE; kind <= GM_TASK_EVALUATE; kind++) {
        if (job->sizes.memory[kind].plain_bytes != 0 &&
            lack_is_lasting(gm_broker_lacks(broker, job, kind, request)))
            return false;
    }
    return true;
}

static struct gm_mode_device device_describe(const struct gm_broker *broker,
                                             const struct gm_broker_job *job,
                                             const struct gm_broker_parked *request)
{
    const enum gm_broker_lack lack = gm_broker_lacks(broker, job, GM_TASK_GRADIENT, request);
    return (struct gm_mode_device){
        .trusted = request->house,
        .fits_shards = !lack_is_lasting(lack),
        .fits_the_rest = request->house && runs_all_tasks(broker, job, request),
        .gain = gm_broker_group_speedup(broker, job, request),
        .uploads_slowly = lack == GM_BROKER_LACKS_LINE,
        .fits_segments =
            gm_segment_suits(&job->recipe) && gm_broker_segment_fits(broker, job, request),
        .flops_per_s = gm_broker_slot_rate(broker, job, &request->key, request->slot),
        .upload_ms = gm_broker_upload_ms(broker, &request->key, request->slot,
                                         job->sizes.upload_bytes[GM_TASK_GRADIENT])};
}

static bool has_segment(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        if (own.at[i]->segment != NULL && own.at[i]->slot == request->slot &&
            own.at[i]->state == GM_BROKER_LEASE_LIVE)
            return true;
    }
    return false;
}

/* Returns the time in which a slot on the broker's local network delivers one step, including an
   evaluation, the download and the upload. */
static double step_delivery_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request, double rate)
{
    const bool has_model = gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job);
    return ((double)job->sizes.cost.step_flops + (double)job->sizes.cost.evaluate_flops) * 1000 /
               rate +
           (double)(job->sizes.state_bytes + (has_model ? 0 : job->sizes.frozen_bytes)) /
               LOCAL_BYTES_PER_MS +
           gm_broker_upload_ms(broker, &request->key, request->slot, job->sizes.state_bytes);
}

/* Whether the suspect key may leave a recheck to this one. After a stall, new keys wait for an
   established key, which therefore must not wait for them. */
static bool may_replace_suspect(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_key_public *key)
{
    const struct gm_broker_segmenting *all = &job->segments;
    return !gm_key_public_equal(key, &all->suspect) &&
           (all->stalls == 0 || gm_broker_is_diloco(job) ||
            gm_broker_is_established(broker, job, key) ||
            !gm_broker_is_established(broker, job, &all->suspect));
}

static void segment_supply_add(const struct gm_broker *broker, struct gm_broker_job *job,
                               const struct gm_broker_parked *request, double rate)
{
    struct gm_broker_job_supply *supply = &job->segments.supply;
    supply->others += may_replace_suspect(broker, job, &request->key);
    const bool claimed = gm_broker_divergence_claimed(job);
    /* A key that cannot take the next step is not counted, or others would be held back for it. */
    if (gm_broker_requester_replays_step(broker, job, request, job->step) ||
        (claimed && !gm_broker_may_test_nan_claim(broker, job, &request->key)))
        return;
    supply->claim_testers += claimed;
    const bool proven = gm_broker_is_established(broker, job, &request->key);
    supply->proven_rate = fmax(supply->proven_rate, proven ? rate : -1);
    supply->trusted_rate = fmax(supply->trusted_rate, request->house ? rate : -1);
    if (has_segment(broker, request))
        return;
    supply->proven_idle_rate = fmax(supply->proven_idle_rate, proven ? rate : -1);
    double *holder_rate = request->house ? &supply->trusted_holder_rate : &supply->holder_rate;
    if (proven && gm_broker_has_model(gm_broker_peer_find(broker, &request->key), job))
        *holder_rate = fmax(*holder_rate, rate);
    if (request->house) {
        const double ms = rate == 0 ? 0 : step_delivery_ms(broker, job, request, rate);
        if (supply->trusted_step_ms == 0 || (ms > 0 && ms < supply->trusted_step_ms))
            supply->trusted_step_ms = ms;
        return;
    }
    supply->idle_rate = fmax(supply->idle_rate, rate);
    supply->established_count += proven;
    const double gain = proven ? gm_broker_group_speedup(broker, job, request) : 1;
    supply->group_rate = fmax(supply->group_rate, gain > 1 ? rate * gain : 0);
}

static void shard_supply_add(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    double *least_ms = &job->segments.supply.provider_shard_ms;
    const double ms = gm_broker_provider_shard_ms(broker, job, request);
    if (ms > 0 && (*least_ms == 0 || ms < *least_ms) && !has_segment(broker, request) &&
        gm_broker_lacks(broker, job, GM_TASK_GRADIENT, request) == GM_BROKER_LACKS_NOTHING)
        *least_ms = ms;
}

/* Whether a trusted worker could repeat a segment of a device with this speed in time. */
static bool trusted_can_repeat(const struct gm_broker *broker, const struct gm_broker_job *job,
                               double rate)
{
    const double trusted_rate = job->segments.supply.trusted_rate;
    const double flops =
        gm_broker_is_diloco(job)
            ? (double)job->sizes.cost.step_flops * job->recipe.diloco.inner_steps
            : fmin((double)job->sizes.cost.step_flops * (job->recipe.step_count - job->step),
                   rate * (double)broker->config.segment_ms / 1000);
    return trusted_rate >= 0 &&
           gm_fit_replay_is_timely(trusted_rate, rate, flops, broker->config.segment_ms);
}

/* Notes the job's only owner if nobody could repeat its segments. The buyer would pay for steps
   that the job must withhold. */
static void lone_key_note(const struct gm_broker *broker, struct gm_broker_job *job,
                          const struct gm_broker_owners *owners)
{
    struct gm_broker_job_supply *supply = &job->segments.supply;
    const struct gm_key_public *key = &owners->first;
    if (job->twins && owners->count == 1 && job->segments.second.choice != GM_SECOND_NAMED &&
        gm_broker_needs_twin(broker, job, key) &&
        !trusted_can_repeat(broker, job, supply->capacity.segment_flops_per_s))
        supply->lone = *key;
    else if (supply->capacity.segment_devices > 0)
        supply->eligible_mono_ms = broker->event->now.mono_ms;
}

/* Adds the peer's devices to the job's supply, and returns whether it offers one that can run its
 * segments. */
static bool peer_supply_add(const struct gm_broker *broker, struct gm_broker_job *job,
                            const struct gm_broker_peer *peer)
{
    bool fits = false;
    for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        if (!peer->slots[slot].asked ||
            !gm_broker_slot_heard(broker, peer, slot, broker->event->now.mono_ms))
            continue;
        const struct gm_broker_parked request = gm_broker_slot_request(peer, slot);
        const struct gm_mode_device device = device_describe(broker, job, &request);
        gm_mode_capacity_add(&job->segments.supply.capacity, &job->sizes, &device);
        shard_supply_add(broker, job, &request);
        if (device.fits_segments)
            segment_supply_add(broker, job, &request, device.flops_per_s);
        fits |= device.fits_segments &&
                gm_broker_device_is_offered(broker, peer, slot, broker->event->now.mono_ms);
    }
    return fits;
}

static void job_capacity_update(struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t now = broker->event->now.mono_ms;
    struct gm_broker_job_supply *supply = &job->segments.supply;
    struct gm_mode_capacity *capacity = &supply->capacity;
    const bool was_lone = !gm_broker_is_nobody(&supply->lone);
    *supply = (struct gm_broker_job_supply){
        .mono_ms = now,
        .serial = broker->offers_serial,
        .trusted_rate = -1,
        .proven_rate = -1,
        .proven_idle_rate = -1,
        .eligible_mono_ms = supply->eligible_mono_ms == 0 || gm_broker_segment_tip(job) != NULL
                                ? now
                                : supply->eligible_mono_ms};
    gm_broker_cores_count(broker, job);
    gm_broker_nan_panel_update(broker, job);
    struct gm_broker_owners owners = {};
    for (size_t i = 0; job->recipe.site_count == 0 && i < broker->peer_count; i++) {
        if (peer_supply_add(broker, job, broker->peers[i]) && !broker->peers[i]->house)
            gm_broker_owners_add(broker, job, &owners, &broker->peers[i]->key);
    }
    lone_key_note(broker, job, &owners);
    supply->replayable = gm_mode_is_replayable(capacity, broker->config.lease_ms_min);
    const struct gm_recipe owing =
        gm_audit_recipe_owing(&job->recipe, gm_broker_owed_ppm(broker, job));
    supply->shards_ms = gm_mode_sharded_step_ms(capacity, &owing);
    if (capacity->shard_flops_per_s > 0)
        supply->alone_ms = (double)job->sizes.cost.step_flops * 1000 / capacity->shard_flops_per_s;
    supply->mode = gm_mode_choose(&(struct gm_mode_facts){
        .recipe = &owing,
        .sizes = &job->sizes,
        .capacity = capacity,
        .policy = broker->config.segments,
        .lease_ms = broker->config.lease_ms_min,
        .step = job->step,
        .in_segments = job->segments.chosen,
        .diverging = gm_broker_divergence_claimed(job),
        .lacks_twin = !gm_broker_is_nobody(&supply->lone),
        .waited = now - supply->eligible_mono_ms > broker->config.lease_ms_min});
    const bool chosen = gm_mode_is_segments(supply->mode);
    if (chosen != job->segments.chosen)
        job->dirty = job->news = true;
    job->segments.chosen = chosen;
    job->news |= was_lone && gm_broker_is_nobody(&supply->lone);
    gm_broker_pairs_update(broker, job);
    gm_broker_checkers_update(broker, job);
    gm_broker_first_key_update(broker, job);
}

void gm_broker_supplies_update(struct gm_broker *broker)
{
    const uint64_t size = broker->peer_count * broker->index.active_count;
    for (size_t i = 0; i < broker->index.active_count; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        const struct gm_broker_job_supply *supply = &job->segments.supply;
        if (!gm_broker_job_over(job) && !job->broken &&
            (supply->mono_ms == 0 ||
             broker->event->now.mono_ms - supply->mono_ms >= SUPPLY_MS + size / 10 ||
             (supply->serial != broker->offers_serial && size <= SMALL_MARKET)))
            job_capacity_update(broker, job);
    }
}

bool gm_broker_shards_begun(const struct gm_broker_job *job)
{
    for (size_t i = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, job->step, 0, 0});
         i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind != GM_TASK_EVALUATE &&
            (task->id.kind != GM_TASK_GRADIENT || task->state != GM_BROKER_READY))
            return true;
    }
    return false;
}

bool gm_broker_in_segments(const struct gm_broker_job *job)
{
    return !gm_broker_may_use_shards(job) || gm_broker_segment_tip(job) != NULL ||
           (job->segments.chosen && !gm_broker_shards_begun(job));
}

bool gm_broker_claim_pauses(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms)
{
    const struct gm_broker_segmenting *all = &job->segments;
    return job->state == GM_JOB_RUNNING && !job->recheck.closing && !job->broken &&
           gm_broker_divergence_claimed(job) && all->claim == GM_BROKER_CLAIM_OPEN && all->chosen &&
           all->supply.mono_ms != 0 && all->supply.claim_testers == 0 &&
           gm_broker_segment_tip(job) == NULL && gm_broker_job_wanted_step(job) == job->step &&
           mono_ms >= job->step_mono_ms + gm_broker_silence_ms(&broker->config);
}

/* ---- explanations for users ---- */

void gm_broker_choice_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const int length =
        snprintf(out, GM_WIRE_TEXT_MAX, "it runs in %s, because %s",
                 job->segments.chosen ? "segments" : "shards", gm_mode_reason(supply->mode));
    if (supply->shards_ms > 0 && supply->alone_ms > 0 && gm_broker_may_use_shards(job) &&
        supply->mode != GM_MODE_SEGMENTS_NO_REPLAYS && job->step < job->recipe.step_count)
        (void)snprintf(
            out + length, GM_WIRE_TEXT_MAX - (size_t)length,
            "; at the known rates and bandwidth a step takes %.3f s in shards, and %.3f s "
            "on the fastest worker alone, with %u of %u steps left",
            supply->shards_ms / 1000, supply->alone_ms / 1000, job->recipe.step_count - job->step,
            job->recipe.step_count);
}

bool gm_broker_choice_warns(struct gm_broker *broker, struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    char why[GM_WIRE_TEXT_MAX];
    job_capacity_update(broker, job);
    if (job->segments.chosen ||
        !gm_mode_is_wasteful(supply->shards_ms, supply->alone_ms, job->recipe.step_count))
        return false;
    gm_broker_choice_text(job, why);
    (void)snprintf(
        out, GM_WIRE_TEXT_MAX,
        "this job will take about %.0f times as long here as on one worker alone: %.400s",
        supply->shards_ms / supply->alone_ms, why);
    return true;
}
