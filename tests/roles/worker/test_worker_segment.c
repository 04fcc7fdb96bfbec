/* Tests the decisions of a worker's state machine while it runs a segment of consecutive steps. */
#include <string.h>

#include "gm_test.h"
#include "segment_stage.h"

enum { PLENTY = 1 << 20, SOME_PPM = 20000 };

static void event_send(struct run *run, enum gm_worker_event_kind kind)
{
    segment_event_send(run, (struct gm_worker_event){.kind = kind});
}

static void lease_release_expect(const struct run *run, enum gm_release_reason reason,
                                 const char *text)
{
    asks(&run->stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(run->stage.did.ask->release.reason, reason);
    cr_assert(run->stage.did.stop && !run->stage.did.segment.active);
    cr_assert_not_null(strstr(run->stage.did.text, text), "%s", run->stage.did.text);
}

static void commit_timeout_inject(struct run *run)
{
    const uint64_t number = run->commit_number;
    run->commit_number = 0;
    segment_event_send(run, (struct gm_worker_event){.kind = GM_WORKER_UNREACHED,
                                                     .number = number,
                                                     .status = GM_TIMEOUT});
}

static struct gm_message error_make(enum gm_status status)
{
    return (struct gm_message){.type = GM_MESSAGE_ERROR,
                               .error = {.status = status, .text = gm_message_text("because")}};
}

/* Advances the worker until it uploads the state from a host copy and frees the device. Returns
   that upload's number. */
static uint64_t state_upload_begin(struct run *run)
{
    receipted(&run->stage);
    const uint64_t number = run->stage.did.number;
    segment_event_send(run,
                       (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_FREE, .number = number});
    cr_assert(run->stage.did.pass != NULL && run->stage.did.upload);
    return number;
}

static void evidence_transfers_complete(struct run *run)
{
    while (run->telling || run->uploading)
        evidence_transfer_complete(run);
}

/* ---- the normal course of a segment ---- */

Test(worker_segment, long_steps_are_committed_at_once_and_the_next_segment_need_not_wait)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 3, GM_PPM, PLENTY);
    for (uint32_t i = 1; i <= 3; i++) {
        while (run.proving)
            evidence_made(&run);
        step_done(&run, 4000);
        cr_assert(run.sent == i && run.has_results == (i == 1));
        cr_assert_eq(run.stepping, i == 1, "the device goes on with a step, or with evidence");
        commit_accept(&run);
    }
    cr_assert_eq(attestation_await(&run).work.status, GM_WORK_DONE);
    cr_assert_not_null(strstr(run.stage.did.text, "ran 3 steps"), "%s", run.stage.did.text);
    const uint64_t upload = state_upload_begin(&run);
    cr_assert(run.stage.did.segment.state);
    cr_assert_arr_eq(run.stage.did.pass->continues, run.stage.lease.lease, GM_ID_BYTES);
    cr_assert_eq(gm_worker_held_bytes(run.stage.worker), STATE_BYTES + 3 * EVIDENCE_BYTES);
    segment_event_send(&run,
                       (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = upload});
    cr_assert_null(run.stage.did.ask, "the evidence is not there yet");
    evidence_transfers_complete(&run);
    cr_assert_eq(run.delivered, 3);
    asks(&run.stage, GM_MESSAGE_UPLOADED);
    answer(&run.stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                           .verdict = {.state = GM_VERDICT_ACCEPTED}});
    cr_assert(!run.stage.did.segment.active && gm_worker_held_bytes(run.stage.worker) == 0);
    run_close(&run);
}

Test(worker_segment, short_steps_are_grouped_and_only_drawn_ones_are_held)
{
    struct run run;
    uint32_t commits = 0;
    run_open(&run, GM_SEGMENT_TRAIN, 100, SOME_PPM, PLENTY);
    while (run.computed < 100) {
        step_done(&run, 50);
        if (run.commit_number == 0)
            continue;
        commits++;
        commit_accept(&run);
        if (run.stepping && run.computed < 100)
            step_done(&run, 50);
        while (run.proving)
            evidence_made(&run);
        cr_assert_eq(run.keep_step, FIRST_STEP + run.stored);
    }
    cr_assert_eq(commits, 6, "the first step, one a second, and the end: %u", commits);
    cr_assert(run.query_count >= 2 && run.query_count < 30);
    run_close(&run);
}

