/* Tests fair-share scheduling in the simulated market. One buyer runs a sweep of twelve jobs, and
   another a single job. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/scratch.h"
#include "gm_trials.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/simulate/state.h"
#include "training/trainer/compose/compose.h"

enum { SWEEP = 12, MINUTE_MS = 60000, PATH_SIZE = 1024 };

struct contest {
    /* The samples per shard in the sweep's jobs and in the single job. */
    uint32_t sweep_samples, single_samples;
    uint32_t sweep_weight, single_weight;
    uint32_t workers;
    double house_speed; /* The trusted worker's speed, relative to another worker's. */
    bool segments;
    uint64_t minutes, trouble_ms;
};

/* These settings apply to all jobs. */
static uint32_t replay_ppm; /* The share of results that are replayed, or 0 for the default. */
static uint32_t shard_count = 4;
static uint64_t seed = 1;
static uint32_t step_count = 20000;
static bool evaluated; /* The jobs are evaluated after every step. */

struct entrant {
    struct gm_composed composed;
    struct gm_simulate_job job;
    double step_flops;
};

static void file_write(char path[static PATH_SIZE], const char *folder, const char *name,
                       const char *text)
{
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    (void)snprintf(path, PATH_SIZE, "%s/%s", folder, name);
    cr_assert_eq(gm_file_write(path, 0600, bytes, NULL), GM_OK);
}

static void test_job_init(struct entrant *entrant, const char *folder, struct gm_blob_store *store,
                          uint32_t samples)
{
    static char data[100000];
    struct gm_composed *composed = &entrant->composed;
    struct gm_error err = {.text = ""};
    char path[PATH_SIZE], job[512];
    memset(data, 'x', sizeof data - 1);
    file_write(path, folder, "text.txt", data);
    file_write(path, folder, "config.json",
               "{\"model_type\": \"gpt2\", \"vocab_size\": 256, \"n_positions\": 64,"
               " \"n_embd\": 512, \"n_layer\": 1, \"n_head\": 2}");
    (void)snprintf(
        job, sizeof job,
        "{\"version\": 1, \"name\": \"contest\", \"model\": {\"config\": \"config.json\"},"
        " \"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": %s},"
        " \"train\": {\"steps\": %u, \"batch\": %u, \"seq\": 64, \"shards\": %u, \"dropout\": 0,"
        " \"eval_every\": 1, \"eval_batches\": 1, \"optimizer\": {\"name\": \"sgd\", \"lr\": 1}}}",
        evaluated ? "0.2" : "0", step_count, shard_count * samples, shard_count);
    file_write(path, folder, "job.json", job);
    cr_assert_eq(gm_compose(path, GM_COMPOSE_OUTLINE, store, composed, &err), GM_OK, "%s",
                 err.text);
    if (replay_ppm != 0)
        composed->recipe.replay_ppm = replay_ppm;
    entrant->job = (struct gm_simulate_job){.recipe = &composed->recipe,
                                            .programs = &composed->programs,
                                            .blobs = composed->blobs,
                                            .blob_count = composed->blob_count,
                                            .files = gm_simulate_files_from_store(store)};
    entrant->step_flops =
        (double)gm_segment_cost(&composed->recipe, &composed->programs).step_flops;
}

static struct gm_simulate_options contest_options_make(struct contest contest, double step_flops)
{
    /* At this speed a shard takes about 5 s. */
    const uint64_t flops_per_s = (uint64_t)(step_flops / 20);
    return (struct gm_simulate_options){
        .seed = seed,
        .worker_count = contest.workers,
        .house_count = 1,
        .flops_per_s = flops_per_s,
        .trusted_flops_per_s = (uint64_t)((double)flops_per_s * contest.house_speed),
        .up_bytes_per_s = 1 << 28,
        .down_bytes_per_s = 1 << 28,
        .broker_bytes_per_s = 1 << 30,
        .identical = true,
        .memory_bytes = 1 << 30,
        .trusted_memory_bytes = 1 << 30,
        .segment_bytes = 1 << 30,
        .copy_count = 1,
        .segments = contest.segments ? GM_SEGMENTS_ALWAYS : GM_SEGMENTS_NEVER,
        .segment_ms = (uint64_t)5 * MINUTE_MS,
        .trouble_ms = contest.trouble_ms,
        .limit_ms = contest.minutes * MINUTE_MS};
}

/* Counts a partly done step as a fraction. A sweep's jobs advance side by side, so whole steps
   alone would miss a shard or more of each. */
static double steps_done(const struct gm_simulated_job *job)
{
    return job->step + (double)job->shards / shard_count;
}

/* Simulates the contest, and returns the single job's share of all accepted shards, weighted by
   their cost. */
