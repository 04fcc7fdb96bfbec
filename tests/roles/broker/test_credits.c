/* Tests the flow of credits: deposits by the operator, payments from a job's budget to workers and
   the operator, and refunds. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_terms.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/trust.h"
#include "story.h"
#include "training/job/cost.h"
#include "upgrade.h"

enum { OPERATOR = 1 };

/* The price is slightly over 7/3 nano-credits per operation, so that rounding errors show. */
static const uint64_t PRICE = 7 * GM_COST_UNIT / 3 + 1;
static const uint64_t DAY_MS = 24 * 60 * 60 * 1000;

static const struct gm_message *credit_send(struct gm_desk *desk, int who, int key, uint64_t nano,
                                            bool out, uint8_t request)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT,
                                 .credit = {.request = {request}, .nano = nano, .out = out}};
    memcpy(message.credit.key, desk->keys[key].public_key.bytes, GM_KEY_BYTES);
    return gm_desk_ask(desk, who, &message);
}

static struct gm_msg_account account(struct gm_desk *desk, int who)
{
    struct gm_message message = {.type = GM_MESSAGE_ACCOUNT_ASK};
    const struct gm_message *reply = gm_desk_ask(desk, who, &message);
    cr_assert_eq(reply->type, GM_MESSAGE_ACCOUNT);
    return reply->account;
}

static const struct gm_message *budget(struct story *story, int who, uint64_t nano, uint8_t request)
{
    struct gm_message message = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {
            .request = {request}, .nano = nano, .price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS}};
    memcpy(message.budget.job, story->job, GM_ID_BYTES);
    return gm_desk_ask(&story->desk, who, &message);
}

/* Returns `text` as a C string, which is valid until the next call. */
static const char *text_of(struct gm_bytes text)
{
    static char copy[GM_WIRE_TEXT_MAX + 1];
    snprintf(copy, sizeof copy, "%.*s", (int)text.size_bytes, (const char *)text.data);
    return copy;
}

/* Starts a broker that charges for work, and gives the buyer `nano` nano-credits. No job is
   submitted yet. */
static void desk_open(struct story *story, const struct gm_lab_options *options, uint64_t nano)
{
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, options);
    gm_desk_init(&story->desk);
    story->desk.config.replay_first = 0;
    story->desk.config.replica_ppm_min = 0;
    story->desk.config.price = PRICE;
    story->desk.config.fee_ppm = 100000;
    story->desk.config.notice_ms = 0;
    gm_desk_restart(&story->desk);
    cr_assert_eq(credit_send(&story->desk, OPERATOR, GM_DESK_REQUESTER, nano, false, 1)->type,
                 GM_MESSAGE_OK);
}

static int64_t ledger_balance_sum(const struct gm_desk *desk)
{
    int64_t sum = 0;
    for (size_t i = 0; i < desk->broker->ledger.account_count; i++)
        sum += desk->broker->ledger.accounts[i]->nano;
    return sum;
}

/* Returns the pay for a task of this size, in nano-credits. */
static uint64_t task_pay_nano(uint64_t flops)
{
    return (uint64_t)((long double)flops * (long double)PRICE / (long double)GM_COST_UNIT);
}

/* Returns what the trusted worker is paid for replaying one gradient task. */
static uint64_t replay_pay_nano(const struct story *story)
{
    return task_pay_nano(gm_cost_trusted_flops(story->lab.programs.gradient));
}

Test(credits, come_in_and_go_out_by_the_operators_word_alone_and_once)
{
    struct story story;
    desk_open(&story, &story_usual, 1000);
    struct gm_desk *desk = &story.desk;
    story_expect_error(credit_send(desk, GM_DESK_HOUSE, GM_DESK_HOUSE, 5, false, 2), GM_REFUSED);
    story_expect_error(credit_send(desk, OPERATOR, GM_DESK_REQUESTER, 1001, true, 2), GM_REFUSED);
    story_expect_error(credit_send(desk, OPERATOR, GM_DESK_REQUESTER, INT64_MAX, false, 2),
                       GM_LIMIT);
    for (int i = 0; i < 3; i++) { /* Repeat the same request, as if the replies were lost. */
        cr_assert_eq(credit_send(desk, OPERATOR, GM_DESK_REQUESTER, 300, true, 3)->type,
                     GM_MESSAGE_OK);
        gm_desk_restart(desk);
    }
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, 700);
    cr_assert_eq(ledger_balance_sum(desk), 0);
    gm_lab_fini(&story.lab);
    gm_desk_fini(desk);
}

