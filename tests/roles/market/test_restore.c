/* Tests simulated markets with payments whose broker is restored repeatedly, each time from any
   earlier backup, while the ledger continues. The simulation itself (check.c, purse.c) checks every
   event. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "backups.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"
#include "training/job/cost.h"

enum { JOBS = 2, BACKUPS = 6, HOUR_MS = 3600 * 1000 };

/* This is what gm_sim_credit() gives the buyer. */
static const uint64_t BUYER_NANO = INT64_MAX / 4;
static const uint64_t OPERATOR_NANO = INT64_MAX / 8;

static void run_for(struct gm_sim *sim, uint64_t most_ms)
{
    (void)gm_sim_run(sim, sim->market.now_ms + gm_sim_random(sim) % most_ms);
}

static void run_to_end(struct gm_sim *sim)
{
    cr_assert(gm_sim_run(sim, sim->market.now_ms + HOUR_MS), "seed %llu: the jobs did not end",
              (unsigned long long)sim->options.seed);
}

static uint64_t buyer_paid(const struct gm_sim *sim)
{
    return BUYER_NANO - gm_broker_balance(sim->at->broker,
                                          gm_broker_account_free(
                                              sim->at->broker, &sim->market.requester.public_key));
}

/* One job's totals according to the ledger's postings, in a market with at most one cheater. */
struct tally {
    const struct gm_broker_id *job;
    struct gm_account liar; /* The cheater's escrow account. */
    uint64_t due;           /* What the buyer should have paid. */
    uint64_t held;          /* The pay for work that the job still has after all restores. */
    struct {
        uint64_t nano, issued_s;
    } lost[256]; /* The cheater's pay for work that restores lost, since it was last slashed. */
    size_t lost_count;
    bool forfeited;
};

static bool is_posting_for_lost_work(uint64_t number)
{
    bool lost = false;
    for (size_t i = 0; i < losses.count; i++)
        lost = lost || (number >= losses.first[i] && number < losses.end[i]);
    return lost;
}

/* Accounts for a slashing. The part that was pay for lost work does not belong to the buyer. */
static void forfeit_posting_tally(struct tally *tally, const struct gm_posting_token *posting)
{
    const uint64_t escrow_s = (uint64_t)GM_BROKER_HELD_DAYS * 24 * 3600;
    uint64_t nano = posting->moves[0].nano;
    for (size_t i = 0; i < tally->lost_count; i++) {
        if (tally->lost[i].issued_s + escrow_s < posting->issued_s)
            continue;
        const uint64_t taken = nano < tally->lost[i].nano ? nano : tally->lost[i].nano;
        tally->lost[i].nano -= taken;
        nano -= taken;
    }
    tally->due -= nano;
    tally->forfeited = true;
}

static void work_posting_tally(struct tally *tally, const struct gm_posting_token *posting)
{
    const struct gm_posting_move *move = &posting->moves[0];
    tally->lost_count = tally->forfeited ? 0 : tally->lost_count;
    tally->forfeited = false;
    if (!is_posting_for_lost_work(posting->number)) {
        tally->held += move->nano;
        tally->due += move->nano;
    } else if (gm_account_compare(&move->to, &tally->liar) == 0) {
        cr_assert_lt(tally->lost_count, sizeof tally->lost / sizeof *tally->lost);
        tally->lost[tally->lost_count].nano = move->nano;
        tally->lost[tally->lost_count++].issued_s = posting->issued_s;
    }
}

static enum gm_status tally_add(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct tally *tally = ctx;
    struct gm_posting_token posting;
    (void)err;
    if (gm_posting_token_open(&posting, entry->value, NULL) != GM_OK ||
        memcmp(posting.job, tally->job->bytes, GM_ID_BYTES) != 0)
        return GM_OK;
    if (posting.kind == GM_POSTING_PAY ||
        (posting.kind == GM_POSTING_TRUSTED_PAY && posting.note[0] == '\0'))
        work_posting_tally(tally, &posting);
    else if (posting.kind == GM_POSTING_FORFEIT)
        forfeit_posting_tally(tally, &posting);
    else if (posting.kind == GM_POSTING_AMENDS)
        tally->due -= posting.moves[0].nano;
    return GM_OK;
}

/* Checks that the buyer has paid for the work that its jobs still have, minus what cheaters gave
   back for it, and neither pays for nor profits from work that was lost. */
