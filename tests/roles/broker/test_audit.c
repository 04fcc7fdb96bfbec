/* Challenges, answers and checks, request by request. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/result.h"
#include "story.h"

Test(audit, a_challenge_is_what_the_lease_committed_to_and_stays_the_same)
{
    struct story story;
    struct gm_lease_token lease;
    struct gm_challenge_token challenge;
    story_init(&story, 10);
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_lease_token_open(&lease, story.lease_token, NULL), GM_OK);
    cr_assert_eq(gm_challenge_token_open(&challenge, story.challenge_token, NULL), GM_OK);
    struct gm_hash commitment = gm_audit_commitment(challenge.nonce);
    struct gm_hash attestation = gm_token_hash(gm_buf_view(&story.work.attestation));
    cr_assert(gm_hash_equal(&commitment, &lease.audit));
    cr_assert(gm_hash_equal(&attestation, &challenge.attestation));
    cr_assert_arr_eq(challenge.lease, lease.lease, GM_ID_BYTES);
    cr_assert_eq(challenge.samples, 8, "a new key is replayed, so it needs no more tiles");
    const struct gm_task_id gradient = {.kind = GM_TASK_GRADIENT};
    cr_assert_eq(gm_broker_task_find(story.desk.broker->jobs[0], gradient)->replay,
                 GM_BROKER_FORCED);
    cr_assert_gt(challenge.deadline_unix_ms, story.desk.unix_ms);
    for (int i = 0; i < 2; i++, gm_desk_restart(&story.desk)) {
        const struct gm_message *again = gm_desk_attest(&story.desk, GM_DESK_WORKER, &story.work);
        cr_assert(gm_bytes_equal(again->receipt.challenge, story.challenge_token));
    }
    /* Nobody challenges the house. */
    story_begin(&story, GM_DESK_HOUSE, 1);
    story_attest(&story, GM_DESK_HOUSE);
    cr_assert_eq(story.challenge_token.size_bytes, 0);
    story_fini(&story);
}

Test(audit, a_challenge_has_the_newest_draw_and_a_few_tiles_earn_no_trust)
{
    struct story story;
    struct gm_challenge_token challenge;
    story_init(&story, 0);
    struct gm_broker *broker = story.desk.broker;
    broker->config.audit_full_every = 0;
    broker->config.audit_whole_every = 0;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_challenge_token_open(&challenge, story.challenge_token, NULL), GM_OK);
    cr_assert_eq(challenge.draw, GM_CHALLENGE_NEWEST);
    cr_assert_eq(challenge.kind, GM_CHALLENGE_TILES);
    gm_broker_task_find(broker->jobs[0], (struct gm_task_id){.kind = GM_TASK_GRADIENT})->replay =
        GM_BROKER_UNSEEN;
    (void)story_deliver(&story, GM_DESK_WORKER, 2);
    cr_assert_eq(broker->jobs[0]->tally.audits, 1);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).verified_flops, 0);
    story_fini(&story);
}

Test(audit, an_exact_result_needs_the_trace_that_its_program_has)
{
    struct story story;
    story_init(&story, 10);
    story_begin(&story, GM_DESK_WORKER, 1);
    story.work.said.work.record_count++;
    gm_handwork_sign(&story.work, &story.desk.keys[GM_DESK_WORKER]);
    story_expect_error(gm_desk_attest(&story.desk, GM_DESK_WORKER, &story.work), GM_UNTRUSTED);
    story.work.said.work.record_count = 0;
    story.work.said.work.has_trace = false;
    gm_handwork_sign(&story.work, &story.desk.keys[GM_DESK_WORKER]);
    story_expect_error(gm_desk_attest(&story.desk, GM_DESK_WORKER, &story.work), GM_UNTRUSTED);
    story_fini(&story);
}