/* Copies the ledger and all later kinds of entries into the store `ctx`, but no jobs or leases. */
static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return entry->key.kind < GM_ENTRY_ACCOUNT ? GM_OK : gm_store_apply(ctx, entry, 1, err);
}

/* An earlier release has restored an older state under the current ledger, so a job is gone while
   its budget is still in the ledger. */
Test(credits, the_budget_of_a_forgotten_job_returns)
{
    struct story story;
    const struct gm_entry_key all = {.size_bytes = 0}, end = {.kind = GM_ENTRY_MENTION + 1};
    const uint64_t all_nano = UINT64_C(1) << 50;
    struct gm_store *night;
    desk_open(&story, &story_usual, all_nano);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = all_nano / 2;
    story_submit(&story);
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, all_nano / 2);
    cr_assert_eq(gm_store_mem_open(&night), GM_OK);
    cr_assert_eq(gm_store_range(desk->store, &all, &end, entry_copy, night, NULL), GM_OK);
    struct gm_store *day = desk->store;
    desk->store = night;
    desk->config.books = (struct gm_broker_books){night, gm_broker_ledger_query};
    gm_desk_upgrade(desk);
    for (int second = 0; second < 2; second++) {
        gm_desk_tick(desk, 1000);
        /* The refund includes what the job had already spent. */
        cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, all_nano);
    }
    cr_assert_eq(ledger_balance_sum(desk), 0);
    gm_store_close(day);
    story_fini(&story);
}

/* One worker computes ten shards, and its total pay must be exact to the nano-credit. */
Test(credits, accepted_work_is_paid_from_the_budget_and_the_rest_returns)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.step_count = 1;
    options.shard_count = 10;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = UINT64_C(1) << 49;
    story_submit(&story);
    uint8_t request = 1;
    for (int shard = 0; shard < 10; shard++)
        cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, request++), GM_VERDICT_ACCEPTED);
    cr_assert_eq(account(desk, GM_DESK_WORKER).held_nano, task_pay_nano(10 * story_flops(&story)));
    cr_assert_eq(account(desk, GM_DESK_WORKER).free_nano, 0);
    gm_desk_restart(desk);
    while (gm_desk_job(desk, story.job).state == GM_JOB_RUNNING)
        (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);

    const uint64_t earned = account(desk, GM_DESK_WORKER).earned_nano;
    const uint64_t house = account(desk, OPERATOR).free_nano;
    cr_assert_eq(earned, task_pay_nano(10 * story_flops(&story)));
    cr_assert_gt(house, 0);
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, (UINT64_C(1) << 50) - earned - house);

    /* After a week, the escrowed pay is released to the worker, less the fee. */
    gm_desk_tick(desk, 9 * DAY_MS);
    const struct gm_msg_account after = account(desk, GM_DESK_WORKER);
    cr_assert_eq(after.held_nano, 0);
    cr_assert_eq(after.free_nano, earned - earned / 10);
    cr_assert_eq(account(desk, OPERATOR).free_nano, house + earned / 10);
    cr_assert_eq(ledger_balance_sum(desk), 0);
    story_fini(&story);
}

Test(credits, a_job_without_credits_waits_says_so_and_goes_on)
{
    struct story story;
    desk_open(&story, &story_usual, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    gm_desk_submit(desk, &story.lab, story.job);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_HOUSE, 1)->type, GM_MESSAGE_LEASE_NONE);
    struct gm_msg_job_info info = gm_desk_job(desk, story.job);
    cr_assert_not_null(strstr(text_of(info.text), "waits for credits"));
    story_expect_error(budget(&story, GM_DESK_WORKER, 0, 9), GM_NOT_FOUND);
    story_expect_error(budget(&story, GM_DESK_REQUESTER, UINT64_C(1) << 51, 9), GM_REFUSED);
    for (int i = 0; i < 2; i++) /* Repeat the same request, as if the reply was lost. */
        cr_assert_eq(budget(&story, GM_DESK_REQUESTER, UINT64_C(1) << 49, 10)->type, GM_MESSAGE_OK);
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, UINT64_C(1) << 49);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_HOUSE, 2)->type, GM_MESSAGE_LEASE);
    gm_lab_fini(&story.lab);
    gm_desk_fini(desk);
}

