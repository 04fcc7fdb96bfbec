#include "roles/client/estimate.h"

#include <math.h>

#include "roles/client/estimate_plan.h"
#include "training/job/best.h"
#include "training/job/cost.h"
#include "verification/rules/length.h"

static const double OPEN_S = 1;    /* the seconds that it takes to start a segment */
static const double RESERVE = 1.1; /* the safety margin of a suggested budget */

/* ---- the job ---- */

/* Returns the bytes that a worker hashes per FLOP in one step (with DiLoCo, one inner step). */
static double traced_bytes_per_flop(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs, double step_flops)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs own = gm_diloco_inner_programs(programs);
    if (!gm_profile_is_exact(recipe->profile))
        return 0;
    return (inner.shard_count * gm_speed_traced_bytes(own.gradient) +
            gm_speed_traced_bytes(own.update)) /
           step_flops;
}

enum gm_status gm_estimate_job_make(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs, uint32_t first_step,
                                    uint64_t audit_samples, struct gm_estimate_job *out,
                                    struct gm_error *err)
{
    struct gm_job_sizes sizes;
    GM_TRY(gm_job_sizes_make(recipe, programs, &sizes, err));
    GM_TRY(gm_job_sizes_lower(recipe, programs, &sizes, err));
    if (recipe->site_count > 0) /* A federated job does not run in segments. */
        sizes.cost = (struct gm_segment_cost){.step_flops = 1,
                                              .evaluate_flops = sizes.flops[GM_TASK_EVALUATE]};
    const bool initialises = first_step == 0 && (recipe->given_count < recipe->state_count ||
                                                 gm_diloco_is_outer(recipe));
    *out = (struct gm_estimate_job){
        .recipe = *recipe,
        .first_step = first_step,
        .full_batches = recipe->step_count - 1,
        .initialises = initialises,
        .site_flops = gm_cost_sites_flops(recipe, programs, 1),
        .sizes = sizes,
        .gradient_flops = fmax(1, (double)sizes.flops[GM_TASK_GRADIENT]),
        .traced_bytes_per_flop =
            traced_bytes_per_flop(recipe, programs, (double)sizes.cost.step_flops),
        .gathered_bytes_per_flop = gm_speed_gathered_bytes(programs->gradient) /
                                   fmax(1, (double)sizes.flops[GM_TASK_GRADIENT]),
        .trusted_init_flops = initialises ? (double)sizes.trusted_flops[GM_TASK_INIT] : 0,
        .trusted_sums_flops = gm_cost_reduce_update_flops(recipe, programs)};
    for (uint32_t i = 0; i < recipe->param_count; i++) {
        const struct gm_tensor_desc *desc = &programs->gradient->inputs[i].desc;
        out->weights_bytes += gm_tensor_size_bytes(desc);
        out->update_bytes += sizeof(uint32_t) * gm_int4_words(gm_tensor_count(desc));
    }
    gm_op_set_add_program(&out->operations, programs->gradient);
    GM_TRY(gm_estimate_audit_costs(recipe, programs, audit_samples, &out->audit, err));
    /* If a sampled audit exceeded the limits, any audit of a segment may do so. The estimate then
       assumes that every result is replayed. */
    out->owed_ppm = out->audit.limited ? GM_PPM : gm_audit_owed_ppm(out->audit.unreached.ppm);
    out->recipe = gm_audit_recipe_owing(recipe, out->owed_ppm);
    return GM_OK;
}

/* ---- one device ---- */

static bool device_supports_job(const struct gm_estimate_job *job,
                                const struct gm_estimate_device *device)
{
    return gm_op_set_holds(&device->operations, &job->operations);
}

static bool device_can_compute(const struct view *view, const struct gm_estimate_device *device)
{
    const struct gm_estimate_job *job = view->job;
    return job->recipe.site_count == 0 && task_fits_device(view, device, GM_TASK_GRADIENT) &&
           (device->profiles >> gm_profile_offer(job->recipe.profile) & 1) != 0 &&
           device_supports_job(job, device) &&
           (device->trusted || device->price_min <= view->market->price);
}

bool gm_estimate_can_run_shards(const struct view *view, const struct gm_estimate_device *device)
{
    const double up_s = upload_s(view, device, view->job->sizes.upload_bytes[GM_TASK_GRADIENT]);
    return device_can_compute(view, device) &&
           (device->trusted ||
            !gm_fit_upload_is_too_long(1000 * up_s,
                                       1000 * compute_s(device, view->job->gradient_flops)));
}

