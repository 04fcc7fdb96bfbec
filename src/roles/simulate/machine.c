/* Tracks when a simulated machine's device and network links are busy, using the speed model in
   rules/speed.h. */

#include "roles/simulate/state.h"
#include "training/job/cost.h"

double gm_machine_task_ms(const struct gm_machine *machine, const struct gm_program *program,
                          uint64_t flops, bool traced)
{
    return gm_speed_task_ms((double)machine->flops_per_s, (double)flops,
                            traced ? gm_speed_traced_bytes(program) : 0);
}

double gm_machine_outer_step_ms(const struct gm_machine *machine, const struct gm_program *program)
{
    return gm_machine_task_ms(machine, program, gm_cost_trusted_flops(program), false);
}

/* Reserves a device or link for `length_ms`, from `from_ms` at the earliest. Returns the time at
   which it is free again. */
static uint64_t resource_reserve(struct gm_line *line, uint64_t from_ms, uint64_t length_ms)
{
    line->last_ms = (line->free_ms >= from_ms ? line->last_ms : 0) + length_ms;
    line->free_ms = (line->free_ms > from_ms ? line->free_ms : from_ms) + length_ms;
    line->used_ms += length_ms;
    return line->free_ms;
}

/* Marks a device or link as busy from now to `until_ms`, without counting any time twice. */
static void resource_busy_until(struct gm_line *line, uint64_t now_ms, uint64_t until_ms)
{
    const uint64_t from_ms = line->free_ms > now_ms ? line->free_ms : now_ms;
    if (until_ms > from_ms)
        (void)resource_reserve(line, from_ms, until_ms - from_ms);
}

void gm_line_reservations_cancel(struct gm_line *line, uint64_t now_ms)
{
    if (line->free_ms <= now_ms)
        return;
    const uint64_t ahead_ms = line->free_ms - now_ms;
    line->used_ms -= ahead_ms < line->last_ms ? ahead_ms : line->last_ms;
    line->free_ms = now_ms;
}

uint64_t gm_machine_compute_reserve(struct gm_market_sim *sim, struct gm_machine *machine,
                                    uint64_t after_ms, double compute_ms)
{
    /* Carry the fraction of a millisecond over, so that very short tasks add up. */
    const uint64_t whole_ms = (uint64_t)(compute_ms + machine->device_rest_ms);
    machine->device_rest_ms += compute_ms - (double)whole_ms;
    /* Drop the time reserved by a task that was stopped. */
    gm_line_reservations_cancel(&machine->device, sim->now_ms);
    return resource_reserve(&machine->device, sim->now_ms + after_ms, whole_ms) - sim->now_ms;
}

/* Simulates a transfer over one direction of both the worker's link and the broker's. Returns the
   ms until the slower of the two is done. */
static uint64_t transfer_simulate_ms(struct gm_market_sim *sim, struct gm_machine *machine,
                                     struct gm_line *shared, uint64_t bytes)
{
    if (machine->trusted || bytes == 0)
        return 1;
    machine = gm_machine_group_first_device(sim, machine);
    const bool up = shared == &sim->line_in;
    struct gm_line *own = up ? &machine->up : &machine->down;
    (void)resource_reserve(own, sim->now_ms,
                           bytes * 1000 /
                               (up ? machine->up_bytes_per_s : machine->down_bytes_per_s));
    const uint64_t shared_ms =
        resource_reserve(shared, sim->now_ms, bytes * 1000 / sim->options.broker_bytes_per_s);
    const uint64_t until_ms = own->free_ms > shared_ms ? own->free_ms : shared_ms;
    resource_busy_until(&machine->link, sim->now_ms, until_ms);
    if (!up)
        resource_busy_until(&sim->line_sending, sim->now_ms, shared_ms);
    return 1 + until_ms - sim->now_ms;
}

uint64_t gm_machine_upload(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes)
{
    return transfer_simulate_ms(sim, machine, &sim->line_in, bytes);
}

uint64_t gm_machine_download(struct gm_market_sim *sim, struct gm_machine *machine, uint64_t bytes)
{
    return transfer_simulate_ms(sim, machine, &sim->line_out, bytes);
}

uint64_t gm_machine_download_bulk(struct gm_market_sim *sim, struct gm_machine *machine,
                                  uint64_t bytes)
{
    return transfer_simulate_ms(sim, machine, &sim->line_bases, bytes);
}

uint64_t gm_machine_base_fetch(struct gm_market_sim *sim, struct gm_machine *machine,
                               const struct gm_sim_job *job, const struct gm_program *program)
{
    const uint64_t model = UINT64_C(1)
                           << ((size_t)(job - sim->jobs) / sim->options.copy_count % 64);
    uint64_t *models = &gm_machine_group_first_device(sim, machine)->models;
    uint64_t base_bytes = 0;
    for (uint32_t i = 0; i < program->input_count && (*models & model) == 0; i++) {
        if (program->inputs[i].frozen)
            base_bytes += gm_tensor_size_bytes(&program->inputs[i].desc);
    }
    if (base_bytes == 0)
        return 0;
    const uint64_t base_ms = gm_machine_download_bulk(sim, machine, base_bytes);
    if (*models == 0)
        machine->job_since_ms = sim->now_ms + base_ms;
    *models |= model;
    return base_ms;
}