/* A job must never promise more than its budget, however many leases are requested at once. */
Test(credits, a_budget_is_never_overdrawn)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.shard_count = 64;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    gm_desk_submit(desk, &story.lab, story.job);
    const struct gm_broker_job *job = desk->broker->jobs[0];
    /* A gradient may be paid to its worker, for a second run, and for a trusted worker's replay. */
    const uint64_t task = 2 * task_pay_nano(story_flops(&story)) +
                          task_pay_nano(job->sizes.trusted_flops[GM_TASK_GRADIENT]);
    const uint64_t init = task_pay_nano(job->sizes.trusted_flops[GM_TASK_INIT]) + 1;
    cr_assert_eq(budget(&story, GM_DESK_REQUESTER, init + task * 5 / 2, 9)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, 255), GM_VERDICT_ACCEPTED);
    /* The budget covers two tasks, and a cancellation must lose no credits. */
    for (uint32_t request = 1; request <= desk->config.leases_per_slot; request++)
        cr_assert_eq(gm_desk_lease(desk, GM_DESK_WORKER, (uint8_t)request)->type,
                     request <= 2 ? GM_MESSAGE_LEASE : GM_MESSAGE_LEASE_NONE, "lease %u", request);
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &cancel)->type, GM_MESSAGE_OK);
    gm_desk_tick(desk, desk->config.lease_ms_min); /* the leases expire */
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano + account(desk, OPERATOR).free_nano,
                 UINT64_C(1) << 50);
    story_fini(&story);
}

Test(credits, what_a_liar_still_holds_goes_back_to_the_job)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.shard_count = 8;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = UINT64_C(1) << 49;
    story_submit(&story);
    for (uint8_t i = 1; i <= 4; i++)
        cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, i), GM_VERDICT_ACCEPTED);
    const uint64_t left = gm_desk_job(desk, story.job).left_nano;
    const uint64_t held = account(desk, GM_DESK_WORKER).held_nano;
    cr_assert_gt(held, 0);
    story_begin(&story, GM_DESK_WORKER, 5);
    story_attest(&story, GM_DESK_WORKER);
    desk->outcome = GM_BROKER_OUTCOME_WRONG;
    (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned);
    const struct gm_msg_account after = account(desk, GM_DESK_WORKER);
    cr_assert_eq(after.held_nano + after.free_nano + after.earned_nano, 0);
    cr_assert_not_null(strstr(text_of(after.text), "banned"));
    cr_assert_eq(gm_desk_job(desk, story.job).left_nano, left + held);
    cr_assert_eq(ledger_balance_sum(desk), 0);
    story_fini(&story);
}

/* Replays that happen only because a worker's key is new may take a tenth of a job's budget. After
   that, new keys pay for their own replays. */
Test(credits, new_keys_pay_for_their_replays_once_these_have_had_their_share)
{
    struct story story;
    struct gm_lease_token lease;
    struct gm_lab_options options = story_usual;
    options.shard_count = 60;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->config.replay_first = 1000;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    desk->budget_nano = 60 * replay_pay_nano(&story);
    story_submit(&story);
    unsigned full = 0;
    for (uint8_t i = 1; i <= 60; i++) {
        story_begin(&story, GM_DESK_WORKER, i);
        cr_assert_eq(gm_lease_token_open(&lease, story.lease_token, NULL), GM_OK);
        full += lease.price == PRICE;
        if (lease.price != PRICE)
            break;
        story_attest(&story, GM_DESK_WORKER);
        (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
        (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, (uint8_t)(i + 100));
    }
    cr_assert_eq(lease.price, PRICE / 2);
    cr_assert(full > 2 && full < 30, "%u tasks at the full price", full);
    story_fini(&story);
}

/* A buyer works on its own job, cheats, and gets all its escrowed pay refunded. It must still end
   with less than it started with. */
Test(credits, a_fraud_against_oneself_earns_nothing)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.shard_count = 8;
    const uint64_t given = UINT64_C(1) << 50;
    desk_open(&story, &options, given);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = given / 2;
    story_submit(&story);
    for (uint8_t i = 1; i <= 4; i++)
        cr_assert_eq(story_deliver(&story, GM_DESK_REQUESTER, i), GM_VERDICT_ACCEPTED);
    story_begin(&story, GM_DESK_REQUESTER, 5);
    story_attest(&story, GM_DESK_REQUESTER);
    desk->outcome = GM_BROKER_OUTCOME_WRONG;
    (void)gm_desk_upload(desk, GM_DESK_REQUESTER, &story.work);
    cr_assert(story_standing(&story, GM_DESK_REQUESTER).banned);
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &cancel)->type, GM_MESSAGE_OK);
    const struct gm_msg_account after = account(desk, GM_DESK_REQUESTER);
    cr_assert_eq(after.held_nano, 0);
    cr_assert_lt(after.free_nano, given);
    cr_assert_eq(after.free_nano + account(desk, OPERATOR).free_nano, given);
    story_fini(&story);
}

