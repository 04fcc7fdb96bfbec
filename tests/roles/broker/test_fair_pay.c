/* Honest work must be paid even if its job is cancelled or a backup worker finishes first, and no
   worker may be forced to work without pay. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "story.h"
#include "training/job/cost.h"

enum { OPERATOR = 1, NEW_KEYS = 1000 };

static const uint64_t PRICE = 2 * GM_COST_UNIT; /* two nano-credits for an operation */
static const uint64_t ALL_NANO = UINT64_C(1) << 50;

static uint8_t next_request;

static void market_open_with_budget(struct story *story, uint64_t price, enum gm_profile profile,
                                    uint32_t replay_first, uint64_t budget_nano)
{
    struct gm_lab_options options = story_usual;
    struct gm_desk *desk = &story->desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = ALL_NANO}};
    options.shard_count = 6;
    options.profile = profile;
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &options);
    gm_desk_init(desk);
    desk->config.replay_first = replay_first;
    desk->config.replica_ppm_min = 0;
    desk->config.price = price;
    gm_desk_restart(desk);
    memcpy(credit.credit.key, desk->keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_BYTES);
    if (price != 0) {
        cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
        desk->budget_nano = budget_nano;
    }
    desk->payees = (struct gm_bytes){desk->keys[GM_DESK_OTHER].public_key.bytes, GM_KEY_BYTES};
    story_submit(story);
}

static void market_open(struct story *story, uint64_t price, enum gm_profile profile,
                        uint32_t replay_first)
{
    market_open_with_budget(story, price, profile, replay_first, ALL_NANO / 2);
}

static struct gm_msg_account account_fetch(struct story *story, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    const struct gm_message *reply = gm_desk_ask(&story->desk, who, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_ACCOUNT);
    return reply->account;
}

static void job_cancel(struct story *story)
{
    struct gm_message message = {.type = GM_MESSAGE_CANCEL};
    memcpy(message.cancel.job, story->job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story->desk, GM_DESK_REQUESTER, &message)->type, GM_MESSAGE_OK);
}

static bool text_contains(struct gm_bytes text, const char *part)
{
    char copy[4096];
    (void)snprintf(copy, sizeof copy, "%.*s", (int)text.size_bytes, (const char *)text.data);
    return strstr(copy, part) != NULL;
}

/* Corrupts the Merkle root of the result's trace, and signs it again. */
static void trace_root_forge(struct story *story, int who)
{
    story->work.said.work.trace_root.bytes[0] ^= 1;
    gm_handwork_sign(&story->work, &story->desk.keys[who]);
}

static void trusted_replay_attest(struct story *story)
{
    story_begin(story, GM_DESK_HOUSE, ++next_request);
    story_attest(story, GM_DESK_HOUSE);
}

Test(fair_pay, a_cancel_pays_once_for_all_that_is_delivered_in_time)
{
    struct story story;
    struct gm_desk *desk = &story.desk;
    uint8_t checked[GM_ID_BYTES];
    market_open(&story, PRICE, GM_PROFILE_EXACT, NEW_KEYS);
    story_begin(&story, GM_DESK_OTHER, ++next_request); /* This worker never finishes its task. */
    for (int i = 0; i < 2; i++)
        cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, ++next_request), GM_VERDICT_PENDING);
    desk->checks_held = true;
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, ++next_request), GM_VERDICT_PENDING);
    memcpy(checked, story.work.lease, GM_ID_BYTES);
    story_begin(&story, GM_DESK_WORKER, ++next_request);
    job_cancel(&story);
    cr_assert_eq(gm_desk_job(desk, story.job).state, GM_JOB_CANCELLED);
    cr_assert_gt(account_fetch(&story, GM_DESK_REQUESTER).free_nano, ALL_NANO / 100 * 99);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, ++next_request)->type, GM_MESSAGE_LEASE_NONE);
    gm_desk_restart(desk);
    desk->checks_held = false;
    gm_desk_checked(desk, checked, GM_BROKER_OUTCOME_RIGHT);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
    gm_desk_tick(desk, desk->config.lease_ms_min);
    const uint64_t pay = 2 * story_flops(&story) * 4;
    for (int again = 0; again < 2; again++) {
        gm_desk_restart(desk);
        job_cancel(&story);
        cr_assert_eq(account_fetch(&story, GM_DESK_WORKER).held_nano, pay);
        cr_assert_eq(account_fetch(&story, GM_DESK_OTHER).earned_nano, 0);
        const uint64_t house = account_fetch(&story, OPERATOR).free_nano;
        cr_assert_eq(account_fetch(&story, GM_DESK_REQUESTER).free_nano, ALL_NANO - house - pay);
    }
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).verified_flops, 0);
    story_fini(&story);
}

