/* What a worker decides when its device is lost, and when it is there again. */
#include "gm_test.h"

#include <string.h>

#include "stage.h"

static const struct gm_worker_offer less = {
    .thread_count = 1, .memory_bytes = 1 << 20, .flops_per_s = 7, .profiles = 2};

static void lost(struct stage *stage, enum gm_worker_event_kind kind)
{
    step(stage, (struct gm_worker_event){.kind = kind,
                                         .number = stage->did.number,
                                         .status = GM_UNAVAILABLE,
                                         .text = "the cable is out"});
}

static void released(struct stage *stage)
{
    asks(stage, GM_MESSAGE_RELEASE);
    cr_assert_eq(stage->did.ask->release.reason, GM_RELEASE_FAILURE);
    cr_assert_eq(stage->did.ask->release.text.size_bytes, strlen("the cable is out"));
    cr_assert_arr_eq(stage->did.ask->release.text.data, "the cable is out", 16);
    cr_assert(stage->did.stop);
    answer(stage, (struct gm_message){.type = GM_MESSAGE_OK});
}

static void missing(struct stage *stage)
{
    cr_assert(stage->did.reopen);
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_MISSING,
                                         .number = stage->did.number,
                                         .status = GM_UNAVAILABLE,
                                         .text = "no such device"});
    cr_assert(!stage->did.end && !stage->did.reopen);
}

static void opened(struct stage *stage)
{
    cr_assert(stage->did.reopen);
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_OPENED,
                                         .number = stage->did.number,
                                         .offer = &less,
                                         .text = "there it is"});
}

static uint64_t reopened_after(struct stage *stage)
{
    uint64_t start_ms = stage->now_ms;
    for (int i = 0; i < 20000 && !stage->did.reopen; i++)
        tick_after(stage, 10);
    cr_assert(stage->did.reopen);
    return stage->now_ms - start_ms;
}

/* During a task or during the upload of its result: either way the result is gone. */
Test(device, a_lost_one_gives_its_lease_back_and_is_offered_anew_as_what_it_is_then)
{
    for (int when = 0; when < 2; when++) {
        struct stage stage;
        stage_open(&stage);
        greeted(&stage);
        leased(&stage, 1);
        if (when == 1) {
            (void)computed(&stage, false);
            receipted(&stage);
            cr_assert(stage.did.upload);
        }
        lost(&stage, when == 0 ? GM_WORKER_TASK_FAILED : GM_WORKER_UPLOAD_FAILED);
        released(&stage);
        cr_assert_null(stage.did.ask, "asked for work without a device");
        opened(&stage);
        asks(&stage, GM_MESSAGE_HELLO);
        cr_assert_eq(stage.did.ask->hello.slot, 3);
        cr_assert_eq(stage.did.ask->hello.memory_bytes, less.memory_bytes);
        cr_assert_eq(stage.did.ask->hello.flops_per_s, less.flops_per_s);
        cr_assert_eq(stage.did.ask->hello.profiles, less.profiles);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
        asks(&stage, GM_MESSAGE_LEASE_ASK);
        cr_assert_eq(stage.did.ask->lease_ask.memory_bytes, less.memory_bytes);
        cr_assert_eq(stage.did.ask->lease_ask.profiles, less.profiles);
        one_lease(&stage, 2);
        stage_close(&stage);
    }
}

/* The lease is over when the device dies under its task: while the worker rests, waits for the next
   lease, or has given the task back for its owner. */
Test(device, one_that_is_lost_after_its_lease_is_opened_before_more_work)
{
    const struct gm_message over = {.type = GM_MESSAGE_HEARTBEAT_OK};
    for (int when = 0; when < 3; when++) {
        struct stage stage;
        stage_open(&stage);
        greeted(&stage);
        leased(&stage, 1);
        const uint64_t number = stage.did.number;
        if (when == 2) {
            plain(&stage, GM_WORKER_SUSPEND);
        } else {
            tick_after(&stage, HEARTBEAT_MS);
            cr_assert(stage.did.heartbeat);
            step(&stage,
                 (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY, .message = &over});
            cr_assert(stage.did.stop);
        }
        if (when == 1)
            (void)asked_again_after(&stage);
        const uint64_t asked = stage.did.number;
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                              .number = number,
                                              .status = GM_UNAVAILABLE,
                                              .text = "the cable is out"});
        cr_assert_null(stage.did.ask);
        if (when == 0)
            (void)reopened_after(&stage);
        if (when == 1) {
            lease_make(&stage, 2);
            const struct gm_message lease = lease_message(&stage, &stage.broker);
            reply(&stage, asked, &lease);
            cr_assert(!stage.did.run);
            asks(&stage, GM_MESSAGE_RELEASE);
            answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
        }
        if (when == 2) {
            reply(&stage, asked, &(struct gm_message){.type = GM_MESSAGE_OK});
            plain(&stage, GM_WORKER_RESUME);
        }
        opened(&stage);
        asks(&stage, GM_MESSAGE_HELLO);
        stage_close(&stage);
    }
}

