/* What a round of DiLoCo asks of a simulated machine beside its steps. */
#include "broker/state/table.h"
#include "simulate/state.h"

/* How many of the segment's updates lead from the machine's weights to the segment's. More than it
   has: the weights must be fetched. */
static uint32_t updates_lacked(const struct gm_sim_round *held, const struct gm_sim_round *wanted,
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

/* What an open lease names must be there for its worker. */
static enum gm_status blobs_check(const struct gm_market_sim *sim, const struct gm_machine *machine,
                                  const struct gm_simulate_worker *hand,
                                  const struct gm_hash *roots, uint32_t count, struct gm_error *err)
{
    const struct gm_broker_blobs *blobs = &sim->config.blobs;
    const struct gm_broker_id id = gm_broker_id_of(hand->lease);
    const struct gm_broker_lease *lease = gm_broker_lease_find(sim->broker, &id);
    for (uint32_t i = 0; lease != NULL && lease->state == GM_BROKER_LEASE_LIVE && i < count; i++) {
        if (!blobs->has(blobs->ctx, &roots[i]) ||
            !gm_broker_may_read(sim->broker, &machine->key.public_key, &roots[i]))
            return gm_error_set(err, GM_INTERNAL, "a replica names a blob that it cannot fetch");
    }
    return GM_OK;
}

static double program_ms(const struct gm_machine *machine, const struct gm_program *program)
{
    return gm_machine_task_ms(machine, program, gm_program_flops(program), true);
}

enum gm_status gm_simulate_round_open(struct gm_market_sim *sim, struct gm_machine *machine,
                                      const struct gm_simulate_worker *hand,
                                      const struct gm_segment *terms, uint64_t *out_ms,
                                      struct gm_error *err)
{
    const struct gm_sim_job *job = hand->segment.job;
    const struct gm_program *const *programs =
        (const struct gm_program *const *)job->inner_programs.diloco;
    const struct gm_sim_round round = {
        .job = job,
        .weights = gm_state_root(terms->state, terms->state_count),
        .update = terms->update_count > 0 ? terms->updates[0] : (struct gm_hash){{0}},
        .number = gm_diloco_run_at(&job->recipe.diloco, terms->first).task.step};
    const uint32_t lacked = updates_lacked(&machine->round, &round, terms);
    const bool whole = lacked > terms->update_count;
    const uint64_t bytes = whole ? job->weights_bytes : lacked * job->update_bytes;
    GM_TRY(blobs_check(sim, machine, hand, terms->state, terms->state_count, err));
    GM_TRY(blobs_check(sim, machine, hand, terms->updates, terms->update_count, err));
    double ms =
        gm_machine_copy_ms(job->weights_bytes) + program_ms(machine, programs[GM_DILOCO_INIT]);
    if (!whole && lacked > 0)
        ms += lacked * program_ms(machine, programs[GM_DILOCO_APPLY]) +
              gm_machine_copy_ms(bytes + job->weights_bytes);
    machine->round = round;
    sim->out->jobs[job - sim->jobs].down_bytes += machine->house ? 0 : bytes;
    *out_ms = (uint64_t)ms + (whole ? gm_machine_download_bulk(sim, machine, bytes)
                                    : gm_machine_download(sim, machine, bytes));
    return GM_OK;
}

void gm_simulate_updates_shift(const struct gm_recipe *recipe, const struct gm_task *task,
                               struct gm_hash *roots)
{
    for (uint32_t i = recipe->state_count - GM_DILOCO_UPDATES_KEPT + 1; i < recipe->state_count;
         i++)
        roots[i] = task->inputs[i - 1].root;
}
