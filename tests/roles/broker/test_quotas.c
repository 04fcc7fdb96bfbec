/* Tests quotas, priorities and fair-share usage, by feeding events directly to a broker. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "desk.h"
#include "roles/broker/state/table.h"

enum { OPERATOR = 1, CROWD = 3000, CREDIT = 1000000000, HOUR_MS = 3600000, MIB = 1 << 20 };
/* The keys 1 to CROWD belong to the crowd of anonymous users. */
enum { BUYER_A = 100000, BUYER_B };

static struct gm_desk desk;
static struct gm_lab lab;
static uint32_t requests;

static void broker_open_at_price(uint64_t price)
{
    gm_desk_init(&desk);
    gm_lab_init(&lab, &(struct gm_lab_options){.name = "quota",
                                               .step_count = 10,
                                               .shard_count = 64,
                                               .checkpoint_every = 1,
                                               .diverge_step = UINT32_MAX});
    desk.labs[desk.lab_count++] = &lab;
    for (size_t i = 0; i < lab.file_count; i++)
        gm_blob_set_add(&desk.blobs, &lab.files[i].root);
    desk.config.price = price;
    gm_desk_restart(&desk);
}

static void broker_close(void)
{
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

TestSuite(quotas, .fini = broker_close);

static struct gm_key_public key_of(uint32_t who)
{
    struct gm_key_public key = {{0xff}};
    gm_store_u32(key.bytes + 1, who);
    return key;
}

/* Gives the broker an event, and returns its reply, or NULL if the request is left waiting. */
static const struct gm_message *event_send(struct gm_broker_event event)
{
    gm_desk_event(&desk, &event);
    for (size_t i = 0; i < desk.out.reply_count; i++) {
        if (desk.out.replies[i].handle == desk.handle)
            return &desk.out.replies[i].message;
    }
    return NULL;
}

static const struct gm_message *request_send(uint32_t who, const struct gm_message *message)
{
    return event_send((struct gm_broker_event){
        .kind = GM_BROKER_REQUEST, .peer = key_of(who), .message = message});
}

static const struct gm_message *blob_stage(uint32_t who, struct gm_hash root, uint64_t size_bytes)
{
    return event_send((struct gm_broker_event){.kind = GM_BROKER_STAGE,
                                               .peer = key_of(who),
                                               .root = root,
                                               .size_bytes = size_bytes,
                                               .held = true});
}

static bool is_stage_accepted(uint32_t who, uint8_t name, uint64_t size_bytes)
{
    return blob_stage(who, (struct gm_hash){{name}}, size_bytes)->type == GM_MESSAGE_OK;
}

/* Stages the job's files, each counted as one MiB, and submits the job. */
static const struct gm_message *submit(uint32_t who, uint64_t budget_nano, uint64_t priority)
{
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT,
                                 .submit = {.budget_nano = budget_nano, .priority = priority}};
    for (size_t i = 0; i < lab.file_count; i++) {
        const struct gm_message *reply = blob_stage(who, lab.files[i].root, MIB);
        if (reply->type != GM_MESSAGE_OK)
            return reply;
    }
    gm_store_u32(message.submit.request, ++requests);
    memcpy(message.submit.recipe, lab.recipe_root.bytes, GM_ROOT_BYTES);
    return request_send(who, &message);
}

static struct gm_broker_id submitted_job_id(const struct gm_message *reply)
{
    cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED);
    return gm_broker_id_of(reply->submitted.job);
}

static bool text_contains(struct gm_bytes text, const char *words)
{
    char copy[4096];
    (void)snprintf(copy, sizeof copy, "%.*s", (int)text.size_bytes, (const char *)text.data);
    return strstr(copy, words) != NULL;
}

static void expect_refusal(const struct gm_message *reply, enum gm_status status, const char *words)
{
    cr_assert_eq(reply->type, GM_MESSAGE_ERROR, "%s", words);
    cr_assert_eq(reply->error.status, (uint64_t)status, "%s", words);
    cr_assert(text_contains(reply->error.text, words), "%.*s", (int)reply->error.text.size_bytes,
              (const char *)reply->error.text.data);
}

