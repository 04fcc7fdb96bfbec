/* What a worker decides when time passes, when answers come late, and when its owner speaks. */
#include "gm_test.h"

#include <string.h>

#include "stage.h"

/* ---- heartbeats ---- */

static void heartbeat_answer(struct stage *stage, uint64_t live)
{
    struct gm_message message = {.type = GM_MESSAGE_HEARTBEAT_OK, .heartbeat_ok = {.live = live}};
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY, .message = &message});
}

static void beats(struct stage *stage)
{
    for (int i = 0; i < 1000 && !stage->did.heartbeat; i++)
        tick_after(stage, 10);
    cr_assert(stage->did.heartbeat);
}

Test(worker, beats_as_often_as_the_broker_wants_and_one_at_a_time)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    tick_after(&stage, 10 * HEARTBEAT_MS);
    cr_assert_not(stage.did.heartbeat, "without a lease there is nothing to say");
    /* The tick took the place of the question in `did`. */
    struct gm_message lease;
    lease_make(&stage, 1);
    lease = lease_message(&stage, &stage.broker);
    reply(&stage, 2, &lease);
    cr_assert(stage.did.run);
    int count = 0;
    for (int i = 0; i < 100; i++) {
        tick_after(&stage, 100);
        count += stage.did.heartbeat;
        if (stage.did.heartbeat) {
            cr_assert_arr_eq(stage.did.lease, stage.lease.lease, GM_ID_BYTES);
            heartbeat_answer(&stage, 1);
        }
    }
    cr_assert_eq(count, 10000 / HEARTBEAT_MS);
    beats(&stage);
    tick_after(&stage, 10 * HEARTBEAT_MS);
    cr_assert_not(stage.did.heartbeat, "the last one is still on its way");
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY}); /* it was lost */
    plain(&stage, GM_WORKER_TICK);
    cr_assert(stage.did.heartbeat);
    stage_close(&stage);
}

/* What says so comes with the answer to the report, and with the receipt that it was no silence. */
Test(worker, a_heartbeat_that_is_overtaken_by_the_report_ends_nothing)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    (void)computed(&stage, false);
    receipted(&stage);
    const uint64_t upload = stage.did.number;
    beats(&stage);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = upload});
    asks(&stage, GM_MESSAGE_UPLOADED);
    const uint64_t report = stage.did.number;
    heartbeat_answer(&stage, 0);
    cr_assert(!stage.did.stop && stage.did.ask == NULL);
    const struct gm_message verdict = {.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}};
    reply(&stage, report, &verdict);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

Test(worker, stops_when_a_heartbeat_says_that_the_lease_is_over)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    uint64_t run = stage.did.number;
    beats(&stage);
    heartbeat_answer(&stage, 0);
    cr_assert(stage.did.stop && !stage.did.end);
    (void)asked_again_after(&stage);
    leased(&stage, 2);
    uint64_t second = stage.did.number;
    step(&stage, (struct gm_worker_event){
                     .kind = GM_WORKER_TASK_DONE, .number = run, .done = done_make(false)});
    cr_assert_null(stage.did.ask, "the result of the lease that is over is not heard");
    stage.did.number = second;
    (void)computed(&stage, false);
    stage_close(&stage);
}

Test(worker, a_late_heartbeat_of_the_lease_before_says_nothing_of_this_one)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    uint64_t run = stage.did.number;
    beats(&stage);
    stage.did.number = run;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    judged(&stage, GM_VERDICT_ACCEPTED);
    leased(&stage, 2);
    heartbeat_answer(&stage, 0); /* the first lease is over: true, and no news */
    cr_assert_not(stage.did.stop);
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_RUNNING);
    beats(&stage);
    heartbeat_answer(&stage, 0);
    cr_assert(stage.did.stop);
    stage_close(&stage);
}

/* ---- answers to what nobody waits for any more ---- */

