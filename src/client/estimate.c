#include "client/estimate.h"

#include <math.h>

#include "client/estimate_plan.h"
#include "job/best.h"
#include "job/cost.h"
#include "message/features.h"
#include "segment/room.h"

/* The broker's rules (broker/segment/, broker/schedule/uplink.c and broker/billing/pay.c). */
enum {
    GAIN_TIMES = 2, /* segments must be so much faster than shards, and save so long */
    GAIN_S = 30,
    HOUSE_GRADIENT_S_MAX = 120,
    STEP_S_MAX = 1800,
    UPLOAD_S_FREE = 30,
    HELD_ROUNDS = 2,
    UPLOAD_TIMES = 10, /* a segment against the upload of its state... */
    LONGEST_TIMES = 3, /* ...and against the operator's segment time */
    SLOWEST_PART = 4,  /* of a worker's speed, which its replay needs */
    NEWCOMERS_PART = 10,
};
static const double TASK_S = 0.01; /* the messages around a task */
static const double RESERVE = 1.1; /* of a suggested budget */

/* ---- the job ---- */

static uint64_t outputs_bytes(const struct gm_program *program)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < program->output_count; i++)
        sum += gm_tensor_size_bytes(&program->values[program->outputs[i].value]);
    return sum;
}

static enum gm_status memory_plan(const struct gm_program *program, enum gm_profile profile,
                                  struct gm_task_memory *out, struct gm_error *err)
{
    if (program == NULL)
        return GM_OK;
    GM_TRY(gm_task_memory_plain(program, out, err));
    return gm_task_memory_lower(program, profile, out, err);
}

static enum gm_status steps_size(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs, uint32_t first_step,
                                 struct gm_estimate_job *out, struct gm_error *err)
{
    const struct gm_program *gradient = programs->gradient, *evaluate = programs->evaluate;
    const bool initialises = first_step == 0 && recipe->given_count < recipe->state_count;
    *out = (struct gm_estimate_job){
        .recipe = *recipe,
        .first_step = first_step,
        .unpaid = !gm_profile_is_exact(recipe->profile),
        .work = {1, evaluate == NULL ? 0 : gm_program_flops(evaluate)},
        .gradient_flops = fmax(1, (double)gm_program_flops(gradient)),
        .house_gradient_flops = (double)gm_cost_house_flops(gradient),
        .house_sums_flops = gm_cost_sums_flops(recipe, programs),
        .house_evaluate_flops = evaluate == NULL ? 0 : (double)gm_cost_house_flops(evaluate),
        .house_init_flops = initialises ? (double)gm_cost_house_flops(programs->init) : 0,
        .result_bytes = outputs_bytes(gradient),
        .state_bytes = outputs_bytes(programs->update)};
    if (recipe->site_count == 0)
        out->work = gm_segment_cost(recipe, programs);
    for (uint32_t i = 0; i < recipe->frozen_count; i++)
        out->frozen_bytes += gm_tensor_size_bytes(&gradient->inputs[recipe->param_count + i].desc);
    for (uint32_t i = 0; i < recipe->param_count; i++) {
        const struct gm_tensor_desc *desc = &gradient->inputs[i].desc;
        out->weights_bytes += gm_tensor_size_bytes(desc);
        out->update_bytes += sizeof(uint32_t) * gm_int4_words(gm_tensor_count(desc));
    }
    gm_op_set_add_program(&out->operations, gradient);
    GM_TRY(memory_plan(gradient, gm_graph_profile(recipe, GM_TASK_GRADIENT), &out->gradient, err));
    GM_TRY(memory_plan(evaluate, gm_graph_profile(recipe, GM_TASK_EVALUATE), &out->evaluate, err));
    return gm_task_memory_plain(programs->update, &out->update, err);
}

enum gm_status gm_estimate_job_make(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs, uint32_t first_step,
                                    struct gm_estimate_job *out, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs inner_programs = gm_diloco_inner_programs(programs);
    GM_TRY(steps_size(&inner, &inner_programs, first_step, out, err));
    if (!gm_diloco_is_outer(recipe))
        return GM_OK;
    out->recipe = *recipe;
    out->house_init_flops = first_step == 0 ? (double)gm_cost_house_flops(programs->init) : 0;
    out->outer_flops = gm_cost_sums_flops(recipe, programs);
    return gm_task_memory_plain(programs->update, &out->outer, err);
}

static double steps_of(const struct gm_estimate_job *job)
{
    return job->recipe.step_count - job->first_step;
}