bool gm_estimate_takes_trusted_tasks(const struct view *view,
                                     const struct gm_estimate_device *device)
{
    return device->trusted && device_can_compute(view, device) &&
           task_fits_device(view, device, GM_TASK_REDUCE) &&
           task_fits_device(view, device, GM_TASK_UPDATE) &&
           task_fits_device(view, device, GM_TASK_EVALUATE);
}

bool gm_estimate_can_run_segments(const struct view *view, const struct gm_estimate_device *device)
{
    const struct gm_recipe inner = gm_diloco_inner(&view->job->recipe), *recipe = &inner;
    const struct gm_fit_offer offer = device_fit_offer(device);
    return device_can_compute(view, device) && gm_segment_suits(recipe) &&
           gm_fit_offer_can_run_segment(&view->job->sizes, &offer);
}

static double step_ms(const struct view *view, const struct gm_estimate_device *device)
{
    return 1000 * compute_s(device, (double)view->job->sizes.cost.step_flops);
}

static struct gm_group_step group_step_estimate(const struct view *view,
                                                const struct gm_estimate_device *device)
{
    return gm_group_step_make(&view->job->recipe, &view->job->sizes, (double)device->flops_per_s);
}

/* Returns the speedup from spreading a step over the devices of this device's worker. It is 1 for
   DiLoCo, whose plan gives each device its own replicas. */
static double group_speedup(const struct view *view, const struct gm_estimate_device *device)
{
    if (device->group_devices < 2 || gm_diloco_is_outer(&view->job->recipe))
        return 1;
    const struct gm_group_step step = group_step_estimate(view, device);
    return gm_group_speedup(&step, gm_group_size(&step, device->group_devices, INFINITY));
}

uint32_t gm_estimate_audit_ppm(const struct view *view, const struct gm_estimate_device *device)
{
    const uint64_t evidence_bytes = (uint64_t)view->job->audit.bytes;
    return gm_audit_rate_ppm(step_ms(view, device), 1000 * upload_s(view, device, evidence_bytes));
}

/* An audit copies a state to and from the device and computes a gradient twice. One audit in four
   computes the whole step and one gradient instead. */
double gm_estimate_audit_s(const struct view *view, const struct gm_estimate_device *device)
{
    const struct gm_estimate_job *job = view->job;
    return hashed_steps_s(view, device,
                          1.75 * job->gradient_flops + (double)job->sizes.cost.step_flops /
                                                           group_speedup(view, device) / 4) +
           (2 * gm_speed_copy_ms(job->sizes.state_bytes) + job->audit.ms) / 1000;
}

/* Returns a provider's overhead per step for staying auditable: it copies the state to the host now
   and then, and an audit repeats the steps since the last copy. */
static double state_copy_overhead_s(const struct view *view, double step_s, double chance)
{
    const double copy_ms = gm_speed_copy_ms(view->job->sizes.state_bytes);
    const double every = gm_diloco_is_outer(&view->job->recipe)
                             ? 1
                             : gm_audit_state_copy_interval(chance, 1000 * step_s, copy_ms);
    const double hold_ms = gm_speed_state_copy_stall_ms(view->job->sizes.state_bytes, 1000 * step_s,
                                                        view->job->recipe.shard_count);
    return hold_ms / 1000 / every + chance * step_s * (every - 1) / 2;
}

/* Audit evidence is uploaded while the steps run, so only the slower of the two counts. */
double gm_estimate_segment_s(const struct view *view, const struct gm_estimate_device *device,
                             double steps, double audits)
{
    const struct gm_estimate_job *job = view->job;
    const double flops = (double)job->sizes.cost.step_flops / group_speedup(view, device);
    const double step_s =
        device->trusted
            ? unhashed_steps_s(view, device, flops)
            : hashed_steps_s(view, device, flops) +
                  state_copy_overhead_s(view, hashed_steps_s(view, device, flops), audits / steps);
    return OPEN_S + fmax(steps * step_s + audits * gm_estimate_audit_s(view, device),
                         audits * upload_s(view, device, (uint64_t)job->audit.bytes));
}

/* ---- estimating segments, and choosing between segments and shards ---- */

/* Returns the fastest device that can run segments, or NULL. A provider's device is preferred to a
   trusted one unless it is much slower. The speedup from a worker's further devices counts only if
   its key has enough verified work. */
