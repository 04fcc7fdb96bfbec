/* What a worker decides when its result is audited: it answers what the broker was bound to ask,
   and nothing else; it never sends what it knows to be wrong; it asks for verdicts that come later.
 */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "stage.h"

static void open_and_compute(struct stage *stage)
{
    stage_open(stage);
    greeted(stage);
    leased(stage, 1);
    (void)computed(stage, false);
}

static void answer_lost(struct stage *stage, enum gm_worker_event_kind kind, enum gm_status status,
                        const char *text)
{
    step(stage, (struct gm_worker_event){
                    .kind = kind, .number = stage->did.number, .status = status, .text = text});
}

static void released_for(struct stage *stage, enum gm_release_reason reason)
{
    asks(stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage->did.ask->release.reason, reason);
    cr_assert_gt(stage->did.ask->release.text.size_bytes, 0, "it says why");
}

/* ---- a challenge that is answered ---- */

Test(worker_audit, signs_its_answer_before_it_uploads)
{
    struct stage stage;
    open_and_compute(&stage);
    struct gm_hash broker = gm_key_thumbprint(&stage.broker.public_key);
    challenged(&stage);
    struct gm_answer_token token = answered(&stage);
    cr_assert(gm_key_public_equal(&token.worker, &stage.key.public_key));
    cr_assert(gm_hash_equal(&token.audience, &broker));
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert(stage.did.upload);
    uploaded(&stage);
    judged(&stage, GM_VERDICT_ACCEPTED);
    /* The next result is not audited, and no answer of the last one is in the way. */
    leased(&stage, 2);
    (void)computed(&stage, false);
    receipted(&stage);
    cr_assert_not(stage.did.answer);
    stage_close(&stage);
}

Test(worker_audit, repeats_its_answer_byte_for_byte)
{
    struct stage stage;
    open_and_compute(&stage);
    struct gm_challenge_token challenge = challenge_make(&stage);
    struct gm_hash statement = gm_token_hash(stage.did.ask->attest.token);
    unreached(&stage); /* the receipt was lost: the broker says the same again */
    (void)asked_again_after(&stage);
    struct gm_hash again = gm_token_hash(stage.did.ask->attest.token);
    cr_assert(gm_hash_equal(&statement, &again));
    challenged_by(&stage, &stage.broker, &challenge);
    cr_assert(stage.did.answer);
    (void)answered(&stage);
    struct gm_hash before = gm_token_hash(stage.did.ask->answer.token);
    unreached(&stage);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_ANSWER);
    refuse(&stage, GM_BUSY, 500);
    (void)asked_again_after(&stage);
    struct gm_hash after = gm_token_hash(stage.did.ask->answer.token);
    cr_assert(gm_hash_equal(&before, &after));
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert(stage.did.upload);
    answer_lost(&stage, GM_WORKER_UPLOAD_FAILED, GM_PEER, "gone");
    for (int i = 0; i < 1000 && !stage.did.upload; i++)
        tick_after(&stage, 10);
    cr_assert(stage.did.upload, "an upload goes on; the answer is not made again");
    stage_close(&stage);
}

Test(worker_audit, keeps_its_lease_alive_while_it_makes_an_answer)
{
    struct stage stage;
    open_and_compute(&stage);
    challenged(&stage);
    uint64_t number = stage.did.number;
    tick_after(&stage, HEARTBEAT_MS + 1);
    cr_assert(stage.did.heartbeat);
    struct gm_message over = {.type = GM_MESSAGE_HEARTBEAT_OK, .heartbeat_ok = {.live = 0}};
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY, .message = &over});
    cr_assert(stage.did.stop, "the lease is over, and with it the question");
    struct gm_worker_answer made = {gm_blake3("pieces", 6), 6};
    step(&stage, (struct gm_worker_event){
                     .kind = GM_WORKER_ANSWER_READY, .number = number, .answer = &made});
    cr_assert_null(stage.did.ask, "an answer that comes too late is not heard");
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

