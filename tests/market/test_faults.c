/* No restore, failover, lie, cancellation or retry costs an honest party (faults.h).

   GM_MARKETS=1 GM_MARKETS_FROM=SEED runs one seed again, and GM_MARKETS_LOG=1 prints its story. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/draw.h"
#include "base/scratch.h"
#include "broker/state/query.h"
#include "faults.h"
#include "gm_trials.h"
#include "job/cost.h"

enum {
    MIDNIGHT_MS = 6400 * 1000, /* from the start of the simulated calendar */
    HOUR_MS = 3600 * 1000,
    QUIET_SECONDS = 3,
    SPARE_SEEDS = 16,
    LONG_RUN = 200, /* seeds, in which the rare events happen too */
};

enum lag { LAG_NONE, LAG_GROWS, LAG_PROMOTED };

/* What is still to happen in a market. */
struct story {
    struct gm_faults faults;
    struct gm_sim_hooks hooks;
    uint32_t restores, failovers, cancels;
    enum lag lag;
    bool third_waits;    /* the third job is submitted once the first has finished */
    uint32_t subtle_for; /* lies that audits miss, before the liar tells one that they find */
    enum gm_sim_lie blatant;
    uint32_t quiet_seconds;
};

static struct story *story_of(const struct gm_sim *sim)
{
    return sim->options.hooks->ctx;
}

static bool one_in(struct story *story, uint64_t bound)
{
    return gm_faults_below(&story->faults, bound) == 0;
}

static void start(struct gm_sim *sim)
{
    struct gm_faults *faults = &story_of(sim)->faults;
    faults->counts[GM_FAULTS_CRASH] += faults->sim != NULL;
    if (faults->sim == NULL) {
        faults->sim = sim;
        sim->config.price_moves = false;
        sim->config.replay_first = 2; /* trust within a short job */
        sim->config.burn_ppm = sim->config.bond_ppm = 300000;
        sim->unix_shift_ms = MIDNIGHT_MS - (int64_t)gm_faults_below(faults, 40000);
    }
    gm_faults_start(faults);
}

static void stored(struct gm_sim *sim, const struct gm_broker_event *event)
{
    gm_faults_disk_stored(&story_of(sim)->faults);
    gm_faults_observe(&story_of(sim)->faults, event);
}

/* The replica falls behind, is promoted, and some time later the operator has tidied up. */
static void failover_advance(struct story *story)
{
    struct gm_faults *faults = &story->faults;
    if (story->lag == LAG_GROWS && one_in(story, 2)) {
        const bool blobs_kept = one_in(story, 2);
        if (blobs_kept)
            gm_faults_blobs_return(faults);
        gm_faults_failover(faults, (enum gm_faults_failover)gm_faults_below(faults, 4));
        story->lag = LAG_PROMOTED;
    } else if (story->lag == LAG_PROMOTED && one_in(story, 2)) {
        gm_faults_blobs_return(faults);
        gm_faults_standby_end(faults);
        story->lag = LAG_NONE;
    }
}

static void storage_disturb(struct story *story)
{
    struct gm_faults *faults = &story->faults;
    const size_t backups = faults->disk.backup_count;
    if (story->lag != LAG_NONE) {
        failover_advance(story);
    } else if (story->restores > 0 && backups < GM_FAULTS_BACKUPS_MAX && one_in(story, 5)) {
        gm_faults_backup(faults);
    } else if (story->restores > 0 && backups > 0 && one_in(story, 8)) {
        gm_faults_restore(faults, gm_faults_below(faults, backups));
        story->restores--;
    } else if (story->failovers > 0 && one_in(story, 8)) {
        gm_faults_lag_begin(faults);
        story->lag = LAG_GROWS;
        story->failovers--;
    } else if (one_in(story, 200)) {
        gm_faults_ledger_lose(faults);
    }
}

/* The liar earns trust, then tells lies that no audit finds, and at last one that any audit does.
 */
static void liar_advance(struct story *story)
{
    const struct gm_faults *faults = &story->faults;
    uint32_t lies = 0;
    for (size_t i = 0; i < faults->lease_count; i++)
        lies += faults->leases[i].lied;
    if (lies < story->subtle_for || (story->third_waits && !faults->buyers[2].wants))
        return;
    faults->sim->options.lie = story->blatant;
    faults->sim->options.catch_ppm = GM_PPM;
}

