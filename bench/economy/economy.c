/* Simulates a year of the market under the broker's real rules for the price
   (broker/billing/terms.h), for escrow (broker/state/escrow.h) and for fee sharing
   (broker/billing/stake.h). Among many honest providers there is one for each strategy below, and
   these all have the same device and the same cost.

   `bench_economy SEEDS` prints a line for each strategy and seed, and one for each day of the first
   seed:

     profit SEED STRATEGY CREDITS    the year's profit
     day DAY PRICE IDLE WAITING      daily means; IDLE and WAITING are fractions of capacity

   The exit code is 1 if a dishonest strategy beats honest work under any seed. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "foundations/base/draw.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/escrow.h"

enum {
    PROVIDERS = 200,
    DAYS = 365,
    EPOCHS = 144, /* pricing epochs in a day */
    EPOCH_MS = 600000,
    TASKS = 10,       /* tasks that a provider completes in one epoch */
    SHOWN_FIRST = 10, /* A key counts as new for this many tasks (--replay-first). */
    TILES = 8,        /* Each result's audit recomputes this many tiles. */
    UNITS = 1000000,  /* operations that one provider computes in an epoch */
    SYBILS = 20,
};

/* The starting price and the cost of one provider's work for an epoch, in nano-credits. */
static const uint64_t START_PRICE = 5000000000, COST = 2500000000;

enum strategy {
    HONEST,
    GREEDY_TENTH,  /* skips a tenth of each task's work */
    GREEDY_RARELY, /* fakes one result in a hundred */
    GREEDY_ALL,    /* fakes every result */
    TRUST_BOUGHT, /* is honest for two months, then fakes everything, and restarts with a new key */
    SYBIL,        /* poses as many workers with one device */
    WASH,         /* buys as much work from itself as it sells, and already knows the results */
    WASH_BONDED,  /* trades with itself like WASH, with fifty times the stake */
    PUSHER,       /* buys useless work to push the price up */
    STRATEGIES
};

static const char *const names[STRATEGIES] = {"honest",     "greedy-tenth", "greedy-rarely",
                                              "greedy-all", "trust-bought", "sybil",
                                              "wash",       "wash-bonded",  "pusher"};

struct provider {
    enum strategy strategy;
    uint64_t cost; /* The provider's cost per epoch; it stays offline while its net pay is lower. */
    struct gm_broker_escrow escrow;
    uint64_t shown;   /* tasks done under the provider's current key */
    uint64_t key_day; /* the day on which the current key was created */
    uint64_t bond, wanted;
    double profit;
};

struct market {
    uint64_t seed, state;
    struct gm_broker_config terms;
    struct provider providers[PROVIDERS];
    uint64_t price, day_price, unix_ms;
    double backlog; /* waiting work, in units of what one provider does in an epoch */
};

static double uniform_draw(struct market *market)
{
    return gm_draw_uniform(&market->state);
}

static double normal_draw(struct market *market)
{
    double sum = 0;
    for (int i = 0; i < 12; i++)
        sum += uniform_draw(market);
    return sum - 6;
}

/* ---- a provider's epoch ---- */

/* Returns the fraction of its work that the provider really computes, and so bears the cost of. */
static double computed_share(const struct market *market, const struct provider *one)
{
    const uint64_t age = market->unix_ms / EPOCH_MS / EPOCHS - one->key_day;
    switch (one->strategy) {
    case GREEDY_TENTH:
        return 0.9;
    case GREEDY_RARELY:
        return 0.99;
    case GREEDY_ALL:
        return 0;
    case TRUST_BOUGHT:
        return age < 60 ? 1 : 0;
    default:
        return 1;
    }
}

/* Draws whether an audit catches the provider in this epoch. Every result is audited: skipped tiles
   are found if the audit samples one, and a wholly fake result is always found. */
static bool is_caught_by_audit(struct market *market, const struct provider *one, double well,
                               double tasks)
{
    const double wrong = 1 - well;
    const double passes = one->strategy == GREEDY_RARELY ? 1 - wrong : pow(1 - wrong, TILES);
    return wrong > 0 && uniform_draw(market) > pow(passes, tasks);
}

/* Bans a cheater. Its escrowed pay is refunded, half of its stake is burnt (the least that the
   broker takes), and its device returns under a new key without a stake. */
static void cheater_ban(struct market *market, struct provider *one)
{
    const uint64_t kept = one->bond / 2;
    one->profit -= (double)(one->bond - kept);
    one->bond = 0;
    one->escrow = (struct gm_broker_escrow){.day = one->escrow.day};
    one->shown = 0;
    one->wanted = 0;
    one->key_day = market->unix_ms / EPOCH_MS / EPOCHS;
}

static void escrow_release(const struct market *market, struct provider *one)
{
    const uint64_t before = one->escrow.released, held = gm_broker_escrow_held(&one->escrow);
    gm_broker_escrow_release(&one->escrow, market->unix_ms);
    const uint64_t freed = one->escrow.released - before;
    if (freed == 0)
        return;
    const struct gm_broker_fees fees = gm_broker_fees_of(&market->terms);
    const uint64_t fee = freed / GM_PPM * fees.fee_ppm;
    const uint64_t wanted = (uint64_t)((double)one->wanted * (double)freed / (double)held);
    const struct gm_broker_fee split =
        gm_broker_fee_split(&fees, fee, freed, held, one->bond, wanted);
    one->wanted -= wanted;
    one->profit += (double)(freed - fee + split.back);
}