static void buyer_payments_check(const struct gm_sim *sim)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_LOG};
    const struct gm_entry_key to = {.kind = GM_ENTRY_LOG + 1};
    const unsigned long long seed = sim->options.seed;
    const struct gm_machine *last = gm_sim_last(sim);
    uint64_t due = 0;
    for (size_t i = 0; i < sim->at->broker->job_count; i++) {
        const struct gm_broker_job *job = sim->at->broker->jobs[i];
        struct tally tally = {.job = &job->id,
                              .liar = gm_account_make(GM_ACCOUNT_HELD, last->key.public_key.bytes)};
        cr_assert_eq(gm_store_range(sim->at->store, &from, &to, tally_add, &tally, NULL), GM_OK);
        cr_assert_eq(job->budget.spent_nano, tally.held, "seed %llu", seed);
        cr_assert_eq(gm_broker_job_cost_nano(job), tally.due, "seed %llu", seed);
        due += tally.due;
    }
    cr_assert_eq(gm_broker_issued_nano(sim->at->broker), BUYER_NANO + OPERATOR_NANO);
    cr_assert_eq(buyer_paid(sim), due, "seed %llu: the buyer has paid %lld too much", seed,
                 (long long)(buyer_paid(sim) - due));
}

/* Returns whether the job, as a freshly restored broker has it, must end with the right weights. */
static bool expects_right_weights(const struct gm_sim *sim, size_t job)
{
    const size_t liar = sim->options.house_count + sim->options.worker_count - 1;
    return sim->options.liar_count == 0 ||
           (gm_sim_banned(sim, liar) && gm_sim_job(sim, job)->state == GM_JOB_RUNNING);
}

/* Creates a simulated market with `count` jobs. If `count` is 0, it has one job that is not
   submitted yet. */
static struct gm_sim *market_new(struct gm_lab *labs, size_t count, uint64_t seed)
{
    struct gm_sim_options options =
        seed % 4 == 0 ? gm_sim_stormy(labs, count, seed) : gm_sim_calm(labs, count, seed);
    options.liar_count = seed % 3 == 0;
    options.lie = GM_SIM_LIE_WIDE;
    options.wary = options.alone = options.liar_count > 0;
    options.catch_ppm = 100000;
    options.lie_after = 5;
    options.rebuild_every = 500;
    options.price = 4 * GM_COST_UNIT;
    options.economy = seed % 5 == 0;
    options.unsubmitted = count == 0;
    options.lab_count += count == 0;
    struct gm_sim *sim = gm_sim_new(&options);
    losses.count = 0;
    return sim;
}

static void seed_run(struct gm_lab *labs, uint64_t seed)
{
    struct gm_sim *sim = market_new(labs, JOBS, seed);
    struct backup backups[BACKUPS + RESTORES];
    bool clean[JOBS] = {false};
    size_t count = 0;
    const bool any_backup = seed % 4 == 3;
    if (seed % 2 == 0)
        operator_fund(sim, OPERATOR_NANO);
    while (count < BACKUPS) {
        run_for(sim, 8000);
        backups[count++] = backup_copy(sim->at->store, &sim->at->blobs);
    }
    if (seed % 7 < 2)
        cancel(sim, 1);
    for (int i = 0; i < RESTORES; i++) {
        run_for(sim, 25000);
        const size_t chosen = gm_sim_random(sim) % count;
        restore(sim, &backups[chosen]);
        while (!any_backup && count > chosen + 1)
            backup_fini(&backups[--count]);
        for (size_t j = 0; j < JOBS; j++)
            clean[j] = expects_right_weights(sim, j);
        broker_step_trigger(sim);
        run_for(sim, 5000);
        backups[count++] = backup_copy(sim->at->store, &sim->at->blobs);
    }
    run_to_end(sim);
    for (size_t j = 0; j < JOBS; j++) {
        if (clean[j] && gm_sim_job(sim, j)->state != GM_JOB_CANCELLED)
            gm_sim_expect_alone(sim, j, &labs[j], GM_JOB_DONE, gm_lab_last_step(&labs[j]), seed);
    }
    operator_fund(sim, OPERATOR_NANO);
    for (uint32_t life = 0; life != sim->at->life;) {
        life = sim->at->life;
        GM_SIM_MUST(sim, gm_simulate_broker_event_handle(
                             sim->at, &(struct gm_broker_event){.kind = GM_BROKER_TICK}, &err));
    }
    buyer_payments_check(sim);
    while (count > 0)
        backup_fini(&backups[--count]);
    gm_sim_free(sim);
}