static const struct gm_estimate_device *trainer_find(const struct view *view)
{
    const struct gm_estimate_device *best = NULL;
    double best_rate = -1;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        const bool established =
            device->vouched ||
            (double)device->verified_flops >= GM_AUDIT_PROBATION * view->job->gradient_flops;
        const double rate =
            (double)device->flops_per_s * (device->trusted ? 0.5
                                           : established   ? group_speedup(view, device)
                                                           : 1);
        if (rate > best_rate && gm_estimate_can_run_segments(view, device)) {
            best = device;
            best_rate = rate;
        }
    }
    return best;
}

/* Ranks a device for replaying the trainer's segments; higher is better. A trusted worker ranks
   above providers if it keeps up with the trainer, and below them otherwise. */
static int replayer_rank(const struct gm_estimate_device *device,
                         const struct gm_estimate_device *trainer)
{
    if (!device->trusted)
        return 1;
    return gm_fit_is_fast_enough((double)device->flops_per_s, (double)trainer->flops_per_s) ? 2 : 0;
}

/* Returns the device that would recompute a segment of `flops` to verify it, or NULL. */
const struct gm_estimate_device *gm_estimate_replayer_find(const struct view *view,
                                                           const struct gm_estimate_device *trainer,
                                                           double flops)
{
    const struct gm_estimate_device *found = NULL;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (device->owner != trainer->owner && gm_estimate_can_run_segments(view, device) &&
            gm_fit_replay_is_timely((double)device->flops_per_s, (double)trainer->flops_per_s,
                                    flops, view->market->segment_ms) &&
            (found == NULL || replayer_rank(device, trainer) > replayer_rank(found, trainer)))
            found = device;
    }
    return found;
}

/* The totals of the segments into which the broker would split the job on one device. */
struct segments {
    double count, seconds;
    /* The number of one-step segments that are replayed to verify their evaluation. */
    double evaluations;
};

static struct segments segments_simulate(const struct view *view,
                                         const struct gm_estimate_device *trainer, bool checked)
{
    const struct gm_estimate_job *job = view->job;
    const double up_s = upload_s(view, trainer, job->sizes.state_bytes);
    const uint32_t rate_ppm = gm_estimate_audit_ppm(view, trainer);
    double trust = trainer->vouched ? GM_SEGMENT_STEPS_MAX
                                    : (double)trainer->verified_flops / job->gradient_flops;
    struct segments all = {0, 0, 0};
    for (uint32_t first = job->first_step, steps; first < job->recipe.step_count; first += steps) {
        steps = gm_length_segment_steps(&(struct gm_length_facts){
            .recipe = &job->recipe,
            .segment_ms = view->market->segment_ms,
            .step_ms = step_ms(view, trainer) / group_speedup(view, trainer),
            .upload_ms = 1000 * up_s,
            .first = first,
            .end_max = gm_length_segment_end_step_max(&job->recipe, first, job->recipe.step_count,
                                                      checked),
            .steps_max = trainer->trusted
                             ? UINT64_MAX
                             : gm_audit_segment_steps_max((uint64_t)fmin(trust, UINT32_MAX))});
        const double audits = trainer->trusted ? 0
                              : trust < GM_AUDIT_PROBATION
                                  ? steps
                                  : gm_audit_expected_count(steps, rate_ppm);
        const double own_s = gm_estimate_segment_s(view, trainer, steps, audits);
        /* A state is uploaded while the next segment runs. */
        all.seconds += all.count == 0 ? own_s : fmax(own_s, up_s);
        all.count++;
        all.evaluations += checked && gm_length_step_may_be_best(&job->recipe, first + steps);
        trust += audits;
    }
    all.seconds += up_s;
    return all;
}

/* Estimates the job in segments on `trainer`. A segment is replayed whole or not at all, so a job
   of few segments rarely costs the mean, and the median number of replays is used instead. */
