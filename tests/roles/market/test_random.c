/* Runs random simulated markets, drawing all at once the settings that the other tests choose by
   hand. To repeat the seed that a failure names, set GM_MARKETS=1 GM_MARKETS_FROM=SEED. */
#include "gm_test.h"

#include <stdlib.h>

#include "foundations/base/draw.h"
#include "sim.h"

enum { JOBS_MAX = 3 };

static uint32_t random_below(uint64_t *state, uint32_t bound)
{
    return (uint32_t)(gm_draw_next(state) % bound);
}

/* Returns 0 half of the time, and otherwise a random number below `bound`. */
static uint32_t random_or_zero(uint64_t *state, uint32_t bound)
{
    return random_below(state, 2) == 0 ? 0 : random_below(state, bound);
}

static void random_job_init(struct gm_lab *lab, uint64_t *state, const char *name)
{
    struct gm_lab_options job = {
        .name = name,
        .seed = gm_draw_next(state),
        .step_count = 1 + random_below(state, 8),
        .shard_count = 1 + random_below(state, 9),
        .checkpoint_every = 1 + random_below(state, 3),
        .evaluate_every = random_or_zero(state, 4),
        .replay_ppm = random_or_zero(state, 1000001),
        .replicate_ppm = random_or_zero(state, 300000),
        .given = random_below(state, 2) == 0,
        .fanin = 2u << random_below(state, 3),
        .profile = random_below(state, 6) == 0 ? GM_PROFILE_FAST : GM_PROFILE_EXACT,
        .diverge_step = random_below(state, 5) == 0 ? random_below(state, 8) : UINT32_MAX,
    };
    job.update_fanin = random_below(state, 2) == 0 ? 1 : job.fanin;
    job.patience = job.evaluate_every == 0 ? 0 : (uint32_t)(job.seed % 3);
    job.evaluate_tasks = (uint32_t)(job.seed / 9 % 4);
    job.save_every = (uint32_t)(job.seed / 3 % 3);
    gm_lab_init(lab, &job);
}

static struct gm_sim_options random_market_options(struct gm_lab *labs, size_t count, uint64_t seed,
                                                   uint64_t *state)
{
    struct gm_sim_options options = {
        .seed = seed,
        .house_count = 1 + random_below(state, 3),
        .worker_count = 1 + random_below(state, 5),
        .slot_count = 1 + random_below(state, 3),
        .alone = random_below(state, 4) == 0,
        .catch_ppm = 100000 + random_below(state, 900000),
        .lie = (enum gm_sim_lie)random_below(state, GM_SIM_LIE_LARGE),
        .lie_after = random_below(state, 20),
        .wary = random_below(state, 3) == 0,
        .loss_ppm = random_or_zero(state, 60000),
        .twice_ppm = random_or_zero(state, 100000),
        .kill_ppm = random_or_zero(state, 40000),
        .lid_ppm = random_or_zero(state, 200000),
        .gone_ppm = random_or_zero(state, 200000),
        .crash_ppm = random_or_zero(state, 8000),
        .fail_ppm = random_or_zero(state, 100000),
        .clock_ppm = random_or_zero(state, 30000),
        .work_ms = 50 + random_below(state, 3000),
        .house_slow = 1 + random_below(state, 4),
        .rebuild_every = 97,
        .lab_count = count,
        .labs = labs,
    };
    options.mixed = options.slot_count > 1 && random_below(state, 3) == 0;
    options.liar_count = random_below(state, 3) == 0 ? 1 : 0;
    if (random_below(state, 2) == 0) {
        options.flops_per_s = 1000000 + gm_draw_next(state) % 100000000;
        options.prove_every_ms = 10000 + random_below(state, 100000);
    }
    if (random_below(state, 2) == 0)
        options.price = 4000000000000000 + gm_draw_next(state) % 4000000000000000;
    options.economy = options.price != 0 && random_below(state, 2) == 0;
    return options;
}

/* Runs one seed and checks how its jobs end. The simulation itself (check.c) checks every event. */
static void seed_run(uint64_t seed)
{
    static const char *const names[JOBS_MAX] = {"one", "two", "three"};
    struct gm_lab labs[JOBS_MAX];
    uint64_t state = seed;
    const size_t count = 1 + random_below(&state, JOBS_MAX);
    for (size_t i = 0; i < count; i++)
        random_job_init(&labs[i], &state, names[i]);
    const struct gm_sim_options options = random_market_options(labs, count, seed, &state);
    struct gm_sim *sim = gm_sim_run_to_end(&options);
    for (size_t i = 0; i < count; i++) {
        const struct gm_lab_options *job = &labs[i].options;
        const uint32_t last = gm_lab_last_step(&labs[i]);
        const bool diverges = job->diverge_step < last;
        if (options.liar_count == 0 && job->profile == GM_PROFILE_EXACT)
            gm_sim_expect_alone(sim, i, &labs[i], diverges ? GM_JOB_DIVERGED : GM_JOB_DONE,
                                diverges ? job->diverge_step : last, seed);
    }
    gm_sim_free(sim);
    for (size_t i = 0; i < count; i++)
        gm_lab_fini(&labs[i]);
}

static uint64_t env_number_or(const char *variable, uint64_t otherwise)
{
    const char *value = getenv(variable);
    return value == NULL ? otherwise : strtoull(value, NULL, 10);
}

/* With this seed a step diverges, and the missing part of the state before it must be
   recomputed. */
Test(market_random, a_job_that_diverges_on_a_state_that_is_not_whole_ends)
{
    seed_run(119);
}

/* With this seed the budget covers a reduce task, but not the update that is queued before it. */
Test(market_random, a_job_that_can_pay_only_for_a_later_task_asks_for_credits)
{
    seed_run(36);
}

Test(market_random, whatever_meets_jobs_end_as_they_do_alone)
{
    const uint64_t first = env_number_or("GM_MARKETS_FROM", 1);
    const uint64_t count = env_number_or("GM_MARKETS", gm_sim_seeds(80));
    for (uint64_t seed = first; seed < first + count; seed++)
        seed_run(seed);
}
