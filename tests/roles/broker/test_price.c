/* Tests the dynamic price: it must settle, and the manipulations known from similar markets must
   barely move it. */
#include "gm_test.h"

#include <math.h>

#include "foundations/base/draw.h"
#include "roles/broker/billing/terms.h"

enum { EPOCHS_A_DAY = 144 };

static const uint64_t START = 5555000000;

/* Returns the factor by which the price changes after a day of identical epochs. */
static double daily_price_factor(struct gm_broker_epoch epoch)
{
    uint64_t price = START;
    for (int i = 0; i < EPOCHS_A_DAY; i++)
        price = gm_broker_price_next(price, START, &epoch);
    return (double)price / (double)START;
}

Test(price, a_day_moves_it_by_two_at_most)
{
    cr_assert_float_eq(daily_price_factor((struct gm_broker_epoch){1000000, 0, 100000, 100000}), 2,
                       1e-9);
    cr_assert_float_eq(daily_price_factor((struct gm_broker_epoch){0, 150000, 300000, 150000}), 0.5,
                       1e-9);
}

Test(price, it_stays_while_a_tenth_is_idle_and_nothing_waits)
{
    cr_assert_float_eq(daily_price_factor((struct gm_broker_epoch){0, 10000, 100000, 90000}), 1,
                       1e-9);
    cr_assert_float_eq(daily_price_factor((struct gm_broker_epoch){0, 0, 0, 0}), 1, 1e-9);
}

/* If no work was delivered, the imbalance has no scale, so the price moves by an eighth in the
   direction that attracts the missing side. */
Test(price, without_deliveries_an_eighth_finds_the_other_side)
{
    const struct gm_broker_epoch waits = {500, 0, 0, 0};
    const struct gm_broker_epoch idles = {0, 500, 500, 0};
    cr_assert_float_eq((double)gm_broker_price_next(START, START, &waits) / (double)START, 1.125,
                       1e-6);
    cr_assert_float_eq((double)gm_broker_price_next(START, START, &idles) / (double)START, 0.875,
                       1e-6);
}

enum { PROVIDERS = 300, UNIT = 1000 };

struct market {
    double floors[PROVIDERS]; /* the lowest price at which each provider works */
    double idle, waiting;     /* means over the second half of the run */
    uint64_t price;
};

/* Simulates four weeks in which a higher price lowers demand and attracts providers. Weekends are
   quieter, and after two weeks demand changes permanently by the factor `change`. */
static void market_run(struct market *market, uint64_t seed, double change)
{
    uint64_t state = seed;
    uint64_t day = market->price = START;
    double backlog = 0;
    const int days = 28;
    market->idle = market->waiting = 0;
    for (int i = 0; i < PROVIDERS; i++)
        market->floors[i] = (double)START * exp(0.6 *
                                                (gm_draw_uniform(&state) + gm_draw_uniform(&state) +
                                                 gm_draw_uniform(&state) - 1.5) *
                                                2);
    for (int epoch = 0; epoch < days * EPOCHS_A_DAY; epoch++) {
        day = epoch % EPOCHS_A_DAY == 0 ? market->price : day;
        const double dear = (double)market->price / (double)START;
        const double level = (epoch / EPOCHS_A_DAY % 7 < 5 ? 140 : 60) *
                             (epoch > days / 2 * EPOCHS_A_DAY ? change : 1);
        int able = 0;
        for (int i = 0; i < PROVIDERS; i++)
            able += market->floors[i] <= (double)market->price;
        backlog += fmax(0, level * pow(dear, -0.8) + 40 * (gm_draw_uniform(&state) - 0.5));
        const double done = fmin(backlog, able);
        backlog -= done;
        const struct gm_broker_epoch figures = {(uint64_t)(backlog * UNIT),
                                                (uint64_t)((able - done) * UNIT),
                                                (uint64_t)able * UNIT, (uint64_t)(done * UNIT)};
        market->price = gm_broker_price_next(market->price, day, &figures);
        if (epoch < days / 2 * EPOCHS_A_DAY + 3 * EPOCHS_A_DAY)
            continue;
        market->idle += able > 0 ? (able - done) / able : 0;
        market->waiting += backlog / fmax(done, 1);
    }
    const double counted = (days / 2.0 - 3) * EPOCHS_A_DAY;
    market->idle /= counted;
    market->waiting /= counted;
}

Test(price, it_settles_with_a_tenth_idle_and_little_waiting_whatever_demand_does)
{
    static const double changes[] = {1, 2, 0.5};
    for (uint64_t seed = 1; seed <= 5; seed++) {
        for (int i = 0; i < 3; i++) {
            struct market market;
            market_run(&market, seed, changes[i]);
            cr_assert(market.idle > 0.05 && market.idle < 0.25, "idle %f", market.idle);
            cr_assert(market.waiting < 1, "waiting %f", market.waiting);
        }
    }
}
