/* Devices are challenged while they work: at moments that nobody knows before, now and then in the
   place of a task. */
#include "gm_test.h"

#include "sim.h"

static const struct gm_lab_options usual = {
    .name = "usual",
    .seed = 5,
    .step_count = 12,
    .shard_count = 4,
    .checkpoint_every = 4,
    .replay_ppm = 100000,
    .diverge_step = UINT32_MAX,
};

static const uint64_t FLOPS_PER_S = 2000000000000;

/* Nothing comes of it but what is proven, in calm weather and in storms, where a challenge may be
   lost, come twice, or outlive its worker, and a proof that was slowed down costs work for a while.
 */
Test(market_capacity, challenges_at_any_moment_change_no_weights)
{
    struct gm_lab lab;
    uint64_t chains = 0;
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(30); seed++) {
        struct gm_sim_options options =
            seed % 2 == 0 ? gm_sim_stormy(&lab, 1, seed) : gm_sim_calm(&lab, 1, seed);
        options.flops_per_s = FLOPS_PER_S;
        options.prove_every_ms = 20000;
        options.slot_count = 1 + (uint32_t)seed % 3;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 12, seed);
        cr_assert_eq(gm_sim_job(sim, 0)->rejected, 0);
        chains += gm_sim_chains(sim);
        gm_sim_free(sim);
    }
    gm_sim_expect_more(chains, 30, "challenges");
    gm_lab_fini(&lab);
}

/* One claims a hundred times what its device does. It is asked to prove it, and proves what there
   is; what it said besides changes nothing. */
Test(market_capacity, a_boast_is_found_out_by_a_challenge)
{
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.step_count = 60;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(5); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.flops_per_s = FLOPS_PER_S;
        options.prove_every_ms = 5000;
        options.liar_count = 1;
        options.boast = 100;
        options.lie_after = UINT32_MAX;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 60, seed);
        uint64_t proven = gm_sim_proven(sim, options.house_count + options.worker_count - 1);
        cr_assert(proven > FLOPS_PER_S / 4 && proven <= FLOPS_PER_S, "seed %llu: %llu",
                  (unsigned long long)seed, (unsigned long long)proven);
        cr_assert(!gm_sim_banned(sim, options.house_count + options.worker_count - 1));
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

/* The owner of the only worker plays for a while, and his device is challenged meanwhile. It proves
   an eighth of its claim, is given tasks all the same, and shows later what it can do. */
Test(market_capacity, a_busy_machine_keeps_its_work_and_proves_itself_when_it_is_idle)
{
    const uint64_t busy_ms = 1200000;
    struct gm_lab_options job = usual;
    struct gm_lab lab;
    job.step_count = 60;
    gm_lab_init(&lab, &job);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(3); seed++) {
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.worker_count = 1;
        options.house_slow = 4;
        options.work_ms = 4000;
        options.rebuild_every = 0;
        options.flops_per_s = FLOPS_PER_S;
        options.prove_every_ms = busy_ms / 8;
        options.busy_ms = busy_ms;
        struct gm_sim *sim = gm_sim_new(&options);
        cr_assert(!gm_sim_run(sim, busy_ms));
        uint64_t proven = gm_sim_proven(sim, 1);
        cr_assert(proven > 0 && proven < FLOPS_PER_S / 4, "seed %llu: %llu",
                  (unsigned long long)seed, (unsigned long long)proven);
        uint64_t accepted = gm_sim_job(sim, 0)->tally.accepted;
        uint64_t chains = gm_sim_chains(sim);
        cr_assert(accepted > 10 && chains < 25, "seed %llu: %llu tasks, %llu chains",
                  (unsigned long long)seed, (unsigned long long)accepted,
                  (unsigned long long)chains);
        cr_assert(gm_sim_run(sim, 20 * busy_ms));
        cr_assert_gt(gm_sim_proven(sim, 1), FLOPS_PER_S / 2, "seed %llu", (unsigned long long)seed);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}