Test(audit, an_answer_serves_its_challenge_its_key_and_no_other)
{
    struct story story;
    story_init(&story, 10);
    struct gm_desk *desk = &story.desk;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_expect_error(gm_desk_answer(desk, GM_DESK_WORKER, &story.work), GM_REFUSED);
    story_attest(&story, GM_DESK_WORKER);
    const struct gm_key_public *key = &desk->keys[GM_DESK_WORKER].public_key;
    const struct gm_hash *root = &story.work.answer_root;
    uint64_t size = sizeof story.work.answer_bytes;
    cr_assert_eq(gm_broker_may_write(desk->broker, key, root, size, story.work.lease), GM_REFUSED,
                 "before the answer is signed");
    story_expect_error(gm_desk_answer(desk, GM_DESK_OTHER, &story.work), GM_REFUSED);

    gm_handwork_answer(&story.work, story.challenge_token, &desk->keys[GM_DESK_OTHER]);
    story_expect_error(gm_desk_answer(desk, GM_DESK_WORKER, &story.work), GM_UNTRUSTED);
    gm_handwork_answer(&story.work, story.lease_token, &desk->keys[GM_DESK_WORKER]);
    story_expect_error(gm_desk_answer(desk, GM_DESK_WORKER, &story.work), GM_UNTRUSTED);
    struct gm_answer_token large = {.audience = story.work.said.audience,
                                    .issued_s = 1,
                                    .challenge = gm_token_hash(story.challenge_token),
                                    .size_bytes = (uint64_t)1 << 40};
    memcpy(large.lease, story.work.lease, GM_ID_BYTES);
    story.work.answer.size_bytes = 0;
    cr_assert_eq(
        gm_answer_token_sign(&large, &desk->keys[GM_DESK_WORKER], &story.work.answer, NULL), GM_OK);
    story_expect_error(gm_desk_answer(desk, GM_DESK_WORKER, &story.work), GM_INVALID);

    gm_handwork_answer(&story.work, story.challenge_token, &desk->keys[GM_DESK_WORKER]);
    for (int i = 0; i < 2; i++, gm_desk_restart(desk))
        cr_assert_eq(gm_desk_answer(desk, GM_DESK_WORKER, &story.work)->type, GM_MESSAGE_OK);
    cr_assert_eq(gm_broker_may_write(desk->broker, key, root, size, story.work.lease), GM_OK);
    cr_assert_eq(gm_broker_may_write(desk->broker, key, root, size + 1, story.work.lease),
                 GM_REFUSED);
    story.work.said.audience.bytes[0] ^= 1; /* another token for the same bytes */
    gm_handwork_answer(&story.work, story.challenge_token, &desk->keys[GM_DESK_WORKER]);
    story_expect_error(gm_desk_answer(desk, GM_DESK_WORKER, &story.work), GM_REFUSED);
    story_fini(&story);
}

Test(audit, a_result_counts_once_its_answer_is_found_right)
{
    struct story story;
    story_init(&story, 0); /* nobody is new: audits alone decide */
    struct gm_desk *desk = &story.desk;
    desk->checks_held = true;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    struct gm_message uploaded = {.type = GM_MESSAGE_UPLOADED};
    memcpy(uploaded.uploaded.lease, story.work.lease, GM_ID_BYTES);
    for (uint32_t i = 0; i < story.work.count; i++)
        gm_desk_bring(desk, GM_DESK_WORKER, &story.work.roots[i]);
    story_expect_error(gm_desk_ask(desk, GM_DESK_WORKER, &uploaded), GM_REFUSED);
    cr_assert_eq(gm_desk_answer(desk, GM_DESK_WORKER, &story.work)->type, GM_MESSAGE_OK);
    story_expect_error(gm_desk_ask(desk, GM_DESK_WORKER, &uploaded), GM_NOT_FOUND);
    cr_assert_eq(gm_desk_upload(desk, GM_DESK_WORKER, &story.work)->verdict.state,
                 GM_VERDICT_PENDING);
    cr_assert_eq(desk->check_count, 1);
    /* The broker dies with the check: it is asked for again, by whatever comes first. */
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(desk->check_count, 2);
    cr_assert_arr_eq(desk->check_lease, story.work.lease, GM_ID_BYTES);
    gm_desk_tick(desk, 1000);
    cr_assert_eq(desk->check_count, 2, "asked for once by one broker");
    gm_desk_checked(desk, story.work.lease, GM_BROKER_OUTCOME_RIGHT);
    struct gm_verdict_token said = story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_ACCEPTED);
    struct gm_hash challenge = gm_token_hash(story.challenge_token);
    struct gm_hash answer = gm_token_hash(gm_buf_view(&story.work.answer));
    cr_assert_eq(said.finding, GM_FINDING_AUDITED);
    cr_assert(said.has_challenge && gm_hash_equal(&said.challenge, &challenge));
    cr_assert(said.has_answer && gm_hash_equal(&said.answer, &answer));
    cr_assert_eq(said.tile_count, 8);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).held_flops, story_flops(&story));
    gm_desk_checked(desk, story.work.lease, GM_BROKER_OUTCOME_WRONG); /* late, of another broker */
    cr_assert_eq(story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_ACCEPTED).finding,
                 GM_FINDING_AUDITED);
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned);
    story_fini(&story);
}