Test(worker_audit, a_broker_that_has_ended_the_lease_gets_no_answer)
{
    struct stage stage;
    open_and_compute(&stage);
    challenged(&stage);
    (void)answered(&stage);
    refuse(&stage, GM_STALE, 0);
    cr_assert(stage.did.stop);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

/* ---- a challenge that is not ---- */

static void unanswered(void (*change)(struct stage *stage, struct gm_challenge_token *challenge),
                       const char *word, bool kept)
{
    struct stage stage;
    open_and_compute(&stage);
    struct gm_challenge_token challenge = challenge_make(&stage);
    change(&stage, &challenge);
    challenged_by(&stage, kept ? &stage.broker : &stage.key, &challenge);
    cr_assert_not(stage.did.answer);
    released_for(&stage, GM_RELEASE_FAILURE);
    cr_assert_not_null(strstr(stage.did.text, word), "%s", stage.did.text);
    cr_assert_gt(stage.did.keep[0].size_bytes, 0);
    cr_assert_gt(stage.did.keep[1].size_bytes, 0, "what the broker signed is evidence");
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

static void nonce_chosen_late(struct stage *stage, struct gm_challenge_token *challenge)
{
    (void)stage;
    challenge->nonce[0] ^= 1;
}

static void of_another_statement(struct stage *stage, struct gm_challenge_token *challenge)
{
    (void)stage;
    challenge->attestation = gm_blake3("another", 7);
}

static void of_another_lease(struct stage *stage, struct gm_challenge_token *challenge)
{
    (void)stage;
    challenge->lease[3] ^= 1;
}

static void of_another_worker(struct stage *stage, struct gm_challenge_token *challenge)
{
    challenge->worker = gm_key_thumbprint(&stage->broker.public_key);
}

static void of_too_much(struct stage *stage, struct gm_challenge_token *challenge)
{
    (void)stage;
    challenge->samples = UINT64_C(1) << 40;
}

static void as_it_is(struct stage *stage, struct gm_challenge_token *challenge)
{
    (void)stage;
    (void)challenge;
}

Test(worker_audit, no_challenge_is_answered_but_the_one_the_lease_committed_to)
{
    unanswered(nonce_chosen_late, "after it saw the result", true);
    unanswered(of_another_statement, "another statement", true);
    unanswered(of_another_lease, "another statement", true);
    unanswered(of_another_worker, "another statement", true);
    unanswered(of_too_much, "samples", true);
    unanswered(as_it_is, "another key", false);
}

Test(worker_audit, bytes_that_are_no_challenge_are_not_kept)
{
    struct stage stage;
    open_and_compute(&stage);
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    gm_buf_append(&token, "nonsense", 8);
    receipted_with(&stage, gm_buf_view(&token));
    gm_buf_fini(&token);
    released_for(&stage, GM_RELEASE_FAILURE);
    cr_assert_eq(stage.did.keep[1].size_bytes, 0);
    stage_close(&stage);
}

/* ---- a device that cannot be believed ---- */

Test(worker_audit, a_device_found_wrong_is_opened_and_tested_anew)
{
    struct stage stage;
    open_and_compute(&stage);
    challenged(&stage);
    answer_lost(&stage, GM_WORKER_ANSWER_SICK, GM_UNTRUSTED, "this device gave a wrong result");
    cr_assert_not(stage.did.upload, "nothing of it is sent");
    released_for(&stage, GM_RELEASE_FAULT);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert(stage.did.reopen);
    struct gm_worker_offer offer = {.thread_count = 2, .memory_bytes = 1 << 20, .profiles = 2};
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_OPENED,
                                          .number = stage.did.number,
                                          .offer = &offer,
                                          .text = "not for exact-f32/1"});
    asks(&stage, GM_MESSAGE_HELLO);
    cr_assert_eq(stage.did.ask->hello.profiles, 2, "what failed its test is offered for less");
    stage_close(&stage);
}