Test(worker_segment, a_replay_uploads_no_state)
{
    struct run run;
    run_open(&run, GM_SEGMENT_REPLAY, 1, 0, PLENTY);
    step_done(&run, 10);
    (void)attestation_await(&run);
    (void)state_upload_begin(&run);
    cr_assert(!run.stage.did.segment.state);
    run_close(&run);
}

Test(worker_segment, a_dispute_holds_its_last_step_and_polls_for_rounds)
{
    const struct gm_segment_draw none = {.count = 0}, tile = {.count = 1, .tasks = {2}};
    struct run run;
    run_open(&run, GM_SEGMENT_DISPUTE, 2, 0, PLENTY);
    step_done(&run, 10);
    step_done(&run, 10);
    for (int round = 0; round < 4; round++) {
        struct gm_message message = commit_reply_make(&run);
        message.committed.more = 1;
        if (round >= 2)
            query_add(&run, round == 2 ? GM_QUERY_TRACE : GM_QUERY_TILE, 1,
                      round == 2 ? &none : &tile);
        commit_answer(&run, message);
        cr_assert_eq(run.proving, round >= 2);
        if (run.proving)
            evidence_made(&run);
        cr_assert_eq(run.keep_step, FIRST_STEP + 1);
        wait_ms(&run, 500);
    }
    (void)attestation_await(&run);
    run_close(&run);
}

/* ---- memory ---- */

Test(worker_segment, it_commits_early_and_then_waits_when_memory_runs_short)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, GM_PPM, (uint64_t)7 * STATE_BYTES);
    run.stage.other_bytes = STATE_BYTES;
    step_done(&run, 1);
    while (run.stepping)
        step_done(&run, 1);
    cr_assert_eq(run.computed, 5);
    run.stage.other_bytes = 0;
    wait_ms(&run, 1);
    step_done(&run, 1);
    cr_assert(!run.stepping);
    commit_accept(&run);
    cr_assert_eq(run.sent, 6, "these do not wait for the second to pass");
    run_close(&run);
}

Test(worker_segment, it_stops_computing_when_it_owes_much_evidence)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 100, GM_PPM, PLENTY);
    while (run.stepping) {
        step_done(&run, 1000);
        commit_accept(&run);
        while (run.proving)
            evidence_made(&run);
    }
    cr_assert_eq(run.computed, GM_SEGMENT_QUERIES_MAX / 2);
    wait_ms(&run, 10000);
    cr_assert(run.commit_number != 0 && run.sent == run.stored, "it shows that it is there");
    evidence_transfers_complete(&run);
    cr_assert(run.stepping);
    run_close(&run);
}

Test(worker_segment, after_a_segment_that_does_not_fit_it_asks_for_shards)
{
    struct run run;
    run_lease(&run, GM_SEGMENT_TRAIN, 5, SOME_PPM, PLENTY);
    device_fails(&run, GM_NO_MEMORY);
    lease_release_expect(&run, GM_RELEASE_FAILURE, "it failed");
    answer(&run.stage, (struct gm_message){.type = GM_MESSAGE_OK});
    answer(&run.stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
    cr_assert_eq(run.stage.did.ask->lease_ask.segment_bytes, 0);
    answer(&run.stage, (struct gm_message){.type = GM_MESSAGE_LEASE_NONE});
    tick_after(&run.stage, 3600000);
    cr_assert_eq(run.stage.did.ask->lease_ask.segment_bytes, PLENTY);
    run_close(&run);
}

/* ---- an unreachable broker ---- */

Test(worker_segment, an_outage_costs_only_time_even_for_a_worker_that_drains)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    for (int second = 0; second < 100; second++) {
        if (second == 10)
            event_send(&run, GM_WORKER_DRAIN);
        if (run.stepping)
            step_done(&run, 0);
        if (second % 2 == 0)
            commit_timeout_inject(&run);
        else
            commit_answer(&run, error_make(GM_BUSY));
        wait_ms(&run, 1000);
        cr_assert(run.has_results && run.sent == run.computed);
    }
    cr_assert_eq(attestation_await(&run).work.record_count, 11);
    unreached(&run.stage);
    (void)asked_again_after(&run.stage);
    asks(&run.stage, GM_MESSAGE_ATTEST);
    run_close(&run);
}

