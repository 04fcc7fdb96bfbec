/* Runs DiLoCo jobs through the real broker and worker logic in a simulated market (rounds.h). To
   repeat one seed of the random test, set GM_MARKETS=1 GM_MARKETS_FROM=SEED. */
#include "gm_test.h"
#include "gm_trials.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/draw.h"
#include "rounds.h"

#define STORY(...) (&(struct gm_rounds_story){.seed = 1, __VA_ARGS__})
#define LIAR(how)                                                                                  \
    {                                                                                              \
        .liar = true, .misconduct = (how)                                                          \
    }

static const char *const no_replays = "\"replay\": 0, \"replicate\": 0", *const two_keys =
                                                                             "\"replicate\": 1";

static uint64_t env_number_or(const char *variable, uint64_t otherwise)
{
    const char *value = getenv(variable);
    return value == NULL ? otherwise : strtoull(value, NULL, 10);
}

static uint64_t earned_flops(const struct gm_rounds_end *end)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < GM_ROUNDS_WORKERS_MAX; i++)
        sum += end->workers[i].earned_flops;
    return sum;
}

/* ---- markets without faults ---- */

Test(diloco, any_number_of_workers_gives_one_hash)
{
    static const uint32_t counts[] = {1, 3, 8, 9};
    struct gm_rounds_end ends[4];
    for (size_t i = 0; i < 4; i++) {
        ends[i] = gm_rounds_run_to_done(STORY(.replicas = 8, .inner_steps = 10, .steps = 25,
                                              .worker_count = counts[i], .verify = no_replays));
        cr_assert(gm_hash_equal(&ends[i].hash, &ends[0].hash));
        cr_assert_eq(ends[i].round, 3);
        cr_assert_eq(earned_flops(&ends[i]), ends[i].replica_flops / 10 * 25 * 8);
    }
    cr_assert_lt(2 * ends[1].ms, ends[0].ms);
    cr_assert_lt(3 * ends[2].ms, 2 * ends[1].ms);
}

Test(diloco, workers_fetch_the_weights_once_and_then_updates)
{
    const struct gm_rounds_end end =
        gm_rounds_run_to_done(STORY(.worker_count = 4, .verify = no_replays));
    cr_assert_eq(end.up_bytes, end.update_bytes * 4 * 4);
    cr_assert_eq(end.down_bytes, 4 * (end.weights_bytes + 3 * end.update_bytes));
}

Test(diloco, workers_without_segments_get_no_replica)
{
    for (int version_3 = 0; version_3 < 2; version_3++) {
        const struct gm_rounds_end end =
            gm_rounds_run_to_done(STORY(.evaluates = true, .version_3 = version_3,
                                        .workers = {{.unwilling = true}, {.unwilling = true}}));
        cr_assert_eq(end.workers[0].honest_flops + end.workers[1].honest_flops, 0);
    }
}

Test(diloco, a_trusted_worker_runs_the_job_if_nobody_else_can)
{
    (void)gm_rounds_run_to_done(
        STORY(.worker_count = 1, .able_house = true, .workers = {{.unwilling = true}}));
}

Test(diloco, replicate_runs_everything_under_two_keys)
{
    const struct gm_rounds_end end = gm_rounds_run_to_done(STORY(.steps = 18, .verify = two_keys));
    cr_assert_eq(earned_flops(&end), end.replica_flops * 2 * 3 * 4);
}

/* All simulated losses are equal, so the first evaluation after training stays the best. */
Test(diloco, early_stopping_counts_rounds)
{
    const struct gm_rounds_end end = gm_rounds_run_to_done(
        STORY(.steps = 60, .evaluates = true, .train = "\"early_stopping\": 2,"));
    cr_assert_eq(end.round, 3);
}

Test(diloco, a_second_job_gets_its_share)
{
    for (uint32_t neighbour = 1; neighbour <= 2; neighbour++) {
        const struct gm_rounds_end end = gm_rounds_story_run(
            STORY(.steps = 6000, .worker_count = 2, .neighbour = neighbour, .limit_ms = 900000));
        const double share = end.progress[0] / (end.progress[0] + end.progress[1]);
        cr_assert_float_eq(share, 0.5, 0.2, "%.2f beside neighbour %u", share, neighbour);
    }
}

/* The worker takes no segments and computes the other job's shards, whose updates need the
   trusted worker. */
Test(diloco, a_replica_does_not_keep_the_trusted_worker_from_other_jobs)
{
    const struct gm_rounds_end end = gm_rounds_story_run(
        STORY(.inner_steps = 3000, .steps = 3000, .worker_count = 1, .able_house = true,
              .workers = {{.unwilling = true}}, .neighbour = 1, .limit_ms = 300000));
    cr_assert_gt(end.progress[1], (double)end.replica_flops / 3000 * 20);
}

