/* Lies of every kind, and what audits, replays and replicas make of them. Each over many seeds; a
   failure names its seed. */
#include "gm_test.h"

#include <string.h>

#include "sim.h"

static const struct gm_lab_options usual = {
    .name = "audited",
    .seed = 1,
    .step_count = 6,
    .shard_count = 4,
    .checkpoint_every = 2,
    .evaluate_every = 2,
    .replay_ppm = 100000,
    .diverge_step = UINT32_MAX,
};

/* The number of the only liar's key. */
static size_t liar_of(const struct gm_sim_options *options)
{
    return options->house_count + options->worker_count - 1;
}

static const struct gm_broker_worker *known(const struct gm_sim *sim, bool banned, size_t *count)
{
    const struct gm_broker_worker *found = NULL;
    const struct gm_broker *broker = gm_sim_broker(sim);
    *count = 0;
    for (size_t i = 0; i < broker->worker_count; i++) {
        if (broker->workers[i]->banned != banned)
            continue;
        found = broker->workers[i];
        ++*count;
    }
    return found;
}

Test(audits, a_wide_lie_is_proven_and_its_proof_is_kept)
{
    struct gm_lab lab;
    size_t count;
    uint64_t rewinds = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(30); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.liar_count = 1;
        options.lie = GM_SIM_LIE_WIDE;
        options.catch_ppm = 1000000;
        options.lie_after = (uint32_t)seed % 4;
        options.worker_count = 2;
        options.work_ms = 2000; /* so that the liar gets its share */
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        const struct gm_broker_worker *liar = known(sim, true, &count);
        cr_assert_le(count, 1);
        cr_assert(liar == NULL || gm_sim_proofs(sim) >= 1, "seed %llu: a ban without a proof",
                  (unsigned long long)seed);
        cr_assert(liar == NULL || strstr(liar->why, "an audit proved it wrong") != NULL);
        cr_assert_eq(job->rejected, count);
        cr_assert_eq(job->tally.wrong, count);
        cr_assert_gt(gm_sim_checks(sim), 1);
        /* What is audited before it counts is never undone. */
        rewinds += job->rewinds;
        gm_sim_free(sim);
    }
    cr_assert_eq(rewinds, 0);
    gm_lab_fini(&lab);
}

/* Those who will not answer where they would be found are never banned for it; and what they do
   send is replayed until they are trusted. Honest workers leave, too: their lids close. */
static void evasion(enum gm_sim_lie lie, uint32_t catch_ppm, uint64_t *evaded, uint64_t *banned)
{
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; catch_ppm == GM_PPM ? gm_sim_seed_due(seed, 8, *evaded, 8)
                                                : gm_sim_seed_due(seed, 8, *banned, 2);
         seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.liar_count = 1;
        options.lie = lie;
        options.catch_ppm = catch_ppm;
        options.work_ms = 1000;
        options.lid_ppm = 100000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->rewinds, 0, "seed %llu", (unsigned long long)seed);
        cr_assert_eq(gm_sim_proofs(sim), 0);
        *evaded += gm_sim_evaded(sim);
        *banned += gm_sim_banned(sim, liar_of(&options));
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

static const enum gm_sim_lie evasions[] = {GM_SIM_LIE_MUTE, GM_SIM_LIE_GARBAGE, GM_SIM_LIE_LATE,
                                           GM_SIM_LIE_FAULT, GM_SIM_LIE_SUSPEND};

Test(audits, silence_never_bans)
{
    for (size_t i = 0; i < sizeof evasions / sizeof *evasions; i++) {
        uint64_t evaded = 0;
        uint64_t banned = 0;
        evasion(evasions[i], 1000000, &evaded, &banned);
        gm_sim_expect_more(evaded, 8, "challenges were evaded");
        cr_assert_eq(banned, 0);
    }
}

Test(audits, who_is_silent_where_it_is_caught_is_replayed_where_it_is_not)
{
    for (size_t i = 0; i < sizeof evasions / sizeof *evasions; i++) {
        uint64_t evaded = 0;
        uint64_t banned = 0;
        evasion(evasions[i], 300000, &evaded, &banned);
        gm_sim_expect_more(banned, 2, "liars were banned");
    }
}

Test(audits, a_task_that_is_falsely_said_to_diverge_is_replayed_and_ends_no_job)
{
    struct gm_lab lab;
    uint64_t banned = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 15, banned, 5); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.liar_count = 1;
        options.lie = GM_SIM_LIE_DIVERGED;
        options.lie_after = (uint32_t)(seed % 2 * 11);
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        banned += gm_sim_banned(sim, liar_of(&options));
        gm_sim_free(sim);
    }
    gm_sim_expect_more(banned, 5, "liars were banned");
    gm_lab_fini(&lab);
}

/* One altered element, which audits pass, of a key that has earned its trust; the house draws
   nothing. Another operator's worker, who knows of nothing, does the same task. */
Test(audits, a_lie_that_audits_pass_is_found_by_a_second_operator)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    uint64_t replicas = 0;
    uint64_t banned = 0;
    uint64_t rewinds = 0;
    job.replay_ppm = 0;
    job.replicate_ppm = GM_PPM;
    job.step_count = 24;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 16, rewinds, 3); seed++) {
        struct gm_sim_options options =
            seed % 2 == 0 ? gm_sim_calm(&lab, 1, seed) : gm_sim_stormy(&lab, 1, seed);
        options.worker_count = 3;
        options.liar_count = 1;
        options.lie_after = 14;
        options.kill_ppm = 0; /* so that trust lasts */
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 24, seed);
        replicas += gm_sim_job(sim, 0)->tally.replicas;
        rewinds += gm_sim_job(sim, 0)->rewinds;
        banned += gm_sim_banned(sim, liar_of(&options));
        gm_sim_free(sim);
    }
    gm_sim_expect_more(replicas, 100, "replicas");
    gm_sim_expect_more(banned, 8, "liars were banned");
    gm_sim_expect_more(rewinds, 3, "times back");
    gm_lab_fini(&lab);
}