Test(worker, late_answers_are_not_heard)
{
    struct stage stage;
    stage_open(&stage);
    plain(&stage, GM_WORKER_START);
    uint64_t hello = stage.did.number;
    unreached(&stage);
    struct gm_message ok = {.type = GM_MESSAGE_HELLO_OK};
    reply(&stage, hello, &ok);
    cr_assert(stage.did.ask == NULL && !stage.did.end);
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_RESTING);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_HELLO);
    uint64_t again = stage.did.number;
    reply(&stage, hello, &ok);
    cr_assert_null(stage.did.ask);
    reply(&stage, again, &ok);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    uint64_t ask = stage.did.number;
    reply(&stage, again, &ok);
    cr_assert(stage.did.ask == NULL && !stage.did.end);
    stage.did.number = ask;
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = ask + 1});
    cr_assert(stage.did.ask == NULL && !stage.did.end);
    stage_close(&stage);
}

/* ---- the owner ---- */

Test(worker, drains_at_once_when_it_holds_nothing)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    plain(&stage, GM_WORKER_DRAIN);
    ended(&stage, GM_OK);
    stage_close(&stage);
    stage_open(&stage);
    greeted(&stage);
    plain(&stage, GM_WORKER_SUSPEND);
    plain(&stage, GM_WORKER_DRAIN);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

Test(worker, drains_after_the_lease_it_holds)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    uint64_t run = stage.did.number;
    plain(&stage, GM_WORKER_DRAIN);
    cr_assert_not(stage.did.end);
    stage.did.number = run;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    struct gm_message verdict = {.type = GM_MESSAGE_VERDICT};
    verdict.verdict.state = GM_VERDICT_ACCEPTED;
    answer(&stage, verdict);
    ended(&stage, GM_OK);
    cr_assert_eq(gm_worker_done_count(stage.worker), 1);
    stage_close(&stage);
}

static void suspends(struct stage *stage)
{
    plain(stage, GM_WORKER_SUSPEND);
    cr_assert(stage->did.stop);
    asks(stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage->did.ask->release.reason, GM_RELEASE_SUSPEND);
    cr_assert_arr_eq(stage->did.ask->release.lease, stage->lease.lease, GM_ID_BYTES);
}

Test(worker, gives_the_machine_back_and_takes_it_again)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    uint64_t run = stage.did.number;
    suspends(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_SUSPENDED);
    step(&stage, (struct gm_worker_event){
                     .kind = GM_WORKER_TASK_DONE, .number = run, .done = done_make(false)});
    tick_after(&stage, 600000);
    cr_assert(stage.did.ask == NULL && !stage.did.heartbeat && !stage.did.run);
    plain(&stage, GM_WORKER_RESUME);
    reopened(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    one_lease(&stage, 2);
    stage_close(&stage);
}

Test(worker, suspended_while_it_asks_it_gives_back_the_lease_that_comes)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    uint64_t asked = stage.did.number;
    plain(&stage, GM_WORKER_SUSPEND);
    cr_assert_str_eq(stage.did.text, "suspended");
    lease_make(&stage, 4);
    struct gm_message message = lease_message(&stage, &stage.broker);
    reply(&stage, asked, &message);
    cr_assert_not(stage.did.run);
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_SUSPEND);
    cr_assert_arr_eq(stage.did.ask->release.lease, stage.lease.lease, GM_ID_BYTES);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_SUSPENDED);
    plain(&stage, GM_WORKER_RESUME);
    reopened(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    one_lease(&stage, 5);
    stage_close(&stage);
}

Test(worker, a_resume_that_overtakes_the_release_is_not_forgotten)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    suspends(&stage);
    uint64_t release = stage.did.number;
    plain(&stage, GM_WORKER_RESUME);
    struct gm_message ok = {.type = GM_MESSAGE_OK};
    reply(&stage, release, &ok);
    reopened(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    /* And the other way round, with a drain on top. */
    leased(&stage, 2);
    suspends(&stage);
    release = stage.did.number;
    plain(&stage, GM_WORKER_DRAIN);
    cr_assert_not(stage.did.end, "the release is still on its way");
    reply(&stage, release, &ok);
    ended(&stage, GM_OK);
    stage_close(&stage);
}