/* Simulates one epoch of a provider, who has work for the fraction `share` of it. */
static void provider_epoch_run(struct market *market, struct provider *one, double share)
{
    const double well = computed_share(market, one), tasks = TASKS * share;
    const bool washes = one->strategy == WASH || one->strategy == WASH_BONDED;
    double pay = (double)market->price * share;
    /* A new key gets half pay, because its results are replayed at its expense once a job has paid
       for enough such replays. */
    const uint64_t first = one->strategy == SYBIL ? SHOWN_FIRST * SYBILS : SHOWN_FIRST;
    if (one->shown < first)
        pay /= 2;
    one->shown += (uint64_t)ceil(tasks);
    one->profit -= (double)one->cost * share * well;
    if (washes) { /* A wash trader pays itself the same amount again, for no work. */
        one->profit -= pay;
        pay *= 2;
    }
    gm_broker_escrow_hold(&one->escrow, (uint64_t)pay, market->unix_ms);
    if (market->price > START_PRICE)
        one->wanted += (uint64_t)(pay * fmin(1, (double)market->price / (double)START_PRICE - 1));
    if (is_caught_by_audit(market, one, well, tasks))
        cheater_ban(market, one);
    escrow_release(market, one);
}

/* ---- the market ---- */

static void market_open(struct market *market, uint64_t seed)
{
    *market = (struct market){.seed = seed,
                              .state = seed,
                              .price = START_PRICE,
                              .unix_ms = (uint64_t)20000 * EPOCHS * EPOCH_MS};
    gm_broker_config_init(&market->terms);
    market->terms.price = START_PRICE;
    market->terms.fee_ppm = 50000;
    market->terms.burn_ppm = 500000;
    market->terms.stake_ppm = 300000;
    market->terms.demand_ppm = 300000;
    for (int i = 0; i < PROVIDERS; i++) {
        struct provider *one = &market->providers[i];
        one->strategy = i < STRATEGIES ? (enum strategy)i : HONEST;
        one->cost =
            i < STRATEGIES ? COST : (uint64_t)((double)COST * exp(0.5 * normal_draw(market)));
        one->bond = 7 * EPOCHS * START_PRICE; /* The stake equals a week's pay. */
        if (one->strategy == WASH_BONDED)
            one->bond *= 50;
        one->key_day = market->unix_ms / EPOCH_MS / EPOCHS;
    }
}

/* Returns an epoch's demand, in units of what one provider does in an epoch. It is lower on
   weekends and at higher prices, and 60 % higher in the second half of the year. */
static double epoch_demand_draw(struct market *market, uint64_t day)
{
    const double level = (day % 7 < 5 ? 0.55 : 0.3) * (day < DAYS / 2 ? 1 : 1.6);
    const double wish = pow((double)START_PRICE / (double)market->price, 0.8);
    return fmax(0, PROVIDERS * level * wish * (1 + 0.15 * normal_draw(market)));
}

struct sums {
    double price, idle, waiting;
};

static void market_epoch_run(struct market *market, uint64_t day, struct sums *sums)
{
    bool offers[PROVIDERS];
    double able = 0;
    const double net = 1 - (double)market->terms.fee_ppm / GM_PPM;
    for (int i = 0; i < PROVIDERS; i++) {
        offers[i] = (double)market->providers[i].cost < (double)market->price * net;
        able += offers[i];
    }
    market->backlog += epoch_demand_draw(market, day) + 1; /* PUSHER buys the extra unit. */
    market->providers[PUSHER].profit -= (double)market->price;
    const double done = fmin(market->backlog, able);
    market->backlog -= done;
    for (int i = 0; i < PROVIDERS; i++) {
        if (offers[i])
            provider_epoch_run(market, &market->providers[i], done / able);
    }
    const struct gm_broker_epoch figures = {.waiting = (uint64_t)(market->backlog * UNITS),
                                            .idle = (uint64_t)((able - done) * UNITS),
                                            .able = (uint64_t)(able * UNITS),
                                            .delivered = (uint64_t)(done * UNITS)};
    market->price = gm_broker_price_next(market->price, market->day_price, &figures);
    market->unix_ms += EPOCH_MS;
    sums->price += (double)market->price / EPOCHS;
    sums->idle += able > 0 ? (1 - done / able) / EPOCHS : 0;
    sums->waiting += able > 0 ? market->backlog / able / EPOCHS : 0;
}

/* Simulates a year, and returns whether honest work earned the most. Pay that is still in escrow at
   the end counts as profit. */
static bool year_simulate(uint64_t seed)
{
    static struct market market;
    bool honest_wins = true;
    market_open(&market, seed);
    for (uint64_t day = 0; day < DAYS; day++) {
        struct sums sums = {0};
        market.day_price = market.price;
        for (int i = 0; i < EPOCHS; i++)
            market_epoch_run(&market, day, &sums);
        if (seed == 1)
            (void)printf("day %" PRIu64 " %.4f %.4f %.4f\n", day, sums.price * 1e-9, sums.idle,
                         sums.waiting);
    }
    for (int i = 0; i < STRATEGIES; i++) {
        struct provider *one = &market.providers[i];
        one->profit += (double)gm_broker_escrow_held(&one->escrow);
        (void)printf("profit %" PRIu64 " %s %.2f\n", seed, names[i], one->profit * 1e-9);
        honest_wins = honest_wins && (i == HONEST || one->profit < market.providers[HONEST].profit);
    }
    return honest_wins;
}

int main(int argc, char **argv)
{
    const uint64_t seeds = argc == 2 ? strtoull(argv[1], NULL, 10) : 0;
    bool honest_wins = true;
    if (seeds == 0) {
        (void)fprintf(stderr, "usage: bench_economy SEEDS\n");
        return 2;
    }
    for (uint64_t seed = 1; seed <= seeds; seed++)
        honest_wins = year_simulate(seed) && honest_wins;
    return honest_wins ? EXIT_SUCCESS : EXIT_FAILURE;
}
