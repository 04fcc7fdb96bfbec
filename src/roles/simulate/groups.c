/* Simulates several devices of one worker computing a segment together, as worker/server/group.c
   does in production. */
#include "roles/simulate/state.h"
#include "roles/worker/group.h"
#include "verification/rules/group.h"

/* The disk speed at which a joining device loads the base model. */
static const double DISK_BYTES_PER_MS = 1e6;

struct gm_machine *gm_machine_group_first_device(const struct gm_market_sim *sim,
                                                 struct gm_machine *machine)
{
    return sim->options.groups ? machine - machine->slot : machine;
}

static void group_leaders_assign(const struct gm_market_sim *sim, struct gm_machine *devices)
{
    struct gm_group_slot slots[GM_SLOTS_MAX];
    for (uint32_t i = 0; i < sim->options.slot_count; i++) {
        const struct gm_simulate_worker *hands = devices[i].hands;
        slots[i] = hands[0].worker != NULL ? gm_group_slot_make(hands[0].worker, hands[1].worker,
                                                                devices[i].lead, sim->now_ms)
                                           : (struct gm_group_slot){.lead = GM_GROUP_NO_LEAD};
    }
    gm_group_assign(slots, sim->options.slot_count);
    for (uint32_t i = 0; i < sim->options.slot_count; i++)
        devices[i].lead = slots[i].lead;
}

static bool can_be_borrowed_by(const struct gm_machine *device, const struct gm_machine *lead)
{
    return device->lead == lead->slot && device->borrower == NULL && !device->lost;
}

uint64_t gm_simulate_group_devices_borrow(struct gm_market_sim *sim, struct gm_machine *lead,
                                          struct gm_sim_segment *segment)
{
    const struct gm_sim_job *job = segment->job;
    struct gm_machine *devices = lead - lead->slot;
    const uint64_t frozen_bytes = gm_job_frozen_bytes(&job->inner, &job->inner_programs);
    uint32_t wanted = 1;
    bool loads = false;
    gm_simulate_group_devices_release(sim, lead);
    segment->device_count = 1;
    if (!sim->options.groups)
        return 0;
    group_leaders_assign(sim, devices);
    for (uint32_t i = 0; (lead->loaded == job || frozen_bytes == 0) && i < sim->options.slot_count;
         i++)
        wanted += can_be_borrowed_by(&devices[i], lead);
    wanted = gm_group_devices_needed(job->inner.shard_count, wanted);
    lead->loaded = job;
    for (struct gm_machine *device = devices; segment->device_count < wanted; device++) {
        if (!can_be_borrowed_by(device, lead))
            continue;
        loads |= device->loaded != job;
        device->loaded = job;
        device->borrower = lead;
        segment->device_count++;
    }
    return loads ? (uint64_t)((double)frozen_bytes / DISK_BYTES_PER_MS) : 0;
}

double gm_simulate_group_saved_ms(const struct gm_sim_segment *segment,
                                  const struct gm_sim_times *times, uint32_t shard_count)
{
    if (segment->device_count < 2 || shard_count < 2)
        return 0;
    const struct gm_group_step step = {
        .shard_count = shard_count,
        .shard_ms = times->shard_ms,
        .copy_ms = gm_speed_copy_ms(gm_task_outputs_bytes(segment->job->inner_programs.gradient))};
    return shard_count * times->shard_ms * (1 - 1 / gm_group_speedup(&step, segment->device_count));
}

void gm_simulate_lent_device_reclaim(struct gm_market_sim *sim, struct gm_machine *device)
{
    device->lead = GM_GROUP_NO_LEAD;
    if (device->borrower == NULL)
        return;
    device->borrower->lost_member = true;
    device->borrower = NULL;
    sim->recalls++;
}

void gm_simulate_group_devices_release(const struct gm_market_sim *sim, struct gm_machine *lead)
{
    struct gm_machine *devices = lead - lead->slot;
    lead->lost_member = false;
    for (uint32_t i = 0; i < sim->options.slot_count; i++) {
        if (devices[i].borrower == lead)
            devices[i].borrower = NULL;
    }
}

enum gm_status gm_simulate_group_step_end(struct gm_market_sim *sim, struct gm_machine *lead,
                                          bool *repeats)
{
    const size_t first = (size_t)(lead - sim->machines) - lead->slot;
    bool shared = false;
    for (size_t i = first; i < first + sim->options.slot_count; i++) {
        struct gm_machine *device = &sim->machines[i];
        if (device->borrower != lead)
            continue;
        shared = true;
        if (!gm_simulate_random_fault(sim, sim->options.faults.device_loss_ppm))
            continue;
        sim->member_losses++;
        device->lost = lead->lost_member = true;
        GM_TRY(gm_simulate_workers_notify(sim, i, GM_WORKER_ANSWER_FAILED, NULL));
    }
    *repeats = lead->lost_member;
    sim->group_steps += shared && !*repeats;
    gm_simulate_group_devices_release(sim, lead);
    return GM_OK;
}