static void buyers_advance(struct story *story)
{
    struct gm_faults *faults = &story->faults;
    struct gm_faults_buyer *buyers = faults->buyers;
    buyers[0].wants = true;
    buyers[1].wants |= one_in(story, 4);
    buyers[2].wants |= story->third_waits ? buyers[0].content : one_in(story, 8);
    struct gm_faults_buyer *buyer = &buyers[gm_faults_below(faults, GM_FAULTS_BUYERS)];
    if (story->cancels > 0 && buyer->wants && !buyer->content && one_in(story, 5)) {
        buyer->gave_up = true;
        story->cancels--;
    }
    if (story->quiet_seconds == 0 && faults->command_count < GM_FAULTS_COMMANDS_MAX / 4 &&
        one_in(story, 3))
        gm_faults_money_move(faults);
    gm_faults_clients_act(faults);
}

static bool is_quiet(const struct story *story)
{
    const struct gm_faults *faults = &story->faults;
    const struct gm_broker *broker = faults->sim->broker;
    bool quiet = story->lag == LAG_NONE && story->restores == 0 && story->failovers == 0 &&
                 faults->buyers[1].wants && faults->buyers[2].wants &&
                 gm_faults_clients_content(faults);
    for (size_t i = 0; quiet && i < broker->lease_count; i++)
        quiet = !gm_broker_unanswered(broker->leases[i]) &&
                broker->leases[i]->verdict != GM_VERDICT_PENDING &&
                !gm_broker_lease_open(broker->leases[i]);
    return quiet;
}

static void second(struct gm_sim *sim)
{
    struct story *story = story_of(sim);
    gm_log(&story->faults.log, GM_LOG_DEBUG, "-- second %llu, event %llu",
           (unsigned long long)sim->now_ms / 1000, (unsigned long long)sim->event_count);
    gm_faults_ledger_write(&story->faults);
    storage_disturb(story);
    liar_advance(story);
    buyers_advance(story);
    story->quiet_seconds = is_quiet(story) ? story->quiet_seconds + 1 : 0;
}

static bool is_over(const struct gm_sim *sim)
{
    return story_of(sim)->quiet_seconds >= QUIET_SECONDS;
}

/* ---- seeds ---- */

static uint32_t below(uint64_t *state, uint32_t bound)
{
    return (uint32_t)(gm_draw_next(state) % bound);
}

static void lab_draw(struct gm_lab *lab, uint64_t *state, size_t index)
{
    static const char *const names[GM_FAULTS_BUYERS] = {"one", "two", "three"};
    struct gm_lab_options job = {
        .name = names[index], .update_fanin = 8, .diverge_step = UINT32_MAX};
    job.seed = gm_draw_next(state);
    job.step_count = 2 + below(state, index == 0 ? 6 : 3);
    job.shard_count = 2 + below(state, 3);
    job.checkpoint_every = 1 + below(state, 3);
    job.evaluate_every = 3 * below(state, 2);
    job.replay_ppm = 100000 * below(state, 2);
    job.given = below(state, 2) == 0;
    if (job.seed % 4 == 0) { /* it may stop early */
        job.evaluate_every = 1;
        job.patience = 2;
    }
    gm_lab_init(lab, &job);
}

static struct gm_sim_options market_draw(struct story *story, struct gm_lab *labs, uint64_t seed)
{
    uint64_t state = seed;
    struct gm_sim_options options = gm_sim_calm(labs, GM_FAULTS_BUYERS, seed);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        lab_draw(&labs[i], &state, i);
    story->hooks = (struct gm_sim_hooks){start, stored, second, story};
    options.hooks = &story->hooks;
    options.price = 4 * GM_COST_UNIT + gm_draw_next(&state) % GM_COST_UNIT;
    options.check_every = 64;
    options.rebuild_every = 512;
    options.liar_count = below(&state, 3) != 0;
    options.lie = GM_SIM_LIE_WIDE;
    options.wary = true;
    options.lie_after = below(&state, 6);
    options.alone = below(&state, 3) != 0;
    options.crash_ppm = 2000 * below(&state, 3);
    options.twice_ppm = 30000 * below(&state, 2);
    options.loss_ppm = below(&state, 4) == 0 ? 10000 : 0;
    options.kill_ppm = below(&state, 4) == 0 ? 10000 : 0;
    story->faults.reply_loss_ppm = 200000 * below(&state, 3);
    story->restores = below(&state, 4);
    story->failovers = below(&state, 3);
    story->cancels = below(&state, 2);
    story->third_waits = below(&state, 2) == 0;
    story->subtle_for = below(&state, 4);
    story->blatant = below(&state, 4) == 0 ? GM_SIM_LIE_FAULT : GM_SIM_LIE_WIDE;
    return options;
}

