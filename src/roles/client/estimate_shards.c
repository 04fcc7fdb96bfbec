/* Estimates the cost and time of a job whose steps are split into shards among the workers. */
#include <math.h>

#include "roles/client/estimate_plan.h"
#include "training/job/cost.h"

static const double TASK_S = 0.01; /* the seconds of messaging overhead per task */

/* Returns the fastest trusted device that can run the reductions, updates and evaluations, or
   NULL. */
static const struct gm_estimate_device *fastest_trusted_device_find(const struct view *view)
{
    const struct gm_estimate_device *best = NULL;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (gm_estimate_takes_trusted_tasks(view, device) &&
            (best == NULL || device->flops_per_s > best->flops_per_s))
            best = device;
    }
    return best;
}

static double shard_duration_s(const struct view *view, const struct gm_estimate_device *device)
{
    return hashed_steps_s(view, device, view->job->gradient_flops) + TASK_S;
}

/* Returns the seconds to upload a gradient. An untrusted worker also uploads its audit evidence
   each time. */
static double result_upload_s(const struct view *view, const struct gm_estimate_device *device)
{
    const uint64_t answer_bytes = device->trusted ? 0 : (uint64_t)view->job->audit.shard_bytes;
    return upload_s(view, device, view->job->sizes.upload_bytes[GM_TASK_GRADIENT] + answer_bytes);
}

/* Returns the seconds for which a step waits while the broker checks a provider's audit
   evidence. */
static double audit_check_s(const struct view *view, const struct gm_estimate_device *device)
{
    return device->trusted ? 0 : gm_speed_check_ms((uint64_t)view->job->audit.shard_bytes) / 1000;
}

/* How long a step waits for a provider's shard before the trusted worker computes it. */
static double shard_timeout_s(const struct view *view)
{
    const struct gm_estimate_device *trusted = fastest_trusted_device_find(view);
    return trusted == NULL || trusted->flops_per_s == 0
               ? HUGE_VAL
               : gm_fit_backup_after_ms(1000 * shard_duration_s(view, trusted),
                                        GM_MODE_LEASE_MS_DEFAULT) /
                     1000;
}

/* The devices that compute a step's shards. */
struct team {
    bool has[GM_SUPPLY_ROWS];
    double providers;
};

/* Removes from the team each trusted worker that is so much slower than `provider` that it would
   delay every step. */
static void trusted_stragglers_remove(const struct view *view,
                                      const struct gm_estimate_device *provider, struct team *team)
{
    const struct gm_estimate_job *job = view->job;
    const double fast_s = compute_s(provider, job->gradient_flops) +
                          upload_s(view, provider, job->sizes.upload_bytes[GM_TASK_GRADIENT]);
    const double steps = steps_remaining(job);
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (device->trusted &&
            gm_fit_is_straggler(1000 * compute_s(device, job->gradient_flops), steps, 1000 * fast_s,
                                steps * job->recipe.shard_count))
            team->has[i] = false;
    }
}

/* Removes the owners from the team for whom a job with twins has no seat. Any are as likely to be
   drawn as the first. */
static void unseated_owners_remove(const struct view *view, struct team *team)
{
    const struct gm_estimate_device *devices = view->market->devices;
    uint64_t seated = 0;
    if (view->market->seat_count == 0 || !gm_recipe_has_twins(&view->job->recipe))
        return;
    for (size_t i = 0; i < view->market->device_count; i++) {
        size_t first = 0;
        if (!team->has[i] || is_vouched(&devices[i]))
            continue;
        while (!team->has[first] || devices[first].owner != devices[i].owner)
            first++;
        team->has[i] = first < i || seated++ < view->market->seat_count;
        team->providers -= !team->has[i];
    }
}

/* Chooses the devices that compute shards, leaving out providers whose results would come too late.
   If shards outnumber devices, a provider takes a second one, whose upload waits for the first. */
static struct team shard_devices_choose(const struct view *view, bool with_providers)
{
    const size_t count = view->market->device_count;
    const double uploads = view->job->recipe.shard_count > count ? 2 : 1;
    const double late_s = with_providers ? shard_timeout_s(view) : 0;
    struct team team = {.providers = 0};
    for (size_t i = 0; i < count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        team.has[i] =
            gm_estimate_can_run_shards(view, device) &&
            (device->trusted ||
             shard_duration_s(view, device) + uploads * result_upload_s(view, device) < late_s);
        team.providers += team.has[i] && !device->trusted;
    }
    unseated_owners_remove(view, &team);
    for (size_t i = 0; i < count; i++) {
        if (team.has[i] && !view->market->devices[i].trusted)
            trusted_stragglers_remove(view, &view->market->devices[i], &team);
    }
    return team;
}

/* Simulates one step, in which each shard goes to the first free device. Adds each device's shard
   count to `shards`, and returns the seconds until the last is accepted, both times `weight`.
   Providers start at once, while a trusted worker has just done the update and may have
   `chores_flops` to do first. A device keeps computing while one result is uploading, but not while
   two are. */
