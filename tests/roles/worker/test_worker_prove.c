/* Tests the state machine of a worker that runs only to deliver one proof of capacity, while a user
   waits for the result. */
#include "gm_test.h"

#include <string.h>

#include "stage.h"

static const struct gm_worker_proof proof = {
    .kind = GM_CAPACITY_MEMORY, .seconds = 9, .chain = {.size = 64, .steps = 16}};

static void proof_open(struct stage *stage)
{
    stage_open_proving(stage, &proof, false);
    plain(stage, GM_WORKER_START);
    asks(stage, GM_MESSAGE_PROVE_ASK);
}

/* Grants the lease for the proof's chain of matmuls as requested, except that it has `steps`
   steps. */
static void chain_lease_grant(struct stage *stage, uint64_t steps)
{
    lease_make(stage, 1);
    seeded_task_set(
        stage, GM_PROFILE_EXACT,
        gm_capacity_seed(stage->lease.nonce, &stage->key.public_key, &stage->broker.public_key));
    lease_make(stage, 1);
    struct gm_message lease = lease_message(stage, &stage->broker);
    lease.lease.chain_size = proof.chain.size;
    lease.lease.chain_steps = steps;
    answer(stage, lease);
}

static void proof_run_until_computed(struct stage *stage)
{
    proof_open(stage);
    chain_lease_grant(stage, proof.chain.steps);
    cr_assert(stage->did.run);
    (void)computed(stage, false);
}

static void proof_run_until_uploaded(struct stage *stage)
{
    proof_run_until_computed(stage);
    challenged(stage);
    (void)answered(stage);
    answer(stage, (struct gm_message){.type = GM_MESSAGE_OK});
    uint64_t number = stage->did.number;
    cr_assert(stage->did.upload);
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_FREE, .number = number});
    uploaded(stage);
}

static void verdict_reply(struct stage *stage, enum gm_verdict_state state)
{
    answer(stage, (struct gm_message){.type = GM_MESSAGE_VERDICT, .verdict = {.state = state}});
}

/* Checks that the worker soon asks for the verdict, and not for another lease. */
static void verdict_request_expect(struct stage *stage)
{
    (void)asked_again_after(stage);
    asks(stage, GM_MESSAGE_VERDICT_ASK);
}

static void end_reason_expect(struct stage *stage, enum gm_status status, const char *why)
{
    for (int i = 0; i < 100 && !stage->did.end; i++)
        tick_after(stage, 10);
    ended(stage, status);
    cr_assert_str_eq(stage->did.text, why);
}

Test(worker_prove, asks_for_a_challenge_and_ends_when_it_is_judged)
{
    struct stage stage;
    proof_open(&stage);
    const struct gm_msg_prove_ask *ask = &stage.did.ask->prove_ask;
    cr_assert_eq(ask->kind, GM_CAPACITY_MEMORY);
    cr_assert_eq(ask->seconds, 9);
    cr_assert_eq(ask->memory_bytes, 1 << 30);
    cr_assert_eq(ask->flops_per_s, 1000);
    stage_close(&stage);

    proof_run_until_uploaded(&stage);
    verdict_reply(&stage, GM_VERDICT_PENDING);
    asks(&stage, GM_MESSAGE_VERDICT_ASK);
    for (int i = 0; i < 100; i++) {
        verdict_reply(&stage, GM_VERDICT_PENDING);
        verdict_request_expect(&stage);
    }
    refuse(&stage, GM_BUSY, 100); /* The broker is shutting down, but will come back. */
    verdict_request_expect(&stage);
    verdict_reply(&stage, GM_VERDICT_ACCEPTED);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

Test(worker_prove, a_device_that_two_take_turns_at_proves_once)
{
    struct stage stage;
    stage_open_proving(&stage, &proof, true);
    plain(&stage, GM_WORKER_START);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

Test(worker_prove, no_heartbeat_is_sent_for_it)
{
    struct stage stage;
    proof_open(&stage);
    chain_lease_grant(&stage, proof.chain.steps);
    for (int i = 0; i < 100; i++) {
        tick_after(&stage, 1000);
        cr_assert_not(stage.did.heartbeat);
    }
    stage_close(&stage);
}

Test(worker_prove, does_no_other_work_than_it_asked_for)
{
    struct stage stage;
    proof_open(&stage);
    chain_lease_grant(&stage, proof.chain.steps + 1);
    ended(&stage, GM_UNTRUSTED);
    stage_close(&stage);

    proof_open(&stage);
    lease_make(&stage, 1);
    answer(&stage, lease_message(&stage, &stage.broker));
    ended(&stage, GM_UNTRUSTED);
    stage_close(&stage);
}

static void connection_lose(struct stage *stage)
{
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_UNREACHED,
                                         .number = stage->did.number,
                                         .status = GM_PEER,
                                         .text = "reset"});
}