Test(diloco, a_long_round_is_no_stall_while_its_replicas_make_progress)
{
    struct gm_rounds_story story = {.seed = 1,
                                    .replicas = 2,
                                    .inner_steps = 500,
                                    .steps = 500,
                                    .worker_count = 2,
                                    .verify = no_replays,
                                    .limit_ms = 1800000};
    const struct gm_rounds_end end = gm_rounds_run_to_done(&story);
    cr_assert_gt(end.trained_ms, 900000);
    cr_assert_eq(end.stall_alarms, 0);
    story.workers[0].unwilling = story.workers[1].unwilling = true;
    cr_assert_eq(gm_rounds_story_run(&story).stall_alarms, 1);
}

/* ---- late replicas ---- */

Test(diloco, a_slow_card_does_not_set_the_pace)
{
    struct gm_rounds_story story = {
        .seed = 1, .inner_steps = 30, .steps = 90, .worker_count = 3, .verify = no_replays};
    const struct gm_rounds_end without = gm_rounds_run_to_done(&story);
    story.worker_count = 4;
    story.workers[3].slow_times = 10;
    cr_assert_lt(gm_rounds_run_to_done(&story).ms, without.ms * 5 / 4);
}

/* The first worker hides that it is slow, so it gets a replica, and another worker finishes that
   first. */
Test(diloco, the_loser_of_a_race_is_paid_for_its_compared_steps)
{
    const struct gm_rounds_end end = gm_rounds_run_to_done(
        STORY(.inner_steps = 60, .steps = 60, .worker_count = 4, .verify = no_replays,
              .workers = {{.slow_times = 10, .boasts = true}}));
    cr_assert_gt(end.workers[0].earned_flops, 0);
    cr_assert_lt(end.workers[0].earned_flops, end.replica_flops);
    cr_assert_geq(end.workers[0].earned_flops + end.replica_flops / 60,
                  end.workers[0].honest_flops);
    cr_assert_eq(earned_flops(&end) - end.workers[0].earned_flops, 4 * end.replica_flops);
}

Test(diloco, a_worker_that_stalls_or_withholds_is_overtaken_and_unpaid)
{
    struct gm_rounds_story story = {
        .seed = 1, .steps = 48, .worker_count = 4, .verify = no_replays};
    story.workers[0].unwilling = true;
    const struct gm_rounds_end without = gm_rounds_run_to_done(&story);
    for (enum gm_misconduct how = GM_STALLS; how <= GM_WITHHOLDS_EVIDENCE; how++) {
        story.workers[0] = (struct gm_rounds_worker)LIAR(how);
        const struct gm_rounds_end end = gm_rounds_run_to_done(&story);
        cr_assert_eq(end.workers[0].earned_flops, 0, "misconduct %d", (int)how);
        cr_assert_lt(end.trained_ms, without.ms * 3 / 2, "misconduct %d: %llu against %llu ms",
                     (int)how, (unsigned long long)end.trained_ms, (unsigned long long)without.ms);
        cr_assert_lt(end.ms, end.trained_ms + 300000, "misconduct %d holds up the end", (int)how);
    }
}

/* ---- cheating workers ---- */

Test(diloco, a_forger_is_banned_and_earns_nothing)
{
    for (enum gm_misconduct how = GM_FORGES_STEPS; how <= GM_FORGES_EVALUATIONS; how++) {
        const struct gm_rounds_end end = gm_rounds_run_to_done(
            STORY(.worker_count = 3, .evaluates = true, .version_3 = how == GM_FORGES_EVALUATIONS,
                  .steps = 36, .verify = two_keys, .able_house = how != GM_FORGES_EVALUATIONS,
                  .workers = {LIAR(how)}));
        cr_assert(end.workers[0].banned, "misconduct %d", (int)how);
        cr_assert_eq(end.workers[0].earned_flops, 0, "misconduct %d", (int)how);
    }
}

/* The cheater forges only some updates, so that later rounds build on them before it is caught. */
Test(diloco, a_ban_leads_to_the_right_weights_by_a_recheck)
{
    uint32_t rechecked = 0;
    for (uint64_t seed = 1; seed <= 2; seed++) {
        const struct gm_rounds_story story = {.seed = seed,
                                              .replicas = 2,
                                              .worker_count = 2,
                                              .steps = 120,
                                              .verify = "\"replay\": 0.2",
                                              .workers = {LIAR(GM_FORGES_UPDATES)}};
        const struct gm_rounds_end end = gm_rounds_run_to_done(&story);
        cr_assert(end.workers[0].banned);
        cr_assert_eq(end.doubtful_rounds, 0);
        rechecked += end.rewinds > 0;
    }
    cr_assert_gt(rechecked, 0);
}

