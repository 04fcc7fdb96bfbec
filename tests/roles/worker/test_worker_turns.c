/* What two workers decide who take turns at one device: while one uploads, the other computes. */
#include "gm_test.h"

#include <string.h>

#include "stage.h"

/* The result was copied off the device. */
static void copied(struct stage *stage)
{
    uint64_t number = stage->did.number;
    cr_assert(stage->did.upload);
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_FREE, .number = number});
    cr_assert_not_null(stage->did.pass);
    cr_assert(stage->did.upload, "now it can be sent");
    cr_assert_eq(stage->did.number, number);
}

static struct gm_worker_turn turn_of(const struct stage *stage)
{
    return *stage->did.pass;
}

static void given(struct stage *stage, const struct gm_worker_turn *turn)
{
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_TURN, .turn = turn});
}

static void waits(const struct stage *stage)
{
    cr_assert_null(stage->did.ask);
    cr_assert_eq(gm_worker_phase(stage->worker), GM_WORKER_WAITING);
}

/* Two at one device, the first with a result that is on its way to the broker. */
static struct gm_worker_turn both_open(struct stage *first, struct stage *second)
{
    stage_open(first);
    stage_open_second(second);
    plain(second, GM_WORKER_START);
    waits(second);
    greeted(first);
    leased(first, 1);
    (void)computed(first, false);
    receipted(first);
    copied(first);
    return turn_of(first);
}

static void both_close(struct stage *first, struct stage *second)
{
    stage_close(first);
    stage_close(second);
}

Test(turns, one_computes_while_the_other_uploads_and_both_add_to_one_chain)
{
    struct stage first;
    struct stage second;
    struct gm_worker_turn turn = both_open(&first, &second);
    given(&second, &turn);
    asks(&second, GM_MESSAGE_LEASE_ASK);
    leased(&second, 2);
    struct gm_attestation said = computed(&second, false);
    cr_assert_eq(said.chain.sequence, 1);
    cr_assert_arr_eq(said.chain.instance, turn.instance, GM_TOKEN_ID_BYTES);
    cr_assert(gm_hash_equal(&said.chain.previous, &turn.previous));
    receipted(&second);

    /* The first is done before the device is free again, and does not ask for what it cannot do. */
    uploaded(&first);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    waits(&first);
    copied(&second);
    turn = turn_of(&second);
    given(&first, &turn);
    leased(&first, 3);
    said = computed(&first, false);
    cr_assert_eq(said.chain.sequence, 2);
    cr_assert(gm_hash_equal(&said.chain.previous, &turn.previous));
    both_close(&first, &second);
}

/* What comes later finds the device as it is then. */
Test(turns, a_device_that_is_worth_less_since_is_offered_as_that_by_both)
{
    static const struct gm_worker_offer less = {.memory_bytes = 1 << 20, .profiles = 1};
    struct stage first;
    struct stage second;
    struct gm_worker_turn turn = both_open(&first, &second);
    turn.offer = less;
    given(&second, &turn);
    cr_assert_eq(second.did.ask->lease_ask.memory_bytes, less.memory_bytes);
    cr_assert_eq(second.did.ask->lease_ask.profiles, less.profiles);
    both_close(&first, &second);
}

/* Then the device stays with the worker, whose result is still to be read from there. */
Test(turns, a_lease_that_ended_meanwhile_passes_nothing_on)
{
    struct stage stage;
    struct gm_message dead = {.type = GM_MESSAGE_HEARTBEAT_OK};
    stage_open(&stage);
    greeted(&stage);
    leased(&stage, 1);
    (void)computed(&stage, false);
    receipted(&stage);
    uint64_t number = stage.did.number;
    tick_after(&stage, HEARTBEAT_MS);
    cr_assert(stage.did.heartbeat);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_HEARTBEAT_REPLY, .message = &dead});
    cr_assert(stage.did.stop);
    step(&stage, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_FREE, .number = number});
    cr_assert(stage.did.pass == NULL && !stage.did.upload);
    (void)asked_again_after(&stage);
    asks(&stage, GM_MESSAGE_LEASE_ASK);
    stage_close(&stage);
}

Test(turns, who_waits_rests_and_ends_with_the_other)
{
    struct stage first;
    struct stage second;
    struct gm_worker_turn turn = both_open(&first, &second);
    plain(&second, GM_WORKER_SUSPEND);
    given(&second, &turn);
    cr_assert_null(second.did.ask, "the machine is the owner's");
    cr_assert(second.did.close && second.did.pass != NULL);
    turn = *second.did.pass;
    plain(&second, GM_WORKER_RESUME);
    given(&second, &turn);
    reopened(&second);
    asks(&second, GM_MESSAGE_LEASE_ASK);
    plain(&second, GM_WORKER_DRAIN);
    ended(&second, GM_OK);

    uint64_t number = first.did.number;
    plain(&first, GM_WORKER_DRAIN);
    cr_assert_not(first.did.end, "a result is on its way");
    step(&first, (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = number});
    asks(&first, GM_MESSAGE_UPLOADED);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    ended(&first, GM_OK);
    both_close(&first, &second);
}

Test(turns, who_leaves_while_it_waits_asks_for_its_last_verdicts)
{
    struct stage first;
    struct stage second;
    (void)both_open(&first, &second);
    uploaded(&first);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_PENDING}});
    waits(&first);
    plain(&first, GM_WORKER_DRAIN);
    asks(&first, GM_MESSAGE_VERDICT_ASK);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    ended(&first, GM_OK);
    both_close(&first, &second);
}

/* The other one may be idle for days, and a worker does not change desks with a verdict due. */
Test(turns, who_waits_for_its_turn_still_asks_for_its_verdicts)
{
    struct stage first;
    struct stage second;
    (void)both_open(&first, &second);
    uploaded(&first);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_PENDING}});
    waits(&first);
    tick_after(&first, 60000);
    asks(&first, GM_MESSAGE_VERDICT_ASK);
    answer(&first, (struct gm_message){.type = GM_MESSAGE_VERDICT,
                                       .verdict = {.state = GM_VERDICT_ACCEPTED}});
    waits(&first);
    tick_after(&first, 60000);
    waits(&first);
    both_close(&first, &second);
}
