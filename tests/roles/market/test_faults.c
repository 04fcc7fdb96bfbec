/* Checks in random simulated markets that no restore, failover, cheating, cancellation or retry
   costs an honest party anything (faults.h). GM_MARKETS=1 GM_MARKETS_FROM=SEED repeats one seed,
   and GM_MARKETS_LOG=1 prints its log. */
#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "faults.h"
#include "foundations/base/draw.h"
#include "foundations/base/scratch.h"
#include "gm_trials.h"
#include "roles/broker/report/overview.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "training/job/cost.h"

enum {
    /* The time from the start of the simulated calendar to the first midnight. */
    MIDNIGHT_MS = 6400 * 1000,
    /* The time limit is long, since a worker may take hours to upload a state. */
    LIMIT_MS = 3 * 3600 * 1000,
    /* Crashes stop at this time, since each restart of the broker renews all deadlines. */
    CALM_FROM_MS = 120 * 1000,
    QUIET_SECONDS = 3,
    SITES = 3,
    GROUPS_EVERY = 7, /* Two of every 7 seeds have workers with several devices. */
    /* Two of every 11 seeds simulate the pool of `gradmill up`, unless they need more than a pool
       offers. */
    POOL_EVERY = 11,
    SPARE_SEEDS = 16,
    LONG_RUN = 200, /* A run with this many seeds must also cover the rare events. */
};

enum lag { LAG_NONE, LAG_GROWS, LAG_PROMOTED };

enum mode { SHARDS, SEGMENTS, DILOCO, FEDERATED, FED };

/* One partition, with the restores and failovers that are still to hit it. */
struct part {
    struct gm_faults faults;
    uint32_t restores, failovers;
    enum lag lag;
};

/* One seed's scenario, with the faults that are still to hit the whole market. */
struct story {
    struct gm_sim *sim;
    struct gm_story_hooks hooks;
    struct part parts[GM_SIM_PARTITIONS_MAX];
    size_t part_count;
    uint32_t cancels, suspensions;
    bool third_waits; /* The third job is submitted only once the first has finished. */
    /* How many forgeries that audits miss the cheater makes, before one that they catch. */
    uint32_t subtle_for;
    enum gm_sim_lie blatant;
    uint32_t quiet_seconds;
};

static struct story *story_of(const struct gm_sim *sim)
{
    return sim->options.hooks->ctx;
}

static struct gm_faults *current_partition_faults(const struct gm_sim *sim)
{
    return &story_of(sim)->parts[sim->at - sim->market.brokers].faults;
}

static struct gm_faults *partition_select(struct story *story, size_t index)
{
    story->sim->at = &story->sim->market.brokers[index];
    return &story->parts[index].faults;
}

/* Each buyer has its jobs at one partition. */
static struct gm_faults_buyer *buyer_of(struct story *story, size_t index)
{
    assert(story->part_count > 0);
    return &story->parts[index % story->part_count].faults.buyers[index];
}

static bool one_in(struct gm_sim *sim, uint64_t bound)
{
    return gm_sim_random(sim) % bound == 0;
}

static void broker_start_hook(struct gm_sim *sim)
{
    struct gm_faults *faults = current_partition_faults(sim);
    if (faults->sim == NULL) {
        story_of(sim)->sim = faults->sim = sim;
        faults->at = sim->at;
        sim->at->config.price_moves = false;
        if (!sim->options.pool)
            sim->at->config.replay_first = 2; /* Let workers earn trust within a short job. */
        sim->at->config.burn_ppm = sim->at->config.stake_ppm = 300000;
        sim->market.unix_shift_ms = MIDNIGHT_MS - (int64_t)(sim->options.seed * 7919 % 40000);
    }
    gm_faults_options_draw(faults);
    gm_faults_open(faults);
}

static void broker_commit_hook(struct gm_sim *sim, const struct gm_broker_event *event)
{
    gm_faults_commit_record(current_partition_faults(sim));
    gm_faults_observe(current_partition_faults(sim), event);
    gm_faults_trust_check(current_partition_faults(sim));
}