Test(audit, an_answer_that_is_here_with_all_its_bytes_has_a_receipt)
{
    struct story story;
    struct gm_receipt_token receipt;
    uint8_t first[GM_TOKEN_BYTES_MAX];
    story_init(&story, 0);
    story.desk.checks_held = true;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    const struct gm_message *reply = gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    cr_assert_eq(reply->verdict.state, GM_VERDICT_PENDING);
    cr_assert_eq(gm_receipt_token_open(&receipt, reply->verdict.token, NULL), GM_OK);
    struct gm_hash answer = gm_token_hash(gm_buf_view(&story.work.answer));
    cr_assert(gm_hash_equal(&receipt.attestation, &answer));
    cr_assert_arr_eq(receipt.lease, story.work.lease, GM_ID_BYTES);
    memcpy(first, reply->verdict.token.data, reply->verdict.token.size_bytes);
    gm_desk_restart(&story.desk);
    reply = gm_desk_verdict(&story.desk, GM_DESK_WORKER, &story.work);
    cr_assert_arr_eq(first, reply->verdict.token.data, reply->verdict.token.size_bytes);
    story_fini(&story);
}

Test(audit, a_first_result_needs_both_its_audit_and_its_replay)
{
    for (int order = 0; order < 2; order++) {
        struct story story;
        story_init(&story, 10);
        story.desk.checks_held = true;
        story_begin(&story, GM_DESK_WORKER, 1);
        story_attest(&story, GM_DESK_WORKER);
        cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work)->verdict.state,
                     GM_VERDICT_PENDING);
        for (int i = 0; i < 2; i++) {
            if (i == order)
                gm_desk_checked(&story.desk, story.work.lease, GM_BROKER_OUTCOME_RIGHT);
            else
                (void)gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 1); /* the replay */
            uint64_t state =
                gm_desk_verdict(&story.desk, GM_DESK_WORKER, &story.work)->verdict.state;
            cr_assert_eq(state, i == 0 ? GM_VERDICT_PENDING : GM_VERDICT_ACCEPTED);
        }
        cr_assert_eq(story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_ACCEPTED).finding,
                     GM_FINDING_REPLAYED);
        cr_assert_eq(story_standing(&story, GM_DESK_WORKER).verified_flops, story_flops(&story));
        story_fini(&story);
    }
}

Test(audit, fraud_bans_with_a_proof_and_without_one_a_replay_decides)
{
    struct story story;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    for (uint8_t i = 0; i < 2; i++) { /* something is held back */
        story_begin(&story, GM_DESK_WORKER, (uint8_t)(10 + i));
        story_attest(&story, GM_DESK_WORKER);
        cr_assert_eq(gm_desk_upload(desk, GM_DESK_WORKER, &story.work)->verdict.state,
                     GM_VERDICT_ACCEPTED);
    }
    desk->checks_held = true;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
    struct gm_broker_checked checked = {
        .outcome = GM_BROKER_OUTCOME_WRONG, .tile_count = 3, .text = "without a proof"};
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    memcpy(checked.lease, story.work.lease, GM_ID_BYTES);
    gm_desk_event(desk, &event);
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned, "no proof, no ban");
    cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, 1), GM_VERDICT_ACCEPTED);
    cr_assert_eq(story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_ACCEPTED).finding,
                 GM_FINDING_REPLAYED);

    cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, 2), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, 3), GM_VERDICT_ACCEPTED);
    story_begin(&story, GM_DESK_WORKER, 2);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(desk, GM_DESK_WORKER, &story.work);
    uint64_t before = story_standing(&story, GM_DESK_WORKER).held_flops;
    cr_assert_gt(before, 0);
    gm_desk_checked(desk, story.work.lease, GM_BROKER_OUTCOME_WRONG);
    cr_assert_eq(desk->proof_count, 1);
    cr_assert_arr_eq(desk->proof_lease, story.work.lease, GM_ID_BYTES);
    struct gm_verdict_token said = story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_REJECTED);
    cr_assert_eq(said.finding, GM_FINDING_FRAUD);
    cr_assert(said.has_answer);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).void_flops, before);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).held_flops, 0);
    story_expect_error(gm_desk_lease(desk, GM_DESK_WORKER, 3), GM_REFUSED);
    gm_desk_restart(desk);
    story_expect_error(gm_desk_lease(desk, GM_DESK_WORKER, 4), GM_REFUSED);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).void_flops, before);
    story_fini(&story);
}

