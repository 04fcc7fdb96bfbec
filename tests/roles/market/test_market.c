/* The market as stories, each over many seeds. A failure names its seed; the same seed gives the
   same run. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "sim_state.h"

static const struct gm_lab_options usual = {
    .name = "usual",
    .seed = 1,
    .step_count = 6,
    .shard_count = 4,
    .update_fanin = 4,
    .checkpoint_every = 2,
    .evaluate_every = 2,
    .replay_ppm = 200000,
    .diverge_step = UINT32_MAX,
};

Test(market, a_job_ends_with_the_weights_it_has_alone)
{
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(10); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.worker_count = seed % 2 == 0 ? 8 : 1;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->reissued, 0);
        cr_assert_eq(gm_sim_job(sim, 0)->rejected, 0);
        cr_assert_eq(gm_sim_job(sim, 0)->rewinds, 0);
        cr_assert_neq(gm_sim_job(sim, 0)->losses.first, UINT32_MAX);
        cr_assert_neq(gm_sim_job(sim, 0)->losses.validation, UINT32_MAX);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

Test(market, trees_of_every_shape_are_reduced)
{
    static const uint32_t shards[] = {1, 2, 7, 8, 9, 17, 65};
    for (size_t i = 0; i < sizeof shards / sizeof *shards; i++) {
        struct gm_lab_options job = usual;
        struct gm_lab lab;
        job.shard_count = shards[i];
        job.step_count = 2;
        job.given = i % 2 == 0;
        job.fanin = 2u << (i % 3);
        job.update_fanin = i % 2 == 0 ? 1 : job.fanin;
        gm_lab_init(&lab, &job);
        struct gm_sim_options options = gm_sim_calm(&lab, 1, shards[i]);
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 2, shards[i]);
        gm_sim_free(sim);
        gm_lab_fini(&lab);
    }
}

Test(market, a_house_worker_alone_does_all)
{
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    struct gm_sim_options options = gm_sim_calm(&lab, 1, 1);
    options.worker_count = 0;
    options.rebuild_every = 1;
    struct gm_sim *sim = gm_sim_run_to_end(&options);
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, 1);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

/* How many updates were done by another key than the one before. */
static size_t moves_of_state(const struct gm_sim *sim, uint32_t step_count)
{
    const struct gm_broker *broker = gm_sim_broker(sim);
    const struct gm_key_public **makers = calloc(step_count, sizeof *makers);
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (lease->task.kind == GM_TASK_UPDATE && lease->verdict == GM_VERDICT_ACCEPTED)
            makers[lease->task.step] = &lease->key;
    }
    size_t moves = 0;
    for (uint32_t step = 0; step < step_count; step++) {
        cr_assert_not_null(makers[step], "nobody did update %u", step);
        moves += step > 0 && !gm_key_public_equal(makers[step], makers[step - 1]);
    }
    free(makers);
    return moves;
}

/* Weights and the optimizer's tensors are on the device of whoever made them: for another one they
   would have to travel. */
static void check_moves(uint32_t update_fanin)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    size_t moves = 0;
    job.update_fanin = update_fanin;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(40); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.house_count = 3;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        moves += moves_of_state(sim, usual.step_count);
        gm_sim_free(sim);
    }
    /* It may have something else to do just then. By chance it would be two out of three. */
    cr_assert_lt(moves, 20, "%zu of 200 updates went where the state was not", moves);
    gm_lab_fini(&lab);
}

Test(market, a_state_is_updated_where_it_lies)
{
    check_moves(usual.update_fanin);
    check_moves(1); /* a reduction comes before the update */
}

/* Gradients need the weights alone. What the optimizer remembers may come later, or, when its
   worker dies, not at all: then the step before is updated again. */
Test(market, a_step_begins_with_its_weights)
{
    struct gm_lab lab;
    uint64_t early = 0;
    uint64_t back = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 20, back, 2); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.kill_ppm = 60000;
        options.rebuild_every = 5;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->rewinds, 0);
        early += gm_sim_early(sim);
        back += gm_sim_back(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(early, 60, "steps began early");
    gm_sim_expect_more(back, 2, "updates were computed again");
    gm_lab_fini(&lab);
}

Test(market, what_is_stored_after_every_event_rebuilds_the_broker)
{
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    struct gm_sim_options options = gm_sim_stormy(&lab, 1, 77);
    options.liar_count = 1;
    options.rebuild_every = 1;
    struct gm_sim *sim = gm_sim_run_to_end(&options);
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, 77);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