/* A job whose budget nobody tops up is ended, and the rest is refunded to its owner. */
Test(credits, a_job_that_waits_for_a_month_ends)
{
    struct story story;
    desk_open(&story, &story_usual, 1000);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = 1; /* Each task costs thousands of nano-credits. */
    gm_desk_submit(desk, &story.lab, story.job);
    for (int day = 0; day < 30; day++) {
        cr_assert_eq(gm_desk_job(desk, story.job).state, GM_JOB_RUNNING);
        gm_desk_tick(desk, DAY_MS);
        gm_desk_restart(desk);
    }
    gm_desk_tick(desk, DAY_MS);
    gm_desk_tick(desk, DAY_MS);
    cr_assert_eq(gm_desk_job(desk, story.job).state, GM_JOB_CANCELLED);
    cr_assert_eq(account(desk, GM_DESK_REQUESTER).free_nano, 1000);
    gm_lab_fini(&story.lab);
    gm_desk_fini(desk);
}

/* Only a replay catches this cheater, after three more steps were built on its result. */
Test(credits, work_that_a_lie_undid_costs_the_job_its_share_and_then_waits_for_the_owner)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    uint8_t request = 1;
    options.replay_ppm = GM_PPM;
    options.step_count = 6;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = 60 * replay_pay_nano(&story);
    story_submit(&story);
    story_begin(&story, GM_DESK_OTHER, request++);
    const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_WORKER, request++);
    gm_handwork_fini(&story.work);
    gm_handwork_do(&story.work, &story.lab, &reply->lease);
    gm_handwork_lie(&story.work, &story.lab, &reply->lease);
    gm_handwork_sign(&story.work, &desk->keys[GM_DESK_WORKER]);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
    struct gm_broker_job *job = desk->broker->jobs[0];
    /* Pretend that earlier cheats have already cost half of the budget. */
    job->budget.redone_nano = job->budget.given_nano / 2;
    job->dirty = true;
    gm_desk_tick(desk, 1);
    struct gm_msg_job_info info = gm_desk_job(desk, story.job);
    cr_assert_not_null(strstr(text_of(info.text), "waits for its owner"));
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, request++)->type, GM_MESSAGE_LEASE_NONE);
    struct gm_message more = {.type = GM_MESSAGE_BUDGET,
                              .budget = {.request = {7}, .price_max = GM_AS_IT_IS}};
    more.budget.redo_ppm = 600000;
    memcpy(more.budget.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &more)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, request++)->type, GM_MESSAGE_LEASE);
    story_fini(&story);
}

/* No worker gets a task below its minimum price, and no job pays more than its maximum. */
Test(credits, both_sides_set_a_price)
{
    struct story story;
    desk_open(&story, &story_usual, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = UINT64_C(1) << 49;
    story_submit(&story);
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.request = {1},
                                           .memory_bytes = 1 << 30,
                                           .profiles = GM_PROFILES_ALL,
                                           .price_min = PRICE + 1}};
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_WORKER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_not_null(strstr(text_of(reply->lease_none.reason), "minimum price"));
    ask.lease_ask.price_min = PRICE;
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_WORKER, &ask)->type, GM_MESSAGE_LEASE);

    desk->config.price = 2 * PRICE;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    struct gm_message limit = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.request = {7}, .price_max = PRICE, .redo_ppm = GM_AS_IT_IS}};
    memcpy(limit.budget.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &limit)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, 2)->type, GM_MESSAGE_LEASE_NONE);
    struct gm_msg_job_info info = gm_desk_job(desk, story.job);
    cr_assert_not_null(strstr(text_of(info.text), "a lower price"));
    story_fini(&story);
}

