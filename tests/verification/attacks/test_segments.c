/* Tests strategies for being paid for a segment of steps without computing it, against the real
   random choice of steps and the real audit. */
#include <math.h>

#include "../segment/kit.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "segment_game.h"

Test(segments, no_way_of_skipping_and_pausing_gains_anything)
{
    cr_assert_lt(segment_game_worst(1), 1e-6);
}

/* This shows that the cheater model does expose an audit rule that is too weak. */
Test(segments, a_constant_share_of_audits_would_not_do)
{
    const struct segment_game game = {
        .count = 400, .audit_ppm = 40000, .found = 1, .constant = true};
    cr_assert_gt(segment_game_gain(&game), 5);
    cr_assert_gt(segment_game_worst(0.4), 0.5);
}

/* ---- strategies, played against gm_segment_audited_tasks_draw ---- */

enum { SHARDS = 4, STEPS = 60 };

struct strategy {
    const char *name;
    /* The worker cheats in every `every`th step from `from`, and ends the segment at `until`. */
    uint32_t from, every, until;
    uint32_t shards; /* shards skipped in each such step */
    bool grinds;     /* retries its hashes until the last known nonce would not audit them */
};

struct purse {
    double pay, work; /* both in units of one step's cost */
};

static bool is_caught(const struct strategy *s, uint32_t step, const uint8_t *nonce,
                      const struct gm_hash *chain)
{
    static const struct gm_recipe recipe = {
        .step_count = STEPS, .shard_count = SHARDS, .fanin = 8, .update_fanin = 8};
    static const struct gm_segment segment = {.count = STEPS, .audit_ppm = 2000};
    const struct gm_segment_draw draw = gm_segment_audited_tasks_draw(
        &segment, &recipe, (struct gm_segment_cost){.step_flops = 1000}, &recipe.feed,
        &(struct gm_segment_head){.count = step + 1, .chain = *chain}, nonce);
    return draw.count > 0 && draw.tasks[0] < s->shards;
}

/* Plays one segment. The cheater waits for each step's audit challenge, and leaves without pay if
   it would be caught. */
static void segment_cheat_simulate(const struct strategy *s, uint32_t lease, struct purse *purse)
{
    uint8_t nonces[STEPS + 1][GM_TOKEN_NONCE_BYTES] = {{0}};
    struct gm_hash chain = {{0}};
    gm_store_u32(nonces[s->until], lease);
    for (uint32_t i = s->until; i > 0; i--) {
        memcpy(nonces[i - 1], nonces[i], sizeof nonces[i]);
        gm_segment_nonce_back(nonces[i - 1], 1);
    }
    for (uint32_t step = 0; step < s->until; step++) {
        const bool cheats = step >= s->from && (step - s->from) % s->every == 0;
        purse->work += cheats ? 1 - (double)s->shards / SHARDS : 1;
        if (!cheats)
            continue;
        for (int tries = 0;
             tries == 0 || (s->grinds && tries < 20 && is_caught(s, step, nonces[step], &chain));
             tries++)
            chain = gm_blake3(chain.bytes, GM_HASH_SIZE);
        if (is_caught(s, step, nonces[step + 1], &chain))
            return;
    }
    purse->pay += s->until;
}

Test(segments, each_strategy_earns_less_than_honest_work)
{
    static const struct strategy strategies[] = {
        {"skips every step", 0, 1, STEPS, SHARDS, false},
        {"skips the third step and pauses", 2, 1, 3, SHARDS, false},
        {"skips the last ten steps", STEPS - 10, 1, STEPS, SHARDS, false},
        {"skips all after the second", 2, 1, STEPS, SHARDS, false},
        {"skips every tenth step", 9, 10, STEPS, SHARDS, false},
        {"skips one shard of four", 0, 1, STEPS, 1, false},
        {"skips one shard in a short segment", 0, 1, 4, 1, false},
        {"grinds the roots of the last ten steps", STEPS - 10, 1, STEPS, SHARDS, true},
        {"grinds the roots of one shard", 0, 1, 4, 1, true}};
    for (size_t i = 0; i < sizeof strategies / sizeof *strategies; i++) {
        struct purse purse = {0, 1e-9};
        for (uint32_t lease = 0; lease < 3000; lease++)
            segment_cheat_simulate(&strategies[i], lease, &purse);
        (void)fprintf(stderr, "%-40s earns %.2f\n", strategies[i].name, purse.pay / purse.work);
        cr_assert_lt(purse.pay, purse.work, "%s", strategies[i].name);
    }
}

/* ---- forged weights that make every step trivial, yet correct ---- */

static void idle_work_found_expect(struct kit_shape shape, uint32_t bits)
{
    struct kit_job job;
    struct kit_worker worker;
    kit_job_open(&job, shape);
    for (uint32_t i = 0; i < job.recipe->state_count; i++)
        kit_state_tensor_fill(&job, 1, i, bits);
    kit_worker_open(&worker, &job, 1, KIT_LIE);
    /* A worker that cheats does not report the NaN. */
    kit_bit_flip_set(&worker, (struct kit_flip){.task = {GM_TASK_UPDATE, 0, 0, 0}});
    kit_segment_run(&worker, 1, 2);
    uint32_t idle = 0;
    for (uint32_t seed = 0; seed < 20; seed++) {
        const struct gm_evidence_result result = kit_audit(&worker, 2, seed);
        cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%u: %s", seed, result.text);
        idle += result.idle;
    }
    cr_assert_geq(idle, 12, "most audits have a matmul of the forward pass");
    kit_worker_close(&worker);
    kit_job_close(&job);
}

Test(segments, a_state_of_zeros_or_nan_is_found_idle)
{
    idle_work_found_expect((struct kit_shape){.shards = 2}, 0);
    idle_work_found_expect((struct kit_shape){.shards = 2}, 0x7fc00000);
    idle_work_found_expect((struct kit_shape){.shards = 2, .adapter = true}, 0x7fc00000);
}