Test(fair_pay, a_cancel_does_not_save_a_liar_whom_a_replay_contradicts)
{
    struct story story;
    market_open(&story, PRICE, GM_PROFILE_EXACT, NEW_KEYS);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, ++next_request), GM_VERDICT_PENDING);
    trusted_replay_attest(&story);
    const uint64_t held = account_fetch(&story, GM_DESK_WORKER).held_nano;
    cr_assert_gt(held, 0);
    story_begin(&story, GM_DESK_WORKER, ++next_request);
    trace_root_forge(&story, GM_DESK_WORKER);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    trusted_replay_attest(&story);
    job_cancel(&story);
    cr_assert_eq(account_fetch(&story, GM_DESK_WORKER).held_nano, held);
    gm_desk_restart(&story.desk);
    /* The trusted worker replays twice: on its device, and then on its CPU. */
    trusted_replay_attest(&story);
    trusted_replay_attest(&story);
    cr_assert_eq(account_fetch(&story, GM_DESK_WORKER).held_nano, 0);
    story_fini(&story);
}

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

/* In the backup the result still looks payable, but the newer ledger has refunded the whole
   budget. */
Test(fair_pay, a_restored_broker_does_not_pay_for_a_cancel_that_the_ledger_has_settled)
{
    struct story story;
    struct gm_store *backup;
    bool copied;
    market_open(&story, PRICE, GM_PROFILE_EXACT, NEW_KEYS);
    story_begin(&story, GM_DESK_WORKER, ++next_request);
    trace_root_forge(&story, GM_DESK_WORKER);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    cr_assert_eq(gm_store_mem_open(&backup), GM_OK);
    cr_assert_eq(gm_store_scan(story.desk.store, entry_copy, backup, NULL), GM_OK);
    trusted_replay_attest(&story);
    job_cancel(&story);
    cr_assert_eq(gm_broker_ledger_copy(story.desk.store, backup, true, &copied, NULL), GM_OK);
    gm_store_close(story.desk.store);
    story.desk.store = backup;
    story.desk.config.books = (struct gm_broker_books){backup, gm_broker_ledger_query};
    gm_desk_restart(&story.desk);
    cr_assert_eq(gm_desk_job(&story.desk, story.job).state, GM_JOB_CANCELLED);
    cr_assert_eq(account_fetch(&story, GM_DESK_WORKER).earned_nano, 0);
    story_fini(&story);
}

static const struct gm_message *lease_ask(struct story *story, int who, bool paid_only)
{
    const struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                                   .lease_ask = {.request = {++next_request},
                                                 .memory_bytes = 1 << 30,
                                                 .profiles = GM_PROFILES_ALL,
                                                 .paid_only = paid_only}};
    return gm_desk_ask(&story->desk, who, &ask);
}

static void lease_expect(struct story *story, int who, bool paid_only, bool unpaid)
{
    const struct gm_message *reply = lease_ask(story, who, paid_only);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    cr_assert_eq(reply->lease.unpaid, unpaid);
}

Test(fair_pay, unpaid_work_is_marked_and_can_be_declined)
{
    struct story story;
    market_open(&story, PRICE, GM_PROFILE_FAST, 0);
    const struct gm_message *reply = lease_ask(&story, GM_DESK_WORKER, true);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE_NONE);
    cr_assert(text_contains(reply->lease_none.reason, "unpaid work"));
    lease_expect(&story, GM_DESK_WORKER, false, true);
    lease_expect(&story, GM_DESK_OTHER, true, false); /* the buyer has named this key */
    lease_expect(&story, GM_DESK_HOUSE, true, false);
    story_fini(&story);
}

Test(fair_pay, paid_only_takes_verifiable_work_and_that_of_a_broker_without_a_price)
{
    struct story story;
    market_open(&story, PRICE, GM_PROFILE_EXACT, 0);
    lease_expect(&story, GM_DESK_WORKER, true, false);
    story_fini(&story);
    market_open(&story, 0, GM_PROFILE_FAST, 0);
    lease_expect(&story, GM_DESK_WORKER, true, false);
    story_fini(&story);
}

/* ---- stragglers ---- */

static void heartbeats_wait(struct story *story, const struct gm_handwork *slow, unsigned seconds)
{
    struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(beat.heartbeat.lease, slow->lease, GM_ID_BYTES);
    while (seconds-- > 0) {
        gm_desk_tick(&story->desk, 1000);
        cr_assert(gm_desk_ask(&story->desk, GM_DESK_WORKER, &beat)->heartbeat_ok.live);
    }
}