/* The outputs are right, what lies between is not: such a result cannot be audited by others. */
Test(audit, a_replay_compares_the_trace_too)
{
    struct story story;
    story_init(&story, 10);
    story_begin(&story, GM_DESK_WORKER, 1);
    story.work.said.work.trace_root.bytes[0] ^= 1;
    gm_handwork_sign(&story.work, &story.desk.keys[GM_DESK_WORKER]);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work)->verdict.state,
                 GM_VERDICT_PENDING);
    cr_assert_eq(gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 1), GM_VERDICT_VOID);
    cr_assert_eq(gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 2), GM_VERDICT_ACCEPTED);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert_eq(story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_REJECTED).finding,
                 GM_FINDING_REJECTED);
    story_fini(&story);
}

Test(audit, a_replay_that_overtakes_the_audit_leaves_the_ban_to_its_fraud_proof)
{
    struct story story;
    story_init(&story, 10);
    story.desk.checks_held = true;
    story_begin(&story, GM_DESK_WORKER, 1);
    story.work.said.work.trace_root.bytes[0] ^= 1;
    gm_handwork_sign(&story.work, &story.desk.keys[GM_DESK_WORKER]);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    cr_assert_eq(gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 1), GM_VERDICT_VOID);
    (void)gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 2);
    cr_assert_not(story_standing(&story, GM_DESK_WORKER).banned);
    gm_desk_checked(&story.desk, story.work.lease, GM_BROKER_OUTCOME_WRONG);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned && story.desk.proof_count == 1);
    story_fini(&story);
}

Test(audit, two_checks_that_contradict_each_other_accuse_nobody)
{
    struct story story;
    story_init(&story, 10);
    story.desk.checks_held = true;
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    (void)gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 1);
    gm_desk_checked(&story.desk, story.work.lease, GM_BROKER_OUTCOME_WRONG);
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert_eq(story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_ACCEPTED).finding,
                 GM_FINDING_REPLAYED);
    story_fini(&story);
}

/* A replay confirmed the result before its key was banned for another one, its audit ends after:
   the job keeps it, and nobody is paid for it. */
Test(audit, a_banned_key_has_no_pay_to_come)
{
    struct story story;
    uint8_t confirmed[GM_ID_BYTES];
    story_init(&story, 10);
    story.desk.checks_held = true;
    (void)story_deliver(&story, GM_DESK_WORKER, 1);
    memcpy(confirmed, story.work.lease, GM_ID_BYTES);
    (void)gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, 1);
    (void)story_deliver(&story, GM_DESK_WORKER, 2);
    gm_desk_checked(&story.desk, story.work.lease, GM_BROKER_OUTCOME_WRONG);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).void_flops, 0);
    gm_desk_checked(&story.desk, confirmed, GM_BROKER_OUTCOME_RIGHT);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).held_flops, 0);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).void_flops, story_flops(&story));
    story_fini(&story);
}

enum { GROUND_LEASES = 160, GROUND_TRIES = 32 };

/* What a worker who grinds takes for the challenge's nonce. */
enum guess { COMMITMENT, LEASE_NONCE, OWN_SECRET, TRUE_NONCE, GUESS_COUNT };

static void guess_make(const struct story *story, enum guess guess,
                       uint8_t out[GM_TOKEN_NONCE_BYTES])
{
    struct gm_lease_token lease;
    cr_assert_eq(gm_lease_token_open(&lease, story->lease_token, NULL), GM_OK);
    if (guess == COMMITMENT)
        memcpy(out, lease.audit.bytes, GM_TOKEN_NONCE_BYTES);
    else if (guess == LEASE_NONCE)
        memcpy(out, lease.nonce, GM_TOKEN_NONCE_BYTES);
    else
        gm_audit_nonce(out, &story->desk.keys[guess == OWN_SECRET ? GM_DESK_WORKER : 1],
                       lease.lease, lease.nonce);
}

/* Signs statement after statement about the same work until one promises no full set. */
static void grind(struct story *story, const uint8_t nonce[GM_TOKEN_NONCE_BYTES])
{
    for (int i = 0; i < GROUND_TRIES; i++) {
        story->work.said.issued_s++;
        gm_handwork_sign(&story->work, &story->desk.keys[GM_DESK_WORKER]);
        struct gm_hash said = gm_token_hash(gm_buf_view(&story->work.attestation));
        struct gm_hash seed = gm_audit_seed(nonce, &said);
        if (gm_load_u64(seed.bytes) % story->desk.config.audit_full_every != 0)
            return;
    }
}