Test(worker, suspended_before_it_was_known_it_still_says_hello_first)
{
    struct stage stage;
    stage_open(&stage);
    plain(&stage, GM_WORKER_START);
    unreached(&stage);
    plain(&stage, GM_WORKER_SUSPEND);
    tick_after(&stage, 60000);
    cr_assert_null(stage.did.ask);
    plain(&stage, GM_WORKER_RESUME);
    reopened(&stage);
    asks(&stage, GM_MESSAGE_HELLO);
    stage_close(&stage);
}

Test(worker, a_task_that_fails_is_given_back_with_the_reason)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                          .number = stage.did.number,
                                          .status = GM_NO_MEMORY,
                                          .text = "a tensor did not fit"});
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_FAILURE);
    cr_assert(gm_bytes_equal(stage.did.ask->release.text, gm_message_text("a tensor did not fit")));
    unreached(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK); /* its deadline ends it anyway */
    stage_close(&stage);
}

/* As when there is no disk for its data: the broker is not asked for the next one at once. */
Test(worker, keeps_a_lease_whose_inputs_do_not_come_while_the_broker_is_away)
{
    struct gm_worker_event failed = {
        .kind = GM_WORKER_TASK_FAILED, .status = GM_TIMEOUT, .text = "no answer"};
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    failed.number = stage.did.number;
    beats(&stage);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY});
    step(&stage, failed);
    cr_assert(stage.did.run && stage.did.ask == NULL);
    failed.number = stage.did.number;
    beats(&stage);
    heartbeat_answer(&stage, 1);
    step(&stage, failed);
    asks(&stage, GM_MESSAGE_RELEASE);
    stage_close(&stage);
}

Test(worker, the_more_tasks_fail_in_a_row_the_later_it_asks_for_another)
{
    struct stage stage;
    uint64_t before_ms = 0;
    stage_open(&stage);
    greeted(&stage);
    for (uint8_t i = 1; i < 12; i++) {
        leased(&stage, i);
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                              .number = stage.did.number,
                                              .status = GM_NO_SPACE,
                                              .text = "the data set does not fit"});
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
        const uint64_t waited_ms = i == 1 ? 0 : asked_again_after(&stage);
        asks(&stage, GM_MESSAGE_LEASE_ASK);
        cr_assert(i > 7 || i == 1 || waited_ms > before_ms);
        cr_assert_le(waited_ms, 75000);
        before_ms = waited_ms;
    }
    cr_assert_ge(before_ms, 60000);
    stage_close(&stage);
}

/* Before there is a challenge it costs nothing; the broker lets the job rest for this slot. */
Test(worker, gives_back_what_its_owner_does_not_want)
{
    static const char rules[] = "leave profile=exact-f32/1";
    struct stage stage;
    struct gm_policy policy;
    const struct gm_bytes text = {(const uint8_t *)rules, sizeof rules - 1};
    cr_assert_eq(gm_policy_parse("rules", text, gm_key_public_load, &policy, NULL), GM_OK);
    stage_open_choosy(&stage, &policy);
    greeted(&stage);
    lease_make(&stage, 1);
    const struct gm_message message = lease_message(&stage, &stage.broker);
    answer(&stage, message);
    cr_assert_not(stage.did.run);
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_FAILURE);
    cr_assert_eq(strncmp(stage.did.text, "line 1 of the policy leaves job ", 32), 0);
    stage_close(&stage);
}

