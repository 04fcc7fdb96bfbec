/* One key, several devices: leases, speed, memory and failures are each slot's; identity, trust and
   bans are the key's. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "desk.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/state.h"
#include "roles/broker/state/table.h"

enum { EXACT = 1 << GM_PROFILE_EXACT, FAST = 1 << GM_PROFILE_FAST };

static const struct gm_lab_options usual = {.name = "slots",
                                            .seed = 1,
                                            .step_count = 2,
                                            .shard_count = 4,
                                            .checkpoint_every = 1,
                                            .replay_ppm = GM_PPM,
                                            .diverge_step = UINT32_MAX};

/* A submitted job whose initial state is there: gradients are ready. */
static void desk_ready(struct gm_desk *desk, struct gm_lab *lab, enum gm_profile profile,
                       uint8_t job[GM_ID_BYTES])
{
    struct gm_lab_options options = usual;
    options.profile = profile;
    gm_lab_init(lab, &options);
    gm_desk_init(desk);
    gm_desk_submit(desk, lab, job);
    cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, lab, 200), GM_VERDICT_ACCEPTED);
}

static const struct gm_message *slot_ask(struct gm_desk *desk, int who, uint64_t slot,
                                         uint64_t profiles, uint8_t request)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[0] = request;
    ask.lease_ask.memory_bytes = 1 << 30;
    ask.lease_ask.slot = slot;
    ask.lease_ask.profiles = profiles;
    return gm_desk_ask(desk, who, &ask);
}

/* Asks, and begins the work. */
static void slot_begin(struct gm_desk *desk, int who, uint64_t slot, uint8_t request,
                       const struct gm_lab *lab, struct gm_handwork *work)
{
    const struct gm_message *reply = slot_ask(desk, who, slot, GM_PROFILES_ALL, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "slot %u: no lease", (unsigned)slot);
    gm_handwork_do(work, lab, &reply->lease);
    gm_handwork_sign(work, &desk->keys[who]);
}

static const struct gm_message *slot_hello(struct gm_desk *desk, int who, uint64_t slot,
                                           uint64_t profiles, uint64_t flops_per_s)
{
    struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                               .hello = {.memory_bytes = 1 << 30,
                                         .flops_per_s = flops_per_s,
                                         .slot = slot,
                                         .profiles = profiles}};
    return gm_desk_ask(desk, who, &hello);
}

static bool lives(struct gm_desk *desk, int who, const struct gm_handwork *work)
{
    struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(beat.heartbeat.lease, work->lease, GM_ID_BYTES);
    return gm_desk_ask(desk, who, &beat)->heartbeat_ok.live == 1;
}

static bool text_has(struct gm_bytes text, const char *part)
{
    char copy[GM_WIRE_TEXT_MAX + 1] = "";
    memcpy(copy, text.data, text.size_bytes);
    return strstr(copy, part) != NULL;
}

static bool declined(const struct gm_message *reply, const char *why)
{
    return reply->type == GM_MESSAGE_LEASE_NONE && text_has(reply->lease_none.reason, why);
}

Test(slots, each_holds_a_lease_of_its_own_and_keeps_it_whatever_the_others_do)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork work[2];
    uint8_t job[GM_ID_BYTES];
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    desk.config.leases_per_slot = 1;
    gm_desk_restart(&desk);
    for (uint64_t slot = 0; slot < 2; slot++)
        cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, slot, EXACT, 0)->type, GM_MESSAGE_HELLO_OK);
    /* The same request of two slots is two requests. */
    for (uint64_t slot = 0; slot < 2; slot++)
        slot_begin(&desk, GM_DESK_WORKER, slot, 1, &lab, &work[slot]);
    cr_assert_neq(memcmp(work[0].lease, work[1].lease, GM_ID_BYTES), 0);
    cr_assert(!gm_hash_equal(&work[0].said.work.task, &work[1].said.work.task));
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 2)->type, GM_MESSAGE_LEASE_NONE,
                 "a second lease of one slot");

    /* Slot 0 comes back after a crash; nobody's lease ends by that, not even across a restart. */
    cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, 0, EXACT, 0)->type, GM_MESSAGE_HELLO_OK);
    gm_desk_restart(&desk);
    cr_assert(lives(&desk, GM_DESK_WORKER, &work[0]));
    cr_assert(lives(&desk, GM_DESK_WORKER, &work[1]));
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 2)->type, GM_MESSAGE_LEASE_NONE);

    /* Only slot 1 speaks from now on. */
    for (int i = 0; i < 4; i++) {
        gm_desk_tick(&desk, 5000);
        cr_assert(lives(&desk, GM_DESK_WORKER, &work[1]));
    }
    cr_assert_eq(gm_desk_job(&desk, job).reissued, 1);
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &work[0])->error.status, GM_STALE);
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &work[1])->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 3)->type, GM_MESSAGE_LEASE);
    for (int i = 0; i < 2; i++)
        gm_handwork_fini(&work[i]);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* Somebody's key becomes a house key while its result waits for a replay. */