static double single_job_share(struct contest contest, double *at_work)
{
    struct gm_error err = {.text = ""};
    struct gm_blob_store *store;
    struct entrant sweep, single;
    struct gm_recipe recipes[SWEEP];
    struct gm_simulate_job jobs[SWEEP + 1];
    struct gm_simulated out;
    char *folder;
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_open(folder, 0, &store, NULL), GM_OK);
    test_job_init(&sweep, folder, store, contest.sweep_samples);
    test_job_init(&single, folder, store, contest.single_samples);
    for (size_t i = 0; i < SWEEP; i++) {
        recipes[i] = sweep.composed.recipe;
        recipes[i].seed += 1 + i;
        jobs[i] = sweep.job;
        jobs[i].recipe = &recipes[i];
        jobs[i].weight = contest.sweep_weight;
    }
    jobs[SWEEP] = single.job;
    jobs[SWEEP].buyer = 1;
    jobs[SWEEP].weight = contest.single_weight;
    const struct gm_simulate_options options = contest_options_make(contest, sweep.step_flops);
    cr_assert_eq(gm_simulate(&options, jobs, SWEEP + 1, &out, &err), GM_OK, "%s", err.text);
    double sweep_flops = 0;
    for (size_t i = 0; i < SWEEP; i++)
        sweep_flops += steps_done(&out.jobs[i]) * sweep.step_flops;
    const double single_flops = steps_done(&out.jobs[SWEEP]) * single.step_flops;
    const double part = single_flops / (single_flops + sweep_flops);
    (void)fprintf(stderr,
                  "%s: %.1f %% in %u steps; %.0f steps' worth in all; workers busy %.0f %%\n",
                  criterion_current_test->name, 100 * part, out.jobs[SWEEP].step,
                  (single_flops + sweep_flops) / single.step_flops, 100 * out.at_work);
    *at_work = out.at_work;
    for (size_t i = 0; i <= SWEEP; i++)
        cr_assert_leq(out.jobs[i].evaluations, 2, "job %zu: %u", i, out.jobs[i].evaluations);
    gm_simulated_fini(&out);
    gm_composed_fini(&sweep.composed);
    gm_composed_fini(&single.composed);
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
    return part;
}

/* Checks the single job's share of the work, and returns the workers' utilization. */
static double share_expect(struct contest contest, double wanted)
{
    double at_work;
    const double part = single_job_share(contest, &at_work);
    cr_assert_float_eq(part, wanted, 0.05);
    return at_work;
}

/* Like share_expect(), but averages over several seeds, for cases where one run varies by several
   percentage points. */
static double mean_share_expect(struct contest contest, double wanted)
{
    enum { SEEDS = 3 };
    double part = 0, at_work = 0, one;
    for (seed = 1; seed <= SEEDS; seed++) {
        part += single_job_share(contest, &one) / SEEDS;
        at_work += one / SEEDS;
    }
    cr_assert_float_eq(part, wanted, 0.05);
    return at_work;
}

Test(shares, shards)
{
    cr_assert_gt(mean_share_expect((struct contest){32, 32, 0, 0, 2, 1, false, 20, 0}, 0.5), 0.9);
}

Test(shares, two_shards)
{
    shard_count = 2;
    cr_assert_gt(share_expect((struct contest){32, 32, 0, 0, 2, 1, false, 20, 0}, 0.5), 0.75);
}

Test(shares, a_small_job_does_not_idle_a_large_pool)
{
    double at_work;
    shard_count = 2;
    cr_assert_lt(single_job_share((struct contest){32, 32, 0, 0, 10, 8, false, 10, 0}, &at_work),
                 0.25);
    cr_assert_gt(at_work, 0.9);
}

Test(shares, larger_shards_in_the_sweep)
{
    (void)mean_share_expect((struct contest){64, 32, 0, 0, 1, 0.2, false, 60, 0}, 0.5);
}

Test(shares, larger_shards_in_the_single_job)
{
    (void)share_expect((struct contest){32, 128, 0, 0, 2, 1, false, 20, 0}, 0.5);
}

Test(shares, a_trusted_worker_that_is_the_bottleneck)
{
    replay_ppm = GM_PPM;
    cr_assert_lt(share_expect((struct contest){32, 32, 0, 0, 3, 0.5, false, 25, 0}, 0.5), 0.7);
}

Test(shares, evaluations_keep_up_on_a_busy_trusted_worker)
{
    double at_work;
    evaluated = true;
    replay_ppm = GM_PPM;
    shard_count = 2;
    (void)single_job_share((struct contest){32, 32, 0, 0, 3, 1, false, 20, 0}, &at_work);
}

Test(shares, restarts)
{
    (void)share_expect((struct contest){32, 32, 0, 0, 2, 1, false, 40, (uint64_t)5 * MINUTE_MS},
                       0.5);
}

Test(shares, segments)
{
    cr_assert_gt(share_expect((struct contest){32, 32, 0, 0, 1, 0.02, true, 240, 0}, 0.5), 0.9);
}

Test(shares, segments_on_two_workers)
{
    (void)mean_share_expect((struct contest){32, 32, 0, 0, 2, 0.02, true, 120, 0}, 0.5);
}

Test(shares, weights_in_shards)
{
    (void)share_expect((struct contest){32, 32, 3, 1, 2, 1, false, 20, 0}, 0.25);
    (void)mean_share_expect((struct contest){32, 32, 1, 3, 1, 0.2, false, 30, 0}, 0.75);
}