Test(credits, a_job_may_pay_as_much_as_lasts_to_its_end)
{
    struct story story;
    desk_open(&story, &story_usual, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    const uint64_t whole =
        task_pay_nano((uint64_t)gm_cost_job_flops(&story.lab.recipe, &story.lab.programs));
    desk->budget_nano = whole;
    desk->price_max = GM_PRICE_LASTS;
    story_submit(&story);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_WORKER, 1)->type, GM_MESSAGE_LEASE);
    desk->config.price = 2 * PRICE;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, 2)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_not_null(strstr(text_of(gm_desk_job(desk, story.job).text), "a lower price"));
    cr_assert_eq(budget(&story, GM_DESK_REQUESTER, whole, 3)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, 4)->type, GM_MESSAGE_LEASE);
    story_fini(&story);
}

static uint64_t price_now(struct gm_desk *desk)
{
    struct gm_message message = {.type = GM_MESSAGE_TERMS_ASK};
    return gm_desk_ask(desk, GM_DESK_OTHER, &message)->terms.price;
}

/* Restarting the broker with a new price must not change it at once, since leases may only use
   terms that were announced in advance. */
Test(credits, other_terms_hold_only_once_they_were_announced_for_a_day)
{
    struct story story;
    struct gm_lease_token lease;
    desk_open(&story, &story_usual, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = UINT64_C(1) << 49;
    story_submit(&story);
    story_begin(&story, GM_DESK_WORKER, 1);
    cr_assert_eq(gm_lease_token_open(&lease, story.lease_token, NULL), GM_OK);
    cr_assert_eq(lease.price, PRICE);
    const struct gm_hash terms = lease.terms;
    desk->config.price = 2 * PRICE;
    desk->config.notice_ms = DAY_MS;
    gm_desk_restart(desk);
    for (int hour = 0; hour < 23; hour++) {
        gm_desk_tick(desk, DAY_MS / 24);
        gm_desk_restart(desk);
        cr_assert_eq(price_now(desk), PRICE);
    }
    gm_desk_tick(desk, DAY_MS / 24);
    gm_desk_tick(desk, DAY_MS / 24);
    cr_assert_eq(price_now(desk), 2 * PRICE);
    story_begin(&story, GM_DESK_OTHER, 2);
    cr_assert_eq(gm_lease_token_open(&lease, story.lease_token, NULL), GM_OK);
    cr_assert_eq(lease.price, 2 * PRICE);
    cr_assert_not(gm_hash_equal(&lease.terms, &terms));
    story_fini(&story);
}

static const struct gm_message *terms_sign_send(struct gm_desk *desk, int who,
                                                struct gm_bytes proposed)
{
    struct gm_message message = {.type = GM_MESSAGE_ASSENT};
    struct gm_terms_token terms;
    struct gm_buf token;
    cr_assert_eq(gm_terms_token_open(&terms, proposed, NULL), GM_OK);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_terms_token_sign(&terms, &desk->keys[who], &token, NULL), GM_OK);
    message.assent.token = gm_buf_view(&token);
    const struct gm_message *reply = gm_desk_ask(desk, who, &message);
    gm_buf_fini(&token);
    return reply;
}

/* Two of three operators must sign any new terms, including a change of the operators, whatever
   options the broker is started with. */
