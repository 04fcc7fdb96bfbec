/* Tests what a broker knows about workers' machines: cloned keys, disk sizes, reported problems,
   and downloads of base models by new keys. */
#include "gm_test.h"

#include <string.h>

#include "desk.h"
#include "networking/message/heartbeat.h"
#include "roles/broker/devices/disk_turns.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

enum { GIB = 1 << 30, STRANGER = 6 };

static struct gm_desk desk;
static struct gm_lab lab;
static struct gm_broker_job *job;

static void scene_open(void)
{
    static const struct gm_lab_options options = {.name = "fleet",
                                                  .seed = 1,
                                                  .step_count = 2,
                                                  .shard_count = 8,
                                                  .checkpoint_every = 1,
                                                  .quantized = true,
                                                  .diverge_step = UINT32_MAX};
    uint8_t id[GM_ID_BYTES];
    gm_desk_init(&desk);
    gm_lab_init(&lab, &options);
    gm_desk_submit(&desk, &lab, id);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 200), GM_VERDICT_ACCEPTED);
    job = desk.broker->jobs[0];
}

static void scene_close(void)
{
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

TestSuite(fleet, .init = scene_open, .fini = scene_close);

static const struct gm_message *lease_request_send(int who, struct gm_msg_lease_ask said)
{
    static uint8_t requests;
    struct gm_message message = {.type = GM_MESSAGE_LEASE_ASK, .lease_ask = said};
    message.lease_ask.request[0] = ++requests;
    message.lease_ask.memory_bytes = GIB;
    message.lease_ask.profiles = GM_PROFILES_ALL;
    memset(message.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    return gm_desk_ask(&desk, who, &message);
}

static bool is_leased(int who, struct gm_msg_lease_ask said)
{
    const struct gm_message *reply = lease_request_send(who, said);
    return reply != NULL && reply->type == GM_MESSAGE_LEASE;
}

static const struct gm_message *hello_send(uint8_t instance)
{
    const struct gm_message message = {
        .type = GM_MESSAGE_HELLO, .hello = {.profiles = GM_PROFILES_ALL, .instance = {instance}}};
    return gm_desk_ask(&desk, GM_DESK_WORKER, &message);
}

/* Starts a second process with the same key, which repeats its HELLO until the broker answers.
   Returns the slot that it is told to move to, if any. The first process stays active for
   `first_heard_ms`. */
static uint64_t second_process_slot(uint64_t first_heard_ms)
{
    cr_assert_eq(hello_send(1)->hello_ok.other_slot, 0);
    cr_assert(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.instance = {1}}));
    cr_assert_not(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.instance = {2}}));
    for (uint64_t waited_ms = 0; waited_ms <= 4 * desk.config.heartbeat_ms; waited_ms += 500) {
        const struct gm_message *reply = hello_send(2);
        if (reply->type == GM_MESSAGE_HELLO_OK)
            return reply->hello_ok.other_slot;
        gm_desk_tick(&desk, 500);
        if (waited_ms < first_heard_ms)
            (void)lease_request_send(GM_DESK_WORKER, (struct gm_msg_lease_ask){.instance = {1}});
    }
    cr_assert_fail("it never got a slot");
    return 0;
}

Test(fleet, a_clone_gets_another_slot)
{
    cr_assert_eq(second_process_slot(UINT64_MAX), GM_SLOTS_MAX);
}

Test(fleet, a_worker_that_was_killed_gets_its_own_slot_back)
{
    cr_assert_eq(second_process_slot(0), 0);
}

Test(fleet, late_words_of_a_killed_worker_make_no_clone_of_its_successor)
{
    cr_assert_eq(second_process_slot(2 * desk.config.heartbeat_ms), 0);
}