/* Of so many challenges, how many ask for a full set all the same. */
static unsigned full_sets(enum guess guess)
{
    struct story story;
    struct gm_challenge_token challenge;
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    struct gm_lab_options options = story_usual;
    unsigned full = 0;
    options.shard_count = GROUND_LEASES;
    memset(&story, 0, sizeof story);
    gm_lab_init(&story.lab, &options);
    gm_desk_init(&story.desk);
    story.desk.config.replay_first = 0;
    story_submit(&story);
    for (unsigned i = 0; i < GROUND_LEASES; i++) {
        story_begin(&story, GM_DESK_WORKER, (uint8_t)i);
        guess_make(&story, guess, nonce);
        grind(&story, nonce);
        story_attest(&story, GM_DESK_WORKER);
        cr_assert_eq(gm_challenge_token_open(&challenge, story.challenge_token, NULL), GM_OK);
        full += challenge.kind == GM_CHALLENGE_FULL_SET;
        if (i == 0) {
            /* One statement is all there is: another draw cannot be had. */
            grind(&story, nonce);
            story_expect_error(gm_desk_attest(&story.desk, GM_DESK_WORKER, &story.work),
                               GM_REFUSED);
        }
        (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    }
    story_fini(&story);
    return full;
}

/* Nothing that a worker holds before it signs says anything about what it will be asked; the nonce
   itself would say it all. */
Test(audit, who_tries_many_commitments_is_asked_as_often_for_everything)
{
    for (int guess = 0; guess < GUESS_COUNT; guess++) {
        unsigned full = full_sets((enum guess)guess);
        if (guess == TRUE_NONCE)
            cr_assert_eq(full, 0, "the nonce is not what this test is about");
        else
            cr_assert(full >= 2 && full <= 20, "guess %d: %u of %d", guess, full, GROUND_LEASES);
    }
}

/* Forty layers of 131072 samples: eight tiles can be opened, one of every record cannot. */
Test(audit, a_full_set_that_does_not_fit_becomes_a_replay)
{
    struct gm_lab_options options = story_usual;
    struct gm_challenge_token challenge;
    struct story story;
    memset(&story, 0, sizeof story);
    options.depth = 40;
    options.shard_samples = 1 << 17;
    gm_lab_init(&story.lab, &options);
    gm_desk_init(&story.desk);
    story.desk.config.replay_first = 0;
    story.desk.config.replica_ppm_min = 0;
    story.desk.config.audit_full_every = 1;
    story_submit(&story);
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_challenge_token_open(&challenge, story.challenge_token, NULL), GM_OK);
    cr_assert_eq(challenge.kind, GM_CHALLENGE_TILES);
    cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work)->verdict.state,
                 GM_VERDICT_ACCEPTED);
    struct gm_hash task = story.work.said.work.task;
    story_begin(&story, GM_DESK_HOUSE, 1);
    cr_assert(gm_hash_equal(&task, &story.work.said.work.task), "no replay");
    story_fini(&story);
}

Test(audit, uploads_are_counted_once_by_their_purpose)
{
    static const uint32_t every[][2] = {{0, 0}, {1, 0}, {0, 1}}; /* full sets, whole matmuls */
    static const char *const kinds[] = {"audit_tiles", "audit_full_set", "audit_operation"};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct story story;
        struct gm_buf text;
        char line[96];
        story_init(&story, 0);
        struct gm_broker *broker = story.desk.broker;
        broker->config.audit_full_every = every[i][0];
        broker->config.audit_whole_every = every[i][1];
        story_begin(&story, GM_DESK_WORKER, 1);
        story_attest(&story, GM_DESK_WORKER);
        const struct gm_broker_job *job = broker->jobs[0];
        const uint64_t answer_bytes = sizeof story.work.answer_bytes;
        cr_assert_eq(broker->uploads.result_bytes, 0);
        for (int time = 0; time < 2; time++)
            (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);

        const struct gm_broker_uploads *uploads = &broker->uploads;
        cr_assert_eq(uploads->result_bytes, job->sizes.upload_bytes[GM_TASK_GRADIENT]);
        cr_assert_eq(uploads->trusted_bytes, job->sizes.upload_bytes[GM_TASK_INIT]);
        cr_assert_eq(uploads->tiles_bytes + uploads->full_set_bytes + uploads->operation_bytes,
                     answer_bytes);
        gm_buf_init(&text, 1 << 12);
        gm_broker_uploads_metrics(uploads, &text);
        gm_buf_append(&text, "", 1);
        (void)snprintf(line, sizeof line, "\ngradmill_upload_bytes_total{kind=\"%s\"} %llu\n",
                       kinds[i], (unsigned long long)answer_bytes);
        cr_assert_not_null(strstr((const char *)text.data, line), "%s", text.data);
        gm_buf_fini(&text);
        story_fini(&story);
    }
}
