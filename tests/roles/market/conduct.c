/* Decides how the workers of a simulated market behave, and which faults hit them. */
#include "roles/broker/state/query.h"
#include "roles/broker/state/trust.h"
#include "sim_state.h"

enum { SLEEP_MS = 30000, SLOW_TIMES = 8, SICK_TAINT = 2000, RESTART_PPM = 200000 };

static uint64_t profiles_of(const struct gm_sim *sim, const struct gm_machine *machine)
{
    static const uint64_t sets[] = {1 << GM_PROFILE_EXACT, 1 << GM_PROFILE_FAST, GM_PROFILES_ALL};
    if (!sim->options.mixed || (machine->trusted && machine->slot == 1))
        return GM_PROFILES_ALL;
    return sets[machine->slot % 3];
}

/* Sets each simulated machine's role and speed. In segments, one gradient of the first job takes
   `work_ms`, mostly for hashing. */
void gm_sim_machines_cast(struct gm_sim *sim)
{
    const struct gm_sim_options *options = &sim->options;
    const struct gm_program *gradient = sim->market.jobs->inner_programs.gradient;
    const uint64_t flops = gm_program_flops(gradient);
    const double unit_ms =
        gm_machine_task_ms(&(struct gm_machine){.flops_per_s = 1}, gradient, flops, true);
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        struct gm_machine *machine = &sim->market.machines[i];
        const uint64_t work_ms = options->work_ms * (machine->trusted ? options->house_slow : 1);
        machine->liar = gm_sim_key_of(sim, machine) + options->liar_count >=
                        options->house_count + options->worker_count;
        if (!machine->trusted &&
            gm_sim_key_of(sim, machine) < options->house_count + options->hopper_count)
            machine->cores = GM_PROFILE_TENSOR25;
        machine->misconduct = options->misconduct;
        machine->colludes = machine->liar && options->colludes;
        machine->shuns_disputes = machine->liar && options->shuns_disputes;
        machine->profiles = profiles_of(sim, machine);
        machine->claimed_devices = machine->liar && options->groups ? GM_SLOTS_MAX : 0;
        machine->flops_per_s = 1 + (uint64_t)(unit_ms / (double)work_ms);
        machine->claimed_flops_per_s =
            (options->segments ? 1 + flops * 1000 / work_ms : options->flops_per_s) *
            (machine->liar && options->boast != 0 ? options->boast : 1);
    }
}

/* ---- running a task ---- */

/* Checks that every input of a live lease is stored, and readable by the lease's holder. Returns
   false if one is missing because the broker has lost blobs. */
static bool inputs_check(struct gm_sim *sim, const struct gm_machine *machine,
                         const struct gm_broker_lease *lease, const struct gm_task *task)
{
    for (uint32_t i = 0;
         lease != NULL && lease->state == GM_BROKER_LEASE_LIVE && i < task->input_count; i++) {
        const struct gm_task_input *input = &task->inputs[i];
        const struct gm_hash *root =
            input->kind == GM_TASK_INPUT_SLICE ? &input->slice.root : &input->root;
        if (input->kind == GM_TASK_INPUT_GENERATED ||
            (input->kind == GM_TASK_INPUT_SLICE && task->profile == GM_PROFILE_PRIVATE))
            continue;
        const bool stored = gm_blob_table_find(&sim->at->blobs, root) != NULL;
        if (!stored && *gm_sim_blobs_missing(sim))
            return false;
        GM_SIM_CHECK(sim, gm_broker_may_read(sim->at->broker, &machine->key.public_key, root),
                     "an input of a live lease may not be read");
        GM_SIM_CHECK(sim, stored, "an input of a live lease is not stored");
    }
    return true;
}

static bool will_lie_about_task(const struct gm_sim *sim, size_t index, const struct gm_task *task,
                                const struct gm_program *program)
{
    const struct gm_machine *machine = &sim->market.machines[index];
    const struct gm_sim_options *options = &sim->options;
    static const struct gm_broker_job any_job;
    if (!machine->liar || sim->task_counts[index] < options->lie_after ||
        (options->wary && gm_broker_key_is_new(sim->at->broker, &any_job, &machine->key.public_key,
                                               gm_program_flops(program))))
        return false;
    return options->lie != GM_SIM_LIE_LARGE ||
           gm_hash_equal(&task->program,
                         &options->labs[options->lab_count - 1].recipe.gradient_program);
}

static void lie_choose(struct gm_sim *sim, uint32_t hand, struct gm_sim_conduct *conduct)
{
    const enum gm_sim_lie lie = sim->options.lie;
    const bool found = lie >= GM_SIM_LIE_WIDE && lie <= GM_SIM_LIE_SUSPEND;
    if (lie == GM_SIM_LIE_DIVERGED || (lie == GM_SIM_LIE_ALTERED && gm_sim_chance(sim, 100000)))
        conduct->diverges = !conduct->diverges;
    else
        conduct->taint = hand + 1;
    conduct->caught = found && gm_sim_chance(sim, sim->options.catch_ppm);
    conduct->evasion = found ? (enum gm_evasion)(lie - GM_SIM_LIE_WIDE) : GM_EVADES_NOT;
}

/* Returns a task's simulated duration. For a capacity proof's chain of matmuls it follows from the
   operation count, and otherwise it is random. */
static uint64_t task_duration_ms(struct gm_sim *sim, const struct gm_machine *machine,
                                 const struct gm_simulate_worker *hand, bool lies)
{
    const struct gm_sim_options *options = &sim->options;
    const uint64_t now_ms = sim->market.now_ms;
    const bool slow = now_ms < options->busy_ms ||
                      (options->slow_from_ms != 0 && now_ms >= options->slow_from_ms);
    const uint64_t times = machine->trusted ? options->house_slow : slow ? SLOW_TIMES : 1;
    const uint64_t about_ms =
        options->work_ms * times / (lies && options->lie_times != 0 ? options->lie_times : 1);
    if (hand->chain != NULL)
        return 1 + hand->done.flops * times * 1000 / options->flops_per_s;
    return about_ms / 2 + gm_sim_random(sim) % (about_ms + 1);
}

