/* Tests the migration on states that no stored sample has (test_migrate_stored.c has those). */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "payday.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"
#include "upgrade.h"

static struct market market;

static struct gm_broker_worker *worker_of(const struct gm_desk *desk, int who)
{
    return gm_broker_worker_find(desk->broker, &desk->keys[who].public_key);
}

Test(migrate, an_open_challenge_is_withdrawn_and_its_task_is_done_again)
{
    struct story story;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    cr_assert_eq(story_deliver(&story, FIRST, 1), GM_VERDICT_ACCEPTED);
    story_begin(&story, FIRST, 2);
    story_attest(&story, FIRST);
    const struct gm_broker_standing before = story_standing(&story, FIRST);
    cr_assert_gt(before.held_flops, 0);
    gm_desk_upgrade(desk);
    gm_desk_tick(desk, GM_DAY_MS);
    (void)story_verdict(&story, FIRST, GM_VERDICT_VOID);
    cr_assert_eq(worker_of(desk, FIRST)->dropped, 0);
    cr_assert_not(gm_broker_key_has_unanswered_audit(desk->broker, &desk->keys[FIRST].public_key));
    cr_assert_eq(desk->broker->jobs[0]->tally.silent + desk->broker->jobs[0]->tally.found.audits,
                 0);
    cr_assert_eq(story_standing(&story, FIRST).held_flops, before.held_flops);
    cr_assert_eq(story_deliver(&story, SECOND, 3), GM_VERDICT_ACCEPTED);
    story_fini(&story);
}

/* Returns the verified work that is left to a worker whose segment's audit is never answered. */
static uint64_t verified_after_silence(bool upgrades)
{
    const struct gm_lab_options options = market_options(40);
    struct gm_desk *desk = &market.story.desk;
    struct run run;
    market = (struct market){.restarts = false};
    market_open(&market, &options, 0);
    cr_assert(run_begin(&market, FIRST, &run));
    market_establish(&market, FIRST, 1);
    run_commit(&market, &run, 1);
    cr_assert_gt(run.query_count, 0);
    (upgrades ? gm_desk_upgrade : gm_desk_restart)(desk);
    market_sleep(&market, 3);
    const uint64_t flops = worker_of(desk, FIRST)->verified_flops;
    story_fini(&market.story);
    return flops;
}

Test(migrate, an_open_audit_of_a_segment_costs_no_verified_work)
{
    cr_assert_gt(verified_after_silence(true), 0);
    cr_assert_eq(verified_after_silence(false), 0);
}

/* Upgrades while the evidence of a delivered segment awaits its check, and returns whether the
   segment is then to be replayed. Its record has the flag of bounded audits, or lacks it. */
static bool delivered_segment_is_replayed(bool bounded)
{
    const struct gm_lab_options options = market_options(4);
    struct gm_desk *desk = &market.story.desk;
    struct gm_buf value;
    struct run run;
    market = (struct market){.restarts = false};
    market_open(&market, &options, 0);
    cr_assert(run_begin(&market, FIRST, &run));
    while (run.head.count < run.plan.count) {
        run_commit(&market, &run, 1);
        run_answer(&market, &run);
    }
    run_attest(&market, &run, false);
    run_upload(&market, &run);
    const struct gm_broker_segment *segment = market_job(&market)->segments.at[0];
    const struct gm_hash asked =
        gm_blake3(segment->queries->query.data, segment->queries->query.size_bytes);
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_broker_lease_encode(segment->lease, &value);
    if (bounded) {
        value.data[1]++; /* This is the map's number of pairs. */
        gm_cbor_put_u64(&value, GM_BROKER_LEASE_SEGMENT_KEY + 11);
        gm_cbor_put_u64(&value, 1);
    }
    const struct gm_entry entry = {gm_broker_lease_key(&segment->lease->id), false,
                                   gm_buf_view(&value)};
    cr_assert_eq(gm_store_apply(desk->store, &entry, 1, NULL), GM_OK);
    gm_buf_fini(&value);
    gm_desk_upgrade(desk);
    cr_assert_gt(desk->out.check_count, 0);
    const struct gm_bytes query = desk->out.checks[0].sides[0].query;
    const struct gm_hash checked = gm_blake3(query.data, query.size_bytes);
    cr_assert(gm_hash_equal(&checked, &asked), "the check is not of the signed challenges");
    gm_desk_restart(desk);
    const bool replayed = market_job(&market)->segments.at[0]->second != GM_BROKER_SECOND_NONE;
    story_fini(&market.story);
    return replayed;
}

