/* Tests rented GPUs: which of a key's devices gets its work, the backoff for devices that fail, and
   who may see which details. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/devices/failures.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { STEPS = 21, CPU = 0, GPU = 1 };

static struct market market;
static struct run first, twin;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(pool, .fini = market_close);

static void pool_open(uint32_t replicate_ppm)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = replicate_ppm;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
}

static void hello_send(int who, uint64_t slot, uint64_t flops_per_s, const char *label)
{
    const struct gm_message message = {.type = GM_MESSAGE_HELLO,
                                       .hello = {.profiles = GM_PROFILES_ALL,
                                                 .slot = slot,
                                                 .flops_per_s = flops_per_s,
                                                 .label = gm_message_text(label)}};
    cr_assert_eq(market_ask(&market, who, &message)->type, GM_MESSAGE_HELLO_OK);
}

static const struct gm_message *slot_lease_ask(int who, uint64_t slot)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.slot = slot,
                                           .memory_bytes = market.memory_bytes,
                                           .profiles = GM_PROFILES_ALL,
                                           .segment_bytes = market.memory_bytes}};
    gm_store_u32(ask.lease_ask.request + 1, ++market.requests);
    return market_ask(&market, who, &ask);
}

static bool has_words(struct gm_bytes text, const char *words)
{
    for (size_t at = 0; at + strlen(words) <= text.size_bytes; at++) {
        if (memcmp(text.data + at, words, strlen(words)) == 0)
            return true;
    }
    return false;
}

static struct gm_msg_worker_info worker_listing_get(int who)
{
    struct gm_message ask = {.type = GM_MESSAGE_WORKER_ASK};
    for (int i = 0; i < 8; i++) {
        const struct gm_msg_worker_info info = market_ask(&market, OPERATOR, &ask)->worker_info;
        if (memcmp(info.key, market.story.desk.keys[who].public_key.bytes, GM_KEY_BYTES) == 0)
            return info;
        memcpy(ask.worker_ask.after, info.key, GM_KEY_BYTES);
    }
    cr_assert_fail("the operator's list lacks the key");
    return (struct gm_msg_worker_info){.slots = 0};
}

/* ---- a key's devices ---- */