Test(slots, a_key_never_checks_its_own_work_on_another_of_its_slots)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork own;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    slot_begin(&desk, GM_DESK_WORKER, 0, 1, &lab, &own);
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &own)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(gm_desk_upload(&desk, GM_DESK_WORKER, &own)->verdict.state, GM_VERDICT_PENDING);
    struct gm_key_public house[2] = {desk.keys[GM_DESK_HOUSE].public_key,
                                     desk.keys[GM_DESK_WORKER].public_key};
    desk.config.house = house;
    desk.config.house_count = 2;
    gm_desk_restart(&desk);
    uint8_t leased = 0;
    for (uint64_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        const struct gm_message *reply =
            slot_ask(&desk, GM_DESK_WORKER, slot, EXACT, (uint8_t)(10 + slot));
        if (reply->type != GM_MESSAGE_LEASE)
            continue;
        gm_handwork_do(&work, &lab, &reply->lease);
        cr_assert(!gm_hash_equal(&work.said.work.task, &own.said.work.task),
                  "slot %u was given its own key's work to check", (unsigned)slot);
        gm_handwork_fini(&work);
        leased++;
    }
    cr_assert_eq(leased, 3, "the other gradients");
    slot_begin(&desk, GM_DESK_HOUSE, 5, 1, &lab, &work);
    cr_assert(gm_hash_equal(&work.said.work.task, &own.said.work.task), "the house's replay");
    gm_handwork_fini(&own);
    gm_handwork_fini(&work);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, a_lie_of_one_bans_all_of_the_key)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork lie;
    struct gm_handwork open;
    uint8_t job[GM_ID_BYTES];
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    const struct gm_message *reply = slot_ask(&desk, GM_DESK_WORKER, 4, EXACT, 1);
    gm_handwork_do(&lie, &lab, &reply->lease);
    gm_handwork_lie(&lie, &lab, &reply->lease);
    gm_handwork_sign(&lie, &desk.keys[GM_DESK_WORKER]);
    slot_begin(&desk, GM_DESK_WORKER, 7, 1, &lab, &open);
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &lie)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(gm_desk_upload(&desk, GM_DESK_WORKER, &lie)->verdict.state, GM_VERDICT_PENDING);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 1), GM_VERDICT_VOID);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 2), GM_VERDICT_ACCEPTED);
    cr_assert(!lives(&desk, GM_DESK_WORKER, &open));
    for (uint64_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, slot, EXACT, 0)->error.status, GM_REFUSED);
        cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, slot, EXACT, 9)->error.status, GM_REFUSED);
    }
    gm_handwork_fini(&lie);
    gm_handwork_fini(&open);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, a_failure_rests_the_slot_that_failed_and_no_other)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_FAILURE}};
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    slot_begin(&desk, GM_DESK_WORKER, 2, 1, &lab, &work);
    memcpy(release.release.lease, work.lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &release)->type, GM_MESSAGE_OK);
    cr_assert(declined(slot_ask(&desk, GM_DESK_WORKER, 2, EXACT, 2), "has just failed"));
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 3, EXACT, 2)->type, GM_MESSAGE_LEASE);
    /* Started anew, it is heard again. */
    cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, 2, EXACT, 0)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 2, EXACT, 3)->type, GM_MESSAGE_LEASE);
    gm_handwork_fini(&work);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, a_slot_rests_from_each_job_that_it_failed)
{
    struct gm_broker_slot slot = {.price_min = 0};
    const struct gm_broker_id jobs[] = {{{1}}, {{2}}, {{3}}};
    gm_broker_slot_rest(&slot, &jobs[0], 100);
    gm_broker_slot_rest(&slot, &jobs[1], 200);
    cr_assert(gm_broker_slot_is_resting(&slot, &jobs[0], 99));
    cr_assert(gm_broker_slot_is_resting(&slot, &jobs[1], 199));
    cr_assert(!gm_broker_slot_is_resting(&slot, &jobs[0], 100));
    cr_assert(!gm_broker_slot_is_resting(&slot, &jobs[2], 0));
}

