/* Tests when a job reports that it is waiting because its budget is too small. */
#include "gm_test.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/budget.h"
#include "story.h"
#include "training/job/cost.h"

enum { OPERATOR = 1 };

/* Returns a job at its first step, with its gradient and evaluation tasks ready. */
static const struct gm_broker_job *job_start(struct story *story, uint64_t budget_nano)
{
    struct gm_lab_options options = story_usual;
    struct gm_desk *desk = &story->desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = budget_nano}};
    options.evaluate_every = 1;
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &options);
    gm_desk_init(desk);
    desk->config.price = GM_COST_UNIT;
    desk->config.notice_ms = 0;
    desk->budget_nano = budget_nano;
    gm_desk_restart(desk);
    memcpy(credit.credit.key, desk->keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
    story_submit(story);
    return desk->broker->jobs[0];
}

static enum gm_reason wait_reason_for_budget(uint64_t budget_nano)
{
    struct story story;
    char why[GM_WIRE_TEXT_MAX];
    const struct gm_broker_job *job = job_start(&story, budget_nano);
    const enum gm_reason reason = gm_broker_budget_stops(story.desk.broker, job, why);
    story_fini(&story);
    return reason;
}

/* It is not enough to afford the cheapest ready task: the scheduler may never get to that one, and
   the job would then hang silently. */
Test(budget, a_job_asks_for_credits_unless_it_can_pay_for_each_ready_task)
{
    struct story story;
    const struct gm_broker_job *job = job_start(&story, UINT64_C(1) << 40);
    const uint64_t spent = job->budget.spent_nano;
    const uint64_t gradient = gm_broker_need_nano(story.desk.broker, job, GM_TASK_GRADIENT);
    const uint64_t evaluation = gm_broker_need_nano(story.desk.broker, job, GM_TASK_EVALUATE);
    story_fini(&story);
    cr_assert_neq(gradient, evaluation);
    cr_assert_eq(wait_reason_for_budget(spent + gm_u64_max(gradient, evaluation) - 1),
                 GM_REASON_NEEDS_CREDITS);
    cr_assert_eq(wait_reason_for_budget(spent + gm_u64_max(gradient, evaluation)), GM_REASON_NONE);
}
