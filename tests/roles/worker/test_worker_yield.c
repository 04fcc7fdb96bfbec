/* Tests when a worker closes its device to give it back to the owner, and how it reopens the
   device. */
#include <string.h>

#include "gm_test.h"
#include "segment_stage.h"

enum { PLENTY = 1 << 20, SOME_PPM = 20000, MINUTE_MS = 60000 };

static const struct gm_message ok = {.type = GM_MESSAGE_OK};

static void event_send(struct run *run, enum gm_worker_event_kind kind)
{
    segment_event_send(run, (struct gm_worker_event){.kind = kind});
}

static void numbered_event_send(struct stage *stage, enum gm_worker_event_kind kind,
                                uint64_t number)
{
    step(stage, (struct gm_worker_event){.kind = kind, .number = number});
}

/* Tells the worker to yield to the owner's game during its second step, which it abandons. */
static void worker_yield_to_game(struct run *run)
{
    event_send(run, GM_WORKER_YIELD);
    cr_assert(run->stage.did.segment.abandon && !run->stage.did.close);
    device_fails(run, GM_CANCELLED);
}

/* ---- closing ---- */

Test(yield, a_device_without_results_is_closed_at_once_and_then_offers_what_is_free)
{
    static const enum gm_worker_event_kind words[] = {GM_WORKER_SUSPEND, GM_WORKER_LEAVE,
                                                      GM_WORKER_YIELD};
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    /* Close the device 30 times. A device that had failed that often would be given up, but
       yielding is no failure. */
    for (uint8_t i = 1; i <= 30; i++) {
        struct gm_worker_offer offer = offer_make(&stage);
        offer.memory_bytes -= i;
        leased(&stage, i);
        plain(&stage, words[i % 3]);
        cr_assert(stage.did.stop && stage.did.close);
        cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_SUSPEND);
        answer(&stage, ok);
        plain(&stage, GM_WORKER_LAST);
        tick_after(&stage, 10 * MINUTE_MS);
        cr_assert(!stage.did.reopen && !stage.did.close && stage.did.ask == NULL);
        plain(&stage, GM_WORKER_RESUME);
        cr_assert(stage.did.reopen && !stage.did.lost);
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_OPENED,
                                              .number = stage.did.number,
                                              .offer = &offer});
        asks(&stage, GM_MESSAGE_HELLO);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
        cr_assert_eq(stage.did.ask->lease_ask.memory_bytes, offer.memory_bytes);
        cr_assert_eq(gm_worker_returned_count(stage.worker), i);
    }
    stage_close(&stage);
}

Test(yield, a_short_pause_closes_nothing)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    plain(&stage, GM_WORKER_LAST);
    cr_assert_not(stage.did.close);
    plain(&stage, GM_WORKER_RESUME);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

Test(yield, a_segment_answers_its_audit_and_uploads_from_ram_however_long_that_takes)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    worker_yield_to_game(&run);
    cr_assert(gm_worker_yields_after_broker(run.stage.worker), "the commit may draw an audit");
    cr_assert_not(gm_worker_yields_after_audit(run.stage.worker));
    commit_accept(&run);
    cr_assert(run.proving && !run.stage.did.close);
    cr_assert(gm_worker_yields_after_audit(run.stage.worker));
    cr_assert_eq(attestation_await(&run).work.record_count, 1);
    cr_assert(run.stage.did.close && run.stage.did.saves_state, "it waits for the receipt");
    cr_assert_not(gm_worker_yields_after_audit(run.stage.worker));
    receipted(&run.stage);
    const uint64_t upload = run.stage.did.number;
    numbered_event_send(&run.stage, GM_WORKER_UPLOAD_FREE, upload);
    cr_assert(run.stage.did.segment.state && run.stage.did.pass->device == GM_WORKER_CLOSED);
    wait_ms(&run, 5 * MINUTE_MS);
    while (run.telling || run.uploading)
        evidence_transfer_complete(&run);
    numbered_event_send(&run.stage, GM_WORKER_UPLOAD_DONE, upload);
    asks(&run.stage, GM_MESSAGE_UPLOADED);
    cr_assert_eq(gm_worker_returned_count(run.stage.worker), 0);
    run_close(&run);
}

Test(yield, a_broker_that_is_away_is_not_called_an_audit)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    worker_yield_to_game(&run);
    wait_ms(&run, MINUTE_MS - 10000);
    cr_assert(gm_worker_yields_after_broker(run.stage.worker));
    cr_assert_not(gm_worker_yields_after_audit(run.stage.worker));
    wait_ms(&run, 9000);
    cr_assert(run.stage.did.close);
    cr_assert_not_null(strstr(run.stage.did.text, "wait in RAM"));
    run_close(&run);
}

