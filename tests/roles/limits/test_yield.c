/* Tests the decision that another program needs the GPU, using synthetic samples of its usage. */
#include "gm_test.h"
#include "roles/limits/yield.h"

#define MIB(count) ((uint64_t)(count) << 20)

static const struct gm_yield_use NOBODY = {GM_YIELD_PROGRAM, 0, 0, ""};
static const struct gm_yield_use GAME = {GM_YIELD_PROGRAM, MIB(900), 45, "game"};

struct card {
    struct gm_yield_state state;
    uint64_t now_ms, every_ms;
    bool blind;
};

static enum gm_limits_answer usage_sample_feed(struct card *card, struct gm_yield_use use)
{
    const struct gm_yield_use uses[] = {{GM_YIELD_DESKTOP, MIB(700), 8, "compositor"}, use};
    card->now_ms += card->every_ms;
    return gm_yield_decision_update(
        &card->state,
        &(struct gm_yield_look){card->now_ms, card->blind, uses, card->blind ? 0 : 2});
}

static struct card idle_card_new(uint64_t every_ms)
{
    struct card card = {.every_ms = every_ms};
    cr_assert_eq(usage_sample_feed(&card, NOBODY), GM_LIMITS_NO);
    return card;
}

/* Returns the milliseconds of this GPU use until the decision becomes `answer`, or 0 if it does not
   within an hour. */
static uint64_t time_to_answer_ms(struct card *card, struct gm_yield_use use,
                                  enum gm_limits_answer answer)
{
    const uint64_t start_ms = card->now_ms;
    while (card->now_ms - start_ms < 3600000) {
        if (usage_sample_feed(card, use) == answer)
            return card->now_ms - start_ms;
    }
    return 0;
}

Test(yield, a_game_has_the_card_within_four_seconds_even_paused_or_without_a_name)
{
    const struct gm_yield_use games[] = {GAME,
                                         {GM_YIELD_PROGRAM, MIB(2048), 0, "paused"},
                                         {GM_YIELD_UNNAMED, MIB(5000), 0, ""},
                                         {GM_YIELD_UNNAMED, 0, 90, ""}};
    for (size_t i = 0; i < sizeof games / sizeof *games; i++) {
        for (uint64_t every_ms = 1000; every_ms <= 1300; every_ms += 50) {
            struct card card = idle_card_new(every_ms);
            const uint64_t took_ms = time_to_answer_ms(&card, games[i], GM_LIMITS_YES);
            cr_assert(took_ms > 0 && took_ms <= 4000);
            cr_assert_str_eq(card.state.name, games[i].name);
            cr_assert_eq(time_to_answer_ms(&card, games[i], GM_LIMITS_NO), 0);
        }
    }
}

Test(yield, an_open_desktop_never_counts_but_a_browser_that_works_hard_for_long_does)
{
    const struct gm_yield_use quiet[] = {{GM_YIELD_DESKTOP, MIB(3000), 30, "browser"},
                                         {GM_YIELD_UNNAMED, MIB(2400), 30, ""},
                                         {GM_YIELD_PROGRAM, MIB(400), 10, "player"}};
    const struct gm_yield_use heavy = {GM_YIELD_DESKTOP, MIB(900), 80, "browser"};
    struct card card = idle_card_new(1000);
    for (size_t i = 0; i < sizeof quiet / sizeof *quiet; i++)
        cr_assert_eq(time_to_answer_ms(&card, quiet[i], GM_LIMITS_YES), 0);
    const uint64_t took_ms = time_to_answer_ms(&card, heavy, GM_LIMITS_YES);
    cr_assert(took_ms >= 15000 && took_ms <= 30000);
    cr_assert_str_eq(card.state.name, "browser");
}

Test(yield, spikes_do_not_count_but_a_load_with_dips_does)
{
    struct card card = idle_card_new(1200);
    for (int i = 0; i < 600; i++)
        cr_assert_eq(usage_sample_feed(&card, i % 6 < 2 ? GAME : NOBODY), GM_LIMITS_NO);
    for (int i = 0; i < 600; i++) {
        const enum gm_limits_answer answer = usage_sample_feed(&card, i % 3 < 2 ? GAME : NOBODY);
        cr_assert(i < 4 || answer == GM_LIMITS_YES);
    }
}

Test(yield, the_card_returns_after_a_calm_period_and_not_for_use_just_below_the_limit)
{
    const struct gm_yield_use nearly = {GM_YIELD_PROGRAM, MIB(1500), 0, "game"};
    struct card card = idle_card_new(1000);
    cr_assert_eq(time_to_answer_ms(&card, nearly, GM_LIMITS_YES), 0);
    cr_assert_gt(time_to_answer_ms(&card, GAME, GM_LIMITS_YES), 0);
    cr_assert_eq(time_to_answer_ms(&card, nearly, GM_LIMITS_NO), 0);
    cr_assert_eq(time_to_answer_ms(&card, NOBODY, GM_LIMITS_NO), GM_YIELD_CALM_MS);
}

Test(yield, after_a_gap_a_game_counts_at_once_and_a_spike_costs_no_calm_period)
{
    struct card card = idle_card_new(1000);
    card.now_ms += 600000;
    cr_assert_eq(usage_sample_feed(&card, GAME), GM_LIMITS_YES);
    cr_assert_eq(usage_sample_feed(&card, NOBODY), GM_LIMITS_NO);
    card.now_ms += 600000;
    cr_assert_eq(time_to_answer_ms(&card, GAME, GM_LIMITS_NO), 0);
    card.now_ms += 600000;
    cr_assert_eq(usage_sample_feed(&card, NOBODY), GM_LIMITS_NO);
}

Test(yield, without_any_source_the_answer_is_unknown_but_a_game_keeps_its_calm_period)
{
    struct card card = idle_card_new(1000);
    cr_assert_gt(time_to_answer_ms(&card, GAME, GM_LIMITS_YES), 0);
    card.blind = true;
    cr_assert_eq(time_to_answer_ms(&card, NOBODY, GM_LIMITS_UNKNOWN), GM_YIELD_CALM_MS);
    card.blind = false;
    cr_assert_eq(usage_sample_feed(&card, NOBODY), GM_LIMITS_NO);
}
