#include "roles/broker/devices/groups.h"

#include <math.h>

#include "roles/broker/devices/choice.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

enum { ASK_MS = 30000 }; /* An idle slot asks for work again within this time. */

/* ---- who is in a group ---- */

/* Whether the slot counts as connected. It still does between a reply and its next request, so that
   its group does not seem to shrink. */
static bool is_connected(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                         uint32_t slot)
{
    return peer->slots[slot].there &&
           (peer->heard_mono_ms < peer->slots[slot].heard_mono_ms + ASK_MS ||
            gm_broker_slot_heard(broker, peer, slot, peer->heard_mono_ms));
}

static bool is_in_group(const struct gm_broker_peer *peer, uint32_t slot, uint32_t other)
{
    return peer->slots[slot].group != 0 && peer->slots[other].group == peer->slots[slot].group;
}

uint32_t gm_broker_group_count(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t slot)
{
    uint32_t count = 1;
    for (uint32_t other = 0; peer != NULL && other < GM_SLOTS_MAX; other++)
        count +=
            other != slot && is_in_group(peer, slot, other) && is_connected(broker, peer, other);
    return count;
}

/* Counts the segments that the other slots of the group run on at least so many devices. */
static uint32_t group_segment_count(const struct gm_broker *broker,
                                    const struct gm_broker_peer *peer, uint32_t slot,
                                    uint32_t devices)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &peer->key);
    uint32_t count = 0;
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        count += lease->segment != NULL && lease->state == GM_BROKER_LEASE_LIVE &&
                 lease->segment->device_count >= devices && lease->slot != slot &&
                 is_in_group(peer, slot, lease->slot);
    }
    return count;
}

bool gm_broker_group_is_at_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                uint32_t slot)
{
    return group_segment_count(broker, peer, slot, 2) > 0;
}

/* ---- speedup from several devices ---- */

static bool has_faulty_device(const struct gm_broker_peer *peer)
{
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (peer->slots[i].sick)
            return true;
    }
    return false;
}

/* Returns the speedup that the slot gets from its group. A worker divides its devices evenly among
   its segments, and devices that it has claimed but not used do not count. */
static double slot_speedup(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_peer *peer, uint32_t slot, double gain_max)
{
    uint32_t devices = gm_broker_group_count(broker, peer, slot) /
                       (1 + group_segment_count(broker, peer, slot, 0));
    if (peer->group_shown != 0 && peer->group_shown < devices)
        devices = peer->group_shown;
    if (has_faulty_device(peer))
        return 1;
    const struct gm_group_step step = gm_group_step_make(
        &job->recipe, &job->sizes, gm_broker_slot_rate(broker, job, &peer->key, slot));
    return gm_group_speedup(&step, gm_group_size(&step, devices, gain_max));
}

/* Returns the key that repeats the steps of the worker `first` to check them, as far as that is
   known. */
static const struct gm_key_public *checker_key_of(const struct gm_broker_job *job,
                                                  const struct gm_key_public *first)
{
    for (size_t i = job->segments.count; i-- > 0;) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (run->plan.purpose == GM_SEGMENT_REPLAY && !gm_key_public_equal(&run->lease->key, first))
            return &run->lease->key;
    }
    return gm_key_public_equal(&job->segments.second.key, first) ? &job->segments.supply.awaited
                                                                 : &job->segments.second.key;
}

/* Returns the largest useful speedup for a slot that computes the job's steps, given the speed of
   the key that repeats them. */
static double useful_speedup_max(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key, uint32_t slot)
{
    if (!gm_broker_needs_twin(broker, job, key) || !gm_broker_unit(job)->chained)
        return INFINITY;
    const struct gm_broker_peer *twin = gm_broker_peer_find(broker, checker_key_of(job, key));
    double twin_rate = 0;
    for (uint32_t i = 0; twin != NULL && i < GM_SLOTS_MAX; i++) {
        if (is_connected(broker, twin, i))
            twin_rate = fmax(twin_rate, gm_broker_slot_rate(broker, job, &twin->key, i) *
                                            slot_speedup(broker, job, twin, i, INFINITY));
    }
    return gm_group_speedup_max_with_twin(gm_broker_slot_rate(broker, job, key, slot), twin_rate);
}

double gm_broker_group_speedup(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer == NULL || peer->slots[request->slot].group == 0)
        return 1;
    return slot_speedup(broker, job, peer, request->slot,
                        useful_speedup_max(broker, job, &request->key, request->slot));
}

/* ---- the devices of one running segment ---- */

static struct gm_group_step run_group_step_make(const struct gm_broker *broker,
                                                const struct gm_broker_job *job,
                                                const struct gm_broker_segment *run)
{
    return gm_group_step_make(&job->recipe, &job->sizes,
                              gm_broker_slot_rate(broker, job, &run->lease->key, run->lease->slot));
}

double gm_broker_run_speedup(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *run)
{
    if (run == NULL || run->device_count < 2)
        return 1;
    const struct gm_group_step step = run_group_step_make(broker, job, run);
    return gm_group_speedup(&step, run->device_count);
}

struct gm_group_use gm_broker_run_group_use(const struct gm_broker *broker,
                                            const struct gm_broker_job *job,
                                            const struct gm_broker_segment *run, uint32_t offered)
{
    const struct gm_group_step step = run_group_step_make(broker, job, run);
    return gm_group_device_usage_estimate(
        &job->recipe, &step, offered,
        run->plan.purpose == GM_SEGMENT_TRAIN
            ? useful_speedup_max(broker, job, &run->lease->key, run->lease->slot)
            : INFINITY);
}

/* A dispute's rerun gets one device, since its outcome must not depend on several. So does a
   trusted worker with a faulty device: nobody audits it, so that device must not compute under
   another slot's lease. */
uint32_t gm_broker_run_devices_max(const struct gm_broker *broker,
                                   const struct gm_broker_segment *run)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &run->lease->key);
    const bool alone =
        peer == NULL || run->plan.purpose == GM_SEGMENT_DISPUTE || has_faulty_device(peer);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &run->lease->job);
    return alone ? 1 : gm_broker_run_group_use(broker, job, run, GM_SLOTS_MAX).used;
}

/* A segment's first step says nothing about the group's size, since it may load the base model and
   then runs on one device. */
void gm_broker_run_devices_record(struct gm_broker *broker, struct gm_broker_segment *run,
                                  uint32_t devices)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &run->lease->key);
    run->device_count = devices;
    if (peer == NULL || peer->slots[run->lease->slot].group == 0 || gm_broker_segment_done(run) < 2)
        return;
    const uint32_t allowed = gm_broker_run_devices_max(broker, run),
                   used = devices > 0 ? devices : 1;
    if (allowed > 1)
        peer->group_shown = used < allowed ? used : 0;
}
