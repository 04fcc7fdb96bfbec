/* Tests the reports of a provider's earnings over time, and providers that cap their network
   traffic. */
#include <string.h>

#include "foundations/trust/token/token_lease.h"
#include "gm_test.h"
#include "payday.h"
#include "roles/broker/billing/income.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/table.h"

enum { HOUR_MS = 3600000 };

static const struct gm_broker_config terms = {.fee_ppm = 100000};

struct earned {
    struct gm_msg_earnings said;
    uint64_t sums[GM_INCOME_SERIES];
};

static struct earned earnings_fetch(struct gm_desk *desk)
{
    const struct gm_message ask = {.type = GM_MESSAGE_EARNINGS_ASK};
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_WORKER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_EARNINGS);
    struct earned earned = {.said = reply->earnings};
    for (size_t i = 0; i < GM_INCOME_SERIES; i++) {
        for (size_t j = 0; j < gm_income_series[i].count; j++)
            earned.sums[i] +=
                gm_load_u64(earned.said.periods.data + 8 * (gm_income_series[i].first + j));
    }
    return earned;
}

Test(income, ages_by_hour_and_day_and_agrees_with_the_account)
{
    struct payday payday;
    payday_open(&payday, &terms, 8);
    struct gm_desk *desk = &payday.story.desk;
    payday_work(&payday, GM_DESK_WORKER, 2);
    const uint64_t first = earnings_fetch(desk).said.earned_nano;
    gm_desk_tick(desk, (uint64_t)2 * HOUR_MS);
    payday_work(&payday, GM_DESK_WORKER, 1);
    gm_desk_restart(desk);
    struct earned now = earnings_fetch(desk);
    const uint64_t all = now.said.earned_nano;
    cr_assert(first > 0 && all > first && now.said.held_nano == all && now.said.fee_nano == 0);
    cr_assert(now.sums[0] == all - first && now.sums[1] == all && now.sums[2] == all);
    payday_wait(&payday, 9);
    now = earnings_fetch(desk);
    cr_assert(now.sums[0] == 0 && now.sums[1] == 0 && now.sums[2] == all &&
              now.said.held_nano == 0);
    cr_assert(now.said.fee_nano == all / 10);
    cr_assert_eq(payday_free_balance_nano(&payday, GM_DESK_WORKER), all - now.said.fee_nano);

    struct gm_message foreign = {.type = GM_MESSAGE_EARNINGS_ASK};
    memcpy(foreign.earnings_ask.key, desk->keys[GM_DESK_WORKER].public_key.bytes, GM_KEY_BYTES);
    story_expect_error(gm_desk_ask(desk, GM_DESK_REQUESTER, &foreign), GM_REFUSED);
    payday_close(&payday);
}

static enum gm_status ledger_entry_copy(void *ctx, const struct gm_entry *entry,
                                        struct gm_error *err)
{
    return gm_broker_kind_is_ledger(entry->key.kind) ? gm_store_apply(ctx, entry, 1, err) : GM_OK;
}

Test(income, survives_with_nothing_but_the_ledger)
{
    const struct gm_entry_key all = {.size_bytes = 0}, end = {.kind = GM_ENTRY_REVISION + 1};
    struct payday payday;
    payday_open(&payday, &terms, 8);
    struct gm_desk *desk = &payday.story.desk;
    payday_work(&payday, GM_DESK_WORKER, 3);
    const struct earned before = earnings_fetch(desk);
    struct gm_store *whole = desk->store;
    cr_assert_eq(gm_store_mem_open(&desk->store), GM_OK);
    cr_assert_eq(gm_store_range(whole, &all, &end, ledger_entry_copy, desk->store, NULL), GM_OK);
    desk->config.books = (struct gm_broker_books){desk->store, gm_broker_ledger_query};
    gm_desk_restart(desk);
    const struct earned after = earnings_fetch(desk);
    cr_assert(before.sums[0] > 0 && memcmp(before.sums, after.sums, sizeof after.sums) == 0);
    gm_store_close(whole);
    payday_close(&payday);
}

Test(income, a_forfeit_takes_the_newest_pay_and_a_clock_may_go_back)
{
    struct gm_broker_income income = {0};
    gm_broker_income_add(&income, 5, 7200);
    gm_broker_income_add(&income, 3, 7260);
    gm_broker_income_add(&income, 1, 60);
    cr_assert(income.nano[0] == 4 && income.nano[1] == 5);
    gm_broker_income_forfeit(&income, 6);
    cr_assert(income.nano[0] == 0 && income.nano[1] == 3 && income.nano[GM_INCOME_MINUTES] == 3);
}

Test(caps, count_before_any_upload_and_a_declined_lease_is_not_dropped)
{
    struct payday payday;
    payday_open(&payday, &terms, 8);
    struct gm_desk *desk = &payday.story.desk;
    const struct gm_key_public *key = &desk->keys[GM_DESK_WORKER].public_key;
    payday_work(&payday, GM_DESK_WORKER, 1);
    struct gm_broker_slot *slot = &gm_broker_peer_find(desk->broker, key)->slots[0];
    gm_broker_upload_cap_set(slot, 2500000, slot->heard_mono_ms);
    cr_assert_eq((uint64_t)gm_broker_upload_ms(desk->broker, key, 0, 500000000), 200000);

    struct gm_lease_token lease;
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_FAILURE, .declined = 1}};
    cr_assert_eq(
        gm_lease_token_open(&lease, gm_desk_lease(desk, GM_DESK_WORKER, 9)->lease.token, NULL),
        GM_OK);
    memcpy(release.release.lease, lease.lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_WORKER, &release)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_desk_job(desk, payday.story.job).reissued, 1);
    cr_assert_eq(gm_broker_worker_find(desk->broker, key)->dropped, 0);
    payday_close(&payday);
}