Test(device, a_missing_one_is_looked_for_less_and_less_often)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    lost(&stage, GM_WORKER_TASK_FAILED);
    released(&stage);
    missing(&stage);
    uint64_t first_ms = reopened_after(&stage);
    cr_assert_lt(first_ms, 1000);
    uint64_t last_ms = first_ms;
    for (int i = 0; i < 8; i++) {
        missing(&stage);
        last_ms = reopened_after(&stage);
    }
    cr_assert(last_ms >= 60000 && last_ms < 120000, "%llu ms", (unsigned long long)last_ms);
    opened(&stage);
    asks(&stage, GM_MESSAGE_HELLO);
    stage_close(&stage);
}

static void given_up(const struct stage *stage)
{
    ended(stage, GM_UNAVAILABLE);
    cr_assert_not_null(strstr(stage->did.text, "restart the worker"), "%s", stage->did.text);
}

Test(device, one_that_this_process_will_not_get_again_is_given_up_at_once)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    lost(&stage, GM_WORKER_TASK_FAILED);
    released(&stage);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_MISSING,
                                          .number = stage.did.number,
                                          .status = GM_REFUSED,
                                          .text = "lost to this process"});
    given_up(&stage);
    cr_assert_not_null(strstr(stage.did.text, "lost to this process"));
    stage_close(&stage);
}

Test(device, one_that_stays_away_is_given_up_after_an_hour)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    lost(&stage, GM_WORKER_TASK_FAILED);
    released(&stage);
    uint64_t start_ms = stage.now_ms;
    for (;;) {
        step(&stage, (struct gm_worker_event){.kind = GM_WORKER_DEVICE_MISSING,
                                              .number = stage.did.number,
                                              .status = GM_UNAVAILABLE,
                                              .text = "no such device"});
        if (stage.did.end)
            break;
        (void)reopened_after(&stage);
    }
    given_up(&stage);
    uint64_t minutes = (stage.now_ms - start_ms) / 60000;
    cr_assert(minutes >= 50 && minutes <= 80, "%llu minutes", (unsigned long long)minutes);
    stage_close(&stage);
}

Test(device, a_broker_that_is_away_uses_up_none_of_the_attempts_to_reopen_it)
{
    const struct gm_message over = {.type = GM_MESSAGE_HEARTBEAT_OK};
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    const uint64_t task = stage.did.number;
    tick_after(&stage, HEARTBEAT_MS);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY, .message = &over});
    for (int i = 0; i < 100; i++) {
        (void)asked_again_after(&stage);
        unreached(&stage);
    }
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                          .number = task,
                                          .status = GM_UNAVAILABLE,
                                          .text = "the cable is out"});
    (void)reopened_after(&stage);
    missing(&stage);
    (void)reopened_after(&stage);
    opened(&stage);
    asks(&stage, GM_MESSAGE_HELLO);
    stage_close(&stage);
}

/* A card that dies under every task must not eat the broker's leases one by one. */
Test(device, one_that_is_lost_again_and_again_rests_longer_each_time)
{
    struct stage stage;
    uint64_t rested_ms = 0;
    stage_open(&stage);
    greeted(&stage);
    for (uint8_t i = 1; i < 10; i++) {
        leased(&stage, i);
        lost(&stage, GM_WORKER_TASK_FAILED);
        released(&stage);
        opened(&stage);
        rested_ms = 0;
        if (stage.did.ask == NULL)
            rested_ms = asked_again_after(&stage);
        cr_assert_eq(rested_ms == 0, i == 1);
        asks(&stage, GM_MESSAGE_HELLO);
        answer(&stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK});
    }
    cr_assert_ge(rested_ms, 60000);
    /* One result, and it is trusted again. */
    one_lease(&stage, 20);
    leased(&stage, 21);
    lost(&stage, GM_WORKER_TASK_FAILED);
    released(&stage);
    opened(&stage);
    asks(&stage, GM_MESSAGE_HELLO);
    stage_close(&stage);
}

Test(device, while_it_is_missing_the_owner_is_heard)
{
    struct stage stage;
    for (int resting = 0; resting < 2; resting++) {
        stage_open(&stage);
        greeted(&stage);
        leased(&stage, 1);
        lost(&stage, GM_WORKER_TASK_FAILED);
        released(&stage);
        uint64_t number = stage.did.number;
        if (resting == 1)
            missing(&stage);
        plain(&stage, GM_WORKER_SUSPEND);
        step(&stage, (struct gm_worker_event){
                         .kind = GM_WORKER_DEVICE_OPENED, .number = number, .offer = &less});
        cr_assert_null(stage.did.ask, "spoke while it was suspended");
        plain(&stage, GM_WORKER_RESUME);
        cr_assert(stage.did.reopen);
        plain(&stage, GM_WORKER_DRAIN);
        ended(&stage, GM_OK);
        stage_close(&stage);
    }
}

/* Other slots keep the connection open, so what this one asked for may still come. */
Test(device, a_lease_that_comes_after_the_end_goes_back)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    uint64_t asked = stage.did.number;
    plain(&stage, GM_WORKER_DRAIN);
    ended(&stage, GM_OK);
    lease_make(&stage, 4);
    struct gm_message message = lease_message(&stage, &stage.broker);
    reply(&stage, asked, &message);
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert_arr_eq(stage.did.ask->release.lease, stage.lease.lease, GM_ID_BYTES);
    cr_assert_eq(stage.did.ask->release.reason, GM_RELEASE_DRAIN);
    cr_assert(!stage.did.run && !stage.did.end);
    answer(&stage, (struct gm_message){.type = GM_MESSAGE_OK});
    cr_assert_null(stage.did.ask);
    stage_close(&stage);
}
