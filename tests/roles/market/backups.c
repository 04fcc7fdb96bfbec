#include "backups.h"

#include "gm_test.h"

#include <string.h>

#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/store/ledger_mirror.h"

struct losses losses;

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

struct backup backup_copy(struct gm_store *store, const struct gm_blob_table *blobs)
{
    const struct gm_entry_key from = {.size_bytes = 0};
    const struct gm_entry_key to = {.kind = GM_ENTRY_REVISION + 1};
    struct backup backup = {.losses = losses};
    cr_assert_eq(gm_store_mem_open(&backup.store), GM_OK);
    cr_assert_eq(gm_store_range(store, &from, &to, entry_copy, backup.store, NULL), GM_OK);
    gm_sim_blobs_add(&backup.blobs, blobs);
    return backup;
}

void backup_fini(struct backup *backup)
{
    gm_store_close(backup->store);
    gm_blob_table_clear(&backup->blobs);
}

void broker_restart_on_store(struct gm_sim *sim, struct backup now)
{
    sim->at->store = now.store;
    sim->at->blobs = now.blobs;
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
}

void restore(struct gm_sim *sim, const struct backup *backup)
{
    struct backup lost = {.store = sim->at->store, .blobs = sim->at->blobs};
    const struct backup now = backup_copy(backup->store, &backup->blobs);
    bool copied = false;
    losses = backup->losses;
    cr_assert_eq(gm_broker_ledger_next(now.store, &losses.first[losses.count], NULL), GM_OK);
    cr_assert_eq(gm_broker_ledger_next(lost.store, &losses.end[losses.count++], NULL), GM_OK);
    cr_assert_eq(gm_broker_ledger_copy(lost.store, now.store, true, &copied, NULL), GM_OK);
    broker_restart_on_store(sim, now);
    backup_fini(&lost);
}

void ask(struct gm_sim *sim, const struct gm_key *who, const struct gm_message *message)
{
    cr_assert_neq(gm_sim_ask(sim, who, message)->type, GM_MESSAGE_ERROR);
}

void broker_step_trigger(struct gm_sim *sim)
{
    ask(sim, &sim->market.requester, &(struct gm_message){.type = GM_MESSAGE_JOB_LIST});
}

void operator_fund(struct gm_sim *sim, uint64_t nano)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT,
                                 .credit = {.request = {2}, .nano = nano}};
    memcpy(message.credit.key, sim->market.key.public_key.bytes, GM_KEY_BYTES);
    ask(sim, &sim->market.key, &message);
}

uint64_t operator_withdraw(struct gm_sim *sim)
{
    const uint64_t nano =
        gm_broker_balance(sim->at->broker, gm_account_make(GM_ACCOUNT_OPERATOR, NULL));
    struct gm_message message = {.type = GM_MESSAGE_CREDIT,
                                 .credit = {.request = {3}, .nano = nano, .out = 1}};
    memcpy(message.credit.key, sim->market.key.public_key.bytes, GM_KEY_BYTES);
    ask(sim, &sim->market.key, &message);
    return nano;
}

void cancel(struct gm_sim *sim, size_t job)
{
    struct gm_message message = {.type = GM_MESSAGE_CANCEL};
    memcpy(message.cancel.job, sim->market.jobs[job].id.bytes, GM_ID_BYTES);
    ask(sim, &sim->market.requester, &message);
}
