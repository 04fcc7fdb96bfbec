/* Tests brokers that share one market as partitions. The test copies their status notices and
   messages ("letters") from store to store, as the real servers do. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/draw.h"
#include "foundations/base/mem.h"
#include "foundations/tlog/leaf.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"
#include "story.h"
#include "training/job/cost.h"

enum { DESKS = 3, OPERATOR = 1, KEYS = 2, TURNS = 400 };

struct market {
    struct gm_desk *at[DESKS];
};

static void partition_join(struct market *market, uint32_t number, struct gm_desk *desk)
{
    desk->config.price = GM_COST_UNIT;
    desk->config.notice_ms = 0;
    desk->config.partition = number;
    desk->config.partition_count = DESKS;
    gm_desk_restart(desk);
    market->at[number - 1] = desk;
}

static void notices_deliver(struct market *market)
{
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX] = {{0}};
    for (int i = 0; i < DESKS; i++)
        gm_broker_notice_make(market->at[i]->broker, market->at[i]->now_ms, &notices[i]);
    for (int i = 0; i < DESKS; i++) {
        struct gm_broker_event event = {.kind = GM_BROKER_NOTICES, .notices = notices};
        market->at[i]->now_ms += 1000;
        market->at[i]->unix_ms += 1000;
        gm_desk_event(market->at[i], &event);
    }
}

struct bag {
    struct {
        uint64_t number;
        size_t size_bytes;
        uint8_t bytes[1024];
    } letters[64];
    size_t count;
};

static enum gm_status mail_entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct bag *bag = ctx;
    (void)err;
    cr_assert_lt(bag->count, 64);
    bag->letters[bag->count].number = gm_broker_mail_number(&entry->key);
    bag->letters[bag->count].size_bytes = entry->value.size_bytes;
    memcpy(bag->letters[bag->count++].bytes, entry->value.data, entry->value.size_bytes);
    return GM_OK;
}

/* Delivers all messages that partition `from` has stored for `to`, even those delivered before, and
   returns their number. */
static size_t letters_deliver(struct market *market, uint32_t from, uint32_t to)
{
    static struct bag bag;
    const struct gm_entry_key first = gm_broker_mail_key(to, 0);
    const struct gm_entry_key last = gm_broker_mail_key(to + 1, 0);
    bag.count = 0;
    cr_assert_eq(
        gm_store_range(market->at[from - 1]->store, &first, &last, mail_entry_copy, &bag, NULL),
        GM_OK);
    for (size_t i = 0; i < bag.count; i++) {
        struct gm_broker_event event = {
            .kind = GM_BROKER_MAIL,
            .partition = from,
            .number = bag.letters[i].number,
            .mail = {bag.letters[i].bytes, bag.letters[i].size_bytes},
        };
        gm_desk_event(market->at[to - 1], &event);
    }
    return bag.count;
}

static void all_deliver(struct market *market)
{
    size_t count;
    do {
        count = 0;
        notices_deliver(market);
        for (uint32_t from = 1; from <= DESKS; from++) {
            for (uint32_t to = 1; to <= DESKS; to++)
                count += from == to ? 0 : letters_deliver(market, from, to);
        }
    } while (count > 0);
}

/* Has the operator deposit credits for `key`, or withdraw them, and returns the reply's status. */
static enum gm_status credit(struct gm_desk *desk, int key, uint64_t nano, bool out,
                             uint64_t request)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = nano, .out = out}};
    memcpy(message.credit.request, &request, sizeof request);
    memcpy(message.credit.key, desk->keys[key].public_key.bytes, GM_KEY_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, OPERATOR, &message);
    return reply->type == GM_MESSAGE_OK ? GM_OK : (enum gm_status)reply->error.status;
}

static uint64_t free_balance_nano(const struct gm_desk *desk, int key)
{
    return gm_broker_balance(desk->broker,
                             gm_broker_account_free(desk->broker, &desk->keys[key].public_key));
}

static void sums_check(const struct market *market, const uint64_t held[KEYS])
{
    for (int i = 0; i < DESKS; i++) {
        int64_t sum = 0;
        for (size_t j = 0; j < market->at[i]->broker->ledger.account_count; j++)
            sum += market->at[i]->broker->ledger.accounts[j]->nano;
        cr_assert_eq(sum, 0);
    }
    for (int key = 0; key < KEYS; key++) {
        uint64_t all = 0;
        for (int i = 0; i < DESKS; i++)
            all += free_balance_nano(market->at[i], GM_DESK_WORKER + key);
        cr_assert_eq(all, held[key], "key %d has %llu and not %llu", key, (unsigned long long)all,
                     (unsigned long long)held[key]);
    }
}