static void credit(uint32_t who, uint64_t nano)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit.nano = nano};
    const struct gm_key_public key = key_of(who);
    gm_store_u32(message.credit.request, ++requests);
    memcpy(message.credit.key, key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(&desk, OPERATOR, &message)->type, GM_MESSAGE_OK);
}

static void cancel(uint32_t who, struct gm_broker_id job)
{
    struct gm_message message = {.type = GM_MESSAGE_CANCEL};
    memcpy(message.cancel.job, job.bytes, GM_ID_BYTES);
    cr_assert_eq(request_send(who, &message)->type, GM_MESSAGE_OK);
}

static struct gm_msg_share buyer_share_ask(uint32_t who)
{
    const struct gm_message *reply =
        request_send(who, &(struct gm_message){.type = GM_MESSAGE_SHARE_ASK});
    cr_assert_eq(reply->type, GM_MESSAGE_SHARE);
    return reply->share;
}

static struct gm_message lease_ask(uint64_t wait_ms)
{
    struct gm_message message = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.wait_ms = wait_ms, .memory_bytes = 1 << 30, .profiles = GM_PROFILES_ALL}};
    gm_store_u32(message.lease_ask.request, ++requests);
    return message;
}

/* ---- quotas ---- */

Test(quotas, a_crowd_of_new_keys_keeps_no_paying_buyer_out)
{
    uint32_t jobs = 0;
    uint64_t staged_bytes = 0;
    broker_open_at_price(CREDIT);
    desk.config.jobs_max = 64;
    desk.config.quotas.disk_bytes = (uint64_t)1024 * MIB;
    gm_desk_restart(&desk);
    for (uint32_t who = 1; who <= CROWD; who++) {
        /* A deposit of one nano-credit must not raise a key's quota. */
        const uint64_t nano = who % 100 == 0;
        if (nano != 0)
            credit(who, nano);
        jobs += submit(who, nano, 0)->type == GM_MESSAGE_SUBMITTED;
        (void)is_stage_accepted(who, 1, (uint64_t)20 * MIB);
    }
    for (size_t i = 0; i < desk.broker->staged_count; i++)
        staged_bytes += desk.broker->staged[i]->size_bytes;
    cr_assert_eq(jobs, 8);
    cr_assert_leq(staged_bytes, (uint64_t)256 * MIB);
    gm_desk_restart(&desk);
    expect_refusal(submit(1, 0, 0), GM_REFUSED, "share 8 running jobs");
    expect_refusal(submit(BUYER_B, 0, 0), GM_NO_SPACE, "share 256 MiB");
    credit(BUYER_A, CREDIT);
    cr_assert(is_stage_accepted(BUYER_A, 1, (uint64_t)200 * MIB));
    (void)submitted_job_id(submit(BUYER_A, CREDIT, 0));
    gm_desk_tick(&desk, 1000);
    cr_assert_not(buyer_share_ask(BUYER_A).unfunded, "credits in a budget count");
    cr_assert_lt(desk.broker->buyers.count, 100, "keys that hold nothing are forgotten");
}

Test(quotas, quotas_grow_with_credits)
{
    broker_open_at_price(CREDIT);
    cr_assert(is_stage_accepted(BUYER_A, 1, (uint64_t)17 << 30),
              "an 8B model and its data, before any credit");
    expect_refusal(blob_stage(BUYER_A, (struct gm_hash){{2}}, (uint64_t)8 << 30), GM_NO_SPACE,
                   "24.0 GiB");
    expect_refusal(blob_stage(BUYER_A, (struct gm_hash){{1}}, 1), GM_INVALID, "larger size");
    for (int i = 0; i < 8; i++)
        (void)submitted_job_id(submit(BUYER_A, 0, 0));
    expect_refusal(submit(BUYER_A, 0, 0), GM_REFUSED, "8 running jobs, and grows");
    credit(BUYER_A, (uint64_t)2 * CREDIT);
    (void)submitted_job_id(submit(BUYER_A, 0, 0));
    cr_assert_eq(buyer_share_ask(BUYER_A).jobs_max, 16);
    credit(BUYER_A, (uint64_t)1000 * CREDIT);
    cr_assert_eq(buyer_share_ask(BUYER_A).jobs_max, 256);
    cr_assert_eq(buyer_share_ask(BUYER_A).staged_bytes_max, (uint64_t)64 << 30);
}