static char replay[2 * GM_FAULTS_PATH_SIZE]; /* empty: no market is under way */

/* After a failed check, and after one of the broker's own assertions. */
static void replay_tell(void)
{
    if (write(STDERR_FILENO, replay, strlen(replay)) >= 0)
        replay[0] = '\0';
}

static void crash_tell(int number)
{
    replay_tell();
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void market_try(uint64_t seed, uint64_t *counts)
{
    struct gm_lab labs[GM_FAULTS_BUYERS];
    struct story *story = calloc(1, sizeof *story);
    cr_assert_not_null(story);
    struct gm_faults *faults = &story->faults;
    faults->counts = counts;
    faults->log = (struct gm_log){.stream = getenv("GM_MARKETS_LOG") != NULL ? stderr : NULL,
                                  .part = "market"};
    cr_assert_eq(gm_scratch_make(&faults->disk.folder, NULL), GM_OK);
    (void)snprintf(replay, sizeof replay,
                   "seed %llu failed, and its files are in %s. To replay it:\n  GM_MARKETS=1 "
                   "GM_MARKETS_FROM=%llu GM_MARKETS_LOG=1 build/tests/market/market_faults\n",
                   (unsigned long long)seed, faults->disk.folder, (unsigned long long)seed);
    const struct gm_sim_options options = market_draw(story, labs, seed);
    struct gm_sim *sim = gm_sim_new(&options);
    gm_faults_clients_open(faults);
    GM_FAULTS_CHECK(faults, gm_sim_run_until(sim, HOUR_MS, is_over),
                    "progress: the market is still busy after %d s", HOUR_MS / 1000);
    sim->options.crash_ppm = 0;
    gm_faults_ledger_check(faults);
    gm_faults_weights_check(faults);
    gm_faults_pay_check(faults);
    gm_faults_cost_check(faults);
    replay[0] = '\0';
    gm_faults_disk_fini(faults);
    gm_sim_free(sim);
    free(faults->postings);
    free(story);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        gm_lab_fini(&labs[i]);
}

static uint64_t number_of(const char *variable, uint64_t otherwise)
{
    const char *value = getenv(variable);
    return value == NULL ? otherwise : strtoull(value, NULL, 10);
}

/* The first event before `end` that has not happened, or `end`. */
static size_t event_missing(const uint64_t *counts, size_t end)
{
    size_t event = 0;
    while (event < end && counts[event] > 0)
        event++;
    return event;
}

Test(market_faults, no_restore_lie_or_retry_costs_an_honest_party)
{
    static const char *const names[] = {
#define X(NAME, text) text,
        GM_FAULTS_EVENTS(X)
#undef X
    };
    uint64_t counts[GM_FAULTS_EVENT_COUNT] = {0};
    uint64_t seed = number_of("GM_MARKETS_FROM", 1);
    const uint64_t count = number_of("GM_MARKETS", gm_trials_few() ? 8 : 24);
    const uint64_t end = seed + count;
    const size_t due = count == 1         ? 0
                       : count < LONG_RUN ? GM_FAULTS_RESTORE_BRANCH
                                          : GM_FAULTS_UNPAID_LOST;
    if (access("/dev/shm", W_OK) == 0) /* every transaction is synced */
        cr_assert_eq(setenv("TMPDIR", "/dev/shm", 1), 0);
    cr_assert_eq(atexit(replay_tell), 0);
    (void)signal(SIGABRT, crash_tell);
    /* Any change to the broker changes what a seed draws, so a short run may need a few more. */
    while (seed < end || (event_missing(counts, due) < due && seed < end + SPARE_SEEDS))
        market_try(seed++, counts);
    for (size_t i = 0; i < GM_FAULTS_EVENT_COUNT && count > 1; i++)
        (void)fprintf(stderr, "%8llu %s\n", (unsigned long long)counts[i], names[i]);
    cr_assert_eq(event_missing(counts, due), due, "there were no %s",
                 names[event_missing(counts, due)]);
}