static void labs_init(struct gm_lab labs[static JOBS])
{
    for (uint32_t i = 0; i < JOBS; i++) {
        const struct gm_lab_options job = {.name = i == 0 ? "long" : "short",
                                           .seed = 1 + i,
                                           .step_count = i == 0 ? 10 : 4,
                                           .shard_count = 4,
                                           .checkpoint_every = 2,
                                           .evaluate_every = i == 0 ? 3 : 1,
                                           .evaluate_tasks = 3,
                                           .patience = i == 0 ? 0 : 1,
                                           .replay_ppm = 50000,
                                           .diverge_step = UINT32_MAX};
        gm_lab_init(&labs[i], &job);
    }
}

static void labs_fini(struct gm_lab labs[static JOBS])
{
    for (size_t i = 0; i < JOBS; i++)
        gm_lab_fini(&labs[i]);
}

Test(market_restore, every_backup_restores_and_the_buyer_pays_once)
{
    struct gm_lab labs[JOBS];
    const char *markets = getenv("GM_MARKETS");
    const uint64_t count = markets != NULL ? strtoull(markets, NULL, 10) : gm_sim_seeds(12);
    labs_init(labs);
    for (uint64_t seed = 1; seed <= count; seed++)
        seed_run(labs, seed);
    labs_fini(labs);
}

static bool is_unverified_in(const struct gm_broker_job *job, const struct gm_key_public *key)
{
    for (size_t i = 0; job->provenance_count > 0 && i < job->provenance[0]->author_count; i++) {
        const struct gm_broker_author *author = &job->provenance[0]->authors[i];
        if (author->unverified != 0 && gm_key_public_equal(&author->key, key))
            return true;
    }
    return false;
}

/* Calls `then` in a market whose backup has a job that built on a cheater's results, where the
   cheater was banned only after that backup. */
static void ban_after_backup(void (*then)(struct gm_sim *, const struct backup *,
                                          const struct gm_lab *, uint64_t seed))
{
    struct gm_lab labs[JOBS];
    uint64_t tried = 0;
    labs_init(labs);
    for (uint64_t seed = 3; tried < 2; seed += 3) {
        cr_assert_lt(seed, 200, "no liar was banned after it had been trusted");
        struct gm_sim *sim = market_new(labs, JOBS, seed);
        const struct gm_machine *liar = gm_sim_last(sim);
        struct backup backup = {.store = NULL};
        while (!gm_sim_banned(sim, gm_sim_key_of(sim, liar)) &&
               !gm_sim_run(sim, sim->market.now_ms + 300)) {
            const struct gm_broker_job *job = gm_sim_job(sim, 0);
            if (backup.store == NULL && is_unverified_in(job, &liar->key.public_key))
                backup = backup_copy(sim->at->store, &sim->at->blobs);
        }
        if (backup.store != NULL && gm_sim_banned(sim, gm_sim_key_of(sim, liar))) {
            restore(sim, &backup);
            broker_step_trigger(sim);
            cr_assert_gt(gm_sim_job(sim, 0)->doubtful_steps, 0);
            then(sim, &backup, &labs[0], seed);
            tried++;
        }
        backup_fini(&backup);
        gm_sim_free(sim);
    }
    labs_fini(labs);
}

static void recheck_run(struct gm_sim *sim, const struct backup *backup, const struct gm_lab *lab,
                        uint64_t seed)
{
    (void)backup;
    run_to_end(sim);
    gm_sim_expect_alone(sim, 0, lab, GM_JOB_DONE, gm_lab_last_step(lab), seed);
}

Test(market_restore, a_ban_after_the_backup_still_has_the_job_rechecked)
{
    ban_after_backup(recheck_run);
}

static void recheck_decline(struct gm_sim *sim, const struct backup *backup,
                            const struct gm_lab *lab, uint64_t seed)
{
    struct gm_message keep = {.type = GM_MESSAGE_BUDGET,
                              .budget = {.request = {9}, .recheck = GM_RECHECK_KEEP}};
    (void)lab;
    memcpy(keep.budget.job, sim->market.jobs[0].id.bytes, GM_ID_BYTES);
    ask(sim, &sim->market.requester, &keep);
    restore(sim, backup);
    broker_step_trigger(sim);
    cr_assert_eq(gm_sim_job(sim, 0)->recheck.choice, GM_RECHECK_KEEP, "seed %llu",
                 (unsigned long long)seed);
    run_to_end(sim);
    cr_assert(gm_sim_job(sim, 0)->state == GM_JOB_DONE && gm_sim_job(sim, 0)->doubtful_steps > 0);
}