/* A gradient of the lab's model is some hundred operations: at 1 per second that is minutes. */
Test(slots, deadlines_follow_what_each_slot_is_worth)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    desk.config.lease_ms_min = 10;
    gm_desk_restart(&desk);
    (void)slot_hello(&desk, GM_DESK_WORKER, 0, EXACT, 1000000000);
    (void)slot_hello(&desk, GM_DESK_WORKER, 1, EXACT, 1);
    uint64_t slow_ms = slot_ask(&desk, GM_DESK_WORKER, 1, EXACT, 1)->lease.deadline_ms;
    cr_assert_gt(slow_ms, 60000);
    const struct gm_message *reply = slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 1);
    cr_assert_eq(reply->lease.deadline_ms, 10);
    gm_handwork_do(&work, &lab, &reply->lease);
    gm_handwork_sign(&work, &desk.keys[GM_DESK_WORKER]);
    desk.now_ms += 5;
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &work)->type, GM_MESSAGE_RECEIPT);
    gm_handwork_fini(&work);

    /* What slot 0 has shown is not slot 1's, and a broker that starts anew still knows it. */
    gm_desk_restart(&desk);
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 1, EXACT, 2)->lease.deadline_ms,
                 desk.config.lease_ms_unknown);
    uint64_t shown_ms = slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 2)->lease.deadline_ms;
    cr_assert_lt(shown_ms, slow_ms);

    /* It is slower than it was: perhaps another device. */
    (void)slot_hello(&desk, GM_DESK_WORKER, 0, EXACT, 1);
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 3)->type, GM_MESSAGE_LEASE_NONE);
    gm_desk_tick(&desk, 16000); /* the leases of both slots are over */
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 4)->lease.deadline_ms, slow_ms);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, a_task_goes_only_where_its_profile_is_offered)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_lab exact;
    uint8_t fast_job[GM_ID_BYTES];
    uint8_t exact_job[GM_ID_BYTES];
    struct gm_lab_options options = usual;
    struct gm_task task;
    desk_ready(&desk, &lab, GM_PROFILE_FAST, fast_job);
    cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, 0, 0, 0)->error.status, GM_INVALID);
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 0, EXACT, 1)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert_eq(slot_ask(&desk, GM_DESK_HOUSE, 0, EXACT, 1)->type, GM_MESSAGE_LEASE_NONE);
    cr_assert(text_has(gm_desk_job(&desk, fast_job).text, "waits for a worker that offers fast/1"));
    cr_assert_eq(slot_ask(&desk, GM_DESK_WORKER, 1, FAST, 1)->type, GM_MESSAGE_LEASE);
    cr_assert(!text_has(gm_desk_job(&desk, fast_job).text, "waits for"));

    /* Of two that wait, the task finds the one that offers its profile. */
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.request = {2}, .memory_bytes = 1 << 30}};
    ask.lease_ask.wait_ms = 60000;
    ask.lease_ask.profiles = FAST;
    while (slot_ask(&desk, GM_DESK_OTHER, 0, FAST, ++ask.lease_ask.request[1])->type ==
           GM_MESSAGE_LEASE) /* the other gradients */
        ask.lease_ask.request[0]++;
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_HOUSE, &ask));
    uint64_t fast_waits = desk.handle;
    ask.lease_ask.slot = 1;
    ask.lease_ask.profiles = EXACT;
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_HOUSE, &ask));
    uint64_t exact_waits = desk.handle;
    options.name = "exact";
    gm_lab_init(&exact, &options);
    gm_desk_submit(&desk, &exact, exact_job); /* its initial state is an exact task */
    bool served = false;
    for (size_t i = 0; i < desk.out.reply_count; i++) {
        const struct gm_broker_reply *reply = &desk.out.replies[i];
        cr_assert_neq(reply->handle, fast_waits, "an exact task for a slot that is fast only");
        if (reply->handle != exact_waits)
            continue;
        cr_assert_eq(reply->message.type, GM_MESSAGE_LEASE);
        cr_assert_eq(gm_task_decode(reply->message.lease.task, &task, NULL), GM_OK);
        cr_assert_eq(task.profile, GM_PROFILE_EXACT);
        gm_task_fini(&task);
        served = true;
    }
    cr_assert(served);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
    gm_lab_fini(&exact);
}