Test(worker_segment, a_worker_that_drains_does_not_wait_for_ever)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    event_send(&run, GM_WORKER_DRAIN);
    step_done(&run, 200000);
    commit_timeout_inject(&run);
    lease_release_expect(&run, GM_RELEASE_DRAIN, "");
    run_close(&run);
}

Test(worker_segment, a_final_error_ends_the_lease_and_late_outcomes_are_ignored)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    commit_answer(&run, error_make(GM_STALE));
    cr_assert(run.stage.did.stop && !run.stage.did.segment.active);
    step_done(&run, 10);
    cr_assert(run.stage.did.ask == NULL && !run.stage.did.segment.step);
    (void)asked_again_after(&run.stage);
    asks(&run.stage, GM_MESSAGE_LEASE_ASK);
    run_close(&run);
}

Test(worker_segment, what_the_broker_has_lost_is_sent_again_once)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 1, GM_PPM, PLENTY);
    step_done(&run, 10);
    (void)attestation_await(&run);
    uint64_t upload = state_upload_begin(&run);
    evidence_transfer_complete(&run);
    run.uploading = false;
    segment_event_send(
        &run, (struct gm_worker_event){.kind = GM_WORKER_EVIDENCE_SENT, .status = GM_PEER});
    wait_ms(&run, 1000);
    cr_assert(run.telling, "a failed upload is announced again");
    for (uint32_t time = 1; time <= 2; time++) {
        evidence_transfers_complete(&run);
        cr_assert_eq(run.delivered, time);
        segment_event_send(
            &run, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = upload});
        asks(&run.stage, GM_MESSAGE_UPLOADED);
        const struct gm_message lost = error_make(GM_NOT_FOUND);
        segment_event_send(&run, (struct gm_worker_event){.kind = GM_WORKER_REPLY,
                                                          .number = run.stage.did.number,
                                                          .message = &lost});
        cr_assert_eq(run.stage.did.upload, time == 1);
        upload = run.stage.did.number;
    }
    cr_assert(!gm_worker_lease_held(run.stage.worker));
    run_close(&run);
}

/* ---- segments that end early ---- */

Test(worker_segment, the_owner_ends_a_segment_without_losing_its_steps)
{
    static const enum gm_worker_event_kind words[] = {GM_WORKER_DRAIN, GM_WORKER_LAST,
                                                      GM_WORKER_SUSPEND, GM_WORKER_LEAVE};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        struct run run;
        run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
        step_done(&run, 10);
        event_send(&run, words[i]);
        cr_assert_eq(run.stage.did.segment.abandon, i >= 2);
        if (i >= 2)
            device_fails(&run, GM_CANCELLED);
        else
            step_done(&run, 10);
        cr_assert(!run.stepping);
        cr_assert_eq(attestation_await(&run).work.record_count, i >= 2 ? 1 : 2);
        event_send(&run, words[i]);
        cr_assert(gm_worker_lease_held(run.stage.worker) && !run.stage.did.stop);
        run_close(&run);
    }
}

Test(worker_segment, a_pause_within_a_step_does_not_end_it)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, 0, PLENTY);
    event_send(&run, GM_WORKER_LAST);
    event_send(&run, GM_WORKER_RESUME);
    step_done(&run, 10);
    cr_assert(run.stepping);
    run_close(&run);
}

Test(worker_segment, without_a_step_it_is_released)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    event_send(&run, GM_WORKER_SUSPEND);
    lease_release_expect(&run, GM_RELEASE_SUSPEND, "suspended");
    run_close(&run);
}

Test(worker_segment, the_broker_may_have_it_finished)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    struct gm_message message = commit_reply_make(&run);
    message.committed.finish = 1;
    commit_answer(&run, message);
    step_done(&run, 10);
    cr_assert_eq(attestation_await(&run).work.record_count, 2);
    run_close(&run);
}