Test(market_restore, the_choice_to_keep_doubtful_weights_outlives_a_restore)
{
    ban_after_backup(recheck_decline);
}

static bool status_says(struct gm_sim *sim, size_t job, const char *words)
{
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    struct gm_message message = {.type = GM_MESSAGE_JOB_ASK};
    memcpy(message.job_ask.job, sim->market.jobs[job].id.bytes, GM_ID_BYTES);
    const struct gm_message *reply = gm_sim_ask(sim, &sim->market.requester, &message);
    const struct gm_bytes said =
        reply->type == GM_MESSAGE_ERROR ? reply->error.text : reply->job_info.text;
    memcpy(text, said.data, said.size_bytes);
    return strstr(text, words) != NULL;
}

Test(market_restore, a_cancelled_job_stays_cancelled_and_the_buyer_is_told)
{
    struct gm_lab labs[JOBS];
    labs_init(labs);
    struct gm_sim *sim = market_new(labs, JOBS, 1);
    (void)gm_sim_run(sim, 4000);
    struct backup backup = backup_copy(sim->at->store, &sim->at->blobs);
    (void)gm_sim_run(sim, 8000);
    cancel(sim, 1);
    run_to_end(sim);
    const uint64_t withdrawn = operator_withdraw(sim);
    restore(sim, &backup);
    broker_step_trigger(sim);
    cr_assert(gm_sim_log_says(sim, "the operator's account lacks"));
    cr_assert_not(status_says(sim, 0, "backup or replica"), "the restore is named once");
    cr_assert_not(gm_sim_log_says(sim, "the operator's account lacks"), "and so is the debt");
    cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_RUNNING);
    cr_assert_eq(gm_sim_job(sim, 1)->state, GM_JOB_CANCELLED);
    cr_assert(status_says(sim, 0, "is recomputed and paid by the operator"));
    cr_assert(status_says(sim, 0, "who still owes"));
    operator_fund(sim, OPERATOR_NANO + withdrawn);
    run_to_end(sim);
    cr_assert_not(status_says(sim, 0, "owes"));
    buyer_payments_check(sim);
    backup_fini(&backup);
    gm_sim_free(sim);
    labs_fini(labs);
}

/* Runs until the first job has an untrusted worker's result that is accepted, or else under
   audit. */
static const struct gm_broker_task *result_await(struct gm_sim *sim, bool accepted)
{
    for (;;) {
        cr_assert_not(gm_sim_run(sim, sim->market.now_ms + 10), "no such result came");
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        for (size_t i = 0; i < job->task_count; i++) {
            const struct gm_broker_task *task = job->tasks[i];
            const struct gm_broker_lease *lease =
                gm_broker_lease_find(sim->at->broker, &task->lease);
            if (task->traced && !gm_broker_is_house(sim->at->broker, &task->key) &&
                (accepted ? task->state == GM_BROKER_ACCEPTED && task->replay == GM_BROKER_UNSEEN
                          : lease->state == GM_BROKER_LEASE_DONE && gm_broker_audit_open(lease)))
                return task;
        }
    }
}

Test(market_restore, a_result_whose_key_was_found_wrong_after_the_backup_is_replayed)
{
    struct gm_lab labs[JOBS];
    labs_init(labs);
    struct gm_sim *sim = market_new(labs, JOBS, 1);
    const struct gm_broker_task task = *result_await(sim, true);
    struct backup backup = backup_copy(sim->at->store, &sim->at->blobs);
    struct gm_broker_worker *worker = gm_broker_worker_find(sim->at->broker, &task.key);
    for (size_t i = 0; i < sim->market.machine_count; i++)
        sim->market.machines[i].liar =
            gm_key_public_equal(&sim->market.machines[i].key.public_key, &task.key);
    worker->faults++;
    gm_broker_mark_set(&worker->mark);
    operator_fund(sim, OPERATOR_NANO);
    restore(sim, &backup);
    broker_step_trigger(sim);
    cr_assert_neq(gm_broker_task_find(gm_sim_job(sim, 0), task.id)->replay, GM_BROKER_UNSEEN);
    backup_fini(&backup);
    gm_sim_free(sim);
    labs_fini(labs);
}

