/* A job of profile fast/1: what is promised of it, and what nobody looks at. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "desk.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/table.h"

/* Everything would be replayed, if it could be. */
static const struct gm_lab_options swift = {.name = "swift",
                                            .seed = 1,
                                            .step_count = 2,
                                            .shard_count = 2,
                                            .checkpoint_every = 1,
                                            .evaluate_every = 1,
                                            .replay_ppm = GM_PPM,
                                            .profile = GM_PROFILE_FAST,
                                            .diverge_step = UINT32_MAX};

static bool text_has(struct gm_bytes text, const char *part)
{
    char copy[GM_WIRE_TEXT_MAX + 1] = "";
    memcpy(copy, text.data, text.size_bytes);
    return strstr(copy, part) != NULL;
}

/* A lease, with work begun. What token, task and program say of the profile must agree. */
static const char *lease_take(struct gm_desk *desk, int who, const struct gm_lab *lab,
                              uint8_t request, struct gm_handwork *work)
{
    static char profile[GM_LEASE_PROFILE_SIZE];
    struct gm_lease_token token;
    struct gm_task task;
    const struct gm_message *reply = gm_desk_lease(desk, who, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_lease_token_open(&token, reply->lease.token, NULL), GM_OK);
    cr_assert_eq(gm_task_decode(reply->lease.task, &task, NULL), GM_OK);
    cr_assert_str_eq(token.profile, gm_profile_name(task.profile));
    bool from_data = gm_hash_equal(&task.program, &lab->recipe.gradient_program) ||
                     gm_hash_equal(&task.program, &lab->recipe.evaluate_program);
    cr_assert_eq(task.profile, from_data ? GM_PROFILE_FAST : GM_PROFILE_EXACT);
    gm_task_fini(&task);
    gm_handwork_do(work, lab, &reply->lease);
    gm_handwork_sign(work, &desk->keys[who]);
    memcpy(profile, token.profile, sizeof profile);
    return profile;
}

static uint64_t deliver(struct gm_desk *desk, int who, struct gm_handwork *work)
{
    cr_assert_eq(gm_desk_attest(desk, who, work)->type, GM_MESSAGE_RECEIPT);
    uint64_t verdict = gm_desk_upload(desk, who, work)->verdict.state;
    gm_handwork_fini(work);
    return verdict;
}

Test(profile, a_fast_gradient_is_taken_unseen_and_earns_no_trust)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_lab other;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    uint8_t request = 1;
    gm_lab_init(&lab, &swift);
    gm_desk_init(&desk);
    gm_desk_submit(&desk, &lab, job);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
    cr_assert(text_has(gm_desk_job(&desk, job).text, "fast/1: gradients unchecked"));
    cr_assert(text_has(gm_desk_job(&desk, job).profile, "fast/1"));
    for (uint32_t step = 0; step < 2; step++) {
        for (int shard = 0; shard < 2; shard++) {
            const char *profile = lease_take(&desk, GM_DESK_WORKER, &lab, request++, &work);
            cr_assert_str_eq(profile, "fast/1");
            cr_assert_eq(deliver(&desk, GM_DESK_WORKER, &work), GM_VERDICT_ACCEPTED,
                         "a new key's fast gradient waits for a replay");
        }
        /* Reduction and update are exact, the evaluation is not; no replay is among them. */
        unsigned fast = 0;
        for (int i = 0; i < 3; i++) {
            const char *profile = lease_take(&desk, GM_DESK_HOUSE, &lab, request++, &work);
            fast += strcmp(profile, "fast/1") == 0;
            cr_assert_eq(deliver(&desk, GM_DESK_HOUSE, &work), GM_VERDICT_ACCEPTED);
        }
        cr_assert_eq(fast, 1);
        cr_assert_eq(gm_desk_job(&desk, job).step, step + 1);
    }
    (void)lease_take(&desk, GM_DESK_HOUSE, &lab, request++, &work); /* the last evaluation */
    cr_assert_eq(deliver(&desk, GM_DESK_HOUSE, &work), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_job(&desk, job).state, GM_JOB_DONE);
    cr_assert(text_has(gm_desk_job(&desk, job).text, "fast/1: gradients unchecked"));

    /* Four results, and still a new key to an exact job. */
    struct gm_lab_options options = swift;
    options.name = "exact";
    options.profile = GM_PROFILE_EXACT;
    gm_lab_init(&other, &options);
    desk.config.replay_first = 1;
    gm_desk_restart(&desk);
    gm_desk_submit(&desk, &other, job);
    cr_assert(!text_has(gm_desk_job(&desk, job).text, "unchecked"));
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &other, request++), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_WORKER, &other, request++), GM_VERDICT_PENDING);
    gm_desk_fini(&desk);
    gm_lab_fini(&other);
    gm_lab_fini(&lab);
}

