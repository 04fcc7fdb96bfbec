/* The jobs of a simulation, and how much of the workers' time goes into their steps. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/state/table.h"
#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

static void job_cost_and_sizes_compute(struct gm_sim_job *job)
{
    const struct gm_recipe_programs *programs = &job->inner_programs;
    const struct gm_program *gradient = programs->gradient;
    job->cost = gm_segment_cost(&job->inner, programs);
    job->state_bytes = gm_program_outputs_bytes(programs->update, 0, job->inner.state_count);
    if (gm_diloco_is_inner(&job->inner)) {
        job->weights_bytes = gm_program_outputs_bytes(programs->update, 0, job->inner.param_count);
        job->update_bytes =
            gm_program_outputs_bytes(programs->diloco[GM_DILOCO_PACK], GM_REPLICA_UPDATE, 1);
    }
    for (uint32_t i = 0; i < gradient->input_count; i++) {
        if (gradient->inputs[i].source == GM_SOURCE_DATA)
            job->data_bytes +=
                job->inner.shard_count * gm_tensor_size_bytes(&gradient->inputs[i].desc);
    }
}

/* Makes one copy of a job. Each copy has another seed, so that its tasks and results are
   distinct. */
static enum gm_status job_copy_make(struct gm_sim_job *job, const struct gm_simulate_job *given,
                                    uint32_t copy, struct gm_error *err)
{
    job->given = given;
    job->recipe = *given->recipe;
    job->recipe.seed += copy;
    job->inner = gm_diloco_inner(&job->recipe);
    job->inner_programs = gm_diloco_inner_programs(given->programs);
    if (gm_segment_suits(&job->inner))
        job_cost_and_sizes_compute(job);
    job->step_ms = gm_mem_new(job->inner.step_count, sizeof *job->step_ms);
    job->shard_ms = gm_mem_new(job->recipe.shard_count, sizeof *job->shard_ms);
    gm_buf_init(&job->encoding, GM_RECIPE_ENCODED_MAX);
    if (job->step_ms == NULL || job->shard_ms == NULL ||
        gm_recipe_encode(&job->recipe, &job->encoding) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    job->name = gm_blake3(job->encoding.data, job->encoding.size_bytes);
    return GM_OK;
}

enum gm_status gm_simulate_jobs_make(struct gm_market_sim *sim, const struct gm_simulate_job *jobs,
                                     size_t count, struct gm_error *err)
{
    const uint32_t copies = sim->options.copy_count;
    sim->jobs = gm_mem_new(count * copies, sizeof *sim->jobs);
    sim->out->jobs = gm_mem_new(count * copies, sizeof *sim->out->jobs);
    if (sim->jobs == NULL || sim->out->jobs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    sim->job_count = sim->out->job_count = count * copies;
    for (size_t i = 0; i < sim->job_count; i++)
        GM_TRY(job_copy_make(&sim->jobs[i], &jobs[i / copies], (uint32_t)(i % copies), err));
    return GM_OK;
}

void gm_simulate_jobs_fini(struct gm_market_sim *sim)
{
    for (size_t i = 0; i < sim->job_count; i++) {
        gm_buf_fini(&sim->jobs[i].encoding);
        gm_mem_free(sim->jobs[i].step_ms);
        gm_mem_free(sim->jobs[i].shard_ms);
    }
    gm_mem_free(sim->jobs);
}

struct gm_sim_job *gm_simulate_job_named(const struct gm_market_sim *sim,
                                         const struct gm_hash *recipe)
{
    for (size_t i = 0; i < sim->job_count; i++) {
        if (gm_hash_equal(&sim->jobs[i].name, recipe))
            return &sim->jobs[i];
    }
    return NULL;
}

const struct gm_broker_lease *gm_simulate_lease_find(const struct gm_sim_broker *at,
                                                     const uint8_t lease[static GM_ID_BYTES])
{
    const struct gm_broker_id id = gm_broker_id_of(lease);
    return gm_broker_lease_find(at->broker, &id);
}

void gm_simulate_machine_job_set(struct gm_market_sim *sim, struct gm_machine *machine,
                                 struct gm_sim_job *job)
{
    if (machine->job != NULL && !machine->trusted) {
        const uint64_t ended_ms = sim->out->jobs[machine->job - sim->jobs].ended_ms;
        const uint64_t until_ms = ended_ms != 0 ? ended_ms : sim->now_ms;
        if (until_ms > machine->job_since_ms)
            machine->job->workers_ms += until_ms - machine->job_since_ms;
    }
    machine->job = job;
    if (machine->job_since_ms < sim->now_ms)
        machine->job_since_ms = sim->now_ms;
}

void gm_simulate_task_time_record(const struct gm_machine *machine,
                                  const struct gm_simulate_worker *hand)
{
    const struct gm_broker_lease *found = gm_simulate_lease_find(machine->at, hand->lease);
    const double compute_ms = machine->trusted ? 0 : hand->conduct.compute_ms;
    struct gm_sim_job *job = hand->job;
    if (found == NULL || job == NULL || found->role != GM_BROKER_RESULT ||
        found->task.kind != GM_TASK_GRADIENT || found->task.level != 0)
        return;
    const struct gm_task_id id = found->task;
    if (id.step != job->shard_step) {
        memset(job->shard_ms, 0, job->recipe.shard_count * sizeof *job->shard_ms);
        job->step_ms[id.step] = 0;
        job->shard_step = id.step;
    }
    job->step_ms[id.step] += (float)compute_ms - job->shard_ms[id.index];
    job->shard_ms[id.index] = (float)compute_ms;
}

/* Returns how many training steps come before the job's `step`. For a DiLoCo job, `step` is a
   round, and the inner steps of all replicas count. */
static uint32_t training_steps_before(const struct gm_recipe *recipe, uint32_t step)
{
    return gm_diloco_is_outer(recipe)
               ? recipe->diloco.replicas * gm_diloco_steps_after(&recipe->diloco, step)
               : step;
}

static double rounds_flops(const struct gm_sim_job *job)
{
    double flops =
        (double)job->cost.step_flops * training_steps_before(&job->recipe, job->recipe.step_count);
    for (uint32_t round = 0; round <= job->recipe.step_count; round++)
        flops += gm_graph_evaluates(&job->recipe, round) ? (double)job->cost.evaluate_flops : 0;
    return flops;
}

/* Returns the job's total FLOPs. In federated learning, a site runs the gradient program once per
   person in each of its local steps. */
static double job_flops(const struct gm_simulate_job *job)
{
    const struct gm_recipe *recipe = job->recipe;
    if (recipe->site_count == 0)
        return (double)gm_segment_flops(recipe, gm_segment_cost(recipe, job->programs), 0,
                                        recipe->step_count);
    return (double)gm_program_flops(job->programs->gradient) * recipe->samples_per_step *
           (recipe->local.count > 0 ? recipe->local.count : 1) * recipe->step_count;
}

static void job_progress_record(const struct gm_broker_job *job, struct gm_simulated_job *out)
{
    if (job == NULL || job->kept_count == 0)
        return;
    out->forged = gm_fake_root_taint_read(&job->kept[job->kept_count - 1]->roots[0]) != 0;
    out->doubtful_steps = job->doubtful_steps;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        out->evaluations += task->id.kind == GM_TASK_EVALUATE && task->id.index == 0;
        out->shards += task->id.kind == GM_TASK_GRADIENT && task->id.step == job->step &&
                       task->state == GM_BROKER_ACCEPTED;
    }
}

static double ratio_or_zero(double part, double whole)
{
    return whole > 0 ? part / whole : 0;
}

void gm_simulate_jobs_summarize(struct gm_market_sim *sim)
{
    double all_useful_ms = 0, all_ms = 0;
    for (size_t i = 0; i < sim->job_count; i++) {
        const struct gm_sim_job *job = &sim->jobs[i];
        struct gm_simulated_job *out = &sim->out->jobs[i];
        double useful_ms = 0;
        for (uint32_t step = 0; step < training_steps_before(&job->recipe, out->step); step++)
            useful_ms += (double)job->step_ms[step];
        job_progress_record(gm_simulate_broker_job(sim, i), out);
        out->alone_s =
            (gm_diloco_is_outer(&job->recipe) ? rounds_flops(job) : job_flops(job->given)) /
            (double)sim->options.flops_per_s;
        out->computing_share = ratio_or_zero(useful_ms, (double)job->workers_ms);
        all_useful_ms += useful_ms;
        all_ms += (double)job->workers_ms;
    }
    sim->out->computing_share = ratio_or_zero(all_useful_ms, all_ms);
}