Test(worker_segment, divergence_is_attested_even_of_the_first_step)
{
    const struct gm_worker_stepped stepped = {.diverged = true};
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    run.stepping = false;
    segment_event_send(&run,
                       (struct gm_worker_event){.kind = GM_WORKER_STEP_DONE, .stepped = &stepped});
    cr_assert_eq(attestation_await(&run).work.status, GM_WORK_DIVERGED);
    run_close(&run);
}

Test(worker_segment, a_failed_step_is_retried_or_ends_the_segment_and_a_lost_device_the_lease)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    device_fails(&run, GM_TIMEOUT);
    cr_assert(!run.stepping);
    wait_ms(&run, 1000);
    cr_assert(run.stepping);
    device_fails(&run, GM_NO_MEMORY);
    cr_assert_eq(attestation_await(&run).work.record_count, 1);
    run_close(&run);

    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    device_fails(&run, GM_UNAVAILABLE);
    lease_release_expect(&run, GM_RELEASE_FAILURE, "it failed");
    answer(&run.stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert(run.stage.did.reopen);
    run_close(&run);
}

/* ---- a broker that breaks the protocol ---- */

Test(worker_segment, a_segment_is_refused_unless_it_was_asked_for)
{
    struct run run;
    run_lease(&run, GM_SEGMENT_TRAIN, 5, SOME_PPM, 0);
    ended(&run.stage, GM_UNTRUSTED);
    run_close(&run);
}

Test(worker_segment, only_the_committed_nonce_and_the_drawn_audits_are_answered)
{
    static const char *const why[] = {"nonce",         "has 2 steps", "the draw does not give",
                                      "the draw does", "out of turn", "another statement"};
    for (size_t i = 0; i < sizeof why / sizeof *why; i++) {
        struct run run;
        run_open(&run, GM_SEGMENT_TRAIN, 5, i == 2 ? 0 : GM_PPM, PLENTY);
        step_done(&run, 10);
        struct gm_segment_draw draw = audit_draw_of(&run, 0);
        struct gm_message message = commit_reply_make(&run);
        run.queries.size_bytes = run.query_count = 0;
        message.committed.nonce[0] ^= i == 0;
        message.committed.count += i == 1;
        if (i == 2 || i == 3)
            draw = (struct gm_segment_draw){.count = 1, .tasks = {2}};
        run.stage.lease.lease[0] ^= i == 5;
        query_add(&run, i == 4 ? GM_QUERY_TILE : GM_QUERY_AUDIT, 0, &draw);
        commit_answer(&run, message);
        lease_release_expect(&run, GM_RELEASE_FAILURE, why[i]);
        run_close(&run);
    }
}

Test(worker_segment, a_verdict_is_still_asked_for_after_hours)
{
    struct stage stage;
    const struct gm_message pending = {.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_PENDING}};
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    judged(&stage, GM_VERDICT_PENDING);
    for (int i = 0; i < 600; i++) {
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_LEASE_NONE});
        tick_after(&stage, 64000);
        asks(&stage, GM_MESSAGE_VERDICT_ASK);
        answer(&stage, pending);
    }
    stage_close(&stage);
}

/* ---- replicas of DiLoCo ---- */

/* Sets up a worker that has done the first step of the first round's third DiLoCo replica. No test
   reaches the replica's last step. */
static void replica_open(struct run *run, enum gm_segment_purpose purpose)
{
    run_lease(run, purpose, FIRST_STEP / 2, SOME_PPM, PLENTY);
    run->recipe.diloco = (struct gm_diloco){
        .replicas = 4, .inner_steps = FIRST_STEP / 2, .step_count = 100, .inner = true};
    const struct gm_worker_opened opened = {&run->recipe, run->cost};
    segment_event_send(
        run, (struct gm_worker_event){.kind = GM_WORKER_SEGMENT_OPENED, .opened = &opened});
    step_done(run, 10);
}