/* Advances a database failover by one stage: the replica falls behind, it is promoted, and later
   the operator cleans up. */
static void failover_advance(struct part *part)
{
    struct gm_faults *faults = &part->faults;
    if (part->lag == LAG_GROWS && one_in(faults->sim, 2)) {
        const bool blobs_kept = one_in(faults->sim, 2);
        if (blobs_kept)
            gm_faults_blobs_restore(faults);
        gm_faults_failover(faults, (enum gm_faults_failover)gm_faults_random_below(faults, 4));
        part->lag = LAG_PROMOTED;
    } else if (part->lag == LAG_PROMOTED && one_in(faults->sim, 2)) {
        gm_faults_blobs_restore(faults);
        gm_faults_standby_end(faults);
        part->lag = LAG_NONE;
    }
}

static void storage_fault_inject(struct part *part)
{
    struct gm_faults *faults = &part->faults;
    const size_t backups = faults->disk.backup_count;
    if (part->lag != LAG_NONE) {
        failover_advance(part);
    } else if (part->restores > 0 && backups < GM_FAULTS_BACKUPS_MAX && one_in(faults->sim, 5)) {
        gm_faults_backup(faults);
    } else if (part->restores > 0 && backups > 0 && one_in(faults->sim, 8)) {
        gm_faults_restore(faults, gm_faults_random_below(faults, backups));
        part->restores--;
    } else if (part->failovers > 0 && one_in(faults->sim, 8)) {
        gm_faults_replica_lag_begin(faults);
        part->lag = LAG_GROWS;
        part->failovers--;
    } else if (faults->sim->market.now_ms < CALM_FROM_MS && one_in(faults->sim, 200)) {
        gm_faults_ledger_lose(faults);
    } else if (faults->sim->market.now_ms < CALM_FROM_MS && one_in(faults->sim, 40)) {
        gm_faults_broker_start(faults); /* The operator may give other terms. */
    }
}

/* Advances the cheater's plan: it earns trust, then makes forgeries that no audit finds, and
   finally one that any audit finds. */
static void liar_strategy_advance(struct story *story)
{
    uint32_t lies = 0;
    for (const struct part *part = story->parts; part < story->parts + story->part_count; part++) {
        for (size_t i = 0; i < part->faults.lease_count; i++)
            lies += part->faults.leases[i].lied;
    }
    if (lies < story->subtle_for || (story->third_waits && !buyer_of(story, 2)->wants))
        return;
    story->sim->options.lie = story->blatant;
    story->sim->options.catch_ppm = story->sim->market.catch_ppm = GM_PPM;
}

static void buyer_intentions_update(struct story *story)
{
    struct gm_sim *sim = story->sim;
    buyer_of(story, 0)->wants = true;
    buyer_of(story, 1)->wants |= one_in(sim, 4);
    buyer_of(story, 2)->wants |= story->third_waits ? buyer_of(story, 0)->content : one_in(sim, 8);
    struct gm_faults_buyer *buyer = buyer_of(story, gm_sim_random(sim) % GM_FAULTS_BUYERS);
    if (story->cancels > 0 && buyer->wants && !buyer->content && one_in(sim, 5)) {
        buyer->gave_up = true;
        story->cancels--;
    }
}

/* Returns a description of what the partition is still waiting for, or NULL if it is idle. */
static const char *pending_work_name(const struct part *part)
{
    const struct gm_broker *broker = part->faults.at->broker;
    if (part->lag != LAG_NONE || part->restores > 0 || part->failovers > 0)
        return "a restore or failover";
    if (!gm_faults_clients_finished(&part->faults))
        return "a buyer's job or command";
    for (uint32_t i = 0; i < broker->config.partition_count; i++) {
        if (broker->partitions.at[i].gone != broker->partitions.at[i].sent)
            return "a message to another partition";
    }
    for (size_t i = 0; i < 2 * broker->dispute_count; i++) {
        if (broker->disputes[i / 2].parties[i % 2].price != 0)
            return "the pay of a dispute";
    }
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (gm_broker_unanswered(lease) || lease->verdict == GM_VERDICT_PENDING ||
            gm_broker_lease_open(lease))
            return "a lease";
    }
    return NULL;
}