Test(yield, a_worker_that_waits_asks_for_the_verdicts_of_one_that_has_yielded)
{
    enum { EARLIER = 2 * GM_WORKER_PENDING_MAX };
    struct stage yielded, waiting;
    struct gm_buf queue;
    gm_buf_init(&queue, PLENTY);
    for (int i = 0; i < EARLIER; i++)
        gm_buf_append(&queue, (uint8_t[GM_ID_BYTES]){(uint8_t)i, 0xff}, GM_ID_BYTES);
    stage_open(&yielded);
    greeted(&yielded);
    leased(&yielded, 1);
    (void)computed(&yielded, false);
    receipted(&yielded);
    uploaded(&yielded);
    judged(&yielded, GM_VERDICT_PENDING);
    plain(&yielded, GM_WORKER_YIELD);
    gm_worker_unsettled_share(yielded.worker, &queue);
    cr_assert_not(gm_worker_is_engaged(yielded.worker));
    stage_open_second(&waiting);
    plain(&waiting, GM_WORKER_START);
    for (int i = 0; i <= EARLIER; i++) {
        const uint8_t earlier[GM_ID_BYTES] = {(uint8_t)i, 0xff};
        gm_worker_unsettled_share(waiting.worker, &queue);
        if (waiting.did.ask == NULL)
            tick_after(&waiting, 1);
        asks(&waiting, GM_MESSAGE_VERDICT_ASK);
        cr_assert_arr_eq(waiting.did.ask->verdict_ask.lease,
                         i < EARLIER ? earlier : yielded.lease.lease, GM_ID_BYTES);
        answer(&waiting, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                             .verdict = {.state = GM_VERDICT_ACCEPTED}});
    }
    cr_assert(queue.size_bytes == 0 && !gm_worker_is_engaged(waiting.worker));
    gm_buf_fini(&queue);
    stage_close(&yielded);
    stage_close(&waiting);
}

Test(yield, a_twin_saves_its_state_and_does_not_wait_for_a_silent_broker)
{
    struct run run;
    run_open(&run, GM_SEGMENT_REPLAY, 50, 0, PLENTY);
    step_done(&run, 10);
    commit_accept(&run);
    wait_ms(&run, 10000);
    cr_assert_neq(run.commit_number, 0);
    worker_yield_to_game(&run);
    asks(&run.stage, GM_MESSAGE_ATTEST);
    cr_assert(run.stage.did.close && run.stage.did.saves_state);
    unreached(&run.stage);
    wait_ms(&run, 2 * MINUTE_MS);
    asks(&run.stage, GM_MESSAGE_ATTEST);
    receipted(&run.stage);
    run_close(&run);
}

Test(yield, an_audit_keeps_the_device_for_less_than_a_minute_but_for_a_pause_without_limit)
{
    for (int yields = 0; yields < 2; yields++) {
        struct run run;
        run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
        step_done(&run, 10);
        commit_accept(&run);
        step_done(&run, 10);
        cr_assert(run.proving);
        event_send(&run, yields ? GM_WORKER_YIELD : GM_WORKER_LEAVE);
        wait_ms(&run, MINUTE_MS - 10000);
        cr_assert(!run.stage.did.stop && !run.stage.did.close);
        wait_ms(&run, 9000);
        cr_assert_eq(run.stage.did.stop, yields);
        cr_assert_eq(run.stage.did.close, yields);
        cr_assert_eq(gm_worker_returned_count(run.stage.worker), (uint64_t)yields);
        run_close(&run);
    }
}

/* ---- parking ---- */

static void audits_answer(struct run *run)
{
    while (run->proving || run->telling || run->uploading || run->commit_number != 0) {
        if (run->proving)
            evidence_made(run);
        else if (run->commit_number != 0)
            commit_accept(run);
        else
            evidence_transfer_complete(run);
    }
}

/* Sets up a worker whose owner has come back during the second step of a replica. */
static void replica_park(struct run *run, enum gm_segment_purpose purpose,
                         enum gm_worker_event_kind word)
{
    run_lease(run, purpose, FIRST_STEP / 2, SOME_PPM, PLENTY);
    run->recipe.diloco = (struct gm_diloco){
        .replicas = 4, .inner_steps = FIRST_STEP / 2, .step_count = 100, .inner = true};
    const struct gm_worker_opened opened = {&run->recipe, run->cost};
    segment_event_send(
        run, (struct gm_worker_event){.kind = GM_WORKER_SEGMENT_OPENED, .opened = &opened});
    step_done(run, 10);
    event_send(run, word);
    device_fails(run, GM_CANCELLED);
    commit_accept(run);
    cr_assert(run->proving && !run->stage.did.close, "the audit comes first");
    evidence_made(run);
    cr_assert(run->stage.did.close && run->stage.did.parks && run->telling);
    audits_answer(run);
}