static struct plan trainer_plan_estimate(const struct view *view,
                                         const struct gm_estimate_device *trainer)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_recipe *recipe = &job->recipe;
    const double flops = steps_remaining(job) * (double)job->sizes.cost.step_flops +
                         evaluations_remaining(job) * (double)job->sizes.cost.evaluate_flops;
    const bool twins = gm_recipe_has_twins(recipe);
    const bool waits = twins || has_mandatory_replays(view);
    const bool checked =
        !is_vouched(trainer) && !twins && gm_estimate_replayer_find(view, trainer, 0) != NULL;
    const struct segments all = segments_simulate(view, trainer, checked);
    const double count =
        /* The first and the last segment are short, and do not count. */
        fmax(1, all.count - all.evaluations - 2);
    const double evaluating_flops = all.evaluations * ((double)job->sizes.cost.step_flops +
                                                       (double)job->sizes.cost.evaluate_flops);
    const double work_s = all.seconds + hashed_steps_s(view, trainer,
                                                       evaluations_remaining(job) *
                                                           (double)job->sizes.cost.evaluate_flops);
    const struct gm_estimate_device *second =
        gm_estimate_replayer_find(view, trainer, has_mandatory_replays(view) ? 0 : flops / count);
    const double chance =
        is_vouched(trainer) || (second == NULL && !waits)
            ? 0
            : fmin(1, (double)(recipe->replay_ppm + recipe->replicate_ppm) / GM_PPM);
    const double replays = floor(count * chance + MEDIAN_OFFSET);
    const double most = fmin(count, ceil(count * chance + 3 * sqrt(count * chance * (1 - chance))));
    struct plan plan = {.checks_flops =
                            replays * (flops - evaluating_flops) / count + evaluating_flops,
                        .spread_flops = (most - replays) * flops / count,
                        .reserve_flops = (double)job->sizes.cost.step_flops * (twins ? 2 : 1),
                        .seconds = base_download_s(view, trainer) + work_s,
                        .in_segments = true,
                        .lacks_second = waits && !is_vouched(trainer) && second == NULL};
    if (second != NULL && replays > 0 && twins)
        plan.seconds = fmax(plan.seconds,
                            base_download_s(view, second) + unhashed_steps_s(view, second, flops) /
                                                                group_speedup(view, second));
    else if (second != NULL && replays > 0)
        plan.seconds =
            fmax(plan.seconds, work_s / count + hashed_steps_s(view, second, plan.checks_flops) /
                                                    group_speedup(view, second));
    plan.flops = flops + plan.checks_flops + job->trusted_init_flops;
    for (size_t i = 0; i < view->market->device_count; i++)
        plan.device_count += gm_estimate_can_run_segments(view, &view->market->devices[i]);
    return plan;
}

/* Estimates the job in segments. If a second worker must run every step too, the trainer uses only
   as many of its devices as that worker can keep up with. */
static struct plan segments_plan(const struct view *view, const struct gm_estimate_device *trainer)
{
    const struct gm_recipe *recipe = &view->job->recipe;
    const struct gm_estimate_device *twin = gm_recipe_has_twins(recipe) && !is_vouched(trainer)
                                                ? gm_estimate_replayer_find(view, trainer, 0)
                                                : NULL;
    const double gain_max =
        twin == NULL
            ? INFINITY
            : gm_group_speedup_max_with_twin((double)trainer->flops_per_s,
                                             (double)twin->flops_per_s * group_speedup(view, twin));
    const struct gm_group_step step = group_step_estimate(view, trainer);
    const struct gm_group_use use =
        gm_group_device_usage_estimate(recipe, &step, trainer->group_devices, gain_max);
    struct gm_estimate_device limited = *trainer;
    limited.group_devices = use.used;
    struct plan plan = trainer_plan_estimate(view, &limited);
    plan.group = use;
    return plan;
}

static struct plan plan_choose(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *trainer = trainer_find(view);
    struct gm_mode_capacity capacity = {0};
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        const struct gm_mode_device described = {
            .trusted = device->trusted,
            .fits_shards = device_can_compute(view, device),
            .fits_the_rest = gm_estimate_takes_trusted_tasks(view, device),
            .uploads_slowly = !gm_estimate_can_run_shards(view, device),
            .fits_segments = gm_estimate_can_run_segments(view, device),
            .flops_per_s = (double)device->flops_per_s,
            .gain = group_speedup(view, device),
            .upload_ms = 1000 * upload_s(view, device, job->sizes.upload_bytes[GM_TASK_GRADIENT])};
        gm_mode_capacity_add(&capacity, &job->sizes, &described);
    }
    /* Assume a trusted worker, since no job starts before one has connected. */
    capacity.has_trusted = true;
    const struct plan segments = trainer != NULL ? segments_plan(view, trainer) : (struct plan){0};
    const enum gm_mode mode = gm_mode_choose(&(struct gm_mode_facts){
        .recipe = &job->recipe,
        .sizes = &job->sizes,
        .capacity = &capacity,
        .policy = view->market->segments,
        .lease_ms = GM_MODE_LEASE_MS_DEFAULT,
        .step = job->first_step,
        .lacks_twin = segments.lacks_second && gm_recipe_has_twins(&job->recipe)});
    return trainer != NULL && gm_mode_is_segments(mode) ? segments : gm_estimate_shards_plan(view);
}