static double step_simulate(const struct view *view, const struct team *team, double chores_flops,
                            double weight, double shards[static GM_SUPPLY_ROWS])
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *devices = view->market->devices;
    const size_t count = view->market->device_count;
    double free_s[GM_SUPPLY_ROWS], sent_s[GM_SUPPLY_ROWS] = {0}, end_s = 0;
    for (size_t i = 0; i < count; i++) {
        const double start_s =
            devices[i].trusted ? TASK_S / 2 + compute_s(&devices[i], chores_flops) : 0;
        free_s[i] = team->has[i] ? start_s : HUGE_VAL;
    }
    /* If providers outnumber shards, they take turns, and each gets a fraction of a shard per
       step. */
    const double part = fmin(1, job->recipe.shard_count / fmax(1, team->providers));
    /* With twins, a provider also repeats a shard for each of its own, unless others are idle. */
    const double twin_runs =
        fmin(2, fmax(1, 2.0 * job->recipe.shard_count / fmax(1, team->providers)));
    const double turns = fmax(job->recipe.shard_count, team->providers);
    for (uint32_t turn = 0; count > 0 && turn < turns; turn++) {
        size_t next = 0;
        for (size_t i = 1; i < count; i++)
            next = free_s[i] < free_s[next] ? i : next;
        if (free_s[next] == HUGE_VAL)
            break;
        const struct gm_estimate_device *device = &devices[next];
        const double weights_s =
            sent_s[next] == 0 ? upload_s(view, device, job->weights_bytes) / DOWN_TIMES : 0;
        const double runs =
            gm_recipe_has_twins(&job->recipe) && !is_vouched(device) ? twin_runs : 1;
        free_s[next] =
            fmax(free_s[next] + weights_s + runs * shard_duration_s(view, device), sent_s[next]);
        sent_s[next] = free_s[next] + result_upload_s(view, device);
        shards[next] += weight * part;
        end_s = fmax(end_s, sent_s[next] + audit_check_s(view, device));
    }
    return weight * end_s;
}

/* Simulates `steps` steps, and returns their seconds. In some, the trusted worker first runs an
   evaluation, or a replay that was drawn in the step before. */
static double steps_simulate(const struct view *view, const struct team *team, double steps,
                             double shards[static GM_SUPPLY_ROWS])
{
    const struct gm_estimate_job *job = view->job;
    const uint64_t *flops = job->sizes.trusted_flops;
    const double evaluating =
        steps * fmin(1, evaluations_remaining(job) / fmax(1, steps_remaining(job)));
    const double replays = (double)job->recipe.replay_ppm / GM_PPM * job->recipe.shard_count;
    const double replaying = team->providers == 0 ? 0 : (steps - evaluating) * fmin(1, replays);
    return step_simulate(view, team,
                         (double)flops[GM_TASK_EVALUATE] * gm_evaluation_task_count(&job->recipe),
                         evaluating, shards) +
           step_simulate(view, team, (double)flops[GM_TASK_GRADIENT], replaying, shards) +
           step_simulate(view, team, 0, steps - evaluating - replaying, shards);
}

/* Simulates all steps, and returns their seconds. The trusted workers train alone while providers
   download a large base model. */
static double job_simulate(const struct view *view, double shards[static GM_SUPPLY_ROWS])
{
    const struct team all = shard_devices_choose(view, true),
                      trusted = shard_devices_choose(view, false);
    double fetched_s = 0, unused[GM_SUPPLY_ROWS] = {0};
    for (size_t i = 0; i < view->market->device_count; i++)
        fetched_s =
            fmax(fetched_s, all.has[i] ? base_download_s(view, &view->market->devices[i]) : 0);
    const double steps = steps_remaining(view->job),
                 wait_s = fmin(fetched_s, shard_timeout_s(view));
    const double early =
        fetched_s > wait_s
            ? fmin(steps, (fetched_s - wait_s) / steps_simulate(view, &trusted, 1, unused))
            : 0;
    return wait_s + steps_simulate(view, &trusted, early, shards) +
           steps_simulate(view, &all, steps - early, shards);
}

/* The expected numbers of shards that are computed again to verify them. */
struct checks {
    double forced, replays, replicas;
};

/* Adds the expected replays and second runs of one worker's `tasks`. Their rate falls as its trust
   grows, so the tasks are simulated in strides that grow with the trust. */
static void expected_checks_add(const struct view *view, double trust, double tasks, bool has_peer,
                                struct checks *checks)
{
    const struct gm_estimate_market *market = view->market;
    const struct gm_recipe *recipe = &view->job->recipe;
    const double replay = (double)recipe->replay_ppm / GM_PPM;
    const double least = fmax((double)market->replica_ppm, recipe->replicate_ppm) / GM_PPM;
    const double full = market->audit_full_every == 0 ? 0 : 1 / (double)market->audit_full_every;
    const double forced = fmin(tasks, fmax(0, ceil((double)market->replay_first - trust)));
    checks->forced += forced;
    trust += forced;
    for (tasks -= forced; tasks > 0;) {
        const double stride = fmin(tasks, 1 + trust / 16);
        const double second = market->replica_ppm == 0 && !gm_recipe_has_twins(recipe)
                                  ? 0
                                  : (1 - replay) * fmax(least, 1 / fmax(1, floor(trust)));
        const double replayed = replay + (has_peer ? 0 : second);
        checks->replays += stride * replayed;
        checks->replicas += has_peer ? stride * second : 0;
        trust += stride * (replayed + (1 - replayed) * full);
        tasks -= stride;
    }
}