Test(worker_audit, a_device_that_stays_wrong_is_offered_later_and_later)
{
    struct stage stage;
    struct gm_worker_offer offer = {.thread_count = 2, .profiles = GM_PROFILES_ALL};
    uint64_t longest_ms = 0;
    stage_open(&stage);
    greeted(&stage);
    for (uint8_t i = 1; i <= 8; i++) {
        leased(&stage, i);
        (void)computed(&stage, false);
        challenged(&stage);
        answer_lost(&stage, GM_WORKER_ANSWER_SICK, GM_UNTRUSTED, "wrong");
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
        cr_assert(stage.did.reopen);
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_OPENED,
                                              .number = stage.did.number,
                                              .offer = &offer,
                                              .text = "there again"});
        uint64_t waited_ms = asked_again_after(&stage);
        longest_ms = waited_ms > longest_ms ? waited_ms : longest_ms;
        asks(&stage, GM_MESSAGE_HELLO);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
    }
    cr_assert_ge(longest_ms, 60000);
    stage_close(&stage);
}

Test(worker_audit, what_keeps_it_from_answering_decides_what_becomes_of_the_lease)
{
    struct stage stage;
    open_and_compute(&stage);
    challenged(&stage);
    answer_lost(&stage, GM_WORKER_ANSWER_FAILED, GM_PEER, "weights did not come");
    for (int i = 0; i < 1000 && !stage.did.answer; i++)
        tick_after(&stage, 10);
    cr_assert(stage.did.answer, "it tries again");
    answer_lost(&stage, GM_WORKER_ANSWER_FAILED, GM_LIMIT, "no room to run it again");
    released_for(&stage, GM_RELEASE_FAILURE);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    leased(&stage, 2);
    (void)computed(&stage, false);
    challenged(&stage);
    answer_lost(&stage, GM_WORKER_ANSWER_FAILED, GM_UNAVAILABLE, "the device is lost");
    released_for(&stage, GM_RELEASE_FAILURE);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert(stage.did.reopen);
    stage_close(&stage);
}

/* What its owner says meanwhile must not make it look like a liar who leaves. */
static void answers_first(struct stage *stage, enum gm_worker_event_kind owner_says)
{
    open_and_compute(stage);
    challenged(stage);
    uint64_t number = stage->did.number;
    plain(stage, owner_says);
    cr_assert(!stage->did.end && !stage->did.stop && stage->did.ask == NULL);
    stage->did.number = number;
    struct gm_worker_answer made = {gm_blake3("pieces", 6), 6};
    step(stage, (struct gm_worker_event){
                    .kind = GM_WORKER_ANSWER_READY, .number = number, .answer = &made});
    answer(stage, (struct gm_message){.type = GM_MESSAGE_OK});
    uploaded(stage);
    answer(stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                      .verdict = {.state = GM_VERDICT_ACCEPTED}});
}