/* ---- the quote ---- */

/* Estimates the cost of a job that no connected device can run yet, by assuming two providers with
   a verified track record. */
static struct plan plan_without_devices(const struct gm_estimate_job *job,
                                        const struct gm_estimate_market *market)
{
    struct gm_estimate_market assumed = *market;
    assumed.segments = GM_SEGMENTS_NEVER;
    assumed.device_count = 2;
    for (size_t i = 0; i < assumed.device_count; i++)
        assumed.devices[i] = (struct gm_estimate_device){.owner = i,
                                                         .profiles = UINT64_MAX,
                                                         .memory_bytes = UINT64_MAX,
                                                         .verified_flops = UINT64_MAX,
                                                         .operations = job->operations};
    struct plan plan = gm_estimate_shards_plan(&(struct view){job, &assumed, false, HUGE_VAL});
    /* The budget must also last if only a trusted worker comes. */
    assumed.device_count = 1;
    assumed.devices[0].trusted = true;
    const struct plan alone =
        gm_estimate_shards_plan(&(struct view){job, &assumed, false, HUGE_VAL});
    plan.spread_flops = fmax(plan.spread_flops, alone.flops - plan.flops);
    plan.device_count = 0;
    return plan;
}

/* Estimates a job whose buyer supplies the data step by step. That data is not known yet, so the
   result is an upper bound. */
static struct plan fed_job_plan_estimate(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *trainer = trainer_find(view);
    struct plan plan =
        trainer != NULL ? segments_plan(view, trainer) : (struct plan){.in_segments = true};
    struct gm_recipe own = job->recipe;
    /* Replays for work that audits cannot check are added below, on top of those that verify the
       generated tokens. */
    own.replay_ppm -= job->owed_ppm;
    plan.checks_flops =
        trainer != NULL && is_vouched(trainer) && gm_recipe_has_twins(&own)
            ? 0
            : steps_remaining(job) * (gm_feed_verification_flops(&own, &job->sizes.cost.fed) +
                                      (double)job->sizes.cost.step_flops * job->owed_ppm / GM_PPM);
    plan.flops = steps_remaining(job) * (double)job->sizes.cost.step_flops + plan.checks_flops +
                 job->trusted_init_flops;
    plan.reserve_flops = (double)job->sizes.cost.step_flops * (gm_recipe_has_twins(&own) ? 2 : 1);
    return plan;
}

/* Returns a lower bound on a fed job's work. Only the full batches count, since the others, such as
   an evaluation's, may have just one rollout task. */
static double fed_job_min_flops(const struct gm_estimate_job *job)
{
    const double step_flops = (double)gm_feed_least_flops(&job->recipe, &job->sizes.cost.fed);
    return fmax(job->full_batches, 1.0 / job->recipe.shard_count) * step_flops;
}

static struct plan plan_make(const struct view *view)
{
    if (view->job->recipe.fed)
        return fed_job_plan_estimate(view);
    if (gm_diloco_is_outer(&view->job->recipe))
        return gm_estimate_rounds_plan(view);
    if (view->job->recipe.site_count > 0)
        return gm_estimate_sites_plan(view);
    const struct plan plan = plan_choose(view);
    return plan.device_count > 0 ? plan : plan_without_devices(view->job, view->market);
}

/* Only a trusted worker makes a job's initial state, in whatever mode the steps run. */
static bool can_run_init_task(const struct view *view)
{
    bool can = !view->job->initialises;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        can = can || (device->trusted && task_fits_device(view, device, GM_TASK_INIT));
    }
    return can;
}

/* Rounds a budget up to two significant digits, so that it is easy to type. */
static uint64_t round_up(double nano)
{
    const uint64_t whole = (uint64_t)ceil(fmin(nano, (double)GM_COST_NANO_MAX));
    uint64_t unit = 1;
    while (whole / unit >= 100)
        unit *= 10;
    return (whole + unit - 1) / unit * unit;
}