Test(profile, an_attestation_of_another_profile_than_its_lease_is_refused)
{
    static const enum gm_profile profiles[] = {GM_PROFILE_EXACT, GM_PROFILE_FAST};
    for (int i = 0; i < 2; i++) {
        struct gm_desk desk;
        struct gm_lab lab;
        struct gm_handwork work;
        struct gm_lab_options options = swift;
        uint8_t job[GM_ID_BYTES];
        options.profile = profiles[i];
        gm_lab_init(&lab, &options);
        gm_desk_init(&desk);
        gm_desk_submit(&desk, &lab, job);
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
        gm_handwork_do(&work, &lab, &gm_desk_lease(&desk, GM_DESK_WORKER, 1)->lease);
        snprintf(work.said.work.profile, sizeof work.said.work.profile, "%s",
                 gm_profile_name(profiles[1 - i]));
        gm_handwork_sign(&work, &desk.keys[GM_DESK_WORKER]);
        const struct gm_message *reply = gm_desk_attest(&desk, GM_DESK_WORKER, &work);
        cr_assert_eq(reply->type, GM_MESSAGE_ERROR);
        cr_assert_eq(reply->error.status, GM_UNTRUSTED);
        cr_assert(text_has(reply->error.text, "profile"));
        snprintf(work.said.work.profile, sizeof work.said.work.profile, "%s",
                 gm_profile_name(profiles[i]));
        gm_handwork_sign(&work, &desk.keys[GM_DESK_WORKER]);
        cr_assert_eq(gm_desk_attest(&desk, GM_DESK_WORKER, &work)->type, GM_MESSAGE_RECEIPT);
        gm_handwork_fini(&work);
        gm_desk_fini(&desk);
        gm_lab_fini(&lab);
    }
}

/* Whoever is trusted with a gradient is trusted with the news that it is infinite. */
Test(profile, a_fast_job_ends_where_a_gradient_diverges_and_keeps_its_last_good_state)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    gm_lab_init(&lab, &swift);
    gm_desk_init(&desk);
    gm_desk_submit(&desk, &lab, job);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
    (void)lease_take(&desk, GM_DESK_WORKER, &lab, 1, &work);
    work.said.work.status = GM_WORK_DIVERGED;
    gm_handwork_sign(&work, &desk.keys[GM_DESK_WORKER]);
    cr_assert_eq(deliver(&desk, GM_DESK_WORKER, &work), GM_VERDICT_ACCEPTED);
    struct gm_msg_job_info info = gm_desk_job(&desk, job);
    cr_assert_eq(info.state, GM_JOB_DIVERGED);
    cr_assert_eq(info.step, 0);
    cr_assert(text_has(info.text, "NaN"));
    cr_assert(text_has(info.text, "unchecked"));
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = UINT64_MAX}};
    memcpy(ask.state_ask.job, job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_REQUESTER, &ask)->type, GM_MESSAGE_STATE_INFO);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* The profile of the gradient that the worker is given next, and does. */
static enum gm_profile gradient_take(struct gm_desk *desk, const struct gm_lab *lab,
                                     uint8_t request)
{
    struct gm_handwork work;
    struct gm_task task;
    const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_WORKER, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    cr_assert_eq(gm_task_decode(reply->lease.task, &task, NULL), GM_OK);
    const enum gm_profile profile = task.profile;
    gm_task_fini(&task);
    gm_handwork_do(&work, lab, &reply->lease);
    gm_handwork_sign(&work, &desk->keys[GM_DESK_WORKER]);
    (void)deliver(desk, GM_DESK_WORKER, &work);
    return profile;
}

/* The others come after them: no shard waits for a card that is not there. */
Test(profile, tensor_cores_are_given_the_shards_of_their_own_profile_first)
{
    static const struct gm_lab_options cards = {.name = "cards",
                                                .seed = 1,
                                                .step_count = 1,
                                                .shard_count = 4,
                                                .checkpoint_every = 1,
                                                .profile = GM_PROFILE_TENSOR25,
                                                .second_first = 2,
                                                .diverge_step = UINT32_MAX};
    static const enum gm_profile native[] = {GM_PROFILE_TENSOR24, GM_PROFILE_TENSOR25, 0};
    for (size_t i = 0; i < sizeof native / sizeof *native; i++) {
        const struct gm_message hello = {
            .type = GM_MESSAGE_HELLO, .hello = {.profiles = GM_PROFILES_ALL, .native = native[i]}};
        const enum gm_profile first =
            native[i] == GM_PROFILE_TENSOR24 ? GM_PROFILE_TENSOR24 : GM_PROFILE_TENSOR25;
        struct gm_desk desk;
        struct gm_lab lab;
        uint8_t job[GM_ID_BYTES];
        gm_lab_init(&lab, &cards);
        gm_desk_init(&desk);
        gm_desk_submit(&desk, &lab, job);
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
        cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
        for (uint8_t request = 1; request <= 4; request++)
            cr_assert_eq(gradient_take(&desk, &lab, request) == first, request <= 2,
                         "cores %d, gradient %d", (int)i, request);
        gm_desk_fini(&desk);
        gm_lab_fini(&lab);
    }
}

/* A broker with a job whose first state is still to be computed. */
static void versions_open(struct gm_desk *desk, struct gm_lab *lab, enum gm_profile profile)
{
    const struct gm_lab_options options = {.name = "versions",
                                           .seed = 1,
                                           .step_count = 1,
                                           .shard_count = 2,
                                           .checkpoint_every = 1,
                                           .profile = profile,
                                           .diverge_step = UINT32_MAX};
    uint8_t job[GM_ID_BYTES];
    gm_lab_init(lab, &options);
    gm_desk_init(desk);
    gm_desk_submit(desk, lab, job);
}