static double evaluations_of(const struct gm_estimate_job *job)
{
    return (double)gm_segment_flops(&job->recipe, (struct gm_segment_cost){0, 1}, job->first_step,
                                    job->recipe.step_count - job->first_step);
}

/* ---- one device ---- */

static bool computes(const struct view *view, const struct gm_estimate_device *device)
{
    const struct gm_estimate_job *job = view->job;
    return job->recipe.site_count == 0 && holds(device, &job->gradient, 0) &&
           (device->profiles >> gm_profile_offer(job->recipe.profile) & 1) != 0 &&
           gm_op_set_holds(&device->operations, &job->operations) &&
           (device->house || device->price_min <= view->market->price);
}

static bool takes_shards(const struct view *view, const struct gm_estimate_device *device)
{
    const double up_s = upload_s(view, device, view->job->result_bytes);
    return computes(view, device) && (device->house || up_s <= UPLOAD_S_FREE ||
                                      up_s <= compute_s(device, view->job->gradient_flops));
}

/* What stays on the device beside a gradient of a segment. */
static uint64_t resident_bytes(const struct gm_estimate_job *job)
{
    const struct gm_recipe inner = gm_diloco_inner(&job->recipe);
    return job->state_bytes + gm_segment_results_held(&inner) * job->result_bytes;
}

static uint64_t segment_host_bytes(const struct gm_estimate_job *job)
{
    return GM_SEGMENT_HELD_STATES * job->state_bytes +
           (gm_diloco_is_outer(&job->recipe) ? HELD_ROUNDS * job->weights_bytes : 0);
}

bool gm_estimate_takes_segments(const struct view *view, const struct gm_estimate_device *device)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_recipe inner = gm_diloco_inner(&job->recipe), *recipe = &inner;
    if (!computes(view, device) || !gm_segment_suits(recipe))
        return false;
    return device->segment_bytes >= segment_host_bytes(job) &&
           (!gm_diloco_is_inner(recipe) || (device->features & GM_FEATURE_DILOCO) != 0) &&
           (!gm_recipe_saves(recipe) || (device->features & GM_FEATURE_BEST) != 0) &&
           compute_s(device, (double)job->work.step_flops) <= STEP_S_MAX &&
           holds(device, &job->gradient, resident_bytes(job)) &&
           holds(device, &job->evaluate, job->state_bytes) && holds(device, &job->update, 0);
}

/* ---- a way to run the job ---- */

/* The fastest trusted device that can do all that shards leave to it; NULL: none. */
static const struct gm_estimate_device *house_find(const struct view *view)
{
    const struct gm_estimate_device *best = NULL;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (device->house && computes(view, device) && holds(device, &view->job->update, 0) &&
            holds(device, &view->job->evaluate, 0) &&
            (best == NULL || device->flops_per_s > best->flops_per_s))
            best = device;
    }
    return best;
}

/* Deals a step's shards to whoever is free first, adds them to `shards` with a weight, and returns
   when the last one arrives. Providers are waiting already when a trusted worker ends the update,
   and it may have `chores_flops` to do first. */
static double shards_deal(const struct view *view, double chores_flops, double weight,
                          double shards[static GM_SUPPLY_ROWS])
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *devices = view->market->devices;
    const size_t count = view->market->device_count;
    double free_s[GM_SUPPLY_ROWS], dealt[GM_SUPPLY_ROWS] = {0}, end_s = 0, providers = 0;
    for (size_t i = 0; i < count; i++) {
        const double start_s =
            devices[i].house ? TASK_S / 2 + compute_s(&devices[i], chores_flops) : 0;
        free_s[i] = takes_shards(view, &devices[i]) ? start_s : HUGE_VAL;
        providers += free_s[i] == 0;
    }
    /* With more providers than shards, they take turns. */
    const double part = fmin(1, job->recipe.shard_count / fmax(1, providers));
    for (uint32_t turn = 0; count > 0 && turn < fmax(job->recipe.shard_count, providers); turn++) {
        size_t next = 0;
        for (size_t i = 1; i < count; i++)
            next = free_s[i] < free_s[next] ? i : next;
        if (free_s[next] == HUGE_VAL)
            break;
        const double own_s = compute_s(&devices[next], job->gradient_flops) + TASK_S;
        const double up_s = upload_s(view, &devices[next], job->result_bytes);
        shards[next] += weight * part;
        dealt[next]++;
        free_s[next] += own_s;
        end_s =
            fmax(end_s, fmax(free_s[next] + up_s, own_s + dealt[next] * up_s) + up_s / DOWN_TIMES);
    }
    return weight * end_s;
}

