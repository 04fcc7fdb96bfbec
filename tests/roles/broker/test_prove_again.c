/* Devices that are challenged again at moments which they do not choose. */
#include "gm_test.h"

#include <string.h>

#include "prover.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/prove_again.h"

enum { MEAN_MS = 500000, REPORT_MS = 60000, CLAIM = 1000000000 };

/* A device that has proven a rate, and works for the broker. */
static void worker_init(struct prover *p)
{
    prover_init(p);
    p->desk.config.prove_every_ms = MEAN_MS;
    gm_desk_restart(&p->desk);
    prover_take(p, 1);
    prover_prove_in(p, 1000);
    prover_greet(p, 0, PROVER_DEVICE, CLAIM);
    cr_assert_gt(prover_rate(p, PROVER_DEVICE), CLAIM / 2);
}

/* Asks for work so long after it did before. It reports meanwhile, or the broker would forget it.
 */
static const struct gm_message *work_ask(struct prover *p, uint8_t request, uint64_t after_ms)
{
    const struct gm_message alive = {.type = GM_MESSAGE_PRESENCE, .presence = {.machine = 1}};
    for (; after_ms > REPORT_MS; after_ms -= REPORT_MS) {
        gm_desk_tick(&p->desk, REPORT_MS);
        cr_assert_eq(gm_desk_ask(&p->desk, GM_DESK_WORKER, &alive)->type, GM_MESSAGE_OK);
    }
    gm_desk_tick(&p->desk, after_ms);
    return gm_desk_lease(&p->desk, GM_DESK_WORKER, request);
}

Test(prove_again, a_proof_caps_the_claim_for_an_emulated_profile)
{
    struct prover p;
    worker_init(&p);
    const uint64_t proven = prover_rate(&p, PROVER_DEVICE);
    const struct gm_key_public *key = &prover_key(&p)->public_key;
    prover_greet(&p, 0, PROVER_DEVICE, proven);
    const uint64_t honest = gm_broker_rate_claimed(p.desk.broker, key, 0, GM_PROFILE_TENSOR25);
    cr_assert_gt(honest, 0);
    for (uint64_t times = 10; times <= 100000; times *= 10) {
        prover_greet(&p, 0, PROVER_DEVICE, times * proven);
        cr_assert_leq(gm_broker_rate_claimed(p.desk.broker, key, 0, GM_PROFILE_TENSOR25), honest);
    }
    prover_fini(&p);
}

Test(prove_again, not_now_costs_nothing_whenever_it_is_said)
{
    struct prover p;
    worker_init(&p);
    prover_took(&p, work_ask(&p, 1, MEAN_MS));
    cr_assert_eq(work_ask(&p, 1, 0)->type, GM_MESSAGE_LEASE, "a repeated question gets the same");
    cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK); /* suspended */
    prover_took(&p, work_ask(&p, 2, MEAN_MS));
    prover_compute(&p, p.task.seed);
    cr_assert_eq(prover_attest(&p)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK); /* after the receipt */
    prover_took(&p, work_ask(&p, 3, MEAN_MS));
    for (int i = 0; i < 10; i++) /* or it is never heard of again */
        gm_desk_tick(&p.desk, 1000000);
    cr_assert_gt(prover_rate(&p, PROVER_DEVICE), CLAIM / 2, "what was proven stays");
    prover_fini(&p);
}

/* Its machine has other things to do by now; later it has not. */
Test(prove_again, what_is_proven_anew_replaces_what_was)
{
    struct prover p;
    uint8_t request = 0;
    worker_init(&p);
    while (prover_rate(&p, PROVER_DEVICE) >= CLAIM / 2) {
        cr_assert_lt(request, 30, "no rate is asked for");
        prover_took(&p, work_ask(&p, ++request, MEAN_MS));
        prover_prove_in(&p, 60000);
    }
    prover_took(&p, work_ask(&p, ++request, MEAN_MS / 32));
    prover_prove_in(&p, 1000);
    cr_assert_gt(prover_rate(&p, PROVER_DEVICE), CLAIM / 2, "it may show soon that it is faster");
    prover_fini(&p);
}

