/* Credits under simulation: a requester with plenty, jobs with too little, and what the ledger must
   keep to after every event. */
#include "gm_test.h"

#include <string.h>

#include "broker/billing/budget.h"
#include "broker/billing/ledger.h"
#include "broker/state/escrow.h"
#include "broker/state/table.h"
#include "sim_state.h"
#include "trust/token_payout.h"

#define CHECK(sim, holds, what)                                                                    \
    cr_assert(holds, "seed %llu, event %llu: %s", (unsigned long long)(sim)->options.seed,         \
              (unsigned long long)(sim)->event_count, what)

static void ask(struct gm_sim *sim, const struct gm_key *who, const struct gm_message *message)
{
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .handle = 1, /* the requester's */
                                    .peer = who->public_key,
                                    .features = GM_FEATURES_ALL,
                                    .message = message};
    sim->waiters[0].agent = SIZE_MAX;
    while (!gm_sim_broker_event(sim, &event)) /* repeated, it counts once */
        continue;
    CHECK(sim, sim->out.replies[0].message.type == GM_MESSAGE_OK, "credits were refused");
}

void gm_sim_credit(struct gm_sim *sim)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = INT64_MAX / 4}};
    memcpy(message.credit.key, sim->requester.public_key.bytes, GM_KEY_BYTES);
    message.credit.request[0] = 1;
    ask(sim, &sim->key, &message);
}

void gm_sim_top_up(struct gm_sim *sim, size_t lab)
{
    struct gm_message message = {.type = GM_MESSAGE_BUDGET};
    const struct gm_broker_job *job = gm_sim_job(sim, lab);
    char why[GM_WIRE_TEXT_MAX];
    if (!gm_broker_budget_stops(sim->broker, job, why))
        return;
    memcpy(message.budget.job, job->id.bytes, GM_ID_BYTES);
    gm_sim_random_bytes(sim, message.budget.request, GM_ID_BYTES);
    message.budget.nano =
        gm_broker_need_nano(sim->broker, job, GM_TASK_GRADIENT) * (2 + gm_sim_random(sim) % 20);
    message.budget.price_max = GM_AS_IT_IS;
    message.budget.redo_ppm = GM_PPM; /* whatever it takes */
    ask(sim, &sim->requester, &message);
}

/* Whatever comes of it: a key may have nothing, and the broker refuse. */
static void attempt(struct gm_sim *sim, const struct gm_key *who, const struct gm_message *message)
{
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .handle = 1,
                                    .peer = who->public_key,
                                    .features = GM_FEATURES_ALL,
                                    .message = message};
    sim->waiters[0].agent = SIZE_MAX;
    while (!gm_sim_broker_event(sim, &event))
        continue;
}

static void bond_try(struct gm_sim *sim, const struct gm_key *key)
{
    struct gm_message message = {.type = GM_MESSAGE_BOND, .bond = {.out = gm_sim_random(sim) % 2}};
    const struct gm_account account = gm_account_make(
        message.bond.out != 0 ? GM_ACCOUNT_BOND : GM_ACCOUNT_FREE, key->public_key.bytes);
    message.bond.nano = gm_sim_random(sim) % (gm_broker_balance(sim->broker, account) + 2);
    gm_sim_random_bytes(sim, message.bond.request, GM_ID_BYTES);
    attempt(sim, key, &message);
}

static void payout_try(struct gm_sim *sim, const struct gm_key *key)
{
    struct gm_message message = {.type = GM_MESSAGE_PAYOUT};
    const struct gm_payout_token payout = {.audience = sim->broker->audience,
                                           .chain = 10 + 10 * (gm_sim_random(sim) % 2),
                                           .address = {(uint8_t)(1 + gm_sim_random(sim) % 3)}};
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, key, &token, NULL), GM_OK);
    message.payout.token = gm_buf_view(&token);
    attempt(sim, key, &message);
    gm_buf_fini(&token);
}