/* Both devices of worker SECOND ask for work, and then worker FIRST begins a segment. */
static void two_devices_open(void)
{
    pool_open(GM_PPM);
    hello_send(FIRST, 0, UINT64_C(1) << 40, "");
    hello_send(SECOND, CPU, UINT64_C(1) << 32, "");
    hello_send(SECOND, GPU, UINT64_C(1) << 40, "");
    gm_desk_event(&market.story.desk,
                  &(struct gm_broker_event){.kind = GM_BROKER_PAUSE, .reason = "for a moment"});
    cr_assert_eq(slot_lease_ask(SECOND, CPU)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(slot_lease_ask(SECOND, GPU)->type, GM_MESSAGE_LEASE_NONE);
    gm_desk_event(&market.story.desk, &(struct gm_broker_event){.kind = GM_BROKER_PAUSE});
    cr_assert(run_begin(&market, FIRST, &first));
}

Test(pool, a_twin_goes_to_the_fast_device_of_its_key)
{
    two_devices_open();
    cr_assert_eq(slot_lease_ask(SECOND, CPU)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(slot_lease_ask(SECOND, GPU)->type, GM_MESSAGE_LEASE);
}

Test(pool, the_slow_device_gets_it_once_the_fast_one_is_gone)
{
    two_devices_open();
    market_wait(&market, 4, (const struct run *const[]){&first, NULL});
    cr_assert_eq(slot_lease_ask(SECOND, CPU)->type, GM_MESSAGE_LEASE_NONE);
    market_wait(&market, 4, (const struct run *const[]){&first, NULL});
    cr_assert_eq(slot_lease_ask(SECOND, CPU)->type, GM_MESSAGE_LEASE);
}

Test(pool, a_draw_among_idle_keys_is_reported_as_even_although_they_have_weight)
{
    pool_open(GM_PPM);
    market.story.desk.broker->config.draws_evenly = true;
    market_wait(&market, 20, NULL);
    cr_assert(run_begin(&market, FIRST, &first) && run_begin(&market, SECOND, &twin));
    cr_assert_eq(gm_desk_job(&market.story.desk, market.story.job).second, GM_SECOND_EVEN);
}

Test(pool, a_draw_that_finds_no_idle_key_is_reported_as_even_too)
{
    pool_open(GM_PPM);
    market.story.desk.broker->config.draws_evenly = true;
    hello_send(FIRST, 0, UINT64_C(1) << 40, "");
    hello_send(SECOND, 0, UINT64_C(1) << 32, "");
    market_wait(&market, 20, NULL);
    cr_assert(run_begin(&market, FIRST, &first));
    market_wait(&market, 5, (const struct run *const[]){&first, NULL});
    cr_assert_eq(gm_desk_job(&market.story.desk, market.story.job).second, GM_SECOND_EVEN);
}

/* ---- failures ---- */

/* Returns how many seconds the first key waits for its next segment. */
static uint64_t segment_await(void)
{
    uint64_t seconds = 0;
    for (; !run_begin(&market, FIRST, &first); seconds += 2) {
        cr_assert_lt(seconds, 1000);
        market_wait(&market, 2, NULL);
    }
    return seconds;
}

static void audit_fail(void)
{
    run_commit(&market, &first, STEPS);
    run_answer(&market, &first);
    cr_assert_gt(market.check_count, 0);
    market_check(&market, GM_BROKER_OUTCOME_UNANSWERED);
}

static bool may_run_other_job(void)
{
    const struct gm_broker_peer *peer =
        gm_broker_peer_find(market.story.desk.broker, &market.story.desk.keys[FIRST].public_key);
    static const struct gm_broker_job other = {.id = {{1}}};
    return !gm_broker_slot_backs_off(&peer->slots[0], &other, market.story.desk.now_ms);
}

Test(pool, a_broken_card_rests_longer_each_time_and_one_result_clears_it)
{
    static const uint64_t waits_s[] = {0, 0, 0, 6, 12, 24, 48, 96, 192, 192};
    const struct gm_lab_options options = market_options(STEPS);
    market_open(&market, &options, 0);
    for (size_t i = 0; i < sizeof waits_s / sizeof *waits_s; i++) {
        cr_assert_eq(segment_await(), waits_s[i], "before failure %zu", i + 1);
        audit_fail();
        hello_send(FIRST, 0, 0, ""); /* Reopening the device does not end the backoff. */
    }
    const struct gm_msg_lease_none none = slot_lease_ask(FIRST, 0)->lease_none;
    cr_assert(none.void_ms >= 570000 && has_words(none.reason, "failed 10 times in a row"));
    cr_assert(has_words(worker_listing_get(FIRST).trouble, "slot 0 has failed 10 times"));
    cr_assert(worker_listing_get(FIRST).dropped == 10 && !may_run_other_job());
    segment_await();
    run_deliver(&market, &first);
    cr_assert(worker_listing_get(FIRST).trouble.size_bytes == 0 && segment_await() == 0);
}

Test(pool, a_job_that_nobody_can_run_keeps_no_card_from_other_jobs)
{
    pool_open(0);
    for (int i = 0; i < 6; i++) {
        struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                     .release.reason = GM_RELEASE_FAILURE};
        segment_await();
        memcpy(release.release.lease, first.lease.lease, GM_ID_BYTES);
        cr_assert_eq(market_ask(&market, FIRST, &release)->type, GM_MESSAGE_OK);
    }
    cr_assert(may_run_other_job());
    cr_assert_eq(segment_await(), 48);
}

Test(pool, a_worker_that_crashes_in_every_run_rests_like_a_broken_card)
{
    const struct gm_lab_options options = market_options(STEPS);
    market_open(&market, &options, 0);
    for (int i = 0; i < 6; i++) {
        segment_await();
        while (market_job(&market)->segments.count > 0)
            market_wait(&market, 2, NULL);
    }
    cr_assert(may_run_other_job());
    cr_assert_eq(segment_await(), 48);
}

Test(pool, a_card_that_fails_at_two_jobs_in_turns_rests_from_both)
{
    struct gm_broker_slot slot = {
        .failures = {.count = 3, .until_mono_ms = 1, .jobs = {{{1}}, {{2}}}}};
    for (uint8_t job = 1; job <= 3; job++)
        cr_assert_eq(gm_broker_slot_backs_off(&slot, &(struct gm_broker_job){.id = {{job}}}, 0),
                     job < 3);
}

/* ---- what people see ---- */

static void labelled_worker_run(void)
{
    pool_open(GM_PPM);
    hello_send(FIRST, 0, 0, "pod-7\x1b[2J");
    market_wait(&market, 5, NULL);
    cr_assert(run_begin(&market, FIRST, &first));
    run_commit(&market, &first, 1);
    run_answer(&market, &first);
    market_wait(&market, 30, (const struct run *const[]){&first, NULL});
    cr_assert(run_begin(&market, SECOND, &twin));
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
}

Test(pool, the_operator_sees_label_share_and_farewell_also_after_a_restart)
{
    const struct gm_message farewell = {.type = GM_MESSAGE_TROUBLE,
                                        .trouble = {gm_message_text("it was preempted"), 1}};
    labelled_worker_run();
    cr_assert(worker_listing_get(FIRST).computing_ms == 30000 &&
              worker_listing_get(FIRST).farewell.size_bytes == 0);
    const uint64_t left_ms = market.story.desk.unix_ms;
    cr_assert_eq(market_ask(&market, FIRST, &farewell)->type, GM_MESSAGE_OK);
    market_wait(&market, 60, NULL);
    gm_desk_restart(&market.story.desk);
    const struct gm_msg_worker_info info = worker_listing_get(FIRST);
    cr_assert(has_words(info.label, "pod-7?[2J") && has_words(info.farewell, "preempted"));
    cr_assert(info.computing_ms == 30000 && info.seen_unix_ms == left_ms);
    cr_assert(info.connected_ms >= 35000 && info.connected_ms <= 42000);
    cr_assert(has_words(worker_listing_get(SECOND).farewell, "yet to report"));
    market_wait(&market, 70, NULL);
    cr_assert(has_words(worker_listing_get(SECOND).farewell, "went silent"));
}

Test(pool, a_worker_that_went_to_another_partition_is_not_called_silent)
{
    labelled_worker_run();
    gm_broker_peer_find(market.story.desk.broker, &market.story.desk.keys[FIRST].public_key)->sent =
        true;
    market_wait(&market, 60, NULL);
    cr_assert(has_words(worker_listing_get(FIRST).farewell, "another partition"));
}

Test(pool, a_buyer_gets_the_timeline_of_its_own_job_without_labels)
{
    struct gm_message ask = {.type = GM_MESSAGE_PAGE_ASK};
    labelled_worker_run();
    memcpy(ask.page_ask.job, market.story.job, GM_ID_BYTES);
    cr_assert_eq(market_ask(&market, THIRD, &ask)->type, GM_MESSAGE_ERROR);
    const struct gm_bytes page = market_ask(&market, BUYER, &ask)->page.json;
    cr_assert(has_words(page, "\"computed\":[[0,20]],\"confirmed\":[]"));
    cr_assert(has_words(page, "\"computed\":[],\"confirmed\":[[0,20]]"));
    cr_assert(has_words(page, "\"seconds\":35") && !has_words(page, "pod-7"));
}