/* A slow worker holds the step's last gradient task, and only sends heartbeats until the broker is
   ready to give it to a backup worker. */
static void slow_worker_stall(struct story *story, struct gm_handwork *slow, bool attests,
                              bool lies)
{
    market_open(story, PRICE, GM_PROFILE_EXACT, 0);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(story_deliver(story, GM_DESK_OTHER, ++next_request), GM_VERDICT_ACCEPTED);
    story_begin(story, GM_DESK_WORKER, ++next_request);
    if (lies)
        trace_root_forge(story, GM_DESK_WORKER);
    if (attests)
        story_attest(story, GM_DESK_WORKER);
    *slow = story->work;
    memset(&story->work, 0, sizeof story->work);
    const unsigned floor_s = (unsigned)(story->desk.config.lease_ms_min / 4000);
    heartbeats_wait(story, slow, floor_s - 1);
    cr_assert_eq(lease_ask(story, GM_DESK_HOUSE, false)->type, GM_MESSAGE_LEASE_NONE);
    heartbeats_wait(story, slow, 2);
    cr_assert_eq(lease_ask(story, GM_DESK_OTHER, false)->type, GM_MESSAGE_LEASE_NONE);
}

static void worker_mark_verified(struct story *story, int who)
{
    struct gm_broker_worker *worker =
        gm_broker_worker_find(story->desk.broker, &story->desk.keys[who].public_key);
    cr_assert_not_null(worker);
    worker->verified_flops = 1;
    gm_broker_mark_set(&worker->mark);
}

static bool explanation_has_worker(struct story *story, int who)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message ask = {.type = GM_MESSAGE_EXPLAIN_ASK,
                                   .explain_ask = {.what = {story->job, GM_ID_BYTES}}};
    return text_contains(gm_desk_ask(&story->desk, GM_DESK_REQUESTER, &ask)->explain.text,
                         gm_key_public_hex(hex, &story->desk.keys[who].public_key));
}

static void backup_result_deliver(struct story *story)
{
    cr_assert_eq(story_deliver(story, GM_DESK_HOUSE, ++next_request), GM_VERDICT_ACCEPTED);
}

static void step_finish(struct story *story)
{
    while (gm_desk_job(&story->desk, story->job).step == 0)
        (void)gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, ++next_request);
}

static void pay_check_and_job_finish(struct story *story, struct gm_handwork *slow, uint64_t pay,
                                     uint64_t twice)
{
    cr_assert_eq(account_fetch(story, GM_DESK_WORKER).held_nano, pay);
    cr_assert_eq(story->desk.broker->jobs[0]->budget.redone_nano, twice);
    cr_assert(!story_standing(story, GM_DESK_WORKER).banned);
    while (gm_desk_job(&story->desk, story->job).state == GM_JOB_RUNNING)
        (void)gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, ++next_request);
    cr_assert_eq(gm_desk_job(&story->desk, story->job).state, GM_JOB_DONE);
    gm_handwork_fini(slow);
    story_fini(story);
}

Test(fair_pay, a_backup_overtakes_a_slow_worker_who_is_paid_later_if_right)
{
    for (int lies = 0; lies < 2; lies++) {
        struct story story;
        struct gm_handwork slow;
        slow_worker_stall(&story, &slow, false, lies);
        backup_result_deliver(&story);
        step_finish(&story);
        story.desk.config.leases_kept = 1;
        gm_desk_restart(&story.desk);
        heartbeats_wait(&story, &slow, 1);
        cr_assert_eq(gm_desk_attest(&story.desk, GM_DESK_WORKER, &slow)->type, GM_MESSAGE_RECEIPT);
        cr_assert_eq(gm_desk_verdict(&story.desk, GM_DESK_WORKER, &slow)->verdict.state,
                     lies ? GM_VERDICT_VOID : GM_VERDICT_ACCEPTED);
        const uint64_t pay = lies ? 0 : 2 * story_flops(&story);
        pay_check_and_job_finish(&story, &slow, pay, pay);
    }
}

Test(fair_pay, a_backup_overtakes_a_worker_who_is_silent_after_its_attestation)
{
    for (int kind = 0; kind < 4; kind++) {
        const bool lies = kind & 1, verified = kind & 2;
        struct story story;
        struct gm_handwork slow;
        slow_worker_stall(&story, &slow, true, lies);
        if (verified)
            worker_mark_verified(&story, GM_DESK_WORKER);
        cr_assert(explanation_has_worker(&story, GM_DESK_WORKER));
        backup_result_deliver(&story);
        cr_assert(explanation_has_worker(&story, GM_DESK_WORKER));
        step_finish(&story);
        cr_assert_eq(lease_ask(&story, GM_DESK_WORKER, false)->type, GM_MESSAGE_LEASE_NONE);
        gm_desk_restart(&story.desk);
        const uint64_t pay = lies || !verified ? 0 : 2 * story_flops(&story);
        pay_check_and_job_finish(&story, &slow, pay, pay);
    }
}