Test(quotas, a_sweep_on_a_free_broker_leaves_room)
{
    broker_open_at_price(0);
    for (int i = 0; i < 256; i++)
        (void)submitted_job_id(submit(BUYER_A, 0, 0));
    expect_refusal(submit(BUYER_A, 0, 0), GM_REFUSED, "256 running jobs: cancel a job");
    (void)submitted_job_id(submit(BUYER_B, 0, 0));
}

Test(quotas, a_waiting_job_holds_its_bytes_until_it_is_cancelled)
{
    broker_open_at_price(CREDIT);
    const uint64_t job_bytes = lab.file_count * MIB;
    desk.config.quotas.unfunded_bytes = job_bytes;
    gm_desk_restart(&desk);
    const struct gm_broker_id first = submitted_job_id(submit(BUYER_A, 0, 0));
    const struct gm_broker_id second = submitted_job_id(submit(BUYER_A, 0, 0));
    gm_desk_tick(&desk, (uint64_t)2 * HOUR_MS);
    gm_desk_restart(&desk);
    gm_desk_tick(&desk, (uint64_t)2 * HOUR_MS);
    cr_assert_eq(buyer_share_ask(BUYER_A).staged_bytes, job_bytes, "shared files count once");
    cancel(BUYER_A, first);
    cr_assert_not(is_stage_accepted(BUYER_A, 1, MIB), "the other job needs the same files");
    cancel(BUYER_A, second);
    cr_assert_eq(buyer_share_ask(BUYER_A).staged_bytes, 0);
    cr_assert_eq(desk.broker->staged_count, lab.file_count, "kept until the room is needed");
    gm_desk_restart(&desk);
    gm_desk_tick(&desk, 1000);
    cr_assert(is_stage_accepted(BUYER_A, 1, job_bytes));
    cr_assert(desk.out.sweep);
    cr_assert_eq(desk.broker->staged_count, 1);
    cr_assert_eq(desk.broker->job_count, 0, "nothing refers to the files any more");
}

Test(quotas, a_strangers_upload_removes_no_job_of_a_paying_buyer)
{
    broker_open_at_price(CREDIT);
    credit(BUYER_A, CREDIT);
    cancel(BUYER_A, submitted_job_id(submit(BUYER_A, 0, 0)));
    gm_desk_tick(&desk, 1000);
    cr_assert_not(is_stage_accepted(BUYER_B, 1, (uint64_t)1 << 40));
    gm_desk_tick(&desk, 1000);
    cr_assert_eq(desk.broker->job_count, 1);
}

Test(quotas, cancelling_frees_a_disk_that_is_short)
{
    broker_open_at_price(0);
    /* The fixture reports that most of this disk is in use. */
    desk.config.quotas.disk_bytes = (uint64_t)1024 * MIB;
    gm_desk_restart(&desk);
    cancel(BUYER_A, submitted_job_id(submit(BUYER_A, 0, 0)));
    gm_desk_tick(&desk, 1000);
    cr_assert_eq(desk.broker->staged_count, 0);
    cr_assert_eq(desk.broker->job_count, 1);
}

Test(quotas, without_a_deposit_keys_without_credits_still_get_only_half)
{
    broker_open_at_price(CREDIT);
    desk.config.quotas.deposit_nano = 0;
    desk.config.jobs_max = 6;
    desk.config.stage_bytes_total_max = (uint64_t)1000 * MIB;
    gm_desk_restart(&desk);
    for (uint32_t who = 1; who <= 3; who++)
        (void)submitted_job_id(submit(who, 0, 0));
    expect_refusal(submit(4, 0, 0), GM_BUSY, "half of this broker's places");
    cr_assert_not(is_stage_accepted(5, 1, (uint64_t)500 * MIB));
    const struct gm_key_public key = key_of(BUYER_A);
    cr_assert_eq(gm_broker_base_fetch(desk.broker, &key, MIB, desk.now_ms, NULL), GM_LIMIT);
    credit(BUYER_A, 1);
    cr_assert_eq(gm_broker_base_fetch(desk.broker, &key, MIB, desk.now_ms, NULL), GM_OK);
    cr_assert(is_stage_accepted(BUYER_A, 1, (uint64_t)500 * MIB));
    (void)submitted_job_id(submit(BUYER_A, 0, 0));
}