static void every_second_hook(struct gm_sim *sim)
{
    struct story *story = story_of(sim);
    gm_log(&story->parts->faults.log, GM_LOG_DEBUG, "-- second %llu, event %llu",
           (unsigned long long)sim->market.now_ms / 1000,
           (unsigned long long)sim->figures.decisions);
    if (sim->market.now_ms >= CALM_FROM_MS)
        sim->market.options.faults.crash_ppm = 0;
    liar_strategy_advance(story);
    buyer_intentions_update(story);
    bool quiet = buyer_of(story, 1)->wants && buyer_of(story, 2)->wants;
    for (size_t i = 0; i < story->part_count; i++) {
        struct gm_faults *faults = partition_select(story, i);
        gm_faults_ledger_write(faults);
        storage_fault_inject(&story->parts[i]);
        if (story->quiet_seconds == 0 && faults->command_count < GM_FAULTS_COMMANDS_MAX / 4 &&
            one_in(sim, 3))
            gm_faults_money_command_add(faults);
        if (one_in(sim, 10))
            gm_faults_payout_act(faults);
        gm_faults_clients_act(faults);
        quiet = quiet && pending_work_name(&story->parts[i]) == NULL;
    }
    story->quiet_seconds = quiet ? story->quiet_seconds + 1 : 0;
    if (!quiet && story->suspensions > 0 && one_in(sim, 12)) {
        gm_faults_downtime_record(current_partition_faults(sim), gm_sim_broker_suspend(sim));
        story->suspensions--;
    }
}

static bool is_over(const struct gm_sim *sim)
{
    return story_of(sim)->quiet_seconds >= QUIET_SECONDS;
}

/* ---- drawing a scenario from a seed ---- */

static uint32_t random_below(uint64_t *state, uint32_t bound)
{
    return (uint32_t)(gm_draw_next(state) % bound);
}

static void diloco_job_draw(struct gm_lab *lab, uint64_t *state, size_t index)
{
    struct gm_lab_rounds job = {.seed = index, .replicas = 2 + random_below(state, 2)};
    job.inner_steps = 1 + random_below(state, 3);
    job.steps = job.inner_steps * (1 + random_below(state, 3)) + random_below(state, 2);
    job.evaluates = random_below(state, 2) == 0;
    job.version_3 = index == 1;
    job.verify = random_below(state, 3) == 0 ? "\"replicate\": 1" : NULL;
    gm_lab_rounds_init(lab, &job);
}

static void fed_job_draw(struct gm_lab *lab, uint64_t *state, size_t index)
{
    struct gm_lab_fed job = {.seed = index, .steps = 2 + random_below(state, 10)};
    job.shards = 1 + random_below(state, 3);
    job.generates = random_below(state, 4) == 0;
    job.twins = random_below(state, 2) == 0;
    job.version_3 = job.steps % 3 != 0;
    gm_lab_fed_init(lab, &job);
}

/* Draws a random job. The first job has the market's mode. Beside a federated job the others run in
   shards, and beside DiLoCo and fed jobs the last runs in segments. */