Test(worker_prove, outlives_a_broker_that_is_started_anew)
{
    struct stage stage;
    proof_run_until_computed(&stage);
    connection_lose(&stage);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_ATTEST);
    refuse(&stage, GM_BUSY, 100);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_ATTEST);
    stage_close(&stage);

    proof_run_until_uploaded(&stage);
    verdict_reply(&stage, GM_VERDICT_PENDING);
    connection_lose(&stage);
    verdict_request_expect(&stage);
    verdict_reply(&stage, GM_VERDICT_ACCEPTED);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

/* ---- the reasons reported when there is no proof ---- */

Test(worker_prove, says_why_it_was_not_challenged)
{
    struct stage stage;
    proof_open(&stage);
    answer(&stage, (struct gm_message){
                       .type = GM_MESSAGE_LEASE_NONE,
                       .lease_none = {.retry_ms = 5000, .reason = gm_message_text("too many")}});
    end_reason_expect(&stage, GM_BUSY, "the broker gives no challenge: too many");
    stage_close(&stage);

    static const enum gm_status statuses[] = {GM_REFUSED, GM_UNSUPPORTED, GM_INVALID};
    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        proof_open(&stage);
        refuse(&stage, statuses[i], 0);
        end_reason_expect(&stage, statuses[i], "the broker gives no challenge: because");
        stage_close(&stage);
    }
    proof_open(&stage);
    unreached(&stage);
    end_reason_expect(&stage, GM_TIMEOUT, "no answer");
    stage_close(&stage);
}

Test(worker_prove, says_what_the_broker_made_of_it)
{
    static const enum gm_verdict_state states[] = {GM_VERDICT_REJECTED, GM_VERDICT_VOID};
    struct stage stage;
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        proof_run_until_uploaded(&stage);
        verdict_reply(&stage, states[i]);
        end_reason_expect(&stage, GM_REFUSED, "the broker does not accept the proof");
        stage_close(&stage);
    }
    proof_run_until_computed(&stage);
    refuse(&stage, GM_STALE, 0);
    end_reason_expect(&stage, GM_STALE, "the broker says: because");
    stage_close(&stage);

    proof_run_until_uploaded(&stage);
    verdict_reply(&stage, GM_VERDICT_PENDING);
    stage.now_ms += 400000;
    verdict_reply(&stage, GM_VERDICT_PENDING);
    end_reason_expect(&stage, GM_TIMEOUT, "the broker has not checked the answer");
    stage_close(&stage);
}

Test(worker_prove, gives_up_a_broker_that_is_gone)
{
    struct stage stage;
    proof_run_until_computed(&stage);
    uint64_t start_ms = stage.now_ms;
    while (stage.did.ask->type == GM_MESSAGE_ATTEST) {
        connection_lose(&stage);
        (void)asked_again_after(&stage);
    }
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_lt(stage.now_ms - start_ms, 60000);
    connection_lose(&stage);
    end_reason_expect(&stage, GM_PEER, "reset");
    stage_close(&stage);

    proof_run_until_computed(&stage);
    unreached(&stage);
    asks(&stage, GM_MESSAGE_RELEASE);
    unreached(&stage);
    end_reason_expect(&stage, GM_TIMEOUT, "no answer");
    stage_close(&stage);
}

Test(worker_prove, gives_the_lease_back_when_its_device_fails)
{
    struct stage stage;
    proof_run_until_computed(&stage);
    challenged(&stage);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_ANSWER_SICK,
                                          .number = stage.did.number,
                                          .status = GM_UNTRUSTED,
                                          .text = "a wrong result"});
    asks(&stage, GM_MESSAGE_RELEASE);
    /* The broker is unreachable too, but the reported reason must be the device's failure. */
    unreached(&stage);
    end_reason_expect(&stage, GM_UNTRUSTED, "a wrong result");
    stage_close(&stage);
}

Test(worker_prove, gives_the_lease_back_when_nobody_waits_any_more)
{
    struct stage stage;
    proof_run_until_computed(&stage);
    plain(&stage, GM_WORKER_SUSPEND);
    asks(&stage, GM_MESSAGE_RELEASE);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    ended(&stage, GM_OK);
    stage_close(&stage);
}