void gm_sim_task_conduct(void *ctx, uint32_t index, const struct gm_task *task, bool by_cpu)
{
    struct gm_sim *sim = ctx;
    const struct gm_machine *machine = &sim->market.machines[index / 2];
    struct gm_simulate_worker *hand = &sim->market.machines[index / 2].hands[index % 2];
    const struct gm_broker_lease *lease = gm_simulate_lease_find(machine->at, hand->lease);
    struct gm_sim_conduct *conduct = &hand->conduct;
    sim->at = machine->at;
    GM_SIM_CHECK(sim,
                 task->profile == GM_PROFILE_PRIVATE || (machine->profiles >> task->profile & 1),
                 "a task of a profile that its device does not offer");
    *conduct = (struct gm_sim_conduct){
        .diverges = conduct->diverges,
        .status = inputs_check(sim, machine, lease, task) ? GM_OK : GM_NOT_FOUND};
    if (!gm_sim_help_note(sim, index, task))
        conduct->status = GM_REFUSED;
    const bool lies = will_lie_about_task(sim, index / 2, task, hand->program);
    if (lies)
        lie_choose(sim, index, conduct);
    if (index < 2 && !by_cpu && task->profile == GM_PROFILE_EXACT && lease != NULL &&
        (lease->role == GM_BROKER_REPLAY || lease->role == GM_BROKER_REDO) &&
        gm_sim_chance(sim, sim->options.sick_ppm))
        conduct->taint = SICK_TAINT;
    conduct->compute_ms = (double)task_duration_ms(sim, machine, hand, lies);
    sim->task_counts[index / 2]++;
    sim->chain_count += hand->chain != NULL;
}

/* ---- faults that hit workers ---- */

/* Applies a fault to a worker's whole process, with all its devices. */
static void process_fault_apply(struct gm_sim *sim, size_t index, enum gm_sim_lid blow)
{
    struct gm_market_sim *market = &sim->market;
    const size_t first = index - market->machines[index].slot;
    sim->kill_count += blow == GM_SIM_LID_KILLS;
    for (size_t i = first; i < first + market->options.slot_count; i++) {
        if (blow == GM_SIM_LID_KILLS)
            gm_simulate_workers_stop(market, i);
        else if (blow == GM_SIM_LID_SLEEPS)
            market->machines[i].wakes_ms = market->now_ms + SLEEP_MS;
        else
            GM_SIM_MUST(sim, gm_simulate_workers_notify(market, i, GM_WORKER_SUSPEND, &err));
    }
}

static bool is_challenged(const struct gm_sim *sim, const struct gm_machine *machine)
{
    return machine->hands[0].worker != NULL && sim->market.now_ms >= machine->wakes_ms &&
           (gm_worker_phase(machine->hands[0].worker) == GM_WORKER_ANSWERING ||
            gm_worker_phase(machine->hands[1].worker) == GM_WORKER_ANSWERING);
}

/* Returns whether the worker is replaying another's DiLoCo replica. Such a replay is paid only if
   it is complete (docs/internals/segments.md). */
static bool replays_replica(const struct gm_worker *worker)
{
    return worker != NULL && gm_worker_run(worker).count != 0 &&
           gm_worker_running(worker).purpose == GM_SEGMENT_REPLAY;
}

static void owner_game_maybe_start(struct gm_sim *sim, size_t index)
{
    enum { GAME_MS = 20000 };
    struct gm_market_sim *market = &sim->market;
    struct gm_machine *machine = &market->machines[index];
    if (machine->trusted || market->now_ms <= machine->wakes_ms ||
        market->now_ms < machine->resumes_ms || replays_replica(machine->hands[0].worker) ||
        replays_replica(machine->hands[1].worker) ||
        !gm_simulate_random_fault(market, sim->options.yield_ppm))
        return;
    machine->resumes_ms = market->now_ms + gm_sim_random(sim) % GAME_MS;
    GM_SIM_MUST(sim, gm_simulate_workers_notify(market, index, GM_WORKER_YIELD, &err));
}

void gm_sim_workers_disturb(struct gm_sim *sim)
{
    const struct gm_sim_options *options = &sim->options;
    const uint64_t honest_flops =
        options->lie_after * gm_program_flops(sim->market.jobs->inner_programs.gradient);
    GM_SIM_CHECK(sim, sim->market.honest_ends == 0, "an honest worker has ended");
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        struct gm_machine *machine = &sim->market.machines[i];
        machine->forged_ppm = machine->honest_flops >= honest_flops ? options->forged_ppm : 0;
        if (!machine->trusted && !machine->liar && is_challenged(sim, machine) &&
            gm_sim_chance(sim, options->lid_ppm)) {
            process_fault_apply(sim, i, options->lid);
            sim->lid_count++;
        }
        sim->at = machine->at;
        owner_game_maybe_start(sim, i);
        const bool runs = machine->hands[0].worker != NULL;
        if (runs && gm_sim_chance(sim, options->kill_ppm))
            process_fault_apply(sim, i, GM_SIM_LID_KILLS);
        else if (!runs && !gm_sim_banned(sim, gm_sim_key_of(sim, machine)) &&
                 gm_sim_chance(sim, RESTART_PPM))
            GM_SIM_MUST(sim, gm_simulate_workers_start(&sim->market, i, &err));
    }
}