static void random_job_init(struct gm_lab *lab, uint64_t *state, size_t index, enum mode mode)
{
    static const char *const names[GM_FAULTS_BUYERS] = {"one", "two", "three"};
    struct gm_lab_options job = {
        .name = names[index], .update_fanin = 8, .diverge_step = UINT32_MAX};
    if (mode == DILOCO && index + 1 < GM_FAULTS_BUYERS) {
        diloco_job_draw(lab, state, index);
        return;
    }
    if (mode == FED && index + 1 < GM_FAULTS_BUYERS) {
        fed_job_draw(lab, state, index);
        return;
    }
    job.seed = gm_draw_next(state);
    job.step_count = (2 + random_below(state, index == 0 ? 6 : 3)) * (mode == SEGMENTS ? 3 : 1);
    job.shard_count = 2 + random_below(state, 3);
    job.checkpoint_every = 1 + random_below(state, 3);
    job.evaluate_every = 3 * random_below(state, 2);
    job.replay_ppm = 100000 * random_below(state, 2);
    job.replicate_ppm = mode == SEGMENTS && random_below(state, 2) == 0 ? GM_PPM : 0;
    job.given = random_below(state, 2) == 0;
    if (mode == FEDERATED && index == 0) {
        job.shard_count = SITES;
        job.update_fanin = 1;
        job.sites = true;
        job.secure = random_below(state, 2) == 0;
        job.local_steps = 1 + (uint32_t)(job.seed % 20);
        job.shard_samples = 2 + (uint32_t)(job.seed / 20 % 2000);
    } else if (job.seed % 4 == 0) { /* A quarter of these jobs may stop early. */
        job.evaluate_every = 1;
        job.patience = 2;
    }
    job.evaluate_tasks = job.sites ? 0 : (uint32_t)(job.seed / 4 % 4);
    gm_lab_init(lab, &job);
}

static void liar_options_randomize(struct story *story, uint64_t *state,
                                   struct gm_sim_options *options)
{
    options->liar_count = random_below(state, 3) != 0;
    options->lie = GM_SIM_LIE_WIDE;
    options->wary = true;
    options->lie_after = random_below(state, 6);
    options->misconduct = random_below(state, 2) == 0
                              ? GM_FORGES_STEPS
                              : (enum gm_misconduct)random_below(state, GM_WITHHOLDS_EVIDENCE + 1);
    options->forged_ppm = GM_PPM >> random_below(state, 3);
    story->subtle_for = random_below(state, 4);
    story->blatant = random_below(state, 2) == 0
                         ? GM_SIM_LIE_WIDE
                         : (enum gm_sim_lie)random_below(state, GM_SIM_LIE_LARGE + 1);
}

/* Gives the cheater several keys, which may confirm each other's forgeries. */
static void liar_accomplices_add(uint64_t *state, struct gm_sim_options *options)
{
    const size_t more = 1 + random_below(state, 3);
    options->worker_count += more;
    options->liar_count += more;
    options->colludes = random_below(state, 4) != 0;
    options->shuns_disputes = random_below(state, 2) == 0;
}

static struct gm_sim_options random_market_options(struct story *story, struct gm_lab *labs,
                                                   uint64_t seed)
{
    const enum mode mode = seed % (FED + 1) == 0 ? FED : (enum mode)(seed % FED);
    uint64_t state = seed;
    struct gm_sim_options options = gm_sim_calm(labs, GM_FAULTS_BUYERS, seed);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        random_job_init(&labs[i], &state, i, mode);
    story->hooks =
        (struct gm_story_hooks){broker_start_hook, broker_commit_hook, every_second_hook, story};
    story->part_count = seed % 3 == 0 ? 2 + random_below(&state, 4) / 3 : 1;
    options.hooks = &story->hooks;
    options.partition_count = story->part_count > 1 ? (uint32_t)story->part_count : 0;
    options.house_count = story->part_count;
    options.worker_count = mode == FEDERATED ? SITES + 1 : 2 + story->part_count;
    options.segments = mode == SEGMENTS || mode == DILOCO || mode == FED;
    options.price = 4 * GM_COST_UNIT + gm_draw_next(&state) % GM_COST_UNIT;
    options.check_every = 64;
    options.rebuild_every = 512;
    liar_options_randomize(story, &state, &options);
    if (mode == FED && random_below(&state, 2) == 0)
        options.misconduct = (enum gm_misconduct)(GM_FORGES_TOKENS + seed / (FED + 1) % 3);
    if (options.liar_count > 0 && mode != FEDERATED && random_below(&state, 2) == 0)
        liar_accomplices_add(&state, &options);
    options.alone = random_below(&state, 3) != 0;
    options.crash_ppm = 2000 * random_below(&state, 3);
    options.twice_ppm = 30000 * random_below(&state, 2);
    options.loss_ppm = random_below(&state, 4) == 0 ? 10000 : 0;
    options.kill_ppm = random_below(&state, 4) == 0 ? 10000 : 0;
    if (options.segments && seed % GROUPS_EVERY < 2) {
        options.groups = true;
        options.slot_count = 2 + random_below(&state, 3);
        options.gone_ppm = 30000 * random_below(&state, 2);
    }
    story->cancels = random_below(&state, 2);
    story->third_waits = random_below(&state, 2) == 0;
    for (size_t i = 0; i < story->part_count; i++) {
        story->parts[i].faults.reply_loss_ppm = 200000 * random_below(&state, 3);
        story->parts[i].restores = random_below(&state, 4);
        story->parts[i].failovers = random_below(&state, 3);
    }
    story->suspensions = story->part_count == 1 && random_below(&state, 3) == 0 ? 2 : 0;
    if (story->part_count == 1 && mode != FEDERATED && seed % POOL_EVERY < 2)
        gm_sim_pool_choose(&options);
    options.yield_ppm = 30000 * random_below(&state, 3);
    return options;
}