Test(credits, terms_follow_others_only_when_enough_operators_have_signed)
{
    struct story story;
    struct gm_message ask = {.type = GM_MESSAGE_PROPOSED_ASK};
    uint8_t proposed[GM_TOKEN_BYTES_MAX];
    desk_open(&story, &story_usual, 1);
    struct gm_desk *desk = &story.desk;
    const struct gm_key_public operators[] = {desk->keys[4].public_key, desk->keys[5].public_key,
                                              desk->keys[6].public_key};
    desk->config.operators = operators;
    desk->config.operator_count = 3;
    desk->config.operators_needed = 2;
    gm_desk_restart(desk); /* The first list of operators needs no signatures. */
    gm_desk_tick(desk, 1000);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(gm_desk_ask(desk, 4, &ask)->proposed.token.size_bytes, 0);
    desk->config.price = 2 * PRICE;
    desk->config.operator_count = 0;
    desk->config.operators_needed = 0;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 2 * DAY_MS);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(price_now(desk), PRICE);
    const struct gm_msg_proposed said = gm_desk_ask(desk, 4, &ask)->proposed;
    cr_assert_eq(said.lacking, 2);
    memcpy(proposed, said.token.data, said.token.size_bytes);
    const struct gm_bytes token = {proposed, said.token.size_bytes};
    cr_assert_eq(terms_sign_send(desk, 3, token)->type, GM_MESSAGE_ERROR);
    /* A signature survives a restart, unless the options then propose something else. */
    cr_assert_eq(terms_sign_send(desk, 4, token)->type, GM_MESSAGE_OK);
    for (uint64_t times = 2; times <= 3; times++) {
        desk->config.price = times * PRICE;
        gm_desk_restart(desk);
        gm_desk_tick(desk, 1000);
        cr_assert_eq(gm_desk_ask(desk, 4, &ask)->proposed.lacking, times - 1);
    }
    desk->config.price = 2 * PRICE;
    gm_desk_restart(desk);
    cr_assert_eq(terms_sign_send(desk, 4, token)->type, GM_MESSAGE_OK);
    cr_assert_eq(terms_sign_send(desk, 4, token)->type, GM_MESSAGE_OK);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(gm_desk_ask(desk, 4, &ask)->proposed.lacking, 1);
    cr_assert_eq(price_now(desk), PRICE);
    cr_assert_eq(terms_sign_send(desk, 6, token)->type, GM_MESSAGE_OK);
    gm_desk_tick(desk, 1000);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(price_now(desk), 2 * PRICE);
    story_fini(&story);
}

/* A job that was submitted before the broker had a price stays free, and its work is not paid. */
Test(credits, work_from_before_there_were_prices_is_never_paid)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.shard_count = 6;
    desk_open(&story, &options, 1);
    struct gm_desk *desk = &story.desk;
    desk->config.price = 0;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    story_submit(&story);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_ACCEPTED);
    desk->config.price = PRICE;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 2), GM_VERDICT_ACCEPTED);
    gm_desk_tick(desk, 9 * DAY_MS);
    const struct gm_msg_account said = account(desk, GM_DESK_WORKER);
    cr_assert_eq(said.earned_nano, 0);
    cr_assert_not_null(strstr(text_of(said.text), "not paid"));
    story_fini(&story);
}

/* Work under the profile fast/1 cannot be verified, so it is paid only to workers that the job's
   owner trusts. */
Test(credits, unchecked_work_is_paid_to_keys_that_the_owner_names)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.profile = GM_PROFILE_FAST;
    desk_open(&story, &options, UINT64_C(1) << 50);
    struct gm_desk *desk = &story.desk;
    desk->budget_nano = UINT64_C(1) << 49;
    desk->payees = (struct gm_bytes){desk->keys[GM_DESK_OTHER].public_key.bytes, GM_KEY_BYTES};
    story_submit(&story);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_ACCEPTED);
    gm_desk_restart(desk);
    cr_assert_eq(story_deliver(&story, GM_DESK_OTHER, 2), GM_VERDICT_ACCEPTED);
    cr_assert_eq(account(desk, GM_DESK_WORKER).earned_nano, 0);
    cr_assert_eq(account(desk, GM_DESK_OTHER).earned_nano, task_pay_nano(story_flops(&story)));
    story_fini(&story);
}

/* The worker that repeats a task is chosen by a fair random draw, so an owner of two keys cannot
   get to check its own work by asking more often. */
Test(credits, who_does_a_task_a_second_time_is_drawn)
{
    uint8_t lease[GM_ID_BYTES] = {0};
    struct gm_key broker, key;
    uint8_t seed[GM_KEY_SIZE] = {1};
    unsigned drawn = 0;
    gm_key_from_seed(&broker, seed);
    seed[0] = 2;
    gm_key_from_seed(&key, seed);
    for (unsigned i = 0; i < 10000; i++) {
        memcpy(lease, &i, sizeof i);
        drawn += gm_audit_lot(&broker, lease, &key.public_key) % 100 == 0;
    }
    cr_assert(drawn > 50 && drawn < 160, "%u of 10000", drawn);
}