Test(prove_again, who_proves_too_little_is_asked_again_soon_and_then_less_and_less_often)
{
    const uint64_t day_ms = 24 * 3600000;
    cr_assert_eq(gm_broker_again_mean_ms(day_ms, 0, false), day_ms);
    cr_assert_lt(gm_broker_again_mean_ms(day_ms, 1, false), day_ms / 50);
    for (uint32_t doubts = 1; doubts < 100; doubts++) {
        uint64_t mean_ms = gm_broker_again_mean_ms(day_ms, doubts, false);
        uint64_t next_ms = gm_broker_again_mean_ms(day_ms, doubts + 1, false);
        cr_assert(next_ms == day_ms || next_ms + 1 == 2 * mean_ms, "%u", doubts);
        cr_assert_eq(gm_broker_again_mean_ms(day_ms, doubts, true), 4 * mean_ms);
    }
    cr_assert_eq(gm_broker_again_mean_ms(UINT64_MAX, 0, true), UINT64_MAX);
}

/* So that nobody can be quick when it counts, and slow or absent at all other times. */
Test(prove_again, the_moments_are_drawn_and_their_mean_is_the_operators)
{
    enum { ASKS = 2000, PAUSE_MS = MEAN_MS / 20 };
    struct prover p;
    uint32_t gaps[8] = {0};
    uint32_t count = 0;
    uint32_t since = 0;
    worker_init(&p);
    for (uint32_t i = 0; i < ASKS; i++, since++) {
        struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
        gm_store_u32(ask.lease_ask.request, i + 1000);
        ask.lease_ask.memory_bytes = PROVER_MEMORY;
        ask.lease_ask.profiles = GM_PROFILES_ALL;
        gm_desk_tick(&p.desk, PAUSE_MS);
        const struct gm_message *reply = gm_desk_ask(&p.desk, GM_DESK_WORKER, &ask);
        if (reply->type != GM_MESSAGE_LEASE)
            continue;
        prover_took(&p, reply);
        cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK);
        gaps[since / 10 < 7 ? since / 10 : 7]++;
        since = 0;
        count++;
    }
    cr_assert(count > ASKS / 20 * 3 / 4 && count < ASKS / 20 * 5 / 4, "%u", count);
    cr_assert(gaps[0] > count / 4 && gaps[0] + gaps[1] + gaps[2] + gaps[3] < count * 95 / 100,
              "some come at once, some late");
    prover_fini(&p);
}

/* It would take the device hours to show that it is as fast as it says. */
Test(prove_again, a_challenge_that_a_claim_makes_too_long_is_followed_by_shorter_ones)
{
    enum { DEADLINE_MS = 130000 };
    const uint64_t boast = UINT64_C(1) << 48;
    struct prover p;
    prover_init(&p);
    p.desk.config.prove_every_ms = MEAN_MS;
    gm_desk_restart(&p.desk);
    prover_greet(&p, 0, PROVER_DEVICE, boast);
    prover_took(&p, work_ask(&p, 1, MEAN_MS));
    uint64_t first = gm_program_flops(p.program);
    for (uint8_t request = 2; request < 8; request++) {
        gm_desk_tick(&p.desk, DEADLINE_MS);
        prover_took(&p, work_ask(&p, request, MEAN_MS - DEADLINE_MS));
    }
    cr_assert_lt(gm_program_flops(p.program), first / 20);
    prover_prove_in(&p, 9000);
    cr_assert_gt(prover_rate(&p, PROVER_DEVICE), 0);
    prover_fini(&p);
}

/* How many of forty challenges are under another profile than the exact one. */
static int cores_challenges(enum gm_profile native)
{
    struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                               .hello = {.profiles = GM_PROFILES_ALL,
                                         .flops_per_s = CLAIM,
                                         .native = native,
                                         .native_flops_per_s = UINT64_MAX / 2}};
    struct prover p;
    int count = 0;
    worker_init(&p);
    memcpy(hello.hello.device, PROVER_DEVICE, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&p.desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    for (uint8_t request = 1; request <= 40; request++) {
        const struct gm_message *reply = work_ask(&p, request, MEAN_MS);
        if (reply->type != GM_MESSAGE_LEASE)
            continue;
        prover_took(&p, reply);
        count += p.task.profile != GM_PROFILE_EXACT;
        cr_assert_leq(gm_program_flops(p.program), UINT64_C(32) * CLAIM * 10);
        cr_assert_eq(prover_says(&p, GM_MESSAGE_RELEASE)->type, GM_MESSAGE_OK);
    }
    prover_fini(&p);
    return count;
}