/* The text that says how to repeat the current seed. It is empty between seeds. */
static char replay[2 * GM_FAULTS_PATH_SIZE];

/* Prints how to repeat the current seed, after a failed check or an assertion in the broker. */
static void rerun_hint_print(void)
{
    if (write(STDERR_FILENO, replay, strlen(replay)) >= 0)
        replay[0] = '\0';
}

static void abort_handle(int number)
{
    rerun_hint_print();
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void stall_report(struct story *story)
{
    struct gm_buf text;
    gm_buf_init(&text, SIZE_MAX);
    for (size_t i = 0; i < story->part_count; i++) {
        const struct gm_faults *faults = partition_select(story, i);
        struct gm_broker *broker = faults->at->broker;
        if (pending_work_name(&story->parts[i]) != NULL)
            (void)fprintf(stderr, "partition %zu waits for %s\n", i + 1,
                          pending_work_name(&story->parts[i]));
        for (size_t j = 0; j < broker->job_count; j++) {
            const struct gm_bytes id = {broker->jobs[j]->id.bytes, GM_ID_BYTES};
            if (broker->jobs[j]->state == GM_JOB_RUNNING)
                (void)gm_broker_explanation_write(broker, gm_simulate_broker_now(faults->at), id,
                                                  &text);
        }
    }
    GM_FAULTS_CHECK(&story->parts->faults, false,
                    "progress: the market is still busy after %d s\n%.*s", LIMIT_MS / 1000,
                    (int)text.size_bytes, text.size_bytes > 0 ? (const char *)text.data : "");
}

static void final_checks_run(struct story *story)
{
    int64_t sent_nano = 0, forked_nano = 0;
    story->sim->market.options.faults.crash_ppm = 0;
    for (size_t i = 0; i < story->part_count; i++) {
        struct gm_faults *faults = partition_select(story, i);
        sent_nano += gm_faults_ledger_check(faults);
        forked_nano += (int64_t)faults->forked_nano;
        gm_faults_weights_check(faults);
        gm_faults_pay_check(faults);
        gm_faults_cost_check(faults);
        gm_faults_invariants_check(faults);
    }
    /* "A transfer between partitions cannot be reposted": docs/reference/broker.md. */
    story->parts->faults.counts[GM_FAULTS_TRANSFER_FORK] += sent_nano != 0;
    GM_FAULTS_CHECK(&story->parts->faults, llabs(sent_nano) <= forked_nano,
                    "ledger: %lld nano-credits are lost between partitions", (long long)sent_nano);
    for (size_t i = 0; i < story->part_count; i++)
        gm_faults_terms_check(partition_select(story, i));
    story->parts->faults.counts[GM_FAULTS_POOL] += story->sim->options.pool;
    story->parts->faults.counts[GM_FAULTS_MOVE] += story->sim->market.moves;
    story->parts->faults.counts[GM_FAULTS_GROUP_STEP] += story->sim->market.group_steps;
    story->parts->faults.counts[GM_FAULTS_YIELD] += story->sim->market.closed_uploads;
    story->parts->faults.counts[GM_FAULTS_RECALL] += story->sim->market.recalls;
    story->parts->faults.counts[GM_FAULTS_MEMBER_LOST] += story->sim->market.member_losses;
}

static void seed_run(uint64_t seed, uint64_t *counts)
{
    static const char *const names[GM_SIM_PARTITIONS_MAX] = {"first", "second", "third"};
    struct gm_lab labs[GM_FAULTS_BUYERS];
    struct story *story = calloc(1, sizeof *story);
    cr_assert_not_null(story);
    const struct gm_sim_options options = random_market_options(story, labs, seed);
    for (size_t i = 0; i < story->part_count; i++) {
        struct gm_faults *faults = &story->parts[i].faults;
        faults->counts = counts;
        faults->log = (struct gm_log){.stream = getenv("GM_MARKETS_LOG") != NULL ? stderr : NULL,
                                      .part = names[i]};
        cr_assert_eq(gm_scratch_make(&faults->disk.folder, NULL), GM_OK);
    }
    (void)snprintf(replay, sizeof replay,
                   "seed %llu failed, and its files are in %s. To replay it:\n  GM_MARKETS=1 "
                   "GM_MARKETS_FROM=%llu GM_MARKETS_LOG=1 build/tests/roles/market/market_faults\n",
                   (unsigned long long)seed, story->parts->faults.disk.folder,
                   (unsigned long long)seed);
    struct gm_sim *sim = gm_sim_new(&options);
    sim->market.forges_zeros = seed % (2 * FED) == FED + SEGMENTS;
    for (size_t i = 0; i < story->part_count; i++)
        gm_faults_clients_open(partition_select(story, i), &story->parts->faults);
    if (!gm_sim_run_until(sim, LIMIT_MS + story->suspensions * UINT64_C(3600000), is_over))
        stall_report(story);
    final_checks_run(story);
    replay[0] = '\0';
    for (size_t i = 0; i < story->part_count; i++) {
        gm_faults_disk_fini(partition_select(story, i));
        free(story->parts[i].faults.postings);
    }
    gm_sim_free(sim);
    free(story);
    for (size_t i = 0; i < GM_FAULTS_BUYERS; i++)
        gm_lab_fini(&labs[i]);
}

/* Returns the first kind of event below `end` that never occurred, or `end` if all did. */
static size_t first_unseen_event(const uint64_t *counts, size_t end)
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
    uint64_t seed = gm_sim_number("GM_MARKETS_FROM", 1);
    const uint64_t count = gm_sim_number("GM_MARKETS", gm_trials_few() ? 8 : 24);
    const uint64_t end = seed + count;
    const size_t due = count == 1         ? 0
                       : count < LONG_RUN ? GM_FAULTS_RESTORE_BRANCH
                                          : GM_FAULTS_UNPAID_LOST;
    /* Use a RAM disk if there is one, since the broker syncs every transaction. */
    if (access("/dev/shm", W_OK) == 0)
        cr_assert_eq(setenv("TMPDIR", "/dev/shm", 1), 0);
    cr_assert_eq(atexit(rerun_hint_print), 0);
    (void)signal(SIGABRT, abort_handle);
    /* Any change to the broker changes what a seed does, so a short run may need a few extra seeds
       to cover all events. */
    while (seed < end || (first_unseen_event(counts, due) < due && seed < end + SPARE_SEEDS))
        seed_run(seed++, counts);
    for (size_t i = 0; i < GM_FAULTS_EVENT_COUNT && count > 1; i++)
        (void)fprintf(stderr, "%8llu %s\n", (unsigned long long)counts[i], names[i]);
    cr_assert_eq(first_unseen_event(counts, due), due, "there were no %s",
                 names[first_unseen_event(counts, due)]);
}
