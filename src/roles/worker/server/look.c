#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"

/* Records in the status snapshot how long a lease took once it ends, and when the oldest open lease
   began. */
static void lease_duration_note(struct gm_runner_look *look, struct gm_hand *hand)
{
    const bool held = gm_worker_lease_held(hand->worker);
    if (held && hand->leased_ns == 0)
        hand->leased_ns = look->now_ns;
    if (!held && hand->leased_ns != 0) {
        look->lease_ms[look->lease_count++ % GM_RUNNER_LEASES] =
            (look->now_ns - hand->leased_ns) / 1000000;
        hand->leased_ns = 0;
    }
    if (held && (look->leased_ns == 0 || hand->leased_ns < look->leased_ns))
        look->leased_ns = hand->leased_ns;
}

/* Records a finished step. A segment can end after any step, so the owner's schedule need only
   allow time for one step and the upload after it. A DiLoCo replica needs time for all its
   steps. */
void gm_hand_step_note(struct gm_hand *hand)
{
    const uint64_t now_ns = gm_clock_monotonic_ns();
    hand->steps++;
    if (!gm_worker_in_replica(hand->worker))
        hand->leased_ns = hand->steps > 1 ? hand->stepped_ns : now_ns;
    hand->stepped_ns = now_ns;
}

/* A slot has two worker state machines that take turns. Returns the one that has the device. */
const struct gm_worker *gm_slot_worker(const struct gm_slot *slot)
{
    const enum gm_worker_phase first = gm_worker_phase(slot->hands[0].worker);
    const enum gm_worker_phase second = gm_worker_phase(slot->hands[1].worker);
    const bool waits = first == GM_WORKER_WAITING || slot->hands[0].copied;
    return slot->hands[waits && second != GM_WORKER_WAITING].worker;
}

/* Records when the slot last did useful work. Work that the broker voids counts as idle time, or
   --exit-when-idle would never stop a worker with a broken GPU. */
static void last_work_time_note(struct gm_runner_look *look, struct gm_slot *slot)
{
    const uint64_t void_ns = gm_worker_void_since_ms(gm_slot_worker(slot)) * 1000000;
    look->rested[slot->number] = void_ns != 0;
    if (slot->hands[0].leased_ns != 0 || slot->hands[1].leased_ns != 0)
        slot->worked_ns = look->now_ns;
    else if (void_ns != 0)
        slot->worked_ns = gm_u64_min(slot->worked_ns, void_ns);
    look->workless_ns = gm_u64_max(look->workless_ns, slot->worked_ns);
}

/* Copies the device's state into the status snapshot. Both of the slot's state machines are asked,
   but only the one that has the device reports anything. */
static void device_status_note(struct gm_runner_look *look, const struct gm_slot *slot)
{
    const struct gm_worker *first = slot->hands[0].worker, *second = slot->hands[1].worker;
    const char *unopened = gm_worker_unopened(first);
    look->closed[slot->number] = atomic_load(&slot->closed);
    look->flops_per_s[slot->number] = atomic_load(&slot->flops_per_s);
    memcpy(look->unopened[slot->number],
           unopened[0] != '\0' ? unopened : gm_worker_unopened(second), GM_WORKER_HINDRANCE_SIZE);
    look->yields_after_audit[slot->number] =
        gm_worker_yields_after_audit(first) || gm_worker_yields_after_audit(second);
    look->yields_after_broker[slot->number] =
        gm_worker_yields_after_broker(first) || gm_worker_yields_after_broker(second);
    look->returned_count += gm_worker_returned_count(first) + gm_worker_returned_count(second);
}

void gm_runner_look_note(struct gm_runner *runner)
{
    struct gm_runner_look *look = &runner->look;
    (void)pthread_mutex_lock(&runner->lock);
    look->now_ns = gm_clock_monotonic_ns();
    look->leased_ns = 0;
    look->in_replica = false;
    look->returned_count = 0;
    look->workless_ns = runner->start_ns;
    for (uint32_t i = 0; i < runner->config.slot_count; i++) {
        look->steps[i] = 0;
        for (int j = 0; j < GM_HANDS; j++) {
            struct gm_hand *hand = &runner->slots[i].hands[j];
            lease_duration_note(look, hand);
            look->steps[i] += hand->copied ? 0 : hand->steps;
        }
        const struct gm_worker *worker = gm_slot_worker(&runner->slots[i]);
        last_work_time_note(look, &runner->slots[i]);
        device_status_note(look, &runner->slots[i]);
        look->segments[i] = gm_worker_running(worker);
        look->runs[i] = gm_worker_run(worker);
        look->in_replica = look->in_replica || gm_worker_in_replica(worker);
        look->downloads[i] = atomic_load(&runner->bases.awaited[i]);
        look->phases[i] = gm_slot_device_user(&runner->slots[i]) != i ? GM_WORKER_RUNNING
                                                                      : gm_worker_phase(worker);
        memcpy(look->hindrances[i], gm_worker_hindrance(worker), GM_WORKER_HINDRANCE_SIZE);
    }
    look->download_bytes = atomic_load(&runner->bases.download_bytes);
    look->received_bytes = atomic_load(&runner->bases.received_bytes);
    gm_runner_demand_note(runner);
    gm_runner_activities_note(runner);
    gm_runner_health_note(runner);

    (void)pthread_mutex_unlock(&runner->lock);
}

void gm_runner_look(struct gm_runner *runner, struct gm_runner_look *out)
{
    (void)pthread_mutex_lock(&runner->lock);
    *out = runner->look;
    (void)pthread_mutex_unlock(&runner->lock);
}