Test(worker_segment, an_unfinished_replica_goes_back_once_its_audits_are_answered)
{
    for (int drains = 0; drains < 2; drains++) {
        struct run run;
        replica_open(&run, GM_SEGMENT_TRAIN);
        event_send(&run, drains ? GM_WORKER_DRAIN : GM_WORKER_SUSPEND);
        step_done(&run, 10);
        while (run.proving || run.commit_number != 0) {
            if (run.proving)
                evidence_made(&run);
            else
                commit_accept(&run);
        }
        cr_assert(run.telling && !run.stepping && !run.stage.did.segment.state);
        evidence_transfers_complete(&run);
        cr_assert_eq(run.delivered, run.query_count);
        lease_release_expect(&run, drains ? GM_RELEASE_DRAIN : GM_RELEASE_SUSPEND,
                             "lost without pay: 2 steps");
        cr_assert_not_null(strstr(run.stage.did.text, "from step 0 (round 1, replica 3)"));
        run_close(&run);
    }
}

Test(worker_segment, a_replica_goes_on_while_the_owner_lets_the_worker_keep_its_lease)
{
    struct run run;
    replica_open(&run, GM_SEGMENT_TRAIN);
    event_send(&run, GM_WORKER_LAST);
    step_done(&run, 10);
    cr_assert(run.stepping && gm_worker_in_replica(run.stage.worker));
    run_close(&run);
}

Test(worker_segment, a_replica_that_the_broker_ends_or_that_is_replayed_is_attested_as_it_is)
{
    for (int replay = 0; replay < 2; replay++) {
        struct run run;
        replica_open(&run, replay ? GM_SEGMENT_REPLAY : GM_SEGMENT_TRAIN);
        struct gm_message message = commit_reply_make(&run);
        message.committed.finish = !replay;
        commit_answer(&run, message);
        event_send(&run, GM_WORKER_DRAIN);
        step_done(&run, 10);
        cr_assert_eq(attestation_await(&run).work.record_count, 2);
        cr_assert_not(run.stage.did.segment.state);
        run_close(&run);
    }
}

/* Sets up a DiLoCo replica for a worker with `left_ms` to run, whose benchmark predicts 5 s per
   step. */
static void replica_open_with(struct run *run, enum gm_segment_purpose purpose, uint64_t left_ms)
{
    run_lease(run, purpose, FIRST_STEP / 2, 0, PLENTY);
    run->recipe.diloco = (struct gm_diloco){
        .replicas = 4, .inner_steps = FIRST_STEP / 2, .step_count = 100, .inner = true};
    const struct gm_worker_opened opened = {&run->recipe, run->cost};
    segment_event_send(run, (struct gm_worker_event){.kind = GM_WORKER_TICK,
                                                     .due_ms = run->stage.now_ms + left_ms});
    segment_event_send(
        run, (struct gm_worker_event){.kind = GM_WORKER_SEGMENT_OPENED, .opened = &opened});
}

Test(worker_segment, a_replica_that_the_benchmark_puts_past_the_end_is_declined)
{
    struct run run;
    replica_open_with(&run, GM_SEGMENT_TRAIN, FIRST_STEP / 2 * 4000);
    lease_release_expect(&run, GM_RELEASE_FAILURE, "s left, so it declines job");
    cr_assert(run.stage.did.ask->release.declined && !run.stepping);
    run_close(&run);

    replica_open_with(&run, GM_SEGMENT_REPLAY, FIRST_STEP / 2 * 4000);
    cr_assert(run.stepping);
    run_close(&run);
}

Test(worker_segment, a_replica_goes_back_when_its_steps_are_too_slow_but_not_for_one_pause)
{
    for (int slow = 0; slow < 2; slow++) {
        struct run run;
        replica_open_with(&run, GM_SEGMENT_TRAIN, FIRST_STEP / 2 * 6000);
        step_done(&run, 20000);
        step_done(&run, slow ? 9000 : 1000);
        step_done(&run, slow ? 9000 : 1000);
        cr_assert_eq(run.stepping, !slow);
        while (slow && run.commit_number != 0)
            commit_accept(&run);
        if (slow)
            lease_release_expect(&run, GM_RELEASE_FAILURE, "the replica needs about");
        run_close(&run);
    }
}
