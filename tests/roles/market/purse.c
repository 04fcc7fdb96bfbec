/* Handles credits in simulated markets: it gives the buyer plenty and jobs too little, and checks
   the ledger's invariants after every event. */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/token/token_payout.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"

static void request_expect_ok(struct gm_sim *sim, const struct gm_key *who,
                              const struct gm_message *message)
{
    const enum gm_message_type type = gm_sim_ask(sim, who, message)->type;
    GM_SIM_CHECK(sim, type == GM_MESSAGE_OK, "credits were refused");
}

void gm_sim_credit(struct gm_sim *sim)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = INT64_MAX / 4}};
    memcpy(message.credit.key, sim->market.requester.public_key.bytes, GM_KEY_BYTES);
    message.credit.request[0] = 1;
    request_expect_ok(sim, &sim->market.key, &message);
}

void gm_sim_top_up(struct gm_sim *sim, size_t lab)
{
    struct gm_message message = {.type = GM_MESSAGE_BUDGET};
    const struct gm_broker_job *job = gm_sim_job(sim, lab);
    char why[GM_WIRE_TEXT_MAX];
    if (!gm_broker_budget_stops(sim->at->broker, job, why))
        return;
    memcpy(message.budget.job, job->id.bytes, GM_ID_BYTES);
    gm_sim_random_bytes(sim, message.budget.request, GM_ID_BYTES);
    message.budget.nano =
        gm_broker_need_nano(sim->at->broker, job, GM_TASK_GRADIENT) * (2 + gm_sim_random(sim) % 20);
    message.budget.price_max = GM_AS_IT_IS;
    message.budget.redo_ppm = GM_PPM; /* The buyer allows the maximum of recomputation. */
    request_expect_ok(sim, &sim->market.requester, &message);
}

/* Stakes or unstakes a random amount. The key may not have that much, so the broker may refuse. */
static void bond_try(struct gm_sim *sim, const struct gm_key *key)
{
    struct gm_message message = {.type = GM_MESSAGE_BOND, .bond = {.out = gm_sim_random(sim) % 2}};
    const struct gm_account account = gm_account_make(
        message.bond.out != 0 ? GM_ACCOUNT_STAKE : GM_ACCOUNT_FREE, key->public_key.bytes);
    message.bond.nano = gm_sim_random(sim) % (gm_broker_balance(sim->at->broker, account) + 2);
    gm_sim_random_bytes(sim, message.bond.request, GM_ID_BYTES);
    (void)gm_sim_ask(sim, key, &message);
}

static void payout_try(struct gm_sim *sim, const struct gm_key *key)
{
    struct gm_message message = {.type = GM_MESSAGE_PAYOUT};
    const struct gm_payout_token payout = {.audience = sim->at->broker->audience,
                                           .chain = 10 + 10 * (gm_sim_random(sim) % 2),
                                           .address = {(uint8_t)(1 + gm_sim_random(sim) % 3)}};
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, key, &token, NULL), GM_OK);
    message.payout.token = gm_buf_view(&token);
    (void)gm_sim_ask(sim, key, &message);
    gm_buf_fini(&token);
}

void gm_sim_treasure(struct gm_sim *sim)
{
    static const uint64_t day_ms = 24 * 3600 * 1000;
    const struct gm_message settle = {.type = GM_MESSAGE_SETTLE};
    const struct gm_key *key =
        &sim->market.machines[gm_sim_random(sim) % sim->market.machine_count].key;
    sim->market.unix_shift_ms +=
        gm_sim_chance(sim, 100000) ? (int64_t)(day_ms * (1 + gm_sim_random(sim) % 9)) : 0;
    if (gm_sim_chance(sim, 200000))
        bond_try(sim, key);
    if (gm_sim_chance(sim, 100000))
        payout_try(sim, key);
    if (gm_sim_chance(sim, 50000))
        (void)gm_sim_ask(sim, &sim->market.key, &settle);
}

static struct gm_hash lease_id_to_hash(const uint8_t lease[static GM_ID_BYTES])
{
    struct gm_hash name = {{0}};
    memcpy(name.bytes, lease, GM_ID_BYTES);
    return name;
}

void gm_sim_paid_note(struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->at->decided.entry_count; i++) {
        const struct gm_entry *entry = &sim->at->decided.entries[i];
        struct gm_posting_token posting;
        if (entry->key.kind != GM_ENTRY_LOG ||
            gm_posting_token_open(&posting, entry->value, NULL) != GM_OK ||
            posting.kind != GM_POSTING_PAY)
            continue;
        const struct gm_hash lease = lease_id_to_hash(posting.lease);
        GM_SIM_CHECK(sim, !gm_blob_set_has(&sim->paid, &lease), "a result is paid twice");
        gm_blob_set_add(&sim->paid, &lease);
    }
}

static void accounts_check(struct gm_sim *sim)
{
    int64_t sum = 0;
    int64_t change = 0;
    for (size_t i = 0; i < sim->at->broker->ledger.account_count; i++) {
        sum += sim->at->broker->ledger.accounts[i]->nano;
        change += sim->at->broker->ledger.accounts[i]->row.change_nano;
    }
    GM_SIM_CHECK(sim, sum == 0, "the accounts do not add up to 0");
    GM_SIM_CHECK(sim, change == 0, "the day's changes do not add up to 0");
}

/* Checks that a worker's escrowed pay is the same in its daily lots, its own record and its ledger
   account. */
static void escrow_check(struct gm_sim *sim, const struct gm_broker_worker *worker)
{
    uint64_t lots = 0;
    for (size_t i = 0; i < sim->at->broker->ledger.lot_count; i++) {
        const struct gm_broker_lot *lot = sim->at->broker->ledger.lots[i];
        lots += gm_key_public_equal(&lot->key, &worker->key) ? lot->nano : 0;
    }
    const struct gm_account held = gm_account_make(GM_ACCOUNT_HELD, worker->key.bytes);
    GM_SIM_CHECK(sim, lots == gm_broker_escrow_held(&worker->pay.escrow), "lots that no purse has");
    GM_SIM_CHECK(sim, lots == gm_broker_balance(sim->at->broker, held), "lots that no account has");
    GM_SIM_CHECK(sim, !worker->banned || lots == 0, "a liar has pay to come");
}

static void lease_check(struct gm_sim *sim, const struct gm_broker_lease *lease)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(sim->at->broker, &lease->key);
    const struct gm_hash name = lease_id_to_hash(lease->id.bytes);
    if (lease->price == 0 || lease->verdict != GM_VERDICT_ACCEPTED || worker->banned ||
        gm_broker_is_house(sim->at->broker, &lease->key))
        return;
    GM_SIM_CHECK(sim, gm_blob_set_has(&sim->paid, &name), "an accepted result is not paid");
}

void gm_sim_ledger_check(struct gm_sim *sim)
{
    accounts_check(sim);
    for (size_t i = 0; i < sim->at->broker->worker_count; i++)
        escrow_check(sim, sim->at->broker->workers[i]);
    for (size_t i = 0; sim->options.hooks == NULL && i < sim->at->broker->lease_count; i++)
        lease_check(sim, sim->at->broker->leases[i]);
    for (size_t i = 0; i < sim->at->broker->job_count; i++) {
        const struct gm_broker_job *job = sim->at->broker->jobs[i];
        const struct gm_account left = gm_account_make(GM_ACCOUNT_JOB, job->id.bytes);
        GM_SIM_CHECK(sim,
                     job->state == GM_JOB_RUNNING || gm_broker_balance(sim->at->broker, left) == 0,
                     "a job that is over has a budget");
    }
}