Test(migrate, a_delivered_segment_keeps_its_audits_and_is_replayed_if_they_skipped_large_sums)
{
    cr_assert_not(delivered_segment_is_replayed(true));
    cr_assert(delivered_segment_is_replayed(false));
}

static struct run first, replay;

static struct gm_broker_segment *dispute_open(void)
{
    struct gm_lab_options options = market_options(4);
    options.replay_ppm = GM_PPM;
    market_open(&market, &options, 0);
    market.forged[FIRST] = 1;
    cr_assert(run_begin(&market, FIRST, &first));
    cr_assert_not(run_begin(&market, SECOND, &replay));
    run_deliver(&market, &first);
    cr_assert(run_begin(&market, SECOND, &replay));
    run_deliver(&market, &replay);
    struct gm_broker_segment *dispute = market_job(&market)->segments.at[1];
    cr_assert(gm_broker_is_challenger(dispute));
    return dispute;
}

static void dispute_decide(void)
{
    struct run liar, honest;
    side_begin(&market, SECOND, &honest);
    side_begin(&market, FIRST, &liar);
    sides_decide(&market, &liar, &honest, GM_QUERY_TRACE);
    cr_assert(worker_of(&market.story.desk, FIRST)->banned);
    cr_assert_not(worker_of(&market.story.desk, SECOND)->banned);
    story_fini(&market.story);
}

Test(migrate, a_dispute_whose_rerun_was_withdrawn_still_finds_the_liar)
{
    struct run rerun;
    (void)dispute_open();
    market_sleep(&market, 6);
    side_begin(&market, SECOND, &rerun);
    gm_desk_upgrade(&market.story.desk);
    market_sleep(&market, 6);
    dispute_decide();
}

/* Such a dispute was stored without a phase, and later with the number 1. */
static void unstaged_dispute_check(int phase)
{
    struct gm_buf value;
    struct run rerun;
    market = (struct market){.restarts = false};
    struct gm_broker_segment *dispute = dispute_open();
    side_begin(&market, SECOND, &rerun);
    dispute->dispute.phase = (enum gm_broker_dispute_phase)phase;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_broker_lease_encode(dispute->lease, &value);
    struct gm_entry entries[] = {
        {gm_broker_lease_key(&dispute->lease->id), false, gm_buf_view(&value)},
        {.key = {.kind = GM_ENTRY_DISPUTE, .size_bytes = 2 * GM_ID_BYTES}, .drop = true}};
    memcpy(entries[1].key.bytes, dispute->checks.bytes, GM_ID_BYTES);
    memcpy(entries[1].key.bytes + GM_ID_BYTES, dispute->lease->id.bytes, GM_ID_BYTES);
    cr_assert_eq(gm_store_apply(market.story.desk.store, entries, 2, NULL), GM_OK);
    gm_buf_fini(&value);
    gm_desk_upgrade(&market.story.desk);
    gm_desk_restart(&market.story.desk);
    dispute_decide();
}

Test(migrate, a_dispute_from_before_there_were_stages_starts_over)
{
    unstaged_dispute_check(0);
    unstaged_dispute_check(1);
}

/* ---- money ---- */

static struct payday payday;

static void payday_begin(void)
{
    const struct gm_broker_config terms = {.fee_ppm = 100000};
    payday_open(&payday, &terms, 4);
}

Test(migrate, fees_that_were_not_added_up_are_counted_once)
{
    struct gm_desk *desk = &payday.story.desk;
    payday_begin();
    payday_work(&payday, FIRST, 2);
    payday_wait(&payday, 9);
    struct gm_broker_worker *worker = worker_of(desk, FIRST);
    const uint64_t fee_nano = worker->pay.income.fee_nano;
    cr_assert_gt(fee_nano, 0);
    worker->pay.income = (struct gm_broker_income){.unix_s = 0};
    gm_broker_mark_set(&worker->mark);
    gm_desk_tick(desk, 1);
    for (int i = 0; i < 2; i++) {
        gm_desk_upgrade(desk);
        gm_desk_restart(desk);
        cr_assert_eq(worker_of(desk, FIRST)->pay.income.fee_nano, fee_nano);
    }
    payday_close(&payday);
}

