/* Workers cache frozen base models on disk, so the scheduler prefers jobs whose model a worker
   already has, unless another job has waited too long. */
#include "gm_test.h"

#include <string.h>

#include "desk.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/schedule/pick.h"
#include "roles/broker/state/table.h"

static const struct gm_lab_options usual = {.seed = 1,
                                            .step_count = 2,
                                            .shard_count = 4,
                                            .checkpoint_every = 1,
                                            .diverge_step = UINT32_MAX};

/* Returns the job from which the scheduler would give the worker a task now. */
static const struct gm_broker_job *scheduled_job(struct gm_desk *desk)
{
    const struct gm_broker_event event = {.now = {desk->now_ms, desk->unix_ms, 0}};
    struct gm_broker_parked request = {.key = desk->keys[GM_DESK_WORKER].public_key,
                                       .profiles = GM_PROFILES_ALL,
                                       .memory_bytes = UINT64_MAX};
    struct gm_broker_offer offer;
    gm_op_set_add_known(&request.operations);
    desk->broker->event = &event;
    cr_assert(gm_broker_pick(desk->broker, &request, &offer));
    desk->broker->event = NULL;
    return offer.job;
}

Test(models, jobs_go_where_their_model_is_until_another_has_waited_for_long)
{
    struct gm_desk desk;
    struct gm_lab labs[2];
    struct gm_hash models[] = {{{1}}, {{2}}};
    uint8_t id[GM_ID_BYTES];
    gm_desk_init(&desk);
    for (int i = 0; i < 2; i++) {
        struct gm_lab_options options = usual;
        options.name = i == 0 ? "first" : "second";
        options.seed = (uint64_t)i + 1;
        gm_lab_init(&labs[i], &options);
        gm_desk_submit(&desk, &labs[i], id);
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &labs[i], (uint8_t)(100 + i)),
                     GM_VERDICT_ACCEPTED);
    }
    struct gm_broker_job *first = desk.broker->jobs[0], *second = desk.broker->jobs[1];
    struct gm_broker_peer *peer;
    /* After one task, the broker knows this worker. */
    (void)gm_desk_work(&desk, GM_DESK_WORKER, &labs[0], 1);
    peer = gm_broker_peer_find(desk.broker, &desk.keys[GM_DESK_WORKER].public_key);
    first->work = second->work = 1000;
    first->recipe.frozen = &models[0];
    second->recipe.frozen = &models[1];
    first->recipe.frozen_count = second->recipe.frozen_count = 1;

    /* An update task does not read the base model. */
    gm_broker_cached_model_record(peer, second, GM_TASK_UPDATE);
    cr_assert_eq(scheduled_job(&desk), first, "without any model, the jobs' order decides");
    gm_broker_cached_model_record(peer, second, GM_TASK_GRADIENT);
    cr_assert_eq(scheduled_job(&desk), second);
    second->work += 10 * second->sizes.flops[GM_TASK_GRADIENT];
    cr_assert_eq(scheduled_job(&desk), second, "ten tasks are no reason to fetch a model");
    second->work += 100 * second->sizes.flops[GM_TASK_GRADIENT];
    cr_assert_eq(scheduled_job(&desk), first, "the other job waits for ever");
    gm_broker_cached_model_record(peer, first, GM_TASK_GRADIENT);
    first->work = second->work + 1;
    cr_assert_eq(scheduled_job(&desk), second, "who has both models gives both their turn");

    for (int i = 0; i < 2; i++) {
        desk.broker->jobs[i]->recipe.frozen = NULL;
        desk.broker->jobs[i]->recipe.frozen_count = 0;
    }
    gm_desk_fini(&desk);
    gm_lab_fini(&labs[0]);
    gm_lab_fini(&labs[1]);
}

/* A worker's disk is finite, so the broker remembers only its most recently used models. */
Test(models, the_newest_are_remembered)
{
    struct gm_broker_peer peer = {.house = false};
    struct gm_hash model = {{0}};
    struct gm_broker_job job = {.recipe = {.frozen = &model, .frozen_count = 1}};
    for (int i = 1; i <= GM_BROKER_MODELS + 1; i++) {
        model.bytes[0] = (uint8_t)i;
        cr_assert(!gm_broker_has_model(&peer, &job));
        gm_broker_cached_model_record(&peer, &job, GM_TASK_GRADIENT);
        gm_broker_cached_model_record(&peer, &job, GM_TASK_GRADIENT);
        cr_assert(gm_broker_has_model(&peer, &job));
        if (i == GM_BROKER_MODELS) {
            model.bytes[0] = 1; /* Model 1 is used again, which leaves model 2 as the oldest. */
            gm_broker_cached_model_record(&peer, &job, GM_TASK_EVALUATE);
        }
    }
    for (int i = 1; i <= GM_BROKER_MODELS + 1; i++) {
        model.bytes[0] = (uint8_t)i;
        cr_assert_eq(gm_broker_has_model(&peer, &job), i != 2, "model %d", i);
    }
}