static void quote_rounds_fill(const struct gm_estimate_job *job, const struct plan *plan,
                              struct gm_estimate *quote)
{
    quote->rounds = (struct gm_estimate_rounds){
        .count = job->recipe.step_count - job->first_step,
        .replicas = job->recipe.diloco.replicas,
        .update_bytes = job->update_bytes,
        .weights_bytes = job->weights_bytes,
        .base_bytes = job->sizes.frozen_bytes,
        .audits = plan->audits,
        .slow_count = plan->slow_count,
        .host_bytes = gm_fit_segment_host_bytes(job->sizes.state_bytes, job->sizes.weights_bytes),
        .trusted_bytes = job->sizes.memory[GM_TASK_UPDATE].plain_bytes};
    quote->memory_bytes = quote->alone_bytes = gm_fit_device_bytes(&job->sizes);
}

struct gm_estimate gm_estimate_make(const struct gm_estimate_job *job,
                                    const struct gm_estimate_market *market, uint64_t budget_nano)
{
    const double nano_per_flop = (double)market->price / (double)GM_COST_UNIT;
    const struct plan fast = plan_make(&(struct view){job, market, false, HUGE_VAL});
    const struct plan slow = plan_make(&(struct view){job, market, true, HUGE_VAL});
    const double high = fmax(fast.flops + fast.spread_flops, slow.flops + slow.spread_flops);
    struct gm_estimate quote = {
        .cost_high_nano = high * nano_per_flop,
        .memory_bytes = job->sizes.memory[GM_TASK_GRADIENT].offloaded_bytes,
        .host_bytes = job->sizes.memory[GM_TASK_GRADIENT].host_bytes,
        .alone_bytes = job->recipe.fed ? gm_fit_device_bytes(&job->sizes)
                                       : job->sizes.memory[GM_TASK_GRADIENT].least_bytes,
        .held_bytes = job->recipe.fed ? gm_fit_segment_host_bytes(job->sizes.state_bytes, 0) : 0,
        .fed = job->recipe.fed,
        .lacks_segments = market->segments == GM_SEGMENTS_NEVER &&
                          (job->recipe.fed || gm_diloco_is_outer(&job->recipe)),
        .stops_early = job->recipe.patience != 0 || job->buyer_stops};
    /* The broker rounds what it sets aside for each task up to a whole nano-credit. */
    if (market->price != 0)
        quote.budget_nano = round_up((RESERVE * high + fast.reserve_flops) * nano_per_flop +
                                     3.0 * job->recipe.shard_count);
    const double budget = (double)(budget_nano != 0 ? budget_nano : quote.budget_nano);
    const struct plan plan = plan_make(&(struct view){
        job, market, false,
        market->price == 0 ? HUGE_VAL : budget / GM_AUDIT_NEWCOMERS_PART / nano_per_flop});
    bool rated = true;
    for (size_t i = 0; i < market->device_count; i++) {
        quote.has_trusted |= market->devices[i].trusted;
        quote.trusted_knows |=
            market->devices[i].trusted && device_supports_job(job, &market->devices[i]);
        quote.old_count += !device_supports_job(job, &market->devices[i]);
        rated &= market->devices[i].flops_per_s != 0;
    }
    quote.cost_nano = plan.flops * nano_per_flop;
    if (job->recipe.tariff == GM_TARIFF_ANSWERS)
        quote.cost_low_nano = fed_job_min_flops(job) * nano_per_flop;
    quote.checks_nano = plan.checks_flops * nano_per_flop;
    quote.device_count = plan.device_count;
    quote.in_segments = plan.in_segments;
    quote.group = plan.group;
    quote.lacks_second = plan.lacks_second;
    quote.lacks_trusted = plan.lacks_trusted ||
                          !can_run_init_task(&(struct view){job, market, false, HUGE_VAL}) ||
                          (plan.device_count > 0 && !plan.in_segments && plan.seconds == 0);
    const bool starts = quote.has_trusted && !quote.lacks_trusted && !quote.lacks_segments &&
                        plan.device_count > 0 &&
                        !(quote.lacks_second && gm_recipe_has_twins(&job->recipe));
    quote.seconds = starts && rated ? plan.seconds : 0;
    quote.seconds_high = quote.seconds > 0 ? fmax(quote.seconds, slow.seconds) : 0;
    if (gm_diloco_is_outer(&job->recipe))
        quote_rounds_fill(job, &plan, &quote);
    return quote;
}
