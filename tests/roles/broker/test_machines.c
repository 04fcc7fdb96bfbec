/* Every status report must show a machine's true state, even when it has no work or shares its key
   with other machines. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "roles/broker/report/overview.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

static struct market market;
static struct gm_desk *const desk = &market.story.desk;
static struct run run;

static void machines_open(void)
{
    const struct gm_lab_options options = market_options(21);
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_wait(&market, 60, NULL); /* After this wait, the trusted worker counts as gone. */
}

static void machines_close(void)
{
    story_fini(&market.story);
}

TestSuite(worker_machines_get, .init = machines_open, .fini = machines_close);

static void presence_send(uint64_t machine, uint32_t slot, enum gm_activity activity,
                          const char *why)
{
    struct gm_message message = {.type = GM_MESSAGE_PRESENCE,
                                 .presence = {.machine = machine,
                                              .label = gm_message_text(slot == 0 ? "desk" : "rack"),
                                              .next_ms = 5000,
                                              .why = gm_message_text(why)}};
    message.presence.slots[slot] = (uint8_t)activity;
    cr_assert_eq(market_ask(&market, FIRST, &message)->type, GM_MESSAGE_OK);
}

static bool has_words(struct gm_bytes bytes, const char *words)
{
    static char text[1 << 15];
    (void)snprintf(text, sizeof text, "%.*s", (int)bytes.size_bytes, (const char *)bytes.data);
    return strstr(text, words) != NULL;
}

static struct gm_msg_worker_info worker_listing_get(void)
{
    struct gm_message ask = {.type = GM_MESSAGE_WORKER_ASK};
    memcpy(ask.worker_ask.after, desk->keys[FIRST].public_key.bytes, GM_KEY_BYTES / 2);
    return market_ask(&market, OPERATOR, &ask)->worker_info;
}

static struct gm_broker_machines worker_machines_get(void)
{
    return gm_broker_machines_of(desk->broker, &desk->keys[FIRST].public_key, desk->now_ms);
}

/* Checks that the operator's list, the status page, the metrics, the offers and the job's status
   all show this activity. */
static void activity_shown_expect(enum gm_activity activity, const char *why, bool online)
{
    const char *name = gm_activity_name(activity);
    const bool gone = activity == GM_ACTIVITY_GONE;
    const struct gm_listing_query query = {"", name, "", .by_activity = true, .limit = 9};
    char words[256];
    struct gm_buf page;
    gm_buf_init(&page, SIZE_MAX);
    cr_assert_eq(gm_broker_table_write(desk->broker, desk->now_ms, "workers", &query, &page),
                 GM_OK);
    gm_broker_metrics(desk->broker, (struct gm_broker_time){.mono_ms = desk->now_ms}, &page);
    (void)snprintf(words, sizeof words, "\"activity\":\"%s\",\"activity_why\":\"%s", name, why);
    cr_assert(has_words(worker_listing_get().machines, words) &&
                  has_words(gm_buf_view(&page), words),
              "%s", words);
    cr_assert(worker_listing_get().slots == online &&
              (worker_listing_get().farewell.size_bytes > 0) == gone);
    (void)snprintf(words, sizeof words, "gradmill_machines{activity=\"%s\"} %d\n", name, 1 + gone);
    cr_assert(has_words(gm_buf_view(&page), words), "%s", words);
    cr_assert_eq(has_words(gm_buf_view(&page), "\ngradmill_devices 1\n"), online);
    gm_buf_fini(&page);
    const struct gm_message offers = {.type = GM_MESSAGE_OFFER_ASK};
    cr_assert_eq(market_ask(&market, BUYER, &offers)->offer.activity, online ? activity : 0);
    cr_assert_eq(gm_desk_job(desk, market.story.job).workers, online);
}

Test(worker_machines_get, an_older_worker_stays_idle_between_two_long_requests)
{
    const struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.wait_ms = 30000, .memory_bytes = 1, .profiles = GM_PROFILES_ALL}};
    cr_assert_null(gm_desk_ask(desk, FIRST, &ask));
    for (int second = 0; second < 32; second++) {
        gm_desk_tick(desk, 1000);
        activity_shown_expect(GM_ACTIVITY_IDLE, "", true);
    }
    cr_assert_eq(desk->broker->parked_count, 0);
    market_wait(&market, 20, NULL);
    activity_shown_expect(GM_ACTIVITY_GONE, "it went silent", false);
}

Test(worker_machines_get, a_machine_without_work_is_here_for_as_long_as_it_reports)
{
    for (int i = 0; i < 200; i++) {
        if (i == 180)
            gm_desk_restart(desk);
        presence_send(1, 0, GM_ACTIVITY_OFF_HOURS, "until\x1b morning");
        market_wait(&market, 5, NULL);
        activity_shown_expect(GM_ACTIVITY_OFF_HOURS, "until? morning", false);
    }
    const uint64_t last_ms = desk->unix_ms - 5000;
    cr_assert_eq(gm_broker_peer_find(desk->broker, &desk->keys[FIRST].public_key)->heard_mono_ms,
                 0);
    market_wait(&market, 30, NULL);
    activity_shown_expect(GM_ACTIVITY_GONE, "it went silent", false);
    gm_desk_restart(desk);
    cr_assert(worker_listing_get().seen_unix_ms == last_ms &&
              has_words(worker_listing_get().label, "desk"));
}