Test(quotas, a_trusted_worker_can_wait_among_a_crowd)
{
    broker_open_at_price(0);
    desk.config.parked_max = 100;
    gm_desk_restart(&desk);
    for (uint32_t who = 1; who <= CROWD; who++) {
        const struct gm_message message = lease_ask(HOUR_MS);
        cr_assert_eq(request_send(who, &message) == NULL, who <= 50, "anonymous keys get half");
    }
    for (uint32_t who = 51; who <= 110; who++) {
        const struct gm_message message = lease_ask(HOUR_MS);
        const struct gm_key_public key = key_of(who);
        struct gm_broker_worker *worker;
        cr_assert_eq(gm_broker_worker_get(desk.broker, &key, &worker), GM_OK);
        worker->verified_flops = 1;
        (void)request_send(who, &message);
        cr_assert_eq(desk.broker->parked_count, who < 100 ? who : 100);
    }
    const struct gm_message message = lease_ask(HOUR_MS);
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_HOUSE, &message));
    cr_assert_eq(desk.out.replies[0].message.type, GM_MESSAGE_LEASE_NONE, "one has given way");
    (void)submitted_job_id(submit(BUYER_A, 0, 0));
    cr_assert_eq(desk.broker->lease_count, 1);
}

/* ---- fair share and priorities ---- */

/* Returns the lease that the broker gives to a new worker. */
static const struct gm_broker_lease *next_lease(void)
{
    const struct gm_message message = lease_ask(0);
    const struct gm_key_public key = key_of(requests);
    cr_assert_eq(request_send(requests, &message)->type, GM_MESSAGE_LEASE);
    return gm_broker_leases_of(desk.broker, &key).at[0];
}

static uint32_t job_leases_among_next(struct gm_broker_id job, uint32_t of)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < of; i++)
        count += gm_broker_id_equal(&next_lease()->job, &job);
    return count;
}

/* Submits a job, and runs it until its gradient tasks are ready. */
static struct gm_broker_id job_begin(uint32_t who, uint64_t priority)
{
    const struct gm_broker_id job = submitted_job_id(submit(who, 0, priority));
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, (uint8_t)desk.broker->job_count),
                 GM_VERDICT_ACCEPTED);
    return job;
}

static bool job_explanation_contains(uint32_t who, struct gm_broker_id job, const char *words)
{
    const struct gm_message message = {.type = GM_MESSAGE_EXPLAIN_ASK,
                                       .explain_ask.what = {job.bytes, GM_ID_BYTES}};
    return text_contains(request_send(who, &message)->explain.text, words);
}

Test(quotas, priority_orders_only_a_buyers_own_jobs)
{
    broker_open_at_price(0);
    const struct gm_broker_id low = job_begin(BUYER_A, 0), high = job_begin(BUYER_A, 5);
    struct gm_message raise = {.type = GM_MESSAGE_PRIORITY, .priority.priority = 9};
    memcpy(raise.priority.job, low.bytes, GM_ID_BYTES);
    cr_assert_eq(job_leases_among_next(high, 4), 4);
    cr_assert(job_explanation_contains(BUYER_A, low, "waits behind 1 job of its owner"));
    cr_assert_eq(request_send(BUYER_B, &raise)->error.status, GM_NOT_FOUND);
    cr_assert_eq(request_send(BUYER_A, &raise)->type, GM_MESSAGE_OK);
    gm_desk_restart(&desk);
    cr_assert_eq(job_leases_among_next(low, 4), 4);
    const struct gm_broker_id other = job_begin(BUYER_B, 0);
    (void)job_leases_among_next(other, 10);
    const uint32_t got = job_leases_among_next(other, 20);
    cr_assert(got >= 12 && got <= 14, "%u: by factors of 1 and 0.5, not by priorities", got);
    cr_assert(job_explanation_contains(BUYER_B, other, "fair share: "));
    (void)job_leases_among_next(
        other, 64 * 3 - 38); /* No worker may be turned away while a task is left. */
}

