/* Tests how a worker declines work, because of a changing minimum price or its owner's policy, and
   reports why. */
#include <string.h>

#include "gm_test.h"
#include "stage.h"

static const struct gm_message ok = {.type = GM_MESSAGE_OK};

static void price_set(struct stage *stage, uint64_t price_min)
{
    const uint64_t number = stage->did.number;
    const struct gm_message *ask = stage->did.ask;
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_TICK, .price_min = price_min});
    stage->did.number = number;
    stage->did.ask = ask;
}

static void lease_offer(struct stage *stage, uint8_t name, uint64_t price)
{
    lease_make(stage, name);
    stage->lease.price = price;
    answer(stage, lease_message(stage, &stage->broker));
}

Test(deal, a_price_that_rises_while_it_asks_declines_the_lease_and_is_then_asked_for)
{
    struct stage stage;
    stage_open(&stage);
    greeted(&stage);
    cr_assert_eq(stage.did.ask->lease_ask.price_min, 0);
    price_set(&stage, 50);
    lease_offer(&stage, 1, 49);
    asks(&stage, GM_MESSAGE_RELEASE);
    cr_assert(stage.did.ask->release.declined && !stage.did.run && !stage.did.end);
    answer(&stage, ok);
    cr_assert_eq(stage.did.ask->lease_ask.price_min, 50);
    cr_assert_eq(gm_worker_returned_count(stage.worker), 0);
    price_set(&stage, 49);
    lease_offer(&stage, 2, 49);
    cr_assert(stage.did.run);
    stage_close(&stage);
}

static void ask_policy_stage_open(struct stage *stage, struct gm_policy *policy)
{
    cr_assert_eq(
        gm_policy_parse("rules", gm_message_text("ask ./decide"), gm_key_public_load, policy, NULL),
        GM_OK);
    stage_open_choosy(stage, policy);
    greeted(stage);
}

/* Has the policy's external program decline a lease with this status. Returns whether the worker
   logs that as a warning. */
static bool policy_program_declines(struct stage *stage, enum gm_status status, const char *text)
{
    leased(stage, 1);
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                         .number = stage->did.number,
                                         .declined = true,
                                         .status = status,
                                         .text = text});
    const bool warns = !stage->did.usual;
    cr_assert(stage->did.ask->release.declined);
    answer(stage, ok);
    cr_assert_str_empty(gm_worker_failure(stage->worker));
    return warns;
}

Test(deal, a_refusal_is_named_in_place_of_the_brokers_guess_while_the_job_is_withheld)
{
    struct gm_message none = {.type = GM_MESSAGE_LEASE_NONE};
    struct stage stage;
    struct gm_policy policy;
    none.lease_none.reason = gm_message_text("this device has just failed or stalled");
    ask_policy_stage_open(&stage, &policy);
    cr_assert_not(policy_program_declines(&stage, GM_REFUSED, "./decide wants 2: leaves"));
    answer(&stage, none);
    cr_assert_null(stage.did.text);
    cr_assert_not_null(strstr(gm_worker_hindrance(stage.worker), "./decide wants 2"));
    cr_assert_str_empty(gm_worker_policy_trouble(stage.worker));
    tick_after(&stage, 60000);
    answer(&stage, none);
    cr_assert_not_null(strstr(gm_worker_hindrance(stage.worker), "failed or stalled"));
    stage_close(&stage);
}

Test(deal, a_program_that_cannot_start_or_keeps_failing_is_a_trouble_until_it_answers)
{
    struct stage stage;
    struct gm_policy policy;
    ask_policy_stage_open(&stage, &policy);
    cr_assert(policy_program_declines(&stage, GM_NOT_FOUND, "it cannot be started"));
    cr_assert_str_eq(gm_worker_policy_trouble(stage.worker), "it cannot be started");
    one_lease(&stage, 2);
    for (int i = 0; i < 3; i++) {
        cr_assert_str_empty(gm_worker_policy_trouble(stage.worker));
        cr_assert(policy_program_declines(&stage, GM_INVALID, "it ended with 1"));
    }
    cr_assert_str_eq(gm_worker_policy_trouble(stage.worker), "it ended with 1");
    (void)policy_program_declines(&stage, GM_REFUSED, "it wants 2: leaves");
    cr_assert_str_empty(gm_worker_policy_trouble(stage.worker));
    stage_close(&stage);
}