Test(diloco, a_false_claim_of_divergence_does_not_end_the_job)
{
    for (int able = 0; able <= 1; able++) {
        const struct gm_rounds_end end = gm_rounds_run_to_done(
            STORY(.worker_count = 3, .able_house = able, .workers = {LIAR(GM_CLAIMS_DIVERGENCE)}));
        cr_assert_eq(end.workers[0].earned_flops, 0);
    }
}

Test(diloco, a_recheck_clears_the_round_of_an_absent_claimant)
{
    uint32_t disputed = 0;
    for (uint64_t seed = 1; seed <= 3; seed++) {
        const struct gm_rounds_end end =
            gm_rounds_story_run(&(struct gm_rounds_story){.seed = seed,
                                                          .replicas = 2,
                                                          .worker_count = 2,
                                                          .steps = 60,
                                                          .forged_ppm = 50000,
                                                          .workers = {LIAR(GM_CLAIMS_DIVERGENCE)},
                                                          .blow = GM_ROUNDS_ABSCOND,
                                                          .moment = GM_ROUNDS_AT_CLAIM,
                                                          .limit_ms = 1800000});
        cr_assert(end.round == 10 && end.rewinds == 0);
        cr_assert(end.disputed_after == 0 && end.doubtful_rounds == 0);
        disputed += end.disputed_before;
    }
    cr_assert_gt(disputed, 0);
}

Test(diloco, a_replica_that_diverges_ends_the_job_before_its_round)
{
    enum { ROUND = 4 * 6 };
    static const uint32_t steps[] = {0, ROUND + 8, 2 * ROUND + 11};
    for (uint32_t i = 0; i < 6; i++) {
        /* Replicas of three steps are too short for their keys to become established. */
        const bool unconfirmed = i == 3;
        const struct gm_rounds_end end =
            gm_rounds_story_run(STORY(.diverges = steps[i % 3] + 1, .able_house = i < 3,
                                      .inner_steps = unconfirmed ? 3 : 0, .limit_ms = 900000));
        cr_assert_eq(end.state, unconfirmed ? GM_JOB_RUNNING : GM_JOB_DIVERGED, "case %u", i);
        cr_assert_eq(end.round, i % 3);
        cr_assert(end.right || unconfirmed);
        for (size_t k = 0; k < GM_ROUNDS_WORKERS_MAX; k++)
            cr_assert_not(end.workers[k].banned);
    }
}

/* ---- validation losses ---- */

/* The next round's replicas finish long before the stalled evaluation is reassigned. If the job
   advanced and then moved to another broker, that round's validation loss would be lost. */
Test(diloco, an_outer_step_waits_for_the_evaluation_before_it)
{
    const struct gm_rounds_end end = gm_rounds_run_to_done(
        STORY(.replicas = 2, .inner_steps = 1, .steps = 6, .worker_count = 3, .evaluates = true,
              .verify = no_replays, .workers = {LIAR(GM_STALLS)}));
    cr_assert_not(end.overtook);
    cr_assert_eq(end.losses_missing, 0);
}

/* Several seeds are tried, since under some an audit finds the forgery before a replay does, or the
   cheater is the one that replays. */
Test(diloco, a_contested_evaluation_does_not_count_when_the_job_ends)
{
    struct gm_rounds_story story = {.worker_count = 2,
                                    .evaluates = true,
                                    .verify = two_keys,
                                    .workers = {[1] = LIAR(GM_FORGES_EVALUATIONS)},
                                    .blow = GM_ROUNDS_CANCEL,
                                    .moment = GM_ROUNDS_IN_CONTEST,
                                    .limit_ms = 300000};
    uint32_t cancelled = 0;
    for (story.seed = 1; story.seed <= 8; story.seed++) {
        const struct gm_rounds_end end = gm_rounds_story_run(&story);
        cr_assert_eq(end.losses_forged, 0, "seed %llu", (unsigned long long)story.seed);
        cr_assert(end.state != GM_JOB_CANCELLED || end.workers[1].banned, "the dispute goes on");
        cancelled += end.state == GM_JOB_CANCELLED;
    }
    cr_assert_gt(cancelled, 0);
}

/* Several seeds are tried, since under some the forgery is caught before it reaches the weights,
   and nothing is replaced. */