void gm_sim_treasure(struct gm_sim *sim)
{
    static const uint64_t day_ms = 24 * 3600 * 1000;
    const struct gm_message settle = {.type = GM_MESSAGE_SETTLE};
    const struct gm_key *key = &sim->agents[gm_sim_random(sim) % sim->agent_count].key;
    sim->days_ms += gm_sim_chance(sim, 100000) ? day_ms * (1 + gm_sim_random(sim) % 9) : 0;
    if (gm_sim_chance(sim, 200000))
        bond_try(sim, key);
    if (gm_sim_chance(sim, 100000))
        payout_try(sim, key);
    if (gm_sim_chance(sim, 50000))
        attempt(sim, &sim->key, &settle);
}

static struct gm_hash name_of(const uint8_t lease[static GM_ID_BYTES])
{
    struct gm_hash name = {{0}};
    memcpy(name.bytes, lease, GM_ID_BYTES);
    return name;
}

void gm_sim_paid_note(struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->out.entry_count; i++) {
        const struct gm_entry *entry = &sim->out.entries[i];
        struct gm_posting_token posting;
        if (entry->key.kind != GM_ENTRY_LOG ||
            gm_posting_token_open(&posting, entry->value, NULL) != GM_OK ||
            posting.kind != GM_POSTING_PAY)
            continue;
        const struct gm_hash lease = name_of(posting.lease);
        CHECK(sim, !gm_blob_set_has(&sim->paid, &lease), "a result is paid twice");
        gm_blob_set_add(&sim->paid, &lease);
    }
}

static void accounts_check(struct gm_sim *sim)
{
    int64_t sum = 0;
    int64_t change = 0;
    for (size_t i = 0; i < sim->broker->account_count; i++) {
        sum += sim->broker->accounts[i]->nano;
        change += sim->broker->accounts[i]->row.change_nano;
    }
    CHECK(sim, sum == 0, "the accounts do not add up to 0");
    CHECK(sim, change == 0, "the day's changes do not add up to 0");
}

/* What is held of a key's pay, in its lots, its purse and its account. */
static void purse_check(struct gm_sim *sim, const struct gm_broker_worker *worker)
{
    uint64_t lots = 0;
    for (size_t i = 0; i < sim->broker->lot_count; i++) {
        const struct gm_broker_lot *lot = sim->broker->lots[i];
        lots += gm_key_public_equal(&lot->key, &worker->key) ? lot->nano : 0;
    }
    const struct gm_account held = gm_account_make(GM_ACCOUNT_HELD, worker->key.bytes);
    CHECK(sim, lots == gm_broker_escrow_held(&worker->purse.escrow), "lots that no purse has");
    CHECK(sim, lots == gm_broker_balance(sim->broker, held), "lots that no account has");
    CHECK(sim, !worker->banned || lots == 0, "a liar has pay to come");
}

static void lease_check(struct gm_sim *sim, const struct gm_broker_lease *lease)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(sim->broker, &lease->key);
    const struct gm_hash name = name_of(lease->id.bytes);
    if (lease->price == 0 || lease->verdict != GM_VERDICT_ACCEPTED || worker->banned ||
        gm_broker_is_house(sim->broker, &lease->key))
        return;
    CHECK(sim, gm_blob_set_has(&sim->paid, &name), "an accepted result is not paid");
}

void gm_sim_ledger_check(struct gm_sim *sim)
{
    accounts_check(sim);
    for (size_t i = 0; i < sim->broker->worker_count; i++)
        purse_check(sim, sim->broker->workers[i]);
    for (size_t i = 0; sim->options.hooks == NULL && i < sim->broker->lease_count; i++)
        lease_check(sim, sim->broker->leases[i]);
    for (size_t i = 0; i < sim->broker->job_count; i++) {
        const struct gm_broker_job *job = sim->broker->jobs[i];
        const struct gm_account left = gm_account_make(GM_ACCOUNT_JOB, job->id.bytes);
        CHECK(sim, job->state == GM_JOB_RUNNING || gm_broker_balance(sim->broker, left) == 0,
              "a job that is over has a budget");
    }
}