Test(market, losses_deaths_and_wrong_clocks_change_nothing)
{
    struct gm_lab lab;
    uint64_t crashes = 0;
    uint64_t kills = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1;
         gm_sim_seed_due(seed, 50, crashes, 50) || gm_sim_seed_due(seed, 50, kills, 25); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->rejected, 0, "seed %llu: an honest result was rejected",
                     (unsigned long long)seed);
        crashes += gm_sim_crashes(sim);
        kills += gm_sim_kills(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(crashes, 50, "crashes");
    gm_sim_expect_more(kills, 25, "kills");
    gm_lab_fini(&lab);
}

/* Honest workers are replayed by a device that is wrong more often than right, and liars are found
   all the same. */
Test(market, a_sick_house_device_bans_nobody_honest)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    uint64_t found = 0;
    job.replay_ppm = GM_PPM;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 18, found, 3); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.house_count = 1 + seed % 2;
        options.liar_count = seed % 3 == 0;
        options.sick_ppm = 600000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        size_t honest = options.house_count + options.worker_count - options.liar_count;
        for (size_t i = 0; i < honest; i++)
            cr_assert(!gm_sim_banned(sim, i), "seed %llu: key %zu", (unsigned long long)seed, i);
        found += options.liar_count != 0 && gm_sim_banned(sim, honest);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(found, 3, "liars were found");
    gm_lab_fini(&lab);
}

Test(market, a_new_keys_lie_never_enters_the_weights)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.replay_ppm = 0;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(30); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.liar_count = 1 + seed % 2;
        options.lie_after = (uint32_t)(seed % 3);
        options.work_ms = 200;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->rewinds, 0, "seed %llu", (unsigned long long)seed);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

static size_t helps_count(const struct gm_sim *sim)
{
    size_t count = 0;
    while (sim->helps[count].site != NULL)
        count++;
    return count;
}

/* Sites leave and come back at any time, and the broker dies: each is asked to help to see one sum
   of a round, and no other. */
Test(market, hidden_results_are_summed_once)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    size_t helps = 0;
    job.shard_count = 5;
    job.update_fanin = 1;
    job.secure = true;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(30); seed++) {
        struct gm_sim_options options =
            seed == 1 ? gm_sim_calm(&lab, 1, seed) : gm_sim_stormy(&lab, 1, seed);
        options.worker_count = 5;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_DONE, "%s", gm_sim_job(sim, 0)->text);
        cr_assert(seed > 1 || helps_count(sim) == (size_t)5 * usual.step_count);
        helps += helps_count(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(helps, 500, "helps");
    gm_lab_fini(&lab);
}

/* The house is slow: lies are found steps later. Where only a share is replayed, the found lie
   takes all that nobody saw with it; a lie that nobody drew may stay, and then nothing is claimed.
 */
static void late_lies(uint32_t replay_ppm, uint64_t found_bound)
{
    uint64_t rewinds = 0;
    uint64_t found = 0;
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.step_count = 14;
    job.replay_ppm = replay_ppm;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1;
         gm_sim_seed_due(seed, 20, found, found_bound) || gm_sim_seed_due(seed, 20, rewinds, 2);
         seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.worker_count = 2;
        options.liar_count = 1;
        options.lie_after = 12;
        options.house_count = 1 + seed % 2;
        options.house_slow = 9;
        options.crash_ppm = 1000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        bool banned = gm_sim_banned(sim, options.house_count + options.worker_count - 1);
        if (banned || replay_ppm == GM_PPM)
            gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 14, seed);
        rewinds += gm_sim_job(sim, 0)->rewinds;
        found += banned;
        gm_sim_free(sim);
    }
    gm_sim_expect_more(found, found_bound, "liars were found");
    gm_sim_expect_more(rewinds, 2, "times back");
    gm_lab_fini(&lab);
}

Test(market, a_trusted_keys_lie_is_found_later_and_the_job_goes_back)
{
    late_lies(GM_PPM, 10);
}

Test(market, one_lie_that_is_drawn_undoes_all_that_were_not)
{
    late_lies(GM_PPM / 4, 5);
}

Test(market, a_job_that_diverges_stops_where_it_does_alone)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.diverge_step = 4;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(15); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.liar_count = seed % 2;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DIVERGED, 4, seed);
        cr_assert_not_null(strstr(gm_sim_job(sim, 0)->text, "step 4"));
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

Test(market, a_job_that_went_back_over_a_lie_diverges_where_it_does_alone)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    uint64_t rewinds = 0;
    job.step_count = 14;
    job.diverge_step = 9;
    job.replay_ppm = GM_PPM;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 12, rewinds, 1); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.worker_count = 2;
        options.liar_count = 1;
        options.lie_after = 12 + (uint32_t)seed / 2;
        options.house_slow = 6;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DIVERGED, 9, seed);
        rewinds += gm_sim_job(sim, 0)->rewinds;
        gm_sim_free(sim);
    }
    gm_sim_expect_more(rewinds, 1, "times back");
    gm_lab_fini(&lab);
}