/* As the members of a cluster's array do. */
Test(slots, workers_that_share_a_key_are_counted_one_by_one)
{
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    const uint64_t before = gm_desk_job(&desk, job).workers;
    for (uint8_t slot = 0; slot < 6; slot++) { /* of two devices each */
        ask.lease_ask = (struct gm_msg_lease_ask){.request = {slot},
                                                  .memory_bytes = 1 << 30,
                                                  .slot = slot,
                                                  .slot_first = slot / 2 * 2,
                                                  .profiles = EXACT};
        (void)gm_desk_ask(&desk, GM_DESK_WORKER, &ask);
        cr_assert_eq(gm_desk_job(&desk, job).workers, before + slot / 2 + 1);
    }
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* A worker of the first release says nothing of its operations, and knows those of that release. */
Test(slots, a_task_goes_to_nobody_who_lacks_an_operation_of_it)
{
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    ask.lease_ask = (struct gm_msg_lease_ask){
        .request = {1}, .memory_bytes = 1 << 30, .profiles = EXACT, .operations = {2}}; /* fill */
    cr_assert(declined(gm_desk_ask(&desk, GM_DESK_WORKER, &ask), "newer gradmill"));
    ask.lease_ask.request[0] = 2;
    memset(ask.lease_ask.operations, 0, GM_OPERATIONS_BYTES);
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &ask)->type, GM_MESSAGE_LEASE);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* A worker names its operations only when it asks for a lease. */
Test(slots, a_worker_that_has_only_said_hello_is_not_called_too_old)
{
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    char text[GM_WIRE_TEXT_MAX + 1];
    gm_lab_init(&lab, &usual);
    gm_desk_init(&desk);
    gm_desk_submit(&desk, &lab, job);
    cr_assert_eq(slot_hello(&desk, GM_DESK_HOUSE, 0, EXACT, 0)->type, GM_MESSAGE_HELLO_OK);
    const struct gm_bytes said = gm_desk_job(&desk, job).text;
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size_bytes, (const char *)said.data);
    cr_assert_null(strstr(text, "newer gradmill"), "%s", text);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* Also of a job whose tasks are all taken just now: what an owner is told does not change from one
   second to the next. */
Test(slots, who_offers_too_little_is_told_what_would_fit)
{
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    desk_ready(&desk, &lab, GM_PROFILE_EXACT, job);
    for (uint8_t request = 1; request <= usual.shard_count + 1; request++) {
        ask.lease_ask = (struct gm_msg_lease_ask){
            .request = {request}, .memory_bytes = 16, .slot = 1, .profiles = EXACT};
        cr_assert(declined(gm_desk_ask(&desk, GM_DESK_WORKER, &ask),
                           "need 1 MiB of memory for tensors, and this device offers 0 MiB"));
        cr_assert(declined(gm_desk_ask(&desk, GM_DESK_HOUSE, &ask), "need 1 MiB of memory"));
        ask.lease_ask.profiles = FAST;
        cr_assert(declined(gm_desk_ask(&desk, GM_DESK_WORKER, &ask), "run under exact-f32/1"));
        const struct gm_message *reply = slot_ask(&desk, GM_DESK_OTHER, request, EXACT, request);
        cr_assert(request <= usual.shard_count ? reply->type == GM_MESSAGE_LEASE
                                               : declined(reply, "no task is ready"));
        cr_assert(!declined(reply, "others"));
    }
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, an_offer_has_the_times_of_lora_steps_that_its_slot_claimed)
{
    struct gm_desk desk;
    struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.profiles = EXACT, .lora_step_us = 40000, .qlora_step_us = 900000}};
    struct gm_message ask = {.type = GM_MESSAGE_OFFER_ASK};
    gm_desk_init(&desk);
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_eq(slot_hello(&desk, GM_DESK_WORKER, 1, EXACT, 0)->type, GM_MESSAGE_HELLO_OK);
    const struct gm_msg_offer *offer = &gm_desk_ask(&desk, GM_DESK_REQUESTER, &ask)->offer;
    cr_assert(offer->lora_step_us == 40000 && offer->qlora_step_us == 900000);
    memcpy(ask.offer_ask.key, offer->key, GM_KEY_BYTES);
    offer = &gm_desk_ask(&desk, GM_DESK_REQUESTER, &ask)->offer;
    cr_assert(offer->slot == 1 && offer->lora_step_us == 0 && offer->qlora_step_us == 0);
    gm_desk_fini(&desk);
}