Test(yield, a_replica_and_its_replay_go_on_when_the_owner_has_left_again)
{
    for (int i = 0; i < 4; i++) {
        struct run run;
        replica_park(&run, i < 2 ? GM_SEGMENT_TRAIN : GM_SEGMENT_REPLAY,
                     i % 2 ? GM_WORKER_YIELD : GM_WORKER_LEAVE);
        wait_ms(&run, (i < 2 ? 11 : 1) * MINUTE_MS + 30000);
        audits_answer(&run);
        event_send(&run, GM_WORKER_LAST);
        cr_assert(!run.stepping && gm_worker_is_parked(run.stage.worker));
        event_send(&run, GM_WORKER_RESUME);
        cr_assert(run.stepping && run.stage.did.segment.reopens);
        step_done(&run, 10);
        cr_assert(run.stepping && !run.stage.did.segment.reopens);
        cr_assert_eq(gm_worker_returned_count(run.stage.worker), 0);
        run_close(&run);
    }
}

Test(yield, a_parked_replica_goes_back_before_its_deadline_or_when_the_worker_ends)
{
    for (int drains = 0; drains < 2; drains++) {
        struct run run;
        replica_park(&run, GM_SEGMENT_TRAIN, GM_WORKER_YIELD);
        if (drains)
            event_send(&run, GM_WORKER_DRAIN);
        else
            wait_ms(&run, 12 * MINUTE_MS - 5000);
        asks(&run.stage, GM_MESSAGE_RELEASE);
        cr_assert_not(run.stage.did.segment.active, "its memory is freed");
        run_close(&run);
    }
}

Test(yield, a_parked_replica_that_the_broker_ends_is_attested_without_the_device)
{
    struct run run;
    replica_park(&run, GM_SEGMENT_TRAIN, GM_WORKER_LEAVE);
    wait_ms(&run, 5 * MINUTE_MS);
    struct gm_message message = commit_reply_make(&run);
    message.committed.finish = 1;
    commit_answer(&run, message);
    asks(&run.stage, GM_MESSAGE_ATTEST);
    run_close(&run);
}

/* Lets the owner start a game while the broker does not answer, until the device is closed. */
static void segment_park(struct run *run)
{
    worker_yield_to_game(run);
    wait_ms(run, MINUTE_MS - 1000);
    cr_assert(run->stage.did.close && run->stage.did.parks && !run->stage.did.stop);
    segment_event_send(run, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY});
    wait_ms(run, 10 * MINUTE_MS);
    cr_assert(gm_worker_is_parked(run->stage.worker));
}

Test(yield, steps_that_an_absent_broker_could_not_take_are_delivered_without_the_device)
{
    struct run run;
    run_open(&run, GM_SEGMENT_REPLAY, 50, 0, PLENTY);
    step_done(&run, 10);
    step_done(&run, 10);
    segment_park(&run);
    cr_assert_eq(attestation_await(&run).work.record_count, 2);
    receipted(&run.stage);
    cr_assert(run.stage.did.upload && !run.stage.did.reopen && !run.stage.did.segment.reopens);
    run_close(&run);
}

Test(yield, the_audit_of_a_parked_segment_waits_for_the_device_and_no_likely_one_is_risked)
{
    struct run run;
    run_open(&run, GM_SEGMENT_TRAIN, 50, SOME_PPM, PLENTY);
    step_done(&run, 10);
    step_done(&run, 10);
    segment_park(&run);
    commit_accept(&run);
    wait_ms(&run, 5 * MINUTE_MS);
    cr_assert(run.query_count == 1 && !run.proving && run.commit_number == 0);
    event_send(&run, GM_WORKER_RESUME);
    cr_assert(run.proving && run.stage.did.segment.reopens);
    cr_assert_eq(attestation_await(&run).work.record_count, 2);
    run_close(&run);
}