Test(market_restore, a_result_that_comes_back_after_its_job_was_cancelled_is_paid)
{
    struct gm_lab labs[JOBS];
    labs_init(labs);
    struct gm_sim *sim = market_new(labs, JOBS, 1);
    operator_fund(sim, OPERATOR_NANO);
    struct backup older = backup_copy(sim->at->store, &sim->at->blobs);
    const struct gm_broker_id lease = result_await(sim, false)->lease;
    struct backup newer = backup_copy(sim->at->store, &sim->at->blobs);
    restore(sim, &older);
    cancel(sim, 0);
    restore(sim, &newer);
    broker_step_trigger(sim);
    while (gm_broker_lease_find(sim->at->broker, &lease)->verdict == GM_VERDICT_PENDING)
        cr_assert_not(gm_sim_run(sim, sim->market.now_ms + 10));
    cr_assert_eq(gm_broker_lease_find(sim->at->broker, &lease)->verdict, GM_VERDICT_ACCEPTED);
    run_to_end(sim);
    cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_CANCELLED);
    buyer_payments_check(sim);
    backup_fini(&older);
    backup_fini(&newer);
    gm_sim_free(sim);
    labs_fini(labs);
}

Test(market_restore, a_job_that_the_backup_lacks_costs_nothing_and_its_owner_is_told)
{
    struct gm_lab labs[JOBS];
    labs_init(labs);
    for (uint64_t seed = 1; seed <= 6; seed++) { /* Seeds 3 and 6 have a cheater. */
        struct gm_sim *sim = market_new(labs, 0, seed);
        const bool finishes = seed % 2 == 0;
        operator_fund(sim, OPERATOR_NANO);
        struct backup without = backup_copy(sim->at->store, &sim->at->blobs);
        gm_sim_submit(sim, 0);
        while (gm_sim_job(sim, 0)->step < 3)
            (void)gm_sim_run(sim, sim->market.now_ms + 500);
        struct backup with = backup_copy(sim->at->store, &sim->at->blobs);
        if (finishes)
            run_to_end(sim);
        for (int again = 0; again < 2; again++) {
            restore(sim, &without);
            broker_step_trigger(sim);
            cr_assert_eq(sim->at->broker->job_count, 0);
            buyer_payments_check(sim);
            cr_assert(status_says(sim, 0, "was lost when the broker was restored"));
        }
        struct backup refunded = backup_copy(sim->at->store, &sim->at->blobs);
        restore(sim, &with);
        run_to_end(sim);
        buyer_payments_check(sim);
        restore(sim, &refunded);
        broker_step_trigger(sim);
        buyer_payments_check(sim);
        backup_fini(&without);
        backup_fini(&with);
        backup_fini(&refunded);
        gm_sim_free(sim);
    }
    labs_fini(labs);
}

/* The short job ends first, so the cheater's slashed pay for it goes straight to the job's
   owner. */
Test(market_restore, a_forfeit_after_the_end_of_a_job_is_not_refunded_again)
{
    struct gm_lab labs[JOBS];
    bool tried = false;
    labs_init(labs);
    for (uint64_t seed = 3; !tried; seed += 3) {
        cr_assert_lt(seed, 400, "no liar was banned after a job's end");
        struct gm_sim *sim = market_new(labs, JOBS, seed);
        const size_t liar = gm_sim_key_of(sim, gm_sim_last(sim));
        operator_fund(sim, OPERATOR_NANO);
        struct backup backup = backup_copy(sim->at->store, &sim->at->blobs);
        while (gm_sim_job(sim, 1)->state == GM_JOB_RUNNING && !gm_sim_banned(sim, liar))
            (void)gm_sim_run(sim, sim->market.now_ms + 100);
        bool held = false;
        for (size_t i = 0; i < sim->at->broker->ledger.lot_count; i++) {
            const struct gm_broker_lot *lot = sim->at->broker->ledger.lots[i];
            held = held || (gm_broker_id_equal(&lot->job, &sim->market.jobs[1].id) &&
                            gm_key_public_equal(&lot->key, &gm_sim_last(sim)->key.public_key));
        }
        if (held)
            run_to_end(sim);
        tried = held && gm_sim_banned(sim, liar);
        if (tried) {
            restore(sim, &backup);
            run_to_end(sim);
            buyer_payments_check(sim);
        }
        backup_fini(&backup);
        gm_sim_free(sim);
    }
    labs_fini(labs);
}