/* Some steps begin with an evaluation, and some with a replay that the step before has drawn. */
static double steps_deal(const struct view *view, double shards[static GM_SUPPLY_ROWS])
{
    const struct gm_estimate_job *job = view->job;
    const double evaluates = fmin(1, evaluations_of(job) / fmax(1, steps_of(job)));
    const double unseen =
        fmax(0, 1 - (double)job->recipe.replay_ppm / GM_PPM * job->recipe.shard_count);
    return shards_deal(view, job->house_evaluate_flops, evaluates, shards) +
           shards_deal(view, job->house_gradient_flops, (1 - evaluates) * (1 - unseen), shards) +
           shards_deal(view, 0, (1 - evaluates) * unseen, shards);
}

/* Expected counts of what is done again. */
struct checks {
    double forced, replays, replicas;
};

/* Follows a key's trust through its tasks, in strides that grow with it. */
static void checks_add(const struct view *view, double trust, double tasks, bool has_peer,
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
        const double second =
            market->replica_ppm == 0 ? 0 : (1 - replay) * fmax(least, 1 / fmax(1, floor(trust)));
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
            has_peer = has_peer || (!same && !devices[j].house && shards[j] > 0);
        }
        if (first && !devices[i].house)
            checks_add(view, (double)devices[i].verified_flops / view->job->gradient_flops,
                       own * steps_of(view->job), has_peer, &checks);
    }
    return checks;
}

static struct plan shards_plan(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *house = house_find(view);
    const double own = job->gradient_flops, replay = job->house_gradient_flops;
    const double steps = steps_of(job), tasks = steps * job->recipe.shard_count;
    double shards[GM_SUPPLY_ROWS] = {0}, by_house = 0, house_devices = 0, start_s = 0;
    const double step_s = steps_deal(view, shards);
    struct plan plan = {0};
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        plan.device_count += takes_shards(view, device);
        house_devices += device->house && takes_shards(view, device);
        start_s = fmax(start_s, shards[i] > 0 ? fetch_s(view, device) : 0);
        by_house += device->house ? shards[i] * steps : 0;
    }
    const struct checks checks = gm_profile_is_exact(job->recipe.profile)
                                     ? checks_count(view, shards)
                                     : (struct checks){0, 0, 0};
    const double halved = fmax(0, checks.forced - ceil(view->newcomers_flops / replay));
    const double sums = steps * job->house_sums_flops + job->house_init_flops;
    const double evaluations = evaluations_of(job) * job->house_evaluate_flops;
    const double paid = job->recipe.site_count > 0 || job->unpaid ? 0 : own;
    plan.checks_flops =
        (checks.forced - halved / 2 + checks.replays) * replay + checks.replicas * own;
    plan.flops = (tasks - by_house - halved / 2) * paid + by_house * replay + plan.checks_flops +
                 sums + evaluations;
    /* Three standard deviations of the draws; and a trusted worker, who may cost more for the same
       task, may get a quarter more of them. */
    plan.spread_flops =
        3 * sqrt(checks.replays + checks.replicas) * replay +
        (house_devices > 0 ? fmin(tasks / 4, tasks - by_house) * (replay - paid) : 0);
    plan.reserve_flops = job->recipe.shard_count * (2 * own + replay);
    if (house != NULL) {
        const double again = (checks.forced + checks.replays + by_house) * own;
        plan.seconds = start_s + steps * TASK_S + compute_s(house, sums + checks.forced * own) +
                       fmax(steps * step_s, compute_s(house, again + evaluations) / house_devices);
    }
    return plan;
}

/* The fastest device that takes segments; a provider's if that is not much slower. NULL: none. */
static const struct gm_estimate_device *taker_find(const struct view *view)
{
    const struct gm_estimate_device *best = NULL;
    double best_rate = -1;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        const double rate = (double)device->flops_per_s / (device->house ? 2 : 1);
        if (rate > best_rate && gm_estimate_takes_segments(view, device)) {
            best = device;
            best_rate = rate;
        }
    }
    return best;
}

/* Who would replay a segment of so many operations: a trusted worker if one can. NULL: nobody. */
const struct gm_estimate_device *gm_estimate_replayer_find(const struct view *view,
                                                           const struct gm_estimate_device *taker,
                                                           double flops)
{
    const double longest_s = SLOWEST_PART * LONGEST_TIMES * (double)view->market->segment_ms / 1000;
    const struct gm_estimate_device *found = NULL;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (device->owner != taker->owner && gm_estimate_takes_segments(view, device) &&
            (device->flops_per_s >= taker->flops_per_s / SLOWEST_PART ||
             compute_s(device, flops) <= longest_s) &&
            (found == NULL || (device->house && !found->house)))
            found = device;
    }
    return found;
}