Test(fleet, an_outage_does_not_keep_a_replaced_worker_waiting)
{
    struct gm_broker_event outage = {.kind = GM_BROKER_TICK, .cut_off = true};
    cr_assert_eq(hello_send(1)->hello_ok.other_slot, 0);
    cr_assert(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.instance = {1}}));
    gm_desk_event(&desk, &outage);
    uint64_t waited_ms = 0;
    for (; hello_send(2)->type != GM_MESSAGE_HELLO_OK; waited_ms += 500)
        gm_desk_tick(&desk, 500);
    cr_assert_gt(waited_ms, gm_broker_silence_ms(&desk.config), "a clone needs time to return");
    cr_assert_lt(waited_ms, GM_BROKER_RETURN_MS / 2);
    cr_assert_eq(hello_send(2)->hello_ok.other_slot, 0);
}

Test(fleet, a_disk_must_hold_the_data)
{
    job->sizes.data_bytes = GIB;
    cr_assert_not(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.disk_bytes = GIB - 1}));
    cr_assert(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.disk_bytes = GIB}));
    cr_assert(is_leased(GM_DESK_OTHER, (struct gm_msg_lease_ask){0}),
              "a worker that names no disk");
}

Test(fleet, a_trouble_is_shown_while_it_is_repeated)
{
    const struct gm_message message = {.type = GM_MESSAGE_TROUBLE,
                                       .trouble.text = gm_message_text("the disk is full")};
    cr_assert_eq(gm_desk_ask(&desk, STRANGER, &message)->type, GM_MESSAGE_OK);
    const struct gm_broker_peer *peer =
        gm_broker_peer_find(desk.broker, &desk.keys[STRANGER].public_key);
    cr_assert_str_eq(gm_broker_worker_recent_error(peer, desk.now_ms + 10000), "the disk is full");
    cr_assert_str_empty(gm_broker_worker_recent_error(peer, desk.now_ms + 15000));
}

/* ---- base models ---- */

static uint64_t deadline_ms(uint64_t base_bytes, bool has_base)
{
    const struct gm_bytes models = {job->recipe.frozen[0].bytes, has_base ? GM_HASH_SIZE : 0};
    desk.broker->config.lease_ms_unknown = 3600000;
    job->sizes.frozen_bytes = base_bytes;
    const struct gm_message *reply = lease_request_send(
        GM_DESK_HOUSE, (struct gm_msg_lease_ask){.models = models, .disk_bytes = UINT64_MAX / 2});
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    const struct gm_broker_leases own =
        gm_broker_leases_of(desk.broker, &desk.keys[GM_DESK_HOUSE].public_key);
    uint64_t length_ms = 0;
    for (size_t i = 0; i < own.count; i++)
        length_ms = gm_broker_lease_open(own.at[i]) ? own.at[i]->length_ms : length_ms;
    gm_desk_tick(&desk, 4 * desk.config.heartbeat_ms); /* The lease ends for lack of heartbeats. */
    return length_ms;
}

Test(fleet, a_deadline_leaves_time_for_a_base_that_is_lacking_but_no_more_than_an_hour)
{
    const uint64_t usual_ms = deadline_ms(GIB, true);
    cr_assert_eq(deadline_ms(GIB, false), usual_ms + GIB / 1000);
    cr_assert_eq(deadline_ms(UINT64_C(16) * GIB, false), 3600000);
}

static void job_base_size_set(void)
{
    job->sizes.frozen_bytes = GIB;
    desk.broker->config.quotas.base_bytes_per_day = 2 * (uint64_t)GIB;
}

static enum gm_status base_send(int who, const struct gm_hash *root)
{
    return gm_broker_base_send(desk.broker, &desk.keys[who].public_key, root, GIB, desk.now_ms,
                               NULL);
}

Test(fleet, any_number_of_new_keys_share_one_allowance_of_fetches)
{
    const uint64_t day_bytes = desk.config.quotas.base_bytes_per_day, base_bytes = 16ull * GIB;
    uint64_t fetched_bytes = 0;
    for (uint32_t minute = 0; minute <= 3 * 24 * 60; minute++) {
        struct gm_key_public key = {{0}};
        memcpy(key.bytes, &minute, sizeof minute);
        if (gm_broker_base_fetch(desk.broker, &key, base_bytes, minute * 60000ull, NULL) == GM_OK)
            fetched_bytes += base_bytes;
    }
    cr_assert(fetched_bytes <= 4 * day_bytes && fetched_bytes >= 4 * day_bytes - base_bytes);
    cr_assert_eq(gm_broker_base_fetch(desk.broker, &desk.keys[GM_DESK_HOUSE].public_key,
                                      2 * day_bytes, 0, NULL),
                 GM_OK);
}