static struct checks checks_count(const struct view *view, const double shards[])
{
    const struct gm_estimate_device *devices = view->market->devices;
    const size_t count = view->market->device_count;
    struct checks checks = {0, 0, 0};
    for (size_t i = 0; i < count; i++) {
        double own = 0;
        bool first = true, has_peer = false;
        for (size_t j = 0; j < count; j++) {
            const bool same = devices[j].owner == devices[i].owner;
            own += same ? shards[j] : 0;
            first = first && !(same && j < i);
            has_peer = has_peer || (!same && !devices[j].trusted && shards[j] > 0);
        }
        if (first && !is_vouched(&devices[i]))
            expected_checks_add(view, (double)devices[i].verified_flops / view->job->gradient_flops,
                                own, has_peer, &checks);
    }
    return checks;
}

static double sums_flops(const struct gm_estimate_job *job)
{
    return steps_remaining(job) * job->trusted_sums_flops + job->trusted_init_flops;
}

static double evaluations_flops(const struct gm_estimate_job *job)
{
    return evaluations_remaining(job) * (double)job->sizes.trusted_flops[GM_TASK_EVALUATE] *
           gm_evaluation_task_count(&job->recipe);
}

/* Returns what the broker reserves while all gradients of a step are leased. */
static double step_reserve_flops(const struct gm_estimate_job *job)
{
    const uint32_t runs = gm_cost_reserved_runs(&job->recipe, GM_TASK_GRADIENT, job->payee_count);
    return job->recipe.shard_count *
           (runs * job->gradient_flops + (double)job->sizes.trusted_flops[GM_TASK_GRADIENT]);
}

struct plan gm_estimate_sites_plan(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const double steps = steps_remaining(job), sites = job->recipe.site_count;
    const double paid = fmin((double)job->payee_count, sites);
    const double stand_in_flops =
        (double)job->sizes.trusted_flops[GM_TASK_GRADIENT] * gm_cost_gradient_levels(&job->recipe);
    /* The margin covers a paid key that holds all other datasets too, and a trusted worker that
       stands in for a quarter of the sites. */
    return (struct plan){
        .flops = steps * paid * job->site_flops + sums_flops(job) + evaluations_flops(job),
        .spread_flops =
            steps * ((paid > 0 ? sites - paid : 0) * job->site_flops + sites / 4 * stand_in_flops),
        .reserve_flops = step_reserve_flops(job)};
}

struct plan gm_estimate_shards_plan(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *trusted = fastest_trusted_device_find(view);
    const double own = job->gradient_flops,
                 replay = (double)job->sizes.trusted_flops[GM_TASK_GRADIENT];
    const double steps = steps_remaining(job), tasks = steps * job->recipe.shard_count;
    double shards[GM_SUPPLY_ROWS] = {0}, by_trusted = 0, trusted_devices = 0;
    const double dealt_s = job_simulate(view, shards);
    struct plan plan = {0};
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        plan.device_count += gm_estimate_can_run_shards(view, device);
        trusted_devices += device->trusted && gm_estimate_can_run_shards(view, device);
        by_trusted += device->trusted ? shards[i] : 0;
    }
    const struct checks checks = gm_profile_is_exact(job->recipe.profile)
                                     ? checks_count(view, shards)
                                     : (struct checks){0, 0, 0};
    const double halved = fmax(0, checks.forced - ceil(view->newcomers_flops / replay));
    const double sums = sums_flops(job), evaluations = evaluations_flops(job);
    const double paid = gm_profile_is_exact(job->recipe.profile) || job->payee_count > 0 ? own : 0;
    plan.checks_flops =
        (checks.forced - halved / 2 + checks.replays) * replay + checks.replicas * own;
    plan.flops = (tasks - by_trusted - halved / 2) * paid + by_trusted * replay +
                 plan.checks_flops + sums + evaluations;
    /* The margin covers three standard deviations of the random checks, and a quarter of the tasks
       moving to a trusted worker, which may cost more for the same task. */
    plan.spread_flops =
        3 * sqrt(checks.replays + checks.replicas) * replay +
        (trusted_devices > 0 ? fmin(tasks / 4, tasks - by_trusted) * (replay - paid) : 0);
    plan.reserve_flops = step_reserve_flops(job);
    if (trusted != NULL) {
        const double again = (checks.forced + checks.replays + by_trusted) * own;
        plan.seconds = steps * (TASK_S + gm_speed_store_ms(job->weights_bytes) / 1000) +
                       compute_s(trusted, sums + checks.forced * own) +
                       fmax(dealt_s, compute_s(trusted, again + evaluations) / trusted_devices);
    }
    return plan;
}