Test(prove_again, tensor_cores_are_challenged_within_reason_and_nothing_else_is_taken_for_them)
{
    cr_assert_gt(cores_challenges(GM_PROFILE_TENSOR24), 3);
    cr_assert_eq(cores_challenges(GM_PROFILE_FAST), 0);
}

/* The device says HELLO anew. Returns the proven rate that buyers are then told. */
static uint64_t offered_as(struct prover *p, const char *name, uint64_t claim)
{
    struct gm_message hello = {.type = GM_MESSAGE_HELLO};
    hello.hello = (struct gm_msg_hello){
        .profiles = GM_PROFILES_ALL, .flops_per_s = claim, .name = gm_message_text(name)};
    memcpy(hello.hello.device, PROVER_DEVICE, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&p->desk, GM_DESK_WORKER, &hello)->type, GM_MESSAGE_HELLO_OK);
    const struct gm_message *reply =
        gm_desk_ask(&p->desk, GM_DESK_WORKER, &(struct gm_message){.type = GM_MESSAGE_OFFER_ASK});
    cr_assert(reply->type == GM_MESSAGE_OFFER && reply->offer.flops_per_s == claim);
    const uint64_t rate = reply->offer.proven_flops_per_s;
    cr_assert_eq(reply->offer.proven_unix_ms != 0, rate != 0);
    const struct gm_broker_worker *worker =
        gm_broker_worker_find(p->desk.broker, &prover_key(p)->public_key);
    cr_assert_eq(gm_broker_proven_total(p->desk.broker, worker).flops_per_s, rate);
    return rate;
}

static uint64_t named_init(struct prover *p)
{
    prover_init(p);
    p->desk.config.prove_every_ms = MEAN_MS;
    gm_desk_restart(&p->desk);
    prover_take(p, 1);
    prover_prove_in(p, 1000);
    gm_desk_restart(&p->desk); /* This proof is stored without a name, as earlier releases did. */
    const uint64_t proven = prover_rate(p, PROVER_DEVICE);
    cr_assert(proven > 0 && offered_as(p, "first", proven) == proven);
    return proven;
}

Test(prove_again, a_proof_lapses_under_another_name_or_far_above_the_claim)
{
    struct prover p;
    const uint64_t proven = named_init(&p);
    for (int i = 0; i < 2; i++, gm_desk_restart(&p.desk)) {
        cr_assert_eq(offered_as(&p, "second", proven), 0);
        cr_assert_eq(offered_as(&p, "first", proven / 4), 0);
        cr_assert_eq(offered_as(&p, "first", proven / 2), proven);
        cr_assert_eq(offered_as(&p, "first", 0), proven, "an old worker claims nothing");
    }
    prover_take(&p, 2); /* This is `bench --prove` on the new hardware. */
    prover_prove_in(&p, 2000);
    cr_assert_eq(offered_as(&p, "second", proven), prover_rate(&p, PROVER_DEVICE));
    cr_assert_eq(offered_as(&p, "first", proven), 0);
    prover_fini(&p);
}

Test(prove_again, a_lapsed_proof_still_caps_the_claim_and_is_challenged_again)
{
    struct prover p;
    const uint64_t proven = named_init(&p);
    cr_assert_eq(offered_as(&p, "second", 1000 * proven), 0);
    cr_assert_eq(
        gm_broker_rate_claimed(p.desk.broker, &prover_key(&p)->public_key, 0, GM_PROFILE_EXACT),
        proven);
    cr_assert_eq(offered_as(&p, "second", CLAIM), 0);
    cr_assert_eq(work_ask(&p, 100, 0)->type, GM_MESSAGE_LEASE_NONE);
    for (uint8_t request = 1; prover_rate(&p, PROVER_DEVICE) == proven; request++) {
        cr_assert_lt(request, 30, "no rate is asked for");
        prover_took(&p, work_ask(&p, request, MEAN_MS));
        prover_prove_in(&p, 9000);
    }
    cr_assert_eq(offered_as(&p, "first", proven), 0, "the new proof is the challenged device's");
    cr_assert_eq(offered_as(&p, "second", proven), prover_rate(&p, PROVER_DEVICE));
    prover_fini(&p);
}