static void jobs_submit(struct gm_desk *desk, struct gm_lab *lab, uint32_t count)
{
    uint8_t job[GM_ID_BYTES];
    gm_desk_submit(desk, lab, job);
    for (uint32_t i = 1; i < count; i++) {
        struct gm_message submit = {.type = GM_MESSAGE_SUBMIT};
        memcpy(submit.submit.request + 1, &i, sizeof i);
        memcpy(submit.submit.recipe, lab->recipe_root.bytes, GM_ROOT_BYTES);
        cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &submit)->type, GM_MESSAGE_SUBMITTED);
    }
}

/* So many are tried in turns, and that must not hold up a job. */
Test(slots, hundreds_that_wait_beside_hundreds_of_jobs_get_new_tasks_at_once)
{
    enum { JOBS = 200, WAITING = 1000, STRANGER = 7 };
    const struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.memory_bytes = 1 << 30, .profiles = EXACT, .wait_ms = 20000}};
    struct gm_desk desk;
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    gm_desk_init(&desk);
    jobs_submit(&desk, &lab, JOBS);
    for (uint32_t i = 0; i < WAITING; i++) {
        uint8_t seed[32] = {0xff};
        memcpy(seed + 1, &i, sizeof i);
        gm_key_from_seed(&desk.keys[STRANGER], seed);
        cr_assert_null(gm_desk_ask(&desk, STRANGER, &ask));
    }
    for (uint8_t round = 1; round <= JOBS; round++) {
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, round), GM_VERDICT_ACCEPTED);
        cr_assert_eq(desk.broker->parked_count, WAITING - round * usual.shard_count);
    }
    uint8_t job[GM_ID_BYTES];
    const size_t parked_count = desk.broker->parked_count;
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_HOUSE, &ask));
    gm_desk_submit(&desk, &lab, job);
    cr_assert_eq(desk.broker->parked_count, parked_count, "a trusted worker, too");
    gm_desk_tick(&desk, 20000);
    cr_assert_eq(desk.broker->parked_count, 0);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* With so many, a tick tries one request in three. The last one's place moves up by one a tick. */
static void turn_await(uint32_t waiting)
{
    enum { JOBS = 200, TURNS = 3, STRANGER = 7 };
    struct gm_desk desk;
    struct gm_lab lab;
    gm_lab_init(&lab, &usual);
    gm_desk_init(&desk);
    jobs_submit(&desk, &lab, JOBS);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 1), GM_VERDICT_ACCEPTED);
    for (uint32_t i = 0; i < waiting; i++) {
        const struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                                       .lease_ask = {.memory_bytes = 1,
                                                     .profiles = EXACT,
                                                     .wait_ms = i < TURNS ? 100 * (i + 1) : 20000}};
        uint8_t seed[32] = {0xff};
        memcpy(seed + 1, &i, sizeof i);
        gm_key_from_seed(&desk.keys[STRANGER], seed);
        cr_assert_null(gm_desk_ask(&desk, STRANGER, &ask));
    }
    desk.broker->parked[waiting - 1].memory_bytes = 1 << 30; /* as no event would announce */
    for (uint32_t i = 0; i < TURNS; i++)
        gm_desk_tick(&desk, 100);
    cr_assert_eq(desk.broker->parked_count, waiting - TURNS - 1, "of %u", waiting);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(slots, a_waiting_request_gets_its_turn_while_those_before_it_leave)
{
    for (uint32_t waiting = 400; waiting < 403; waiting++)
        turn_await(waiting);
}

static bool trusted_is_heard(const struct gm_desk *desk)
{
    const struct gm_broker_peer *peer =
        gm_broker_peer_find(desk->broker, &desk->keys[GM_DESK_HOUSE].public_key);
    return gm_broker_slot_heard(desk->broker, peer, 0, desk->now_ms);
}

Test(slots, a_slot_that_waited_long_for_its_lease_has_three_heartbeats_to_be_heard)
{
    const struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.memory_bytes = 1 << 30, .profiles = EXACT, .wait_ms = 60000}};
    struct gm_desk desk;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    gm_lab_init(&lab, &usual);
    gm_desk_init(&desk);
    const uint64_t heartbeat_ms = desk.broker->config.heartbeat_ms;
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_HOUSE, &ask));
    gm_desk_tick(&desk, 4 * heartbeat_ms);
    gm_desk_submit(&desk, &lab, job);
    cr_assert_eq(desk.broker->parked_count, 0);
    cr_assert(trusted_is_heard(&desk));
    gm_desk_tick(&desk, 3 * heartbeat_ms);
    cr_assert(trusted_is_heard(&desk));
    gm_desk_tick(&desk, 1);
    cr_assert_not(trusted_is_heard(&desk));
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}