Test(market, several_jobs_share_the_workers_and_keep_to_themselves)
{
    struct gm_lab labs[3];
    static const char *const names[] = {"one", "two", "three"};
    for (size_t i = 0; i < 3; i++) {
        struct gm_lab_options job = usual;
        job.name = names[i];
        job.seed = i + 1;
        job.shard_count = (uint32_t)(2 + 3 * i);
        job.given = i == 1;
        gm_lab_init(&labs[i], &job);
    }
    for (uint64_t seed = 1; seed <= gm_sim_seeds(10); seed++) {
        struct gm_sim_options options = gm_sim_stormy(labs, 3, seed);
        options.worker_count = 5;
        options.liar_count = 1;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        for (size_t i = 0; i < 3; i++)
            gm_sim_expect_alone(sim, i, &labs[i], GM_JOB_DONE, 6, seed);
        gm_sim_free(sim);
    }
    for (size_t i = 0; i < 3; i++)
        gm_lab_fini(&labs[i]);
}

/* Every key has several devices, which are lost now and then. */
Test(market, slots_share_a_key_and_nothing_else)
{
    struct gm_lab lab;
    uint64_t losses = 0;
    uint64_t kills = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; gm_sim_seed_due(seed, 10, losses, 10); seed++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, seed);
        options.slot_count = 2 + seed % 3;
        options.worker_count = 2 + seed % 2;
        options.liar_count = seed % 2;
        options.lie_after = 5;
        options.gone_ppm = 50000;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 6, seed);
        cr_assert(!gm_sim_banned(sim, options.house_count), "seed %llu: an honest key is banned",
                  (unsigned long long)seed);
        cr_assert_gt(gm_sim_tasks_beside(sim), 10, "seed %llu: only first slots worked",
                     (unsigned long long)seed);
        losses += gm_sim_losses(sim);
        kills += gm_sim_kills(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(losses, 10, "devices were lost");
    gm_sim_expect_more(kills, 5, "kills");
    gm_lab_fini(&lab);
}

/* An exact job and a fast one over the same devices, of which some offer one profile, some the
   other. The exact one keeps its promise; the fast one ends, and nobody is accused for its bits. */
Test(market, exact_and_fast_jobs_share_devices_that_offer_one_or_both)
{
    struct gm_lab labs[2];
    uint64_t found = 0;
    for (size_t i = 0; i < 2; i++) {
        struct gm_lab_options job = usual;
        job.name = i == 0 ? "exact" : "fast";
        job.profile = i == 0 ? GM_PROFILE_EXACT : GM_PROFILE_FAST;
        job.replay_ppm = GM_PPM;
        job.step_count = 8;
        gm_lab_init(&labs[i], &job);
    }
    for (uint64_t seed = 1; seed <= gm_sim_seeds(10); seed++) {
        struct gm_sim_options options = gm_sim_stormy(labs, 2, seed);
        options.slot_count = 3;
        options.mixed = true;
        options.gone_ppm = 20000;
        options.liar_count = seed % 2;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &labs[0], GM_JOB_DONE, 8, seed);
        cr_assert_eq(gm_sim_job(sim, 1)->rejected, 0, "seed %llu: judged by other bits",
                     (unsigned long long)seed);
        if (options.liar_count == 0) {
            cr_assert_eq(gm_sim_job(sim, 1)->state, GM_JOB_DONE);
            cr_assert_eq(gm_sim_job(sim, 1)->step, 8);
            cr_assert_eq(gm_sim_job(sim, 1)->rewinds, 0);
        }
        size_t last = options.house_count + options.worker_count - 1;
        for (size_t key = 0; key + options.liar_count <= last; key++)
            cr_assert(!gm_sim_banned(sim, key), "seed %llu: honest key %zu is banned",
                      (unsigned long long)seed, key);
        found += gm_sim_banned(sim, last);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(found, 1, "liars were found");
    for (size_t i = 0; i < 2; i++)
        gm_lab_fini(&labs[i]);
}

Test(market, equal_seeds_give_equal_runs)
{
    struct gm_lab lab;
    uint64_t ends[2];
    uint64_t events[2];
    gm_lab_init(&lab, &usual);
    for (int i = 0; i < 2; i++) {
        struct gm_sim_options options = gm_sim_stormy(&lab, 1, 4711);
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        ends[i] = gm_sim_now_ms(sim);
        events[i] = gm_sim_events(sim);
        gm_sim_free(sim);
    }
    cr_assert_eq(ends[0], ends[1]);
    cr_assert_eq(events[0], events[1]);
    gm_lab_fini(&lab);
}