Test(fleet, without_an_allowance_new_keys_work_only_if_they_need_no_base_sent)
{
    const struct gm_hash data = {{8}}, base = job->recipe.frozen[0];
    cr_assert(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){0}));
    job_base_size_set();
    cr_assert_eq(base_send(GM_DESK_WORKER, &base), GM_OK);
    cr_assert_eq(base_send(GM_DESK_REQUESTER, &base), GM_OK);
    cr_assert_eq(base_send(GM_DESK_WORKER, &base), GM_LIMIT);
    cr_assert_eq(base_send(GM_DESK_WORKER, &data), GM_OK);

    cr_assert_not(is_leased(STRANGER, (struct gm_msg_lease_ask){0}));
    cr_assert_not(is_leased(STRANGER, (struct gm_msg_lease_ask){.has_hub = 1}));
    job->base.named = true;
    cr_assert(is_leased(STRANGER, (struct gm_msg_lease_ask){.has_hub = 1}));
    cr_assert_eq(base_send(STRANGER, &base), GM_LIMIT, "it only claims to have a Hub");
    cr_assert(
        is_leased(GM_DESK_OTHER, (struct gm_msg_lease_ask){.disk_bytes = UINT64_MAX,
                                                           .models = {base.bytes, GM_HASH_SIZE}}));
}

/* The disk holds the data of either job, but not of both. */
Test(fleet, jobs_that_do_not_fit_a_disk_together_take_turns)
{
    static const struct gm_lab_options options = {.name = "other",
                                                  .seed = 2,
                                                  .step_count = 2,
                                                  .shard_count = 8,
                                                  .checkpoint_every = 1,
                                                  .diverge_step = UINT32_MAX};
    struct gm_lab other_lab;
    uint8_t id[GM_ID_BYTES];
    gm_lab_init(&other_lab, &options);
    gm_desk_submit(&desk, &other_lab, id);
    struct gm_broker_job *other = desk.broker->jobs[1];
    job->sizes.data_bytes = other->sizes.data_bytes = GIB / 2;
    other->recipe.train[0].root.bytes[0] = job->recipe.train[0].root.bytes[0] ^ 1;
    cr_assert(is_leased(GM_DESK_WORKER, (struct gm_msg_lease_ask){.disk_bytes = GIB - 1}));
    struct gm_broker_event event = {.now.mono_ms = desk.now_ms};
    struct gm_broker_parked request = {.key = desk.keys[GM_DESK_WORKER].public_key,
                                       .disk_bytes = GIB - 1};
    desk.broker->event = &event;
    for (; event.now.mono_ms < desk.now_ms + desk.config.segment_ms; event.now.mono_ms += 10000) {
        cr_assert(gm_broker_disk_is_taken(desk.broker, other, &request));
        cr_assert_not(gm_broker_disk_is_taken(desk.broker, job, &request));
        gm_broker_disk_note(desk.broker, job, &request);
    }
    cr_assert_not(gm_broker_disk_is_taken(desk.broker, other, &request), "the turn is over");
    gm_broker_disk_note(desk.broker, other, &request);
    cr_assert(gm_broker_disk_is_taken(desk.broker, job, &request));
    request.disk_bytes *= 2;
    cr_assert_not(gm_broker_disk_is_taken(desk.broker, job, &request), "both fit");
    request.disk_bytes /= 2;
    event.now.mono_ms += 60000;
    cr_assert_not(gm_broker_disk_is_taken(desk.broker, job, &request), "the other has no work");
    desk.broker->event = NULL;
    gm_lab_fini(&other_lab);
}