/* A whole segment is replayed or not, so a job of few segments does not cost the mean. This takes
   the median number of replays. */
static struct plan segments_plan(const struct view *view, const struct gm_estimate_device *taker)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_recipe *recipe = &job->recipe;
    const double flops = steps_of(job) * (double)job->work.step_flops +
                         evaluations_of(job) * (double)job->work.evaluate_flops;
    const double work_s = compute_s(taker, flops), up_s = upload_s(view, taker, job->state_bytes);
    const double shortest_s = fmax(1, (double)view->market->segment_ms) / 1000;
    const double length_s = fmin(fmax(UPLOAD_TIMES * up_s, shortest_s), LONGEST_TIMES * shortest_s);
    const double cuts = gm_recipe_saves(recipe) ? evaluations_of(job) - 1 : 1;
    const double count = fmax(1, fmin(steps_of(job), fmax(cuts, ceil(work_s / length_s))));
    const struct gm_estimate_device *second = gm_estimate_replayer_find(view, taker, flops / count);
    const double chance =
        taker->house || (second == NULL && recipe->replicate_ppm != GM_PPM)
            ? 0
            : fmin(1, (double)(recipe->replay_ppm + recipe->replicate_ppm) / GM_PPM);
    const double replays = floor(count * chance + MEDIAN_OFFSET);
    const double most = fmin(count, ceil(count * chance + 3 * sqrt(count * chance * (1 - chance))));
    struct plan plan = {.checks_flops = replays * flops / count,
                        .spread_flops = (most - replays) * flops / count,
                        .reserve_flops = (double)job->work.step_flops,
                        .seconds = fetch_s(view, taker) + fmax(work_s, count * up_s) + 2 * up_s,
                        .in_segments = true};
    if (second != NULL && replays > 0)
        plan.seconds = fmax(plan.seconds, work_s / count + compute_s(second, plan.checks_flops));
    plan.flops = flops + plan.checks_flops + job->house_init_flops;
    for (size_t i = 0; i < view->market->device_count; i++)
        plan.device_count += gm_estimate_takes_segments(view, &view->market->devices[i]);
    return plan;
}

/* How long the broker expects a step in shards to take, when it chooses. */
static double surveyed_s(const struct view *view, const struct gm_estimate_device *house)
{
    const struct gm_estimate_job *job = view->job;
    const double shards = job->recipe.shard_count;
    double count = 0, sum_s = 0, per_s = 0;
    for (size_t i = 0; i < view->market->device_count; i++) {
        const struct gm_estimate_device *device = &view->market->devices[i];
        if (!takes_shards(view, device))
            continue;
        const double own_s =
            compute_s(device, job->gradient_flops) + upload_s(view, device, job->result_bytes);
        count++;
        sum_s += own_s;
        per_s += own_s > 0 ? 1 / own_s : HUGE_VAL;
    }
    return fmax(fmax(sum_s / count, shards / per_s),
                shards * compute_s(house, job->gradient_flops) * job->recipe.replay_ppm / GM_PPM);
}

static struct plan plan_choose(const struct view *view)
{
    const struct gm_estimate_job *job = view->job;
    const struct gm_estimate_device *taker = taker_find(view), *house = house_find(view);
    if (taker == NULL || view->market->segments == GM_ESTIMATE_NEVER)
        return shards_plan(view);
    if (view->market->segments == GM_ESTIMATE_ALWAYS || house == NULL ||
        compute_s(house, job->gradient_flops) > HOUSE_GRADIENT_S_MAX)
        return segments_plan(view, taker);
    const double shards_s = surveyed_s(view, house);
    const double alone_s = compute_s(taker, (double)job->work.step_flops);
    return alone_s > 0 && shards_s >= GAIN_TIMES * alone_s &&
                   (shards_s - alone_s) * steps_of(job) >= GAIN_S
               ? segments_plan(view, taker)
               : shards_plan(view);
}

/* ---- the quote ---- */