Test(diloco, an_interrupted_recheck_evaluates_the_weights_that_it_has_replaced)
{
    struct gm_rounds_story story =
        *STORY(.replicas = 2, .worker_count = 2, .evaluates = true, .steps = 120,
               .verify = "\"replay\": 0.2", .workers = {LIAR(GM_FORGES_UPDATES)},
               .blow = GM_ROUNDS_INTERRUPT, .moment = GM_ROUNDS_AT_REPLACEMENT);
    struct gm_rounds_end end = gm_rounds_story_run(&story);
    while (end.state != GM_JOB_CANCELLED && ++story.seed <= 8)
        end = gm_rounds_story_run(&story);
    cr_assert_eq(end.state, GM_JOB_CANCELLED);
    cr_assert(end.right);
    cr_assert_eq(end.doubtful_rounds, 0);
    cr_assert_eq(end.losses_stale, 0);
    cr_assert_eq(end.losses_missing, 0);
}

/* ---- faults at every stage of a job ---- */

/* Repeats a job with the fault injected at evenly spaced points. GM_MARKETS sets their number. */
static void fault_stages_try(enum gm_rounds_blow blow)
{
    struct gm_rounds_story story = {.seed = 1,
                                    .replicas = 2,
                                    .inner_steps = 3,
                                    .steps = 8,
                                    .worker_count = 3,
                                    .evaluates = true,
                                    .verify = "\"replay\": 0.5"};
    const uint64_t events = gm_rounds_run_to_done(&story).events,
                   count = env_number_or("GM_MARKETS", gm_trials(4, 2, 1));
    story.blow = blow;
    for (uint64_t i = env_number_or("GM_MARKETS_FROM", 1); i <= count; i++) {
        story.blow_event = 1 + events * i / (count + 1);
        if (blow != GM_ROUNDS_CANCEL) {
            (void)gm_rounds_run_to_done(&story);
            continue;
        }
        const struct gm_rounds_end end = gm_rounds_story_run(&story);
        cr_assert(end.state == GM_JOB_CANCELLED || (end.state == GM_JOB_DONE && end.round == 3),
                  "stage %llu: state %d", (unsigned long long)i, (int)end.state);
        cr_assert(end.right || end.round == 0);
    }
}

Test(diloco, a_worker_is_killed)
{
    fault_stages_try(GM_ROUNDS_KILL);
}

Test(diloco, a_worker_falls_silent)
{
    fault_stages_try(GM_ROUNDS_SILENCE);
}

Test(diloco, the_trusted_worker_is_killed)
{
    fault_stages_try(GM_ROUNDS_KILL_HOUSE);
}

Test(diloco, the_broker_crashes)
{
    fault_stages_try(GM_ROUNDS_CRASH);
}

Test(diloco, the_broker_is_restored)
{
    fault_stages_try(GM_ROUNDS_RESTORE);
}

Test(diloco, the_job_is_cancelled)
{
    fault_stages_try(GM_ROUNDS_CANCEL);
}

/* ---- budgets ---- */

Test(diloco, a_job_waits_for_its_budget_and_goes_on_with_more)
{
    struct gm_rounds_story story = {.seed = 1, .verify = no_replays, .limit_ms = 1800000};
    const uint64_t cost_nano = gm_rounds_run_to_done(&story).spent_nano;
    story.budget_nano = cost_nano / 2;
    const struct gm_rounds_end short_of = gm_rounds_story_run(&story);
    cr_assert_eq(short_of.state, GM_JOB_RUNNING);
    cr_assert_gt(short_of.round, 0);
    cr_assert_leq(short_of.spent_nano, story.budget_nano);
    story.budget_nano = story.refill_nano = cost_nano / 40;
    const struct gm_rounds_end refilled = gm_rounds_run_to_done(&story);
    cr_assert_geq(refilled.refills, 39);
    cr_assert_leq(refilled.spent_nano, refilled.given_nano);
    cr_assert_leq(refilled.spent_nano, cost_nano + cost_nano / 10);
}

/* A budget of a quarter of the cost runs out before the first outer step. A little less than was
   spent until then pays for the replicas, but not for the evaluation. */
Test(diloco, a_job_asks_for_the_credits_of_its_first_evaluation)
{
    struct gm_rounds_story story = {.seed = 1,
                                    .replicas = 2,
                                    .inner_steps = 2,
                                    .steps = 4,
                                    .evaluates = true,
                                    .verify = no_replays,
                                    .limit_ms = 600000};
    const uint64_t cost_nano = gm_rounds_run_to_done(&story).spent_nano;
    story.budget_nano = cost_nano / 4;
    const struct gm_rounds_end short_of = gm_rounds_story_run(&story);
    cr_assert(short_of.round == 0 && short_of.losses_missing == 0);
    story.budget_nano = short_of.spent_nano - 100;
    story.refill_nano = cost_nano;
    cr_assert_eq(gm_rounds_run_to_done(&story).refills, 1);
}

