/* The cost and time of a DiLoCo job. */
#include <math.h>

#include "foundations/base/mem.h"
#include "roles/client/estimate_plan.h"
#include "training/job/cost.h"

static const double ROUND_S = 1.5; /* the seconds of messaging overhead per round */

/* ---- the job with replicas ---- */

static uint32_t least_multiple(uint32_t a, uint32_t b)
{
    uint32_t multiple = a;
    while (multiple % b != 0)
        multiple += a;
    return multiple;
}

/* Returns the size of the outer optimizer's state: the weights, their rounding error, the momentum
   and the newest updates. */
static uint64_t outer_state_bytes(const struct gm_estimate_job *job)
{
    return 3 * job->weights_bytes + GM_DILOCO_UPDATES_KEPT * job->update_bytes;
}

struct gm_estimate_job gm_estimate_job_with_diloco(const struct gm_estimate_job *job,
                                                   uint32_t replicas, uint32_t inner_steps)
{
    struct gm_estimate_job out = *job;
    struct gm_recipe *recipe = &out.recipe;
    const uint32_t shards = least_multiple(recipe->shard_count, replicas);
    const double gradients_flops = job->gradient_flops * recipe->shard_count;
    const uint64_t outer_bytes = 2 * outer_state_bytes(job) + replicas * job->update_bytes;
    recipe->diloco = (struct gm_diloco){.replicas = replicas,
                                        .inner_steps = inner_steps,
                                        .step_count = recipe->step_count,
                                        .shard_count = shards / replicas,
                                        .update_fanin = recipe->update_fanin,
                                        .state_count = recipe->state_count};
    recipe->shard_count = recipe->update_fanin = replicas;
    recipe->step_count = gm_diloco_rounds(&recipe->diloco);
    recipe->samples_per_step *= inner_steps;
    recipe->evaluate_every = (recipe->evaluate_every + inner_steps - 1) / inner_steps;
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    out.sizes.cost.step_flops -= (uint64_t)(gradients_flops - gradients_flops / replicas);
    out.gradient_flops = gradients_flops / shards;
    out.trusted_sums_flops = (double)outer_bytes * GM_COST_FLOPS_A_BYTE;
    out.trusted_init_flops = (double)outer_state_bytes(job) * GM_COST_FLOPS_A_BYTE;
    out.sizes.weights_bytes = job->weights_bytes;
    out.sizes.delivery_bytes = job->update_bytes;
    out.sizes.waiting = gm_job_waiting_results_max(&inner);
    out.sizes.memory[GM_TASK_PACK] = job->sizes.memory[GM_TASK_UPDATE];
    out.sizes.memory[GM_TASK_UPDATE] = (struct gm_task_memory){
        .plain_bytes = outer_bytes, .least_bytes = outer_bytes, .offloaded_bytes = outer_bytes};
    return out;
}

/* ---- a round ---- */

/* Returns the expected number of audits in `steps` steps of a provider's replica. A NULL device
   stands for one of unknown speed. */
static double replica_audit_count(const struct view *view, const struct gm_estimate_device *device,
                                  double steps)
{
    return gm_audit_expected_count((uint32_t)steps, device == NULL
                                                        ? gm_audit_rate_ppm(0, 0)
                                                        : gm_estimate_audit_ppm(view, device));
}

static double replica_duration_s(const struct view *view, const struct gm_estimate_device *device,
                                 double steps)
{
    return gm_estimate_segment_s(view, device, steps,
                                 device->trusted ? 0 : replica_audit_count(view, device, steps));
}

static uint32_t capable_device_count(const struct view *view)
{
    uint32_t count = 0;
    for (size_t i = 0; i < view->market->device_count; i++)
        count += gm_estimate_can_run_segments(view, &view->market->devices[i]);
    return count;
}