Test(fair_pay, after_one_stall_only_keys_with_verified_work_are_waited_for)
{
    enum { NEXT_KEY = 6 };
    for (int verified = 0; verified < 2; verified++) {
        struct story story;
        struct gm_handwork slow;
        slow_worker_stall(&story, &slow, true, false);
        backup_result_deliver(&story);
        step_finish(&story);
        story_begin(&story, NEXT_KEY, ++next_request);
        story_attest(&story, NEXT_KEY);
        if (verified)
            worker_mark_verified(&story, NEXT_KEY);
        for (int i = 0; i < 5; i++)
            (void)story_deliver(&story, GM_DESK_OTHER, ++next_request);
        cr_assert_not(explanation_has_worker(&story, NEXT_KEY));
        gm_desk_tick(&story.desk, 2000);
        cr_assert(explanation_has_worker(&story, NEXT_KEY));
        cr_assert_eq(lease_ask(&story, GM_DESK_HOUSE, false)->type,
                     verified ? GM_MESSAGE_LEASE_NONE : GM_MESSAGE_LEASE);
        gm_handwork_fini(&slow);
        story_fini(&story);
    }
}

Test(fair_pay, a_backup_that_loses_costs_nothing)
{
    struct story story;
    struct gm_handwork slow;
    slow_worker_stall(&story, &slow, true, false);
    story_begin(&story, GM_DESK_HOUSE, ++next_request);
    cr_assert_eq(lease_ask(&story, GM_DESK_HOUSE, false)->type, GM_MESSAGE_LEASE_NONE);
    const uint64_t house = account_fetch(&story, OPERATOR).free_nano;
    cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &slow)->verdict.state,
                 GM_VERDICT_ACCEPTED);
    story_attest(&story, GM_DESK_HOUSE);
    (void)story_verdict(&story, GM_DESK_HOUSE, GM_VERDICT_VOID);
    cr_assert_eq(account_fetch(&story, OPERATOR).free_nano, house);
    pay_check_and_job_finish(&story, &slow, 2 * story_flops(&story), 0);
}

Test(fair_pay, there_is_no_backup_beyond_redo)
{
    struct story story;
    struct gm_handwork slow;
    slow_worker_stall(&story, &slow, true, false);
    struct gm_message limit = {.type = GM_MESSAGE_BUDGET,
                               .budget = {.request = {7}, .price_max = GM_AS_IT_IS}};
    memcpy(limit.budget.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, GM_DESK_REQUESTER, &limit)->type, GM_MESSAGE_OK);
    cr_assert_eq(lease_ask(&story, GM_DESK_HOUSE, false)->type, GM_MESSAGE_LEASE_NONE);
    (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &slow);
    pay_check_and_job_finish(&story, &slow, 2 * story_flops(&story), 0);
}

/* An earlier release reserved too little for a site's round, and stored such leases. */
Test(fair_pay, a_stored_lease_that_its_budget_cannot_pay_gets_what_is_left)
{
    enum { BUDGET_NANO = 1000 };
    struct story story;
    struct gm_desk *desk = &story.desk;
    market_open_with_budget(&story, PRICE / 1000, GM_PROFILE_FAST, 0, BUDGET_NANO);
    story_begin(&story, GM_DESK_OTHER, ++next_request);
    const struct gm_broker_id id = gm_broker_id_of(story.work.lease);
    struct gm_broker_lease *lease = gm_broker_lease_find(desk->broker, &id);
    lease->price = BUDGET_NANO * GM_COST_UNIT;
    gm_broker_mark_set(&lease->mark);
    gm_desk_tick(desk, 1);
    gm_desk_restart(desk);
    const uint64_t left = BUDGET_NANO - desk->broker->jobs[0]->budget.spent_nano;
    cr_assert_eq(gm_desk_attest(desk, GM_DESK_OTHER, &story.work)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(gm_desk_upload(desk, GM_DESK_OTHER, &story.work)->verdict.state,
                 GM_VERDICT_ACCEPTED);
    gm_desk_restart(desk);
    cr_assert_leq(left - account_fetch(&story, GM_DESK_OTHER).held_nano, 2);
    cr_assert(gm_desk_job(desk, story.job).reasons & gm_reason_bit(GM_REASON_NEEDS_CREDITS));
    story_fini(&story);
}