/* What is to be done twice is, though nothing else of the step is any more. */
Test(audits, a_job_that_diverges_waits_for_its_replicas_and_ends)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.replay_ppm = 0;
    job.replicate_ppm = GM_PPM;
    job.step_count = 24;
    job.diverge_step = 20;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DIVERGED, 20, seed);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

/* A key is honest in many small tasks and lies in a large one. To the large job it is new. */
Test(audits, trust_saved_up_on_small_tasks_buys_nothing_on_a_large_one)
{
    struct gm_lab labs[2];
    uint64_t banned = 0;
    for (size_t i = 0; i < 2; i++) {
        struct gm_lab_options job = usual;
        job.name = i == 0 ? "small" : "large";
        job.seed = i + 1;
        job.replay_ppm = 0;
        job.step_count = i == 0 ? 40 : 4;
        job.shard_samples = i == 0 ? 1 : 64;
        gm_lab_init(&labs[i], &job);
    }
    for (uint64_t seed = 1; seed <= gm_sim_seeds(12); seed++) {
        struct gm_sim_options options = gm_sim_calm(labs, 2, seed);
        options.worker_count = 2;
        options.liar_count = 1;
        options.lie = GM_SIM_LIE_LARGE;
        options.work_ms = 1000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &labs[0], GM_JOB_DONE, 40, seed);
        gm_sim_expect_alone(sim, 1, &labs[1], GM_JOB_DONE, 4, seed);
        banned += gm_sim_banned(sim, liar_of(&options));
        gm_sim_free(sim);
    }
    gm_sim_expect_more(banned, 6, "liars were banned");
    for (size_t i = 0; i < 2; i++)
        gm_lab_fini(&labs[i]);
}

Test(audits, what_the_broker_cannot_check_is_replayed)
{
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(12); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.fail_ppm = 500000;
        options.liar_count = seed % 2;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_gt(gm_sim_job(sim, 0)->tally.replays, 3);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

/* The broker dies at every moment, and every event is followed by a look at what is stored. */
Test(audits, no_crash_loses_a_challenge_an_answer_or_a_check)
{
    struct gm_lab lab;
    uint64_t crashes = 0;
    uint64_t checks = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(12); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.crash_ppm = 60000;
        options.rebuild_every = 3;
        options.liar_count = 1;
        options.lie = seed % 2 == 0 ? GM_SIM_LIE_WIDE : GM_SIM_LIE_GARBAGE;
        options.catch_ppm = 500000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        crashes += gm_sim_crashes(sim);
        checks += gm_sim_checks(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(crashes, 200, "crashes");
    gm_sim_expect_more(checks, 60, "checks");
    gm_lab_fini(&lab);
}

/* A lid is closed for half a minute, or the owner wants the machine, just when there is a
   challenge. The check of every step sees that no honest key loses trust or pay. */
static uint64_t disturbed(enum gm_sim_lid lid, uint64_t *silent)
{
    struct gm_lab lab;
    uint64_t lids = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(8); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.work_ms = 60000;
        options.lid_ppm = 100000;
        options.lid = lid;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        lids += gm_sim_lids(sim);
        *silent += gm_sim_job(sim, 0)->tally.silent;
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
    return lids;
}

Test(audits, who_is_disturbed_when_it_is_challenged_answers_after_all)
{
    uint64_t silent = 0;
    gm_sim_expect_more(disturbed(GM_SIM_LID_RESTS, &silent), 20, "machines were needed");
    cr_assert_eq(silent, 0);
    const uint64_t slept = disturbed(GM_SIM_LID_SLEEPS, &silent);
    cr_assert_gt(slept, silent, "lids were closed, and as many answers never came");
}

/* A liar who is trusted, works in half the time, and leaves whenever the challenge is bad, beside
   an honest worker whose lid closes just then. Nothing but audits looks at them. */
static void exits(enum gm_sim_lie lie, uint64_t *evaded, uint64_t *lids)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    uint64_t honest = 0;
    uint64_t liar = 0;
    job.step_count = 40;
    job.replay_ppm = 0;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(8); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.worker_count = 2;
        options.liar_count = 1;
        options.lie = lie;
        options.wary = true;
        options.lie_times = 2;
        options.alone = true;
        options.catch_ppm = 100000;
        options.work_ms = 2000;
        options.lid_ppm = 50000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_DONE);
        cr_assert_eq(gm_sim_job(sim, 0)->step, 40);
        honest += gm_sim_earned(sim, options.house_count);
        liar += gm_sim_earned(sim, liar_of(&options));
        *evaded += gm_sim_evaded(sim);
        *lids += gm_sim_lids(sim);
        gm_sim_free(sim);
    }
    cr_assert_gt(honest, liar, "operations were earned honestly, and more by leaving");
    gm_lab_fini(&lab);
}

Test(audits, who_leaves_where_it_would_be_caught_earns_less_than_who_is_honest)
{
    uint64_t evaded = 0;
    uint64_t lids = 0;
    for (size_t i = 0; i < sizeof evasions / sizeof *evasions; i++)
        exits(evasions[i], &evaded, &lids);
    gm_sim_expect_more(evaded, 25, "challenges were evaded");
    gm_sim_expect_more(lids, 30, "lids were closed");
}
