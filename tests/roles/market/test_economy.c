/* Runs simulated markets with stakes, payouts and burnt fees. After each event the ledger must
   balance (purse.c), and by the end credits must have reached each of these accounts. */
#include "gm_test.h"

#include "sim.h"
#include "training/job/cost.h"

static const struct gm_lab_options usual = {
    .name = "paid",
    .seed = 1,
    .step_count = 12,
    .shard_count = 8,
    .update_fanin = 4,
    .checkpoint_every = 2,
    .evaluate_every = 2,
    .replay_ppm = 200000,
    .diverge_step = UINT32_MAX,
};

Test(market_economy, credits_are_always_somewhere)
{
    struct gm_lab lab;
    uint64_t reached[GM_ACCOUNT_KINDS] = {0};
    gm_lab_init(&lab, &usual);
    for (uint64_t seed = 1; seed <= gm_sim_seeds(24); seed++) {
        struct gm_sim_options options =
            seed % 2 == 0 ? gm_sim_calm(&lab, 1, seed) : gm_sim_stormy(&lab, 1, seed);
        options.liar_count = seed % 3 == 0;
        options.lie_after = 20;
        options.price = 4 * GM_COST_UNIT;
        options.economy = true;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        const struct gm_broker *broker = gm_sim_broker(sim);
        for (size_t i = 0; i < broker->ledger.account_count; i++)
            reached[broker->ledger.accounts[i]->row.account.bytes[0]] +=
                broker->ledger.accounts[i]->nano != 0;
        gm_sim_free(sim);
    }
    gm_sim_expect_more(reached[GM_ACCOUNT_CHAIN], 5, "addresses on chains were paid");
    gm_sim_expect_more(reached[GM_ACCOUNT_STAKE], 3, "bonds were put up");
    gm_sim_expect_more(reached[GM_ACCOUNT_BURNT], 5, "markets burnt a part of the fee");
    gm_lab_fini(&lab);
}