Test(shares, weights_in_segments)
{
    (void)share_expect((struct contest){32, 32, 1, 3, 1, 0.02, true, 720, 0}, 0.75);
}

/* Returns how long `job_count` jobs take on twice as many new GPUs, when a second worker repeats
   each job's steps. */
static double parallel_jobs_duration_ms(const struct entrant *entrant, uint32_t job_count,
                                        bool draws_evenly)
{
    const struct contest contest = {
        .workers = 2 * job_count, .house_speed = 0.1, .segments = true, .minutes = 1000};
    struct gm_simulate_options options = contest_options_make(contest, entrant->step_flops);
    struct gm_error err = {.text = ""};
    struct gm_simulated out;
    options.copy_count = job_count;
    options.draws_evenly = draws_evenly;
    cr_assert_eq(gm_simulate(&options, &entrant->job, 1, &out, &err), GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < job_count; i++)
        cr_assert_eq(out.jobs[i].state, GM_JOB_DONE, "seed %d, job %u of %u: %.*s", (int)seed, i,
                     job_count, (int)out.jobs[i].explanation.size_bytes,
                     out.jobs[i].explanation.data);
    const double ms = (double)out.now_ms;
    gm_simulated_fini(&out);
    return ms;
}

Test(shares, ten_cards_serve_five_jobs_with_twins_under_an_even_draw)
{
    struct gm_blob_store *store;
    struct entrant entrant;
    char *folder;
    step_count = 90;
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_open(folder, 0, &store, NULL), GM_OK);
    test_job_init(&entrant, folder, store, 8);
    entrant.composed.recipe.replicate_ppm = GM_PPM;
    const double alone_ms = parallel_jobs_duration_ms(&entrant, 1, false);
    cr_assert_gt(parallel_jobs_duration_ms(&entrant, 5, false), 1.15 * alone_ms,
                 "the weighted draw queues them");
    /* With seed 18, the slow trusted worker asks to repeat a segment before a second key has been
       drawn for it. */
    for (seed = 18; seed < 18 + gm_trials(20, 1, 1); seed++)
        cr_assert_leq(parallel_jobs_duration_ms(&entrant, 5, true), 1.15 * alone_ms, "seed %d",
                      (int)seed);
    gm_composed_fini(&entrant.composed);
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
}

/* Spares all keys their probation, whose replays would take most of a short job's time. */
static enum gm_status keys_establish(void *ctx, struct gm_market_sim *sim, struct gm_error *err)
{
    const struct entrant *entrant = ctx;
    (void)err;
    for (size_t i = 0; i < sim->machine_count; i++) {
        struct gm_broker_worker *worker;
        GM_TRY(
            gm_broker_worker_get(sim->brokers->broker, &sim->machines[i].key.public_key, &worker));
        if (worker->verified_flops == 0)
            gm_broker_trust_add(worker, (uint64_t)(100 * entrant->step_flops));
    }
    return GM_OK;
}

/* Returns how long a job with twins takes in shards, beside a trusted worker with a tenth of a
   provider's speed. The job has no random replays, which that worker alone could do. */
static double twins_in_shards_duration_ms(struct entrant *entrant, uint32_t workers)
{
    const struct contest contest = {.workers = workers, .house_speed = 0.1, .minutes = 600};
    struct gm_simulate_options options = contest_options_make(contest, entrant->step_flops / 2);
    options.watch = keys_establish;
    options.watch_ctx = entrant;
    struct gm_error err = {.text = ""};
    struct gm_simulated out;
    cr_assert_eq(gm_simulate(&options, &entrant->job, 1, &out, &err), GM_OK, "%s", err.text);
    cr_assert_eq(out.jobs->state, GM_JOB_DONE, "seed %d: %.*s", (int)seed,
                 (int)out.jobs->explanation.size_bytes, out.jobs->explanation.data);
    const double ms = (double)out.now_ms;
    gm_simulated_fini(&out);
    return ms;
}

Test(shares, eight_keys_run_a_job_with_twins_three_times_as_fast_as_two)
{
    struct gm_blob_store *store;
    struct entrant entrant;
    char *folder;
    step_count = 60;
    shard_count = 8;
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_open(folder, 0, &store, NULL), GM_OK);
    test_job_init(&entrant, folder, store, 32);
    entrant.composed.recipe.replicate_ppm = GM_PPM;
    entrant.composed.recipe.replay_ppm = 0;
    for (seed = 1; seed <= gm_trials(10, 2, 1); seed++) {
        const double two_ms = twins_in_shards_duration_ms(&entrant, 2),
                     eight_ms = twins_in_shards_duration_ms(&entrant, 8);
        cr_expect_geq(two_ms, 3 * eight_ms, "seed %d: %.2f times", (int)seed, two_ms / eight_ms);
    }
    gm_composed_fini(&entrant.composed);
    gm_blob_store_close(store);
    gm_scratch_remove(folder);
}