Test(diloco, replays_do_not_wait_for_a_round_that_the_budget_lacks)
{
    struct gm_rounds_story story = {.seed = 1, .worker_count = 4, .verify = two_keys};
    story.budget_nano = story.refill_nano = gm_rounds_run_to_done(&story).spent_nano / 3;
    cr_assert_lt(gm_rounds_run_to_done(&story).ms, 600000);
}

/* ---- random combinations of all faults ---- */

static uint32_t random_below(uint64_t *state, uint32_t bound)
{
    return (uint32_t)(gm_draw_next(state) % bound);
}

static struct gm_rounds_story random_story_make(uint64_t seed)
{
    static const char *const verifies[] = {"", "\"replay\": 0.3", "\"replicate\": 1"};
    static const char *const trains[] = {"", "\"early_stopping\": 2,", "\"save_every\": 5,"};
    uint64_t state = seed;
    struct gm_rounds_story story = {.seed = seed};
    story.replicas = 2 + random_below(&state, 4);
    story.inner_steps = 1 + random_below(&state, 8);
    story.steps = story.inner_steps + 1 + random_below(&state, 7 * story.inner_steps);
    story.worker_count = 3 + random_below(&state, 5);
    story.verify = verifies[random_below(&state, 3)];
    story.evaluates = random_below(&state, 2) == 0;
    story.version_3 = seed % 2 == 0;
    story.train = story.evaluates ? trains[random_below(&state, 3)] : "";
    story.able_house = random_below(&state, 2) == 0;
    story.stormy = random_below(&state, 2) == 0;
    story.forged_ppm = random_below(&state, 2) == 0 ? GM_PPM : 200000;
    story.blow = (enum gm_rounds_blow)random_below(&state, GM_ROUNDS_CANCEL);
    story.blow_event = 20 + random_below(&state, 300);
    story.neighbour = random_below(&state, 4) == 0 ? 1 + random_below(&state, 2) : 0;
    story.workers[0].liar = random_below(&state, 3) != 0;
    story.workers[0].misconduct =
        (enum gm_misconduct)random_below(&state, GM_WITHHOLDS_EVIDENCE + 1);
    story.workers[1].slow_times = random_below(&state, 2) == 0 ? 1 : 2 + random_below(&state, 9);
    story.workers[1].boasts = random_below(&state, 2) == 0;
    story.workers[3].unwilling = random_below(&state, 4) == 0;
    if (random_below(&state, 4) == 0)
        story.budget_nano = story.refill_nano = 10000000;
    return story;
}

/* Runs one random scenario. The weights may be wrong only if a cheater escaped all audits and
   replays. */
static void seed_run(uint64_t seed)
{
    const struct gm_rounds_story story = random_story_make(seed);
    const struct gm_rounds_worker *liar = &story.workers[0];
    const bool forges = liar->liar && liar->misconduct <= GM_FORGES_EVALUATIONS;
    const struct gm_rounds_end end = gm_rounds_story_run(&story);
    if (forges && !end.workers[0].banned && strcmp(story.verify, two_keys) != 0)
        cr_assert_eq(end.state, GM_JOB_DONE, "seed %llu", (unsigned long long)seed);
    else
        gm_rounds_expect_done(&story, &end);
}

Test(diloco, random_markets_end_as_the_job_does_alone)
{
    const uint64_t first = env_number_or("GM_MARKETS_FROM", 1),
                   count = env_number_or("GM_MARKETS", gm_trials(4, 2, 1));
    for (uint64_t seed = first; seed < first + count; seed++)
        seed_run(seed);
}

/* With this seed, the outer step waits for credits that are reserved for a replay on the trusted
   worker. */
Test(diloco, an_outer_step_without_credits_does_not_interrupt_replays)
{
    seed_run(120);
}

Test(diloco, a_key_that_loses_its_replays_does_not_get_them_for_good)
{
    seed_run(189);
}

Test(diloco, the_broker_restarts_with_replicas_under_way_and_a_recheck_due)
{
    seed_run(87);
}

/* With this seed, a false report of NaN makes the broker run one step of the other job in
   shards. */
Test(diloco, shards_of_another_job_are_honest_work_too)
{
    seed_run(229);
}