/* Where nobody can compute the job yet, its cost is that with two established providers. */
static struct plan plan_assume(const struct gm_estimate_job *job,
                               const struct gm_estimate_market *market)
{
    struct gm_estimate_market assumed = *market;
    assumed.segments = GM_ESTIMATE_NEVER;
    assumed.device_count = 2;
    for (size_t i = 0; i < assumed.device_count; i++)
        assumed.devices[i] = (struct gm_estimate_device){.owner = i,
                                                         .profiles = UINT64_MAX,
                                                         .memory_bytes = UINT64_MAX,
                                                         .verified_flops = UINT64_MAX,
                                                         .operations = job->operations};
    struct plan plan = shards_plan(&(struct view){job, &assumed, false, HUGE_VAL});
    /* The budget must also last if only a trusted worker comes. */
    assumed.device_count = 1;
    assumed.devices[0].house = true;
    const struct plan alone = shards_plan(&(struct view){job, &assumed, false, HUGE_VAL});
    plan.spread_flops = fmax(plan.spread_flops, alone.flops - plan.flops);
    plan.device_count = 0;
    return plan;
}

static struct plan plan_make(const struct view *view)
{
    if (gm_diloco_is_outer(&view->job->recipe))
        return gm_estimate_rounds_plan(view);
    const struct plan plan = plan_choose(view);
    return plan.device_count > 0 ? plan : plan_assume(view->job, view->market);
}

/* To two digits, so that it is easy to type. */
static uint64_t round_up(double nano)
{
    const uint64_t whole = (uint64_t)ceil(fmin(nano, (double)GM_COST_NANO_MAX));
    uint64_t unit = 1;
    while (whole / unit >= 100)
        unit *= 10;
    return (whole + unit - 1) / unit * unit;
}

/* The broker counts the padding of tensors as well. */
static uint64_t padded(uint64_t bytes)
{
    return bytes + bytes / 64;
}

static void rounds_describe(const struct gm_estimate_job *job, const struct plan *plan,
                            struct gm_estimate *quote)
{
    quote->rounds = (struct gm_estimate_rounds){.count = job->recipe.step_count - job->first_step,
                                                .replicas = job->recipe.diloco.replicas,
                                                .update_bytes = job->update_bytes,
                                                .weights_bytes = job->weights_bytes,
                                                .base_bytes = job->frozen_bytes,
                                                .audits = plan->audits,
                                                .slow_count = plan->slow_count,
                                                .host_bytes = padded(segment_host_bytes(job)),
                                                .house_bytes = job->outer.plain_bytes};
    quote->memory_bytes = padded(job->gradient.least_bytes + resident_bytes(job));
    if (quote->memory_bytes < job->update.plain_bytes)
        quote->memory_bytes = job->update.plain_bytes;
    quote->alone_bytes = quote->memory_bytes;
}

struct gm_estimate gm_estimate_make(const struct gm_estimate_job *job,
                                    const struct gm_estimate_market *market, uint64_t budget_nano)
{
    const double nano_per_flop = (double)market->price / (double)GM_COST_UNIT;
    const struct plan fast = plan_make(&(struct view){job, market, false, HUGE_VAL});
    const struct plan slow = plan_make(&(struct view){job, market, true, HUGE_VAL});
    const double high = fmax(fast.flops + fast.spread_flops, slow.flops + slow.spread_flops);
    struct gm_estimate quote = {.cost_high_nano = high * nano_per_flop,
                                .memory_bytes = job->gradient.offloaded_bytes,
                                .host_bytes = job->gradient.host_bytes,
                                .alone_bytes = job->gradient.least_bytes,
                                .stops_early = job->recipe.patience != 0};
    /* The broker rounds what it sets aside for each task up to a whole nano-credit. */
    if (market->price != 0)
        quote.budget_nano = round_up((RESERVE * high + fast.reserve_flops) * nano_per_flop +
                                     3.0 * job->recipe.shard_count);
    const double budget = (double)(budget_nano != 0 ? budget_nano : quote.budget_nano);
    const struct plan plan = plan_make(
        &(struct view){job, market, false,
                       market->price == 0 ? HUGE_VAL : budget / NEWCOMERS_PART / nano_per_flop});
    bool rated = true;
    for (size_t i = 0; i < market->device_count; i++) {
        quote.has_house |= market->devices[i].house;
        rated &= market->devices[i].flops_per_s != 0;
    }
    quote.cost_nano = plan.flops * nano_per_flop;
    quote.checks_nano = plan.checks_flops * nano_per_flop;
    quote.device_count = plan.device_count;
    quote.in_segments = plan.in_segments;
    quote.lacks_house =
        plan.lacks_house || (plan.device_count > 0 && !plan.in_segments && plan.seconds == 0);
    quote.seconds = quote.has_house && rated ? plan.seconds : 0;
    quote.seconds_high = quote.seconds > 0 ? fmax(quote.seconds, slow.seconds) : 0;
    if (gm_diloco_is_outer(&job->recipe))
        rounds_describe(job, &plan, &quote);
    return quote;
}