/* Runs a random scenario in which brokers crash at any time, and messages between partitions arrive
   late or twice. */
static void market_run(uint64_t seed)
{
    struct gm_desk desks[DESKS];
    struct market market;
    uint64_t held[KEYS] = {0}, state = seed, refused = 0, taken = 0;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    notices_deliver(&market);
    for (uint64_t turn = 1; turn <= TURNS; turn++) {
        const uint64_t draw = gm_draw_next(&state);
        struct gm_desk *desk = market.at[draw % DESKS];
        const int key = (int)((draw >> 8) % KEYS);
        const uint64_t nano = (draw >> 16) % 1000 + 1;
        switch ((draw >> 32) % 8) {
        case 0:
        case 1:
            cr_assert_eq(credit(desk, GM_DESK_WORKER + key, nano, false, turn), GM_OK);
            held[key] += nano;
            break;
        case 2:
        case 3:
        case 4: {
            const enum gm_status status = credit(desk, GM_DESK_WORKER + key, nano, true, turn);
            cr_assert(status == GM_OK || status == GM_BUSY || status == GM_REFUSED);
            cr_assert(status != GM_OK || nano <= held[key]);
            held[key] -= status == GM_OK ? nano : 0;
            taken += status == GM_OK;
            refused += status == GM_REFUSED;
            break;
        }
        case 5:
            gm_desk_restart(desk);
            break;
        case 6:
            notices_deliver(&market);
            break;
        default:
            (void)letters_deliver(&market, (uint32_t)((draw >> 40) % DESKS) + 1,
                                  (uint32_t)(draw % DESKS) + 1);
        }
    }
    all_deliver(&market);
    sums_check(&market, held);
    cr_assert(taken > 10 && refused > 0, "%llu taken, %llu refused", (unsigned long long)taken,
              (unsigned long long)refused);
    for (int i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

Test(desks, credits_are_spent_once_wherever_and_none_is_lost)
{
    for (uint64_t seed = 1; seed <= 10; seed++)
        market_run(seed);
}

Test(desks, earnings_stay_unpaid_earnings_in_another_partition)
{
    struct gm_desk desks[DESKS];
    struct market market;
    struct gm_broker_account *account;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    notices_deliver(&market);
    const struct gm_key_public *key = &desks[0].keys[GM_DESK_WORKER].public_key;
    const struct gm_account name = gm_account_make(GM_ACCOUNT_FREE, key->bytes);
    cr_assert_eq(credit(&desks[1], GM_DESK_WORKER, 100, false, 1), GM_OK);
    cr_assert_eq(gm_broker_account_get(desks[1].broker, &name, &account), GM_OK);
    account->unpaid_nano = 30;
    cr_assert_eq(credit(&desks[0], GM_DESK_WORKER, 50, true, 2), GM_BUSY);
    all_deliver(&market);
    cr_assert_eq(free_balance_nano(&desks[0], GM_DESK_WORKER), 50);
    cr_assert_eq(gm_broker_unpaid_nano(desks[0].broker, key), 30);
    cr_assert_eq(gm_broker_unpaid_nano(desks[1].broker, key), 0);
    const struct gm_message forged = {
        .type = GM_MESSAGE_CREDIT,
        .credit = {.request = {3},
                   .nano = 1,
                   .note = gm_message_text("earnings from the broker at desk 2")}};
    cr_assert_eq(gm_desk_ask(&desks[0], OPERATOR, &forged)->type, GM_MESSAGE_ERROR);
    for (int i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

Test(desks, credits_come_from_wherever_they_are)
{
    struct gm_desk desks[DESKS];
    struct market market;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    cr_assert_eq(credit(&desks[0], GM_DESK_WORKER, 700, false, 1), GM_OK);
    cr_assert_eq(credit(&desks[1], GM_DESK_WORKER, 300, false, 1), GM_OK);
    notices_deliver(&market);
    cr_assert_eq(credit(&desks[2], GM_DESK_WORKER, 1000, true, 2), GM_BUSY);
    all_deliver(&market);
    cr_assert_eq(credit(&desks[2], GM_DESK_WORKER, 1000, true, 2), GM_OK);
    gm_desk_tick(&desks[2], 10000);
    cr_assert_eq(credit(&desks[2], GM_DESK_WORKER, 1, true, 3), GM_BUSY);
    all_deliver(&market);
    cr_assert_eq(credit(&desks[2], GM_DESK_WORKER, 1, true, 3), GM_REFUSED);
    for (int i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

/* The first partition sends 700 credits and dies. Its standby knows of neither the credits nor the
   transfer, and answers `requests` requests for credits with nothing. Then the first broker's
   ledger comes back. */
static void standby_failover_try(bool arrived, uint64_t requests, bool noticed)
{
    struct gm_desk desks[DESKS];
    struct market market;
    bool copied;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    all_deliver(&market);
    struct gm_store *lagging = gm_desk_store_copy(&desks[0]);
    cr_assert_eq(credit(&desks[0], GM_DESK_WORKER, 700, false, 1), GM_OK);
    cr_assert_eq(credit(&desks[1], GM_DESK_WORKER, 1000, true, 2), GM_BUSY);
    cr_assert_eq(letters_deliver(&market, 2, 1), 1);
    if (arrived)
        cr_assert_eq(letters_deliver(&market, 1, 2), 1);
    struct gm_store *ledger = desks[0].store;
    desks[0].store = lagging;
    gm_desk_restart(&desks[0]);
    /* The standby waits this long for other partitions' notices, and none comes. */
    gm_desk_tick(&desks[0], 3000);
    for (uint64_t i = 1; i < requests; i++)
        cr_assert_eq(credit(&desks[1], GM_DESK_OTHER, 5, true, 2 + i), GM_BUSY);
    cr_assert_eq(letters_deliver(&market, 2, 1), requests);
    cr_assert_eq(letters_deliver(&market, 1, 2), requests);
    if (noticed)
        notices_deliver(&market);
    cr_assert_eq(gm_broker_ledger_copy(ledger, lagging, true, &copied, NULL), GM_OK);
    cr_assert(copied);
    gm_desk_restart(&desks[0]);
    all_deliver(&market);
    sums_check(&market, (const uint64_t[KEYS]){700, 0});
    cr_assert_eq(free_balance_nano(&desks[1], GM_DESK_WORKER), 700);
    gm_store_close(ledger);
    for (int i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

Test(desks, a_transfer_whose_number_a_standby_used_arrives_exactly_once)
{
    for (unsigned i = 0; i < 8; i++)
        standby_failover_try(i & 1, i & 2 ? 2 : 1, i & 4);
}

Test(desks, a_standby_sends_no_credits_under_the_number_of_a_lost_message)
{
    struct gm_desk desks[DESKS];
    struct market market;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    all_deliver(&market);
    cr_assert_eq(credit(&desks[0], GM_DESK_WORKER, 100, false, 1), GM_OK);
    struct gm_store *replica = gm_desk_store_copy(&desks[0]);
    cr_assert_eq(credit(&desks[0], GM_DESK_WORKER + 1, 5, true, 2), GM_BUSY);
    cr_assert_eq(credit(&desks[1], GM_DESK_WORKER, 60, true, 3), GM_BUSY);
    cr_assert_eq(letters_deliver(&market, 1, 2), 1);
    gm_store_close(desks[0].store);
    desks[0].store = desks[0].config.books.ctx = replica;
    gm_desk_restart(&desks[0]);
    (void)letters_deliver(&market, 2, 1);
    all_deliver(&market);
    sums_check(&market, (const uint64_t[KEYS]){100, 0});
    cr_assert_eq(free_balance_nano(&desks[1], GM_DESK_WORKER), 60);
    for (uint32_t i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

static enum gm_status other_kind_leaves_count(void *ctx, const struct gm_entry *entry,
                                              struct gm_error *err)
{
    struct gm_leaf *leaf = gm_mem_new(1, sizeof *leaf);
    cr_assert_not_null(leaf);
    if (gm_token_kind_of(entry->value) != GM_TOKEN_POSTING) {
        cr_assert_eq(gm_leaf_read(leaf, entry->value, err), GM_OK, "%s", err->text);
        *(int *)ctx += leaf->kind == GM_LEAF_OTHER;
    }
    gm_mem_free(leaf);
    return GM_OK;
}

Test(desks, the_operators_debt_is_paid_from_other_partitions)
{
    struct gm_desk desks[DESKS];
    struct market market;
    struct gm_broker_debt *debt;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
    }
    notices_deliver(&market);
    cr_assert_eq(gm_broker_debt_add(desks[0].broker, &desks[0].keys[OPERATOR].public_key,
                                    &(struct gm_broker_id){{1}}, &debt),
                 GM_OK);
    debt->owner = desks[0].keys[GM_DESK_REQUESTER].public_key;
    debt->nano = 100;
    for (uint32_t i = 1; i < DESKS; i++) { /* One deposit is not enough to pay the debt. */
        cr_assert_eq(credit(&desks[i], OPERATOR, 60, false, i), GM_OK);
        gm_desk_tick(&desks[0], 60000);
        all_deliver(&market);
        gm_desk_tick(&desks[0], 1000);
        cr_assert_eq(free_balance_nano(&desks[0], GM_DESK_REQUESTER), i == 1 ? 60 : 100);
    }
    cr_assert_eq(desks[0].broker->ledger.debt_count, 0);
    for (uint32_t i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

Test(desks, each_log_notes_at_a_days_end_how_far_the_others_are)
{
    struct gm_desk desks[DESKS];
    struct market market;
    for (uint32_t i = 0; i < DESKS; i++) {
        gm_desk_init(&desks[i]);
        partition_join(&market, i + 1, &desks[i]);
        cr_assert_eq(credit(&desks[i], GM_DESK_WORKER, 5, false, 1), GM_OK);
    }
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX] = {
        {.there = true, .log = "gradmill/log/one\n7\n"}, {.there = false}, {.there = true}};
    struct gm_broker_event event = {.kind = GM_BROKER_NOTICES, .notices = notices};
    gm_desk_event(&desks[2], &event);
    gm_desk_tick(&desks[2], 2 * 24 * 3600 * UINT64_C(1000));
    const struct gm_entry_key from = {.kind = GM_ENTRY_LOG}, to = {.kind = GM_ENTRY_LOG + 1};
    struct gm_error err;
    int count = 0;
    cr_assert_eq(gm_store_range(desks[2].store, &from, &to, other_kind_leaves_count, &count, &err),
                 GM_OK);
    cr_assert_eq(count, 1);
    for (int i = 0; i < DESKS; i++)
        gm_desk_fini(&desks[i]);
}

/* One partition has a job with a cheater among its workers, and the others have no work. */
Test(desks, workers_go_where_work_is_and_liars_nowhere)
{
    struct story story;
    struct gm_desk others[DESKS - 1];
    struct market market;
    story_init(&story, 0);
    partition_join(&market, 1, &story.desk);
    for (uint32_t i = 0; i < DESKS - 1; i++) {
        gm_desk_init(&others[i]);
        partition_join(&market, i + 2, &others[i]);
    }
    struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.request = {1}, .wait_ms = 60000, .profiles = GM_PROFILES_ALL}};
    cr_assert_null(gm_desk_ask(&others[0], GM_DESK_OTHER, &ask));
    notices_deliver(&market);
    /* One notice redirects nobody, since that partition's own workers may be about to take the
       tasks. */
    cr_assert_eq(others[0].out.reply_count, 0);
    notices_deliver(&market);
    cr_assert_eq(others[0].out.reply_count, 1);
    cr_assert_eq(others[0].out.replies[0].message.lease_none.partition, 1);

    const struct gm_message terms = {.type = GM_MESSAGE_TERMS_ASK};
    cr_assert_neq(gm_desk_ask(&story.desk, GM_DESK_REQUESTER, &terms)->terms.partition, 0);
    cr_assert_eq(gm_desk_ask(&others[0], GM_DESK_REQUESTER, &terms)->terms.partition, 0);

    story.desk.outcome = GM_BROKER_OUTCOME_WRONG;
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_REJECTED);
    all_deliver(&market);
    for (int i = 0; i < DESKS - 1; i++)
        story_expect_error(gm_desk_lease(&others[i], GM_DESK_WORKER, 1), GM_REFUSED);
    cr_assert_eq(gm_desk_lease(&others[0], GM_DESK_OTHER, 2)->type, GM_MESSAGE_LEASE_NONE);
    story_fini(&story);
    for (int i = 0; i < DESKS - 1; i++)
        gm_desk_fini(&others[i]);
}