/* The devices that get replicas; returns their number. */
static size_t trainers_find(const struct view *view,
                            const struct gm_estimate_device *trainers[static GM_SUPPLY_ROWS])
{
    const struct gm_estimate_market *market = view->market;
    uint64_t best_rate = 0;
    size_t count = 0;
    for (size_t i = 0; i < market->device_count; i++) {
        if (market->devices[i].flops_per_s > best_rate &&
            gm_estimate_can_run_segments(view, &market->devices[i]))
            best_rate = market->devices[i].flops_per_s;
    }
    for (size_t i = 0; i < market->device_count; i++) {
        const struct gm_estimate_device *device = &market->devices[i];
        const double rate = (double)device->flops_per_s;
        if (gm_estimate_can_run_segments(view, device) &&
            (device->trusted ? gm_fit_is_fast_enough(rate, (double)best_rate)
                             : gm_fit_is_worth_a_replica(rate, (double)best_rate,
                                                         view->job->recipe.shard_count)))
            trainers[count++] = device;
    }
    return count;
}

struct round {
    double seconds;      /* the time until the last replica's update has arrived */
    double start_s;      /* extra time in the first round, to download the base model and weights */
    double replica_s;    /* the average time of one replica */
    uint32_t by_trusted; /* the number of replicas on trusted workers, which are not replayed */
    const struct gm_estimate_device *provider; /* any provider that runs a replica, or NULL */
};

/* How many standard deviations the largest of n draws lies above their mean: about sqrt(2 ln n). */
static double expected_max_z_score(size_t n)
{
    double ln = 0;
    for (size_t i = 1; i < n; i++)
        ln += 1 / ((double)i + 0.5);
    return sqrt(2 * ln);
}

/* Simulates one round, in which each replica goes to the device that would finish it first. */
static struct round round_simulate(const struct view *view,
                                   const struct gm_estimate_device *const *trainers, size_t count,
                                   double steps)
{
    const struct gm_estimate_job *job = view->job;
    double busy_s[GM_SUPPLY_ROWS] = {0};
    struct round round = {0};
    for (uint32_t replica = 0; count > 0 && replica < job->recipe.shard_count; replica++) {
        size_t next = 0;
        double end_s = HUGE_VAL;
        for (size_t i = 0; i < count; i++) {
            const double up_s = upload_s(view, trainers[i], job->update_bytes);
            const double own_s = busy_s[i] + replica_duration_s(view, trainers[i], steps) + up_s +
                                 up_s / DOWN_TIMES + (trainers[i]->trusted ? ROUND_S : 0);
            next = own_s < end_s ? i : next;
            end_s = fmin(end_s, own_s);
        }
        const struct gm_estimate_device *device = trainers[next];
        const double own_s = replica_duration_s(view, device, steps);
        busy_s[next] += fmax(own_s, upload_s(view, device, job->update_bytes));
        round.seconds = fmax(round.seconds, end_s);
        round.start_s =
            fmax(round.start_s, base_download_s(view, device) +
                                    upload_s(view, device, job->weights_bytes) / DOWN_TIMES);
        round.replica_s += own_s / job->recipe.shard_count;
        round.by_trusted += device->trusted;
        round.provider = device->trusted ? round.provider : device;
    }
    /* The round waits for the replica that drew the most audits. Their number is a Poisson count.
     */
    const size_t providers = gm_u64_min(count, job->recipe.shard_count - round.by_trusted);
    if (round.provider != NULL)
        round.seconds += expected_max_z_score(providers) *
                         sqrt(replica_audit_count(view, round.provider, steps)) *
                         gm_estimate_audit_s(view, round.provider);
    return round;
}

/* Returns the fastest trusted device with enough memory for DiLoCo's outer step, or NULL. */
static const struct gm_estimate_device *outer_step_device_find(const struct view *view)
{
    const struct gm_estimate_device *best = NULL;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (device->trusted && task_fits_device(view, device, GM_TASK_UPDATE) &&
            (best == NULL || device->flops_per_s > best->flops_per_s))
            best = device;
    }
    return best;
}