Test(quotas, usage_decays_and_favors_a_newcomer_within_bounds)
{
    broker_open_at_price(0);
    (void)job_begin(BUYER_A, 0);
    (void)job_begin(BUYER_A, 0);
    for (int i = 0; i < 60; i++)
        (void)next_lease();
    const double flops = desk.broker->jobs[0]->buyer->usage.flops;
    const struct gm_broker_id newcomer = job_begin(BUYER_B, 0);
    gm_desk_tick(&desk, 1);
    cr_assert_eq(buyer_share_ask(BUYER_A).factor_ppm / 100000, 2, "about a quarter");
    const uint32_t got = job_leases_among_next(newcomer, 20);
    cr_assert(got >= 13 && got <= 18, "%u", got);
    const double before = desk.broker->jobs[0]->buyer->usage.flops;
    cr_assert_gt(before, flops, "the earlier buyer goes on");
    desk.unix_ms += desk.config.quotas.half_life_ms;
    gm_desk_restart(&desk);
    cr_assert_float_eq(desk.broker->jobs[0]->buyer->usage.flops / before, 0.5, 1e-6);
}

Test(quotas, only_the_operator_sees_every_share)
{
    struct gm_message message = {.type = GM_MESSAGE_SHARE_ASK};
    const struct gm_key_public alice = key_of(BUYER_A), bob = key_of(BUYER_B);
    broker_open_at_price(0);
    (void)submitted_job_id(submit(BUYER_A, 0, 0));
    (void)submitted_job_id(submit(BUYER_B, 0, 0));
    cr_assert_arr_eq(gm_desk_ask(&desk, OPERATOR, &message)->share.key, alice.bytes, GM_KEY_BYTES);
    memcpy(message.share_ask.after, alice.bytes, GM_KEY_BYTES);
    cr_assert_arr_eq(gm_desk_ask(&desk, OPERATOR, &message)->share.key, bob.bytes, GM_KEY_BYTES);
    cr_assert_eq(request_send(BUYER_A, &message)->share.weight, 0);
}

Test(quotas, requests_are_throttled_but_not_a_workers_heartbeats)
{
    const struct gm_message list = {.type = GM_MESSAGE_JOB_LIST};
    struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
    broker_open_at_price(0);
    desk.config.quotas.requests_per_s = 2;
    gm_desk_restart(&desk);
    (void)job_begin(BUYER_A, 0);
    const struct gm_broker_lease *lease = next_lease();
    const uint32_t worker = requests;
    for (int i = 0; i < 19; i++)
        cr_assert_neq(request_send(worker, &list)->type, GM_MESSAGE_ERROR);
    expect_refusal(request_send(worker, &list), GM_BUSY, "2 requests a second");
    const struct gm_broker_event look = {.kind = GM_BROKER_REQUEST,
                                         .now = {desk.now_ms, desk.unix_ms, 0},
                                         .handle = 1,
                                         .peer = key_of(worker),
                                         .message = &list};
    gm_broker_out_reset(&desk.out);
    cr_assert_eq(gm_broker_look(desk.broker, &look, &desk.out), GM_OK);
    cr_assert_eq(desk.out.replies[0].message.error.retry_ms, 500);
    memcpy(beat.heartbeat.lease, lease->id.bytes, GM_ID_BYTES);
    for (int i = 0; i < 100; i++)
        cr_assert_eq(request_send(worker, &beat)->heartbeat_ok.live, 1);
    cr_assert_neq(request_send(BUYER_B, &list)->type, GM_MESSAGE_ERROR);
    gm_desk_tick(&desk, 500);
    cr_assert_neq(request_send(worker, &list)->type, GM_MESSAGE_ERROR);
    cr_assert_eq(request_send(worker, &list)->type, GM_MESSAGE_ERROR);
    cr_assert_eq(desk.broker->buyers.refused.requests, 3);
}