static uint64_t budget_of(const struct story *story)
{
    return gm_broker_balance(story->desk.broker, gm_account_make(GM_ACCOUNT_JOB, story->job));
}

Test(migrate, a_top_up_that_left_only_an_order_is_not_booked_again)
{
    static const uint8_t order[3 + GM_ID_BYTES] = {0xa1, 0, 0x40 + GM_ID_BYTES, 9};
    struct gm_desk *desk = &payday.story.desk;
    struct gm_message message = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.request = {9}, .nano = 5, .price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS}};
    payday_begin();
    desk->config.books = (struct gm_broker_books){desk->store, gm_broker_ledger_query};
    payday_credit(&payday, BUYER, 10, false);
    memcpy(message.budget.job, payday.story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &message)->type, GM_MESSAGE_OK);
    const uint64_t budget_nano = budget_of(&payday.story);
    struct gm_entry entries[] = {
        {gm_broker_order_key(desk->broker->ledger.book.next - 1), false, {order, sizeof order}},
        {.key = {.kind = GM_ENTRY_REQUEST, .size_bytes = GM_KEY_SIZE + GM_ID_BYTES}, .drop = true}};
    memcpy(entries[1].key.bytes, desk->keys[BUYER].public_key.bytes, GM_KEY_SIZE);
    memcpy(entries[1].key.bytes + GM_KEY_SIZE, message.budget.request, GM_ID_BYTES);
    cr_assert_eq(gm_store_apply(desk->store, entries, 2, NULL), GM_OK);
    gm_desk_upgrade(desk);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &message)->type, GM_MESSAGE_OK);
    cr_assert_eq(budget_of(&payday.story), budget_nano);
    payday_close(&payday);
}

/* ---- the ledger's mirror ---- */

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

static bool is_migration_due(const struct gm_desk *desk, struct gm_store *store)
{
    struct gm_broker *broker;
    cr_assert_eq(gm_broker_new(&desk->config, &broker, NULL), GM_OK);
    cr_assert_eq(gm_broker_store_format_read(store, broker, NULL), GM_OK);
    const bool due = broker->migration != NULL;
    gm_broker_free(broker);
    return due;
}

/* Restores a store from a mirror with a longer ledger, and returns whether it needs a migration. */
static bool restore_needs_migration(bool old_store, bool old_mirror)
{
    const struct gm_entry version = {.key.kind = GM_ENTRY_VERSION, .drop = true};
    struct gm_desk *desk = &payday.story.desk;
    struct gm_store *mirror;
    bool copied;
    payday_begin();
    gm_desk_upgrade(desk);
    struct gm_store *newer = desk->store, *backup = gm_desk_store_copy(desk);
    const struct gm_entry_key from = version.key, end = {.kind = GM_ENTRY_PROTOCOL + 1};
    cr_assert_eq(gm_store_range(newer, &from, &end, entry_copy, backup, NULL), GM_OK);
    payday_credit(&payday, BUYER, 10, false);
    cr_assert_eq(gm_store_mem_open(&mirror), GM_OK);
    cr_assert_eq(gm_broker_ledger_copy(newer, mirror, false, &copied, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(backup, &version, old_store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(mirror, &version, old_mirror, NULL), GM_OK);
    cr_assert_eq(gm_broker_ledger_copy(mirror, backup, true, &copied, NULL), GM_OK);
    cr_assert(copied);
    const bool due = is_migration_due(desk, backup);
    gm_store_close(mirror);
    gm_store_close(backup);
    payday_close(&payday);
    return due;
}

Test(migrate, a_restored_store_is_as_old_as_the_older_of_its_two_sources)
{
    cr_assert_not(restore_needs_migration(false, false));
    cr_assert(restore_needs_migration(true, false));
    cr_assert(restore_needs_migration(false, true));
}