Test(worker, says_that_a_job_is_unpaid)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    lease_make(&stage, 1);
    stage.lease.job[0] = 1;
    struct gm_message message = lease_message(&stage, &stage.broker);
    message.lease.unpaid = 1;
    answer(&stage, message);
    cr_assert(stage.did.run);
    cr_assert_not_null(strstr(stage.did.text, "takes unpaid work"));
    stage_close(&stage);
}

/* The command is asked before the task runs, in the place of the work. */
Test(worker, leaves_what_its_owners_command_does_not_want_and_asks_for_more_at_once)
{
    static const char rules[] = "ask owner=07 ./decide";
    struct stage stage;
    struct gm_policy policy;
    const struct gm_bytes text = {(const uint8_t *)rules, sizeof rules - 1};
    cr_assert_eq(gm_policy_parse("rules", text, gm_key_public_load, &policy, NULL), GM_OK);
    stage_open_choosy(&stage, &policy);
    greeted(&stage);
    for (uint8_t i = 1; i < 5; i++) {
        lease_make(&stage, i);
        struct gm_message message = lease_message(&stage, &stage.broker);
        message.lease.owner[0] = i == 4 ? 8 : 7;
        answer(&stage, message);
        cr_assert(stage.did.run);
        if (i == 4)
            break;
        cr_assert_str_eq(stage.did.command, "./decide");
        cr_assert_eq(strncmp(stage.did.deal->owner, "0700", 4), 0);
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                              .number = stage.did.number,
                                              .status = GM_REFUSED,
                                              .text = "./decide wants 2: leaves"});
        asks(&stage, GM_MESSAGE_RELEASE);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
        asks(&stage, GM_MESSAGE_LEASE_ASK);
    }
    cr_assert_null(stage.did.command, "another owner's");
    stage_close(&stage);
}

/* Between tasks, so that nobody counts on what a device would do if it did not rest. */
Test(worker, says_hello_again_when_it_works_more_slowly_to_keep_cool)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    const uint64_t run = stage.did.number;
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TICK, .rests_percent = 40});
    cr_assert_null(stage.did.ask);
    stage.did.number = run;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    asks(&stage, GM_MESSAGE_HELLO);
    cr_assert_eq(stage.did.ask->hello.flops_per_s, 600);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

/* A key was pressed: the lease may still be worth its while, another one is not. */
Test(worker, told_to_take_no_other_it_keeps_the_lease_it_has)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    uint64_t run = stage.did.number;
    plain(&stage, GM_WORKER_LAST);
    cr_assert(stage.did.ask == NULL && !stage.did.stop);
    beats(&stage);
    plain(&stage, GM_WORKER_RESUME);
    cr_assert(stage.did.ask == NULL && !stage.did.run, "it is still at it");
    plain(&stage, GM_WORKER_LAST);
    stage.did.number = run;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_SUSPENDED);
    cr_assert_null(stage.did.ask);
    plain(&stage, GM_WORKER_RESUME);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    plain(&stage, GM_WORKER_LAST);
    cr_assert_eq(gm_worker_phase(stage.worker), GM_WORKER_SUSPENDED);
    plain(&stage, GM_WORKER_RESUME);
    leased(&stage, 2);
    plain(&stage, GM_WORKER_LAST);
    plain(&stage, GM_WORKER_LEAVE);
    cr_assert(stage.did.stop);
    asks(&stage, GM_MESSAGE_RELEASE);
    stage_close(&stage);
}

Test(worker, suspended_while_it_drains_it_does_not_wait_for_its_last_verdicts)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    judged(&stage, GM_VERDICT_PENDING);
    leased(&stage, 2);
    uint64_t run = stage.did.number;
    tick_after(&stage, 600000);
    plain(&stage, GM_WORKER_DRAIN);
    stage.did.number = run;
    (void)computed(&stage, false);
    receipted(&stage);
    uploaded(&stage);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    asks(&stage, GM_MESSAGE_VERDICT_ASK);
    plain(&stage, GM_WORKER_SUSPEND);
    ended(&stage, GM_OK);
    stage_close(&stage);
}