Test(worker_audit, a_worker_that_drains_answers_first)
{
    struct stage stage;
    answers_first(&stage, GM_WORKER_DRAIN);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

Test(worker_audit, a_worker_whose_machine_is_needed_answers_first)
{
    struct stage stage;
    answers_first(&stage, GM_WORKER_SUSPEND);
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_SUSPENDED);
    tick_after(&stage, 600000);
    cr_assert(stage.did.ask == NULL && !stage.did.heartbeat);
    plain(&stage, GM_WORKER_RESUME);
    reopened(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

/* An answer takes the device; what is only to be sent does not. */
Test(worker_audit, who_may_not_compute_any_more_gives_back_what_it_owes_an_answer_for)
{
    struct stage stage;
    open_and_compute(&stage);
    challenged(&stage);
    plain(&stage, GM_WORKER_LEAVE);
    cr_assert(stage.did.stop);
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_SUSPEND);
    stage_close(&stage);
    open_and_compute(&stage);
    challenged(&stage);
    (void)answered(&stage);
    plain(&stage, GM_WORKER_LEAVE);
    cr_assert(!stage.did.stop && stage.did.ask == NULL);
    stage_close(&stage);
}

/* With the receipt for its answer a worker can prove that it was not silent. */
Test(worker_audit, keeps_the_receipt_for_its_answer_and_says_when_there_is_none)
{
    for (int whose = 0; whose < 3; whose++) {
        struct stage stage;
        struct gm_buf receipt;
        open_and_compute(&stage);
        challenged(&stage);
        (void)answered(&stage);
        struct gm_hash own = gm_token_hash(stage.did.ask->answer.token);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
        uploaded(&stage);
        receipt_sign(&stage, &stage.broker, whose == 0 ? own : gm_blake3("another", 7), &receipt);
        struct gm_message message = {.type = GM_MESSAGE_VERDICT};
        message.verdict.state = GM_VERDICT_PENDING;
        if (whose < 2)
            message.verdict.token = gm_buf_view(&receipt);
        answer(&stage, message);
        asks(&stage, GM_MESSAGE_LEASE_ASK);
        cr_assert(gm_bytes_equal(stage.did.keep[GM_WORKER_KEEP_ANSWERED], message.verdict.token));
        if (whose == 0)
            cr_assert_null(stage.did.text);
        else
            cr_assert_not_null(strstr(stage.did.text, "no receipt for an answer"));
        gm_buf_fini(&receipt);
        stage_close(&stage);
    }
}

/* ---- verdicts that come later ---- */

static void verdict_asked(struct stage *stage, uint8_t lease)
{
    asks(stage, GM_MESSAGE_VERDICT_ASK);
    cr_assert_eq(stage->did.ask->verdict_ask.lease[0], lease);
}

Test(worker_audit, asks_for_a_verdict_that_was_not_there_and_keeps_it)
{
    struct stage stage;
    open_and_compute(&stage);
    receipted(&stage);
    uploaded(&stage);
    judged(&stage, GM_VERDICT_PENDING);
    stage.now_ms += 2000;
    leased(&stage, 2);
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    verdict_asked(&stage, 1);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_PENDING}});
    asks(&stage, GM_MESSAGE_LEASE_ASK); /* not at once again */
    stage.now_ms += 60000;
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_LEASE_NONE});
    (void)asked_again_after(&stage);
    verdict_asked(&stage, 1);
    unreached(&stage);
    (void)asked_again_after(&stage);
    verdict_asked(&stage, 1);
    struct gm_message message = {.type = GM_MESSAGE_VERDICT};
    message.verdict.state = GM_VERDICT_REJECTED;
    message.verdict.token = (struct gm_bytes){(const uint8_t *)"signed", 6};
    answer(&stage, message);
    cr_assert_eq(stage.did.keep[0].size_bytes, 6);
    cr_assert_not_null(strstr(stage.did.text, "rejected"), "%s", stage.did.text);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage.now_ms += 600000;
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_LEASE_NONE});
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK); /* it is settled */
    cr_assert_eq(gm_worker_done_count(stage.worker), 2);
    stage_close(&stage);
}

Test(worker_audit, who_leaves_asks_once_for_what_is_open_and_again_when_it_is_back)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    for (uint8_t i = 1; i <= 2; i++) {
        leased(&stage, i);
        (void)computed(&stage, false);
        receipted(&stage);
        uploaded(&stage);
        judged(&stage, GM_VERDICT_PENDING);
    }
    leased(&stage, 3);
    uint64_t number = stage.did.number;
    plain(&stage, GM_WORKER_DRAIN);
    stage.did.number = number;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_PENDING}});
    for (uint8_t i = 1; i <= 3; i++) {
        verdict_asked(&stage, i);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                           .verdict = {.state = GM_VERDICT_PENDING}});
    }
    ended(&stage, GM_OK);
    stage_restart(&stage);
    plain(&stage, GM_WORKER_START);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
    for (uint8_t i = 1; i <= 3; i++) {
        verdict_asked(&stage, i);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                           .verdict = {.state = GM_VERDICT_ACCEPTED}});
    }
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}
