#include "segment_game.h"

#include <math.h>

enum { STEP_FLOPS = 1000000, SHARES = 16 };

double segment_game_gain(const struct segment_game *game)
{
    const struct gm_recipe recipe = {.step_count = 1 << 20, .evaluate_every = game->evaluate_every};
    const struct gm_segment segment = {
        .first = game->first, .count = game->count, .audit_ppm = game->audit_ppm};
    const struct gm_segment_cost cost = {
        .step_flops = STEP_FLOPS, .evaluate_flops = (uint64_t)(game->evaluation * STEP_FLOPS)};
    /* `value` is the best expected gain from here on, for a cheater that has not been caught
       yet. */
    double value = (double)gm_segment_flops(&recipe, cost, game->first, game->count);
    for (uint32_t done = game->count; done-- > 0;) {
        const uint32_t step = game->first + done;
        const double work = (double)gm_segment_flops(&recipe, cost, step, 1);
        const double drawn =
            game->constant ? game->audit_ppm : gm_segment_audit_ppm(&segment, &recipe, cost, step);
        double best = (double)gm_segment_flops(&recipe, cost, game->first, done);
        for (int share = 0; share <= SHARES; share++) {
            const double skipped = (double)share / SHARES;
            const double passes = 1 - drawn / GM_PPM * skipped * game->found;
            best = fmax(best, passes * value - (1 - skipped) * work);
        }
        value = best;
    }
    return value / STEP_FLOPS;
}

double segment_game_worst(double found)
{
    static const uint32_t counts[] = {1, 2, 3, 4, 50, 400, GM_SEGMENT_STEPS_MAX};
    static const uint32_t floors_ppm[] = {1, 2000, 20000, GM_PPM};
    static const uint32_t everies[] = {0, 1, 7, 100};
    static const double evaluations[] = {0.1, 2, 300};
    double worst = 0;
    for (size_t c = 0; c < sizeof counts / sizeof *counts; c++) {
        for (uint32_t i = 0; i < 4 * 4 * 3 * 2; i++) {
            const struct segment_game game = {.first = i / 48 * 95,
                                              .count = counts[c],
                                              .audit_ppm = floors_ppm[i % 4],
                                              .evaluate_every = everies[i / 4 % 4],
                                              .evaluation = evaluations[i / 16 % 3],
                                              .found = found};
            worst = fmax(worst, segment_game_gain(&game));
        }
    }
    return worst;
}