static double outer_step_s(const struct gm_estimate_job *job,
                           const struct gm_estimate_device *trusted)
{
    const uint64_t moved_bytes =
        3 * job->weights_bytes + (job->recipe.shard_count + 1) * job->update_bytes;
    return compute_s(trusted, job->trusted_sums_flops) + gm_speed_store_ms(moved_bytes) / 1000;
}

/* ---- all rounds ---- */

static double evaluation_count(const struct gm_estimate_job *job)
{
    const struct gm_recipe *recipe = &job->recipe;
    if (recipe->evaluate_every == 0)
        return 0;
    return ceil((double)(recipe->step_count - job->first_step) / recipe->evaluate_every) + 1;
}

static bool all_are_vouched(const struct gm_estimate_device *const *devices, size_t count)
{
    while (count > 0 && is_vouched(devices[count - 1]))
        count--;
    return count == 0;
}

struct plan gm_estimate_rounds_plan(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_recipe *recipe = &job->recipe;
    const struct gm_estimate_device *trainers[GM_SUPPLY_ROWS],
        *trusted = outer_step_device_find(view);
    const size_t count = trainers_find(view, trainers);
    const double rounds = recipe->step_count - job->first_step, replicas = recipe->shard_count;
    const double steps =
        recipe->diloco.step_count - gm_diloco_steps_after(&recipe->diloco, job->first_step);
    const struct round round = round_simulate(view, trainers, count, steps / fmax(1, rounds));
    const double replica_flops = steps / fmax(1, rounds) * (double)job->sizes.cost.step_flops;
    const double evaluations_flops = evaluation_count(job) * (double)job->sizes.cost.evaluate_flops;
    const bool waits = gm_recipe_has_twins(recipe) || has_mandatory_replays(view);
    const bool vouched = count > 0 && all_are_vouched(trainers, count);
    const bool alone =
        count > 0 && !vouched &&
        (round.provider == NULL ||
         gm_estimate_replayer_find(view, round.provider,
                                   has_mandatory_replays(view) ? 0 : replica_flops) == NULL);
    const bool unchecked = vouched || (alone && (round.provider == NULL || !waits));
    const double chance =
        unchecked ? 0 : fmin(1, (double)(recipe->replay_ppm + recipe->replicate_ppm) / GM_PPM);
    const double runs = rounds * (replicas - round.by_trusted);
    const double replays = floor(runs * chance + MEDIAN_OFFSET);
    /* A late replica is run twice, and both runs are paid. */
    const double more = 3 * sqrt(runs * chance * (1 - chance)) + rounds;
    struct plan plan = {.checks_flops = replays * replica_flops + chance * evaluations_flops,
                        .spread_flops = more * replica_flops,
                        .reserve_flops = replicas * replica_flops + job->trusted_sums_flops,
                        .device_count = (uint32_t)count,
                        .slow_count = capable_device_count(view) - (uint32_t)count,
                        .audits =
                            replica_audit_count(view, round.provider, steps / fmax(1, rounds)),
                        .in_segments = true,
                        .lacks_trusted = trusted == NULL,
                        .lacks_second = alone && !unchecked};
    plan.flops = rounds * (replicas * replica_flops + job->trusted_sums_flops) + evaluations_flops +
                 plan.checks_flops + job->trusted_init_flops;
    if (count == 0 || trusted == NULL)
        return plan;
    /* Replays and evaluations use the devices' idle time first, and the job waits for the last of
       them. */
    const double round_s = ROUND_S + round.seconds + outer_step_s(job, trusted);
    const double beside_s =
        (plan.checks_flops + evaluations_flops) / replica_flops * round.replica_s;
    const double spare_s = rounds * round_s * fmax(0, (double)count - replicas);
    plan.seconds = round.start_s + rounds * round_s + fmax(0, beside_s - spare_s) / (double)count +
                   fmin(1, chance * replicas) * round.replica_s;
    return plan;
}