static void hello_say(struct gm_desk *desk, enum gm_profile native)
{
    const struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                                     .hello = {.profiles = GM_PROFILES_ALL, .native = native}};
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
}

/* The reply to a worker of these tensor cores, once the first gradient is ready. */
static bool gradient_is_given(enum gm_profile profile, enum gm_profile native)
{
    struct gm_desk desk;
    struct gm_lab lab;
    versions_open(&desk, &lab, profile);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
    hello_say(&desk, native);
    const struct gm_message *reply = gm_desk_lease(&desk, GM_DESK_WORKER, 1);
    const bool given = reply->type == GM_MESSAGE_LEASE;
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
    return given;
}

Test(profile, a_device_is_given_the_profiles_that_it_has_to_emulate)
{
    cr_assert(gradient_is_given(GM_PROFILE_TENSOR24, GM_PROFILE_TENSOR25));
    cr_assert(gradient_is_given(GM_PROFILE_TENSOR25_1, GM_PROFILE_TENSOR25));
    cr_assert(gradient_is_given(GM_PROFILE_INT8, GM_PROFILE_EXACT));
}

Test(profile, a_restarted_broker_asks_idle_and_busy_workers_for_hello)
{
    struct gm_desk desk;
    struct gm_lab lab;
    versions_open(&desk, &lab, GM_PROFILE_TENSOR25);
    hello_say(&desk, GM_PROFILE_TENSOR25);
    cr_assert_eq(gm_desk_lease(&desk, GM_DESK_WORKER, 1)->lease_none.hello, 0);
    gm_desk_restart(&desk);
    cr_assert_eq(gm_desk_lease(&desk, GM_DESK_WORKER, 2)->lease_none.hello, 1);
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_lease(&desk, GM_DESK_WORKER, 3)->lease.hello, 1);
    hello_say(&desk, GM_PROFILE_TENSOR25);
    cr_assert_eq(gm_desk_lease(&desk, GM_DESK_WORKER, 3)->lease.hello, 0);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(profile, a_device_has_a_rate_for_its_tensor_cores_and_a_slow_one_for_the_others)
{
    const uint64_t f32 = 40000000000000, native = 150000000000000;
    struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                               .hello = {.profiles = GM_PROFILES_ALL,
                                         .native = GM_PROFILE_TENSOR24,
                                         .flops_per_s = f32,
                                         .native_flops_per_s = native}};
    struct gm_desk desk;
    gm_desk_init(&desk);
    const struct gm_key_public *key = &desk.keys[GM_DESK_WORKER].public_key;
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_EXACT), f32);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_TENSOR24), native);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_TENSOR25), f32 / 40);
    cr_assert_eq(gm_broker_rate_claimed(desk.broker, key, 0, GM_PROFILE_INT8), f32);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_INT8), f32 / 2);
    hello.hello.native_flops_per_s = UINT64_MAX / 2;
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_TENSOR24), 32 * f32);
    hello.hello.native_flops_per_s = 0; /* as earlier releases say it */
    cr_assert_eq(gm_desk_ask(&desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_eq(gm_broker_rate(desk.broker, key, 0, GM_PROFILE_TENSOR24), f32);
    gm_desk_fini(&desk);
}

/* Two wait for a job's one gradient, and the one with its tensor cores came last. Returns whether
   that one gets it. */
static bool cores_are_preferred(bool established)
{
    struct gm_lab_options options = {.name = "cores",
                                     .seed = 1,
                                     .step_count = 2,
                                     .shard_count = 1,
                                     .checkpoint_every = 1,
                                     .profile = GM_PROFILE_TENSOR24,
                                     .diverge_step = UINT32_MAX};
    const struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.memory_bytes = 1 << 30, .profiles = GM_PROFILES_ALL, .wait_ms = 20000}};
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_broker_worker *worker;
    uint8_t job[GM_ID_BYTES];
    gm_lab_init(&lab, &options);
    gm_desk_init(&desk);
    gm_desk_submit(&desk, &lab, job);
    hello_say(&desk, GM_PROFILE_TENSOR24);
    const struct gm_key_public *key = &desk.keys[GM_DESK_WORKER].public_key;
    cr_assert_eq(gm_broker_worker_get(desk.broker, key, &worker), GM_OK);
    worker->verified_flops = established ? UINT64_MAX / 2 : 0;
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_OTHER, &ask));
    cr_assert_null(gm_desk_ask(&desk, GM_DESK_WORKER, &ask));
    cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 100), GM_VERDICT_ACCEPTED);
    cr_assert_eq(desk.broker->parked_count, 1);
    const bool preferred = !gm_key_public_equal(&desk.broker->parked[0].key, key);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
    return preferred;
}

Test(profile, tensor_cores_go_first_only_if_their_key_is_established)
{
    cr_assert(cores_are_preferred(true));
    cr_assert_not(cores_are_preferred(false));
}
