/* What most stories of the market begin and end with. */
#include "gm_test.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

#include <stdlib.h>

#include "gm_trials.h"
#include "sim.h"

enum { HOUR_MS = 3600 * 1000 };

struct gm_sim_options gm_sim_calm(struct gm_lab *labs, size_t count, uint64_t seed)
{
    return (struct gm_sim_options){
        .seed = seed,
        .house_count = 1,
        .worker_count = 3,
        .work_ms = 400,
        .house_slow = 1,
        .rebuild_every = 50,
        .lab_count = count,
        .labs = labs,
    };
}

struct gm_sim_options gm_sim_stormy(struct gm_lab *labs, size_t count, uint64_t seed)
{
    struct gm_sim_options options = gm_sim_calm(labs, count, seed);
    options.house_count = 2;
    options.loss_ppm = 20000;
    options.twice_ppm = 50000;
    options.kill_ppm = 10000;
    options.crash_ppm = 5000;
    options.clock_ppm = 20000;
    return options;
}

void gm_sim_expect_alone(const struct gm_sim *sim, size_t index, const struct gm_lab *lab,
                         enum gm_job_state state, uint32_t step, uint64_t seed)
{
    const struct gm_broker_job *job = gm_sim_job(sim, index);
    struct gm_hash *alone = calloc(lab->recipe.state_count, sizeof *alone);
    cr_assert_eq(job->state, state, "seed %llu: %s", (unsigned long long)seed, job->text);
    cr_assert_eq(job->step, step, "seed %llu", (unsigned long long)seed);
    /* And the newest checkpoint of which the buyer may redo results, and those for rechecks. */
    const size_t more =
        gm_broker_job_recheckable(job) ? gm_sim_broker(sim)->config.recheck_checkpoints : 0;
    const size_t states = 1 + (job->past_count > 0) + more + (lab->recipe.evaluate_every != 0);
    cr_assert(job->kept_count <=
                  (gm_recipe_saves(&lab->recipe) ? 2 * (states + GM_SAVES_KEPT) : states),
              "seed %llu", (unsigned long long)seed);
    const struct gm_broker_kept *last = job->kept[job->kept_count - 1];
    cr_assert_eq(last->step, step);
    gm_lab_alone(lab, step, alone);
    cr_assert_arr_eq(last->roots, alone, lab->recipe.state_count * sizeof *alone,
                     "seed %llu: other weights", (unsigned long long)seed);
    const uint32_t best =
        state == GM_JOB_DONE && gm_recipe_saves(&lab->recipe) ? gm_lab_best(lab).step : 0;
    if (best != 0) {
        cr_assert_eq(gm_broker_checkpoints_best(job, step), best, "seed %llu",
                     (unsigned long long)seed);
        gm_lab_alone(lab, best, alone);
        cr_assert_arr_eq(gm_broker_kept_find(job, best)->roots, alone,
                         lab->recipe.state_count * sizeof *alone);
    }
    free(alone);
}

uint64_t gm_sim_number(const char *variable, uint64_t otherwise)
{
    const char *value = getenv(variable);
    return value == NULL ? otherwise : strtoull(value, NULL, 10);
}

/* Of the story that this process tells. */
static uint64_t seeds_all, seeds_tried;

uint64_t gm_sim_seeds(uint64_t count)
{
    seeds_all = count;
    seeds_tried = gm_trials((unsigned)count, 1 + (unsigned)count / 8, 1 + (unsigned)count / 24);
    return seeds_tried;
}

bool gm_sim_seed_due(uint64_t seed, uint64_t count, uint64_t counted, uint64_t bound)
{
    if (seed <= gm_sim_seeds(count))
        return true;
    seeds_tried = seed - 1;
    return seed <= count && counted * count <= bound * seeds_tried;
}

void gm_sim_expect_more(uint64_t counted, uint64_t bound, const char *what)
{
    cr_assert_gt(seeds_all, 0, "the story has not asked for its seeds");
    cr_assert_gt(counted * seeds_all, bound * seeds_tried,
                 "%llu %s in %llu seeds, expected more than %llu in %llu",
                 (unsigned long long)counted, what, (unsigned long long)seeds_tried,
                 (unsigned long long)bound, (unsigned long long)seeds_all);
}

struct gm_sim *gm_sim_run_to_end(const struct gm_sim_options *options)
{
    struct gm_sim *sim = gm_sim_new(options);
    cr_assert(gm_sim_run(sim, 6 * HOUR_MS), "seed %llu: the jobs did not end",
              (unsigned long long)options->seed);
    cr_assert(gm_sim_settle(sim, 7 * HOUR_MS), "seed %llu: an answer is owed for ever",
              (unsigned long long)options->seed);
    return sim;
}
