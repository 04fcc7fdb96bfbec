/* Simulates the work that precedes a DiLoCo round's steps: fetching the weights, or catching up by
   applying updates. */
#include "roles/simulate/state.h"

/* Returns how many of the segment's updates bring the machine's weights up to date. A result above
   terms->update_count means that the full weights must be fetched. */
static uint32_t missing_update_count(const struct gm_sim_round *held,
                                     const struct gm_sim_round *wanted,
                                     const struct gm_segment *terms)
{
    if (held->job != wanted->job)
        return UINT32_MAX;
    if (gm_hash_equal(&held->weights, &wanted->weights))
        return 0;
    const uint32_t count = wanted->number - held->number;
    const bool recomputed = count == 0 || (count < terms->update_count && held->number > 0 &&
                                           !gm_hash_equal(&held->update, &terms->updates[count]));
    return recomputed ? UINT32_MAX : count;
}

static double traced_program_ms(const struct gm_machine *machine, const struct gm_program *program)
{
    return gm_machine_task_ms(machine, program, gm_program_flops(program), true);
}

uint64_t gm_simulate_round_open(struct gm_market_sim *sim, struct gm_machine *machine,
                                const struct gm_sim_job *job, const struct gm_segment *terms)
{
    const struct gm_program *const *programs =
        (const struct gm_program *const *)job->inner_programs.diloco;
    const struct gm_sim_round round = {
        .job = job,
        .weights = gm_state_root(terms->state, terms->state_count),
        .update = terms->update_count > 0 ? terms->updates[0] : (struct gm_hash){{0}},
        .number = gm_diloco_run_at(&job->recipe.diloco, terms->first).task.step};
    const uint32_t lacked = missing_update_count(&machine->round, &round, terms);
    const bool whole = lacked > terms->update_count;
    const uint64_t bytes = whole ? job->weights_bytes : lacked * job->update_bytes;
    double ms =
        gm_speed_copy_ms(job->weights_bytes) + traced_program_ms(machine, programs[GM_DILOCO_INIT]);
    if (!whole && lacked > 0)
        ms += lacked * traced_program_ms(machine, programs[GM_DILOCO_APPLY]) +
              gm_speed_copy_ms(bytes + job->weights_bytes);
    machine->round = round;
    sim->out->jobs[job - sim->jobs].down_bytes += machine->trusted ? 0 : bytes;
    return (uint64_t)ms + (whole ? gm_machine_download_bulk(sim, machine, bytes)
                                 : gm_machine_download(sim, machine, bytes));
}
