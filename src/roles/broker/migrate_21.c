/* The step to version 21, in which pay keeps the fees of its lease, and accounts know their unpaid
   earnings and what their owners have spent. */
#include "roles/broker/billing/history.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/origin.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/migrate_step.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/table.h"

typedef unsigned _BitInt(128) wide;

/* ---- fees ---- */

/* Earlier releases took the fees that were in force on release. Those in force now are the closest
   that is known, and no announced change can reach the pay any more. */
static enum gm_status lot_fees_set(struct gm_broker *broker, size_t at)
{
    struct gm_broker_lot old = *broker->ledger.lots[at], *lot;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &old.key);
    const uint64_t held = worker == NULL ? 0 : gm_broker_escrow_held(&worker->pay.escrow);
    old.fees = gm_broker_fees_of(&broker->config);
    GM_TRY(gm_broker_lot_remove(broker, at));
    const enum gm_status status = gm_broker_lot_add(broker, &old, &lot);
    if (status != GM_OK && status != GM_EXISTS)
        return status;
    lot->owner = old.owner;
    lot->nano += old.nano;
    lot->wanted_nano +=
        held == 0 ? 0 : (uint64_t)((wide)worker->stake.wanted_nano * old.nano / held);
    gm_broker_mark_set(&lot->mark);
    return GM_OK;
}

static enum gm_status fees_set(struct gm_broker *broker)
{
    const struct gm_broker_fees fees = gm_broker_fees_of(&broker->config);
    for (size_t i = broker->ledger.lot_count; i-- > 0;) {
        if (!broker->ledger.lots[i]->fees.known)
            GM_TRY(lot_fees_set(broker, i));
    }
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (lease->price == 0 || lease->fees.known)
            continue;
        lease->fees = fees;
        gm_broker_mark_set(&lease->mark);
    }
    for (size_t i = 0; i < 2 * broker->dispute_count; i++) {
        struct gm_broker_dispute_record *record = &broker->disputes[i / 2];
        struct gm_broker_disputant *party = &record->parties[i % 2];
        if (party->price == 0 || party->fees.known)
            continue;
        party->fees = fees;
        GM_TRY(gm_broker_dispute_record_store(broker, record));
    }
    return GM_OK;
}

/* ---- accounts ---- */

static enum gm_status posting_replay(void *ctx, const struct gm_posting_token *posting)
{
    for (uint32_t i = 0; i < posting->move_count; i++) {
        struct gm_broker_account *from, *to;
        GM_TRY(gm_broker_account_get(ctx, &posting->moves[i].from, &from));
        GM_TRY(gm_broker_account_get(ctx, &posting->moves[i].to, &to));
        gm_broker_move_apply(posting, from, to, posting->moves[i].nano);
    }
    return GM_OK;
}

static enum gm_status sums_copy(struct gm_broker *broker, const struct gm_broker *replayed)
{
    for (size_t i = 0; i < replayed->ledger.account_count; i++) {
        const struct gm_broker_account *from = replayed->ledger.accounts[i];
        struct gm_broker_account *account;
        if (from->unpaid_nano == 0 && from->budgeted_nano == 0)
            continue;
        GM_TRY(gm_broker_account_get(broker, &from->row.account, &account));
        account->unpaid_nano = from->unpaid_nano;
        account->budgeted_nano = from->budgeted_nano;
        gm_broker_mark_set(&account->mark);
    }
    return GM_OK;
}

/* The whole ledger is booked again at an empty broker. */
static enum gm_status sums_recompute(struct gm_broker *broker)
{
    struct gm_broker *replayed;
    GM_TRY(gm_broker_new(&broker->config, &replayed, &broker->out->err));
    enum gm_status status =
        gm_broker_postings_read(broker, GM_BROKER_PARTY_ALL, 0, posting_replay, replayed);
    if (status == GM_OK)
        status = sums_copy(broker, replayed);
    gm_broker_free(replayed);
    return status;
}

static enum gm_status broker_prepare(struct gm_broker *broker)
{
    GM_TRY(fees_set(broker));
    return sums_recompute(broker);
}

const struct gm_broker_migration_step gm_broker_migration_21 = {.version = 21,
                                                                .prepare = broker_prepare};