Test(yield, a_shard_is_answered_for_and_its_upload_moves_to_ram)
{
    for (int early = 0; early < 2; early++) {
        struct stage stage;
        stage_open(&stage);
        greeted(&stage);
        leased(&stage, 1);
        (void)computed(&stage, false);
        challenged(&stage);
        const struct gm_worker_actions answering = stage.did;
        if (early) {
            plain(&stage, GM_WORKER_YIELD);
            cr_assert(!stage.did.stop && gm_worker_yields_after_audit(stage.worker));
            stage.did = answering;
        }
        (void)answered(&stage);
        answer(&stage, ok);
        if (!early) {
            cr_assert_not(stage.did.from_ram);
            plain(&stage, GM_WORKER_YIELD);
            cr_assert(stage.did.stop);
        }
        cr_assert(stage.did.upload && stage.did.from_ram && !stage.did.close);
        numbered_event_send(&stage, GM_WORKER_UPLOAD_FREE, stage.did.number);
        cr_assert(stage.did.close && stage.did.upload);
        uploaded(&stage);
        stage_close(&stage);
    }
}

/* The device's other worker instance has ended or is uploading too, so neither is using the
   device. */
Test(yield, a_free_device_is_closed_by_a_worker_that_uploads_or_has_drained)
{
    for (int drained = 0; drained < 2; drained++) {
        struct stage stage;
        stage_open(&stage);
        greeted(&stage);
        leased(&stage, 1);
        (void)computed(&stage, false);
        receipted(&stage);
        numbered_event_send(&stage, GM_WORKER_UPLOAD_FREE, stage.did.number);
        const struct gm_worker_turn turn = *stage.did.pass;
        const uint64_t upload = stage.did.number;
        plain(&stage, GM_WORKER_DRAIN);
        if (drained) {
            numbered_event_send(&stage, GM_WORKER_UPLOAD_DONE, upload);
            answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                               .verdict.state = GM_VERDICT_ACCEPTED});
            ended(&stage, GM_OK);
        }
        cr_assert_not(gm_worker_takes_turn(stage.worker, &turn));
        plain(&stage, GM_WORKER_YIELD);
        cr_assert(!stage.did.stop && gm_worker_takes_turn(stage.worker, &turn));
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TURN, .turn = &turn});
        cr_assert(stage.did.close && stage.did.pass != NULL);
        cr_assert_not(gm_worker_takes_turn(stage.worker, stage.did.pass));
        cr_assert_eq(gm_worker_lease_held(stage.worker), !drained);
        stage_close(&stage);
    }
}

/* ---- opening ---- */

Test(yield, a_device_that_is_being_opened_is_closed_again)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    plain(&stage, GM_WORKER_YIELD);
    plain(&stage, GM_WORKER_RESUME);
    cr_assert(stage.did.reopen);
    plain(&stage, GM_WORKER_YIELD);
    cr_assert(stage.did.close);
    stage_close(&stage);
}

static uint64_t reopen_delay_ms(struct stage *stage)
{
    const uint64_t start_ms = stage->now_ms;
    while (!stage->did.reopen) {
        cr_assert(stage->did.ask == NULL && stage->now_ms - start_ms < 2 * MINUTE_MS);
        tick_after(stage, 100);
    }
    return stage->now_ms - start_ms;
}

Test(yield, a_card_that_does_not_open_is_named_once_and_tried_for_ever_unless_the_owner_is_there)
{
    for (int at_start = 0; at_start < 2; at_start++) {
        struct stage stage;
        uint64_t waits_ms[200];
        int lines = 0;
        stage_open(&stage);
        if (at_start) {
            stage.unopened = "it is busy";
            stage_restart(&stage);
            plain(&stage, GM_WORKER_START);
            cr_assert_str_eq(gm_worker_unopened(stage.worker), "it is busy");
        } else {
            greeted(&stage);
            plain(&stage, GM_WORKER_YIELD);
            plain(&stage, GM_WORKER_RESUME);
        }
        for (int i = 0; i < 200; i++) {
            waits_ms[i] = reopen_delay_ms(&stage);
            step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_MISSING,
                                                  .number = stage.did.number,
                                                  .status = GM_UNAVAILABLE,
                                                  .text = "it is still busy"});
            lines += stage.did.text != NULL;
        }
        cr_assert_eq(lines, !at_start, "at the start, whoever opens the devices names it");
        cr_assert(waits_ms[1] < waits_ms[3] && waits_ms[3] < waits_ms[199]);
        cr_assert_str_eq(gm_worker_unopened(stage.worker), "it is still busy");
        plain(&stage, GM_WORKER_LAST);
        tick_after(&stage, 10 * MINUTE_MS);
        cr_assert_not(stage.did.reopen);
        plain(&stage, GM_WORKER_RESUME);
        reopened(&stage);
        asks(&stage, at_start ? GM_MESSAGE_HELLO : GM_MESSAGE_LEASE_ASK);
        cr_assert_str_empty(gm_worker_unopened(stage.worker));
        stage_close(&stage);
    }
}