/* Neither setting limits nor cancelling moves credits here, so the ledger has no new posting to
   show them. */
Test(market_restore, limits_and_a_cancel_outlive_a_restore)
{
    struct gm_lab labs[JOBS];
    struct gm_message limits = {.type = GM_MESSAGE_BUDGET,
                                .budget = {.request = {9}, .price_max = 77, .redo_ppm = 1234}};
    labs_init(labs);
    struct gm_sim *sim = market_new(labs, JOBS, 1);
    struct backup backup = backup_copy(sim->at->store, &sim->at->blobs);
    memcpy(limits.budget.job, sim->market.jobs[0].id.bytes, GM_ID_BYTES);
    ask(sim, &sim->market.requester, &limits);
    cancel(sim, 1);
    restore(sim, &backup);
    cr_assert_eq(losses.first[0], losses.end[0]);
    broker_step_trigger(sim);
    cr_assert_eq(gm_sim_job(sim, 0)->budget.price_max, 77);
    cr_assert_eq(gm_sim_job(sim, 0)->budget.redo_ppm, 1234);
    cr_assert_eq(gm_sim_job(sim, 1)->state, GM_JOB_CANCELLED);
    backup_fini(&backup);
    gm_sim_free(sim);
    labs_fini(labs);
}

Test(market_restore, a_ban_outlives_a_restore_where_nothing_is_paid)
{
    struct gm_lab labs[JOBS];
    labs_init(labs);
    struct gm_sim_options options = gm_sim_calm(labs, JOBS, 1);
    options.liar_count = 1;
    struct gm_sim *sim = gm_sim_new(&options);
    const size_t liar = gm_sim_key_of(sim, gm_sim_last(sim));
    struct backup backup = backup_copy(sim->at->store, &sim->at->blobs);
    run_to_end(sim);
    cr_assert(gm_sim_banned(sim, liar));
    restore(sim, &backup);
    cr_assert_eq(sim->at->broker->ledger.book.next, 0);
    cr_assert(gm_sim_banned(sim, liar));
    run_to_end(sim);
    gm_sim_expect_alone(sim, 0, &labs[0], GM_JOB_DONE, gm_lab_last_step(&labs[0]), 1);
    backup_fini(&backup);
    gm_sim_free(sim);
    labs_fini(labs);
}

/* A lagging database replica was promoted, so the ban is missing there, and the cheater has been
   paid since. */
Test(market_restore, a_ban_outlives_a_failover_that_forks_the_ledger)
{
    struct gm_lab labs[JOBS];
    bool noted = false;
    labs_init(labs);
    struct gm_sim *sim = market_new(labs, JOBS, 3);
    const struct gm_machine *liar = gm_sim_last(sim);
    const struct gm_account escrow = gm_account_make(GM_ACCOUNT_HELD, liar->key.public_key.bytes);
    while (gm_broker_balance(sim->at->broker, escrow) == 0)
        cr_assert_not(gm_sim_run(sim, sim->market.now_ms + 100));
    const struct backup promoted = backup_copy(sim->at->store, &sim->at->blobs);
    sim->options.catch_ppm = sim->market.catch_ppm = GM_PPM;
    run_to_end(sim);
    cr_assert(gm_sim_banned(sim, gm_sim_key_of(sim, liar)));
    struct backup lost = {.store = sim->at->store, .blobs = sim->at->blobs};
    cr_assert_eq(gm_broker_bans_merge(promoted.store, lost.store, &sim->at->config, &noted, NULL),
                 GM_OK);
    cr_assert(noted);
    broker_restart_on_store(sim, promoted);
    broker_step_trigger(sim);
    cr_assert(gm_sim_banned(sim, gm_sim_key_of(sim, liar)));
    cr_assert_eq(gm_broker_balance(sim->at->broker, escrow), 0);
    cr_assert_eq(gm_broker_bans_merge(sim->at->store, lost.store, &sim->at->config, &noted, NULL),
                 GM_OK);
    cr_assert_not(noted);
    backup_fini(&lost);
    gm_sim_free(sim);
    labs_fini(labs);
}
