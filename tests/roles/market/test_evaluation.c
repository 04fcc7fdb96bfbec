/* Tests evaluations that are split into several tasks, in a simulated market. Every task has a
   distinct result, so a loss is right only if each task was counted once, with the right
   weights. */
#include "gm_test.h"

#include "kernels/dialect.h"
#include "sim_state.h"

static const struct gm_lab_options usual = {
    .name = "evaluated",
    .seed = 1,
    .step_count = 9,
    .shard_count = 2,
    .update_fanin = 2,
    .checkpoint_every = 2,
    .evaluate_every = 2,
    .evaluate_tasks = 7,
    .replay_ppm = 200000,
    .diverge_step = UINT32_MAX,
};

struct tally {
    uint64_t crashes; /* The number of broker crashes. */
    /* The number of jobs with segments that an untrusted worker computed. */
    uint64_t provider_jobs;
};

static void losses_expect(const struct gm_sim_options *options, struct tally *tally)
{
    const struct gm_lab *lab = options->labs;
    const uint32_t last = gm_lab_last_step(lab);
    struct gm_sim *sim = gm_sim_run_to_end(options);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    gm_sim_expect_alone(sim, 0, lab, GM_JOB_DONE, last, options->seed);
    for (uint32_t step = 0; step <= last; step++) {
        const float alone = gm_fake_loss(&lab->recipe, &lab->recipe_root, step, 0);
        cr_assert_eq(gm_best_loss_bits(gm_buf_view(&job->losses.curve), step),
                     gm_graph_evaluates(&lab->recipe, step) ? gm_f32_bits(alone) : GM_LOSS_UNKNOWN,
                     "seed %llu, step %u", (unsigned long long)options->seed, step);
    }
    cr_assert_eq(job->segments.chosen, options->segments);
    tally->crashes += gm_sim_crashes(sim);
    tally->provider_jobs += job->segments.steps > 0;
    gm_sim_free(sim);
}

static void faulty_markets_run(struct gm_lab_options job, bool segments)
{
    struct tally tally = {0};
    for (uint64_t seed = 1; seed <= gm_sim_seeds(24); seed++) {
        struct gm_lab lab;
        job.seed = seed;
        job.patience = seed % 2 == 0 ? 2 : 0;
        gm_lab_init(&lab, &job);
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.crash_ppm = 20000;
        options.segments = segments;
        losses_expect(&options, &tally);
        gm_lab_fini(&lab);
    }
    gm_sim_expect_more(tally.crashes, 12, "crashes of the broker");
    /* After a crash, a trusted worker may be the first to ask, and compute the whole job. */
    if (segments)
        gm_sim_expect_more(tally.provider_jobs, 18, "jobs with segments of providers");
    else
        cr_assert_eq(tally.provider_jobs, 0);
}

Test(evaluation, trusted_workers_share_its_tasks_through_crashes)
{
    faulty_markets_run(usual, false);
}

Test(evaluation, segments_give_the_same_losses)
{
    faulty_markets_run(usual, true);
}

Test(evaluation, twins_give_the_same_losses)
{
    struct gm_lab_options job = usual;
    job.replicate_ppm = GM_PPM;
    faulty_markets_run(job, true);
}

Test(evaluation, the_largest_one_fits_every_message)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    struct tally tally = {0};
    job.step_count = 1;
    job.evaluate_tasks = GM_EVALUATION_TASKS_MAX;
    gm_lab_init(&lab, &job);
    struct gm_sim_options options = gm_sim_calm(&lab, 1, 1);
    options.segments = true;
    options.check_every = 100;
    losses_expect(&options, &tally);
    cr_assert_eq(tally.provider_jobs, 1);
    gm_lab_fini(&lab);
}