Test(worker_machines_get, a_job_says_that_its_device_is_paused_and_keeps_the_reason_from_the_buyer)
{
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    presence_send(1, 0, GM_ACTIVITY_IDLE, "");
    activity_shown_expect(GM_ACTIVITY_COMPUTING, "", true);
    presence_send(1, 0, GM_ACTIVITY_RESTING, "cooling down");
    activity_shown_expect(GM_ACTIVITY_RESTING, "cooling down", true);
    presence_send(1, 0, GM_ACTIVITY_PAUSED, "somebody is here");
    activity_shown_expect(GM_ACTIVITY_PAUSED, "somebody is here", false);
    const struct gm_bytes text = gm_desk_job(desk, market.story.job).text;
    cr_assert(has_words(text, "holds its work is paused") && !has_words(text, "computing"));
    cr_assert(market_explains(&market, "standing still") && !market_explains(&market, "somebody"));
    cr_assert(market_explains_key(&market, FIRST, "slot 0 is paused: somebody is here"));
}

Test(worker_machines_get,
     a_machine_that_leaves_before_its_first_report_is_listed_once_with_its_reason)
{
    const struct gm_message farewell = {
        .type = GM_MESSAGE_TROUBLE,
        .trouble = {gm_message_text("it was stopped"), .leaves = 1, .machine = 1}};
    gm_desk_restart(desk);
    cr_assert(run_begin(&market, FIRST, &run));
    market_ask(&market, FIRST, &farewell);
    cr_assert(worker_machines_get().count == 1 &&
              worker_machines_get().whole.activity == GM_ACTIVITY_GONE);
    cr_assert_str_eq(worker_machines_get().at[0].why, "it was stopped");
}

Test(worker_machines_get,
     a_restarted_broker_knows_when_it_heard_a_paused_machine_and_awaits_its_report)
{
    for (int i = 0; i < 300; i++) {
        presence_send(1, 0, GM_ACTIVITY_PAUSED, "on battery");
        market_wait(&market, 5, NULL);
    }
    gm_desk_restart(desk);
    cr_assert_gt(worker_listing_get().seen_unix_ms + 610000, desk->unix_ms);
    cr_assert(has_words(worker_listing_get().farewell, "yet to report"));
    market_wait(&market, 61, NULL);
    cr_assert(has_words(worker_listing_get().farewell, "went silent"));
}

Test(worker_machines_get,
     after_a_restart_a_machine_with_the_same_key_does_not_end_the_running_segment)
{
    static struct run other;
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    gm_desk_restart(desk);
    market_wait(&market, 20, (const struct run *[]){&run, NULL});
    cr_assert(!run_begin(&market, FIRST, &other));
    cr_assert_eq(gm_desk_job(desk, market.story.job).step, 1);
    market_wait(&market, 30, NULL);
    cr_assert_eq(gm_desk_job(desk, market.story.job).step, 0, "a silent one still ends");
}

Test(worker_machines_get, a_worker_that_restarts_with_its_broker_soon_gives_up_its_lost_segment)
{
    static struct run other;
    cr_assert(run_begin(&market, FIRST, &run));
    run_commit(&market, &run, 1);
    /* After this slow step, the broker tolerates as long a silence. */
    market_wait(&market, 25, (const struct run *[]){&run, NULL});
    run_commit(&market, &run, 1);
    gm_desk_restart(desk);
    market_wait(&market, 16, NULL);
    cr_assert_eq(gm_desk_job(desk, market.story.job).step, 2);
    (void)run_begin(&market, FIRST, &other);
    cr_assert_eq(gm_desk_job(desk, market.story.job).step, 0);
}

Test(worker_machines_get, each_machine_of_a_key_has_its_own_state_and_a_restart_keeps_its_place)
{
    const struct gm_message farewell = {
        .type = GM_MESSAGE_TROUBLE,
        .trouble = {gm_message_text("it was stopped"), .leaves = 1, .machine = 1}};
    presence_send(1, 0, GM_ACTIVITY_IDLE, "");
    presence_send(2, 1, GM_ACTIVITY_PAUSED, "on battery");
    market_ask(&market, FIRST, &farewell);
    /* This report was sent before the farewell, and arrives late. */
    presence_send(1, 0, GM_ACTIVITY_IDLE, "");
    activity_shown_expect(GM_ACTIVITY_PAUSED, "on battery", false);
    cr_assert(has_words(worker_listing_get().machines,
                        "\"desk\",\"activity\":\"gone\",\"activity_why\":\"it was stopped"));
    presence_send(3, 0, GM_ACTIVITY_IDLE, "");
    cr_assert(worker_machines_get().count == 2 &&
              worker_machines_get().whole.activity == GM_ACTIVITY_IDLE);
}

Test(worker_machines_get, reports_can_neither_claim_work_nor_fill_the_memory)
{
    for (uint32_t machine = 1; machine < 256; machine++)
        presence_send(machine, machine % GM_SLOTS_MAX, (enum gm_activity)machine, "");
    presence_send(256, 0, GM_ACTIVITY_COMPUTING, "");
    cr_assert(worker_machines_get().count == GM_SLOTS_MAX &&
              worker_machines_get().whole.activity == GM_ACTIVITY_IDLE);
    cr_assert_eq(worker_listing_get().slots, 0);
}
