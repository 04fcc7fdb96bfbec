/* What a worker's word is worth: pay that is held back, second operators, slow lines; and what a
   buyer is told of it. */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/token/token_challenge.h"
#include "story.h"

/* A long job of one worker whose every audit is a full set, or none is. */
Test(worth, pay_is_held_back_until_twenty_more_results)
{
    for (uint32_t every = 0; every < 2; every++) {
        struct story story;
        struct gm_lab_options options = story_usual;
        options.shard_count = 30;
        memset(&story, 0, sizeof story);
        gm_lab_init(&story.lab, &options);
        gm_desk_init(&story.desk);
        story.desk.config.replay_first = 0;
        story.desk.config.replica_ppm_min = 0;
        story.desk.config.audit_full_every = every;
        story_submit(&story);
        for (uint8_t i = 1; i <= 25; i++) {
            story_begin(&story, GM_DESK_WORKER, i);
            story_attest(&story, GM_DESK_WORKER);
            (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
        }
        struct gm_broker_standing found = story_standing(&story, GM_DESK_WORKER);
        cr_assert_eq(found.held_flops, 20 * story_flops(&story));
        cr_assert_eq(found.released_flops, 5 * story_flops(&story));
        cr_assert_eq(found.verified_flops, (every == 0 ? 0 : 25) * story_flops(&story));
        gm_desk_restart(&story.desk);
        cr_assert_eq(story_standing(&story, GM_DESK_WORKER).held_flops, found.held_flops);
        story_fini(&story);
    }
}

Test(worth, one_audit_in_twenty_is_a_full_set_whoever_looks)
{
    struct gm_challenge_token challenge;
    struct story story;
    struct gm_lab_options options = story_usual;
    options.shard_count = 240;
    unsigned full = 0;
    memset(&story, 0, sizeof story);
    gm_lab_init(&story.lab, &options);
    gm_desk_init(&story.desk);
    story.desk.config.replay_first = 0;
    story_submit(&story);
    for (uint8_t i = 1; i <= 240; i++) {
        story_begin(&story, GM_DESK_WORKER, i);
        story_attest(&story, GM_DESK_WORKER);
        cr_assert_eq(gm_challenge_token_open(&challenge, story.challenge_token, NULL), GM_OK);
        full += challenge.kind == GM_CHALLENGE_FULL_SET;
        (void)gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
    }
    cr_assert(full >= 3 && full <= 28, "%u of 240", full);
    story_fini(&story);
}

static struct gm_message buyer_asks(const struct story *story, enum gm_message_type type)
{
    struct gm_message message = {.type = type};
    memcpy(message.kept_ask.job, story->job, GM_ID_BYTES); /* first in all that a buyer asks */
    return message;
}

static void root_find(void *ctx, const struct gm_hash *root)
{
    struct gm_hash *wanted = ctx;
    if (gm_hash_equal(wanted, root))
        memset(wanted, 0, sizeof *wanted);
}

/* A result is what the listed name says, and the state that is served makes the very task that was
   attested. */
static void kept_check(struct story *story, uint32_t step, const uint8_t *listed,
                       const struct gm_hash *state)
{
    struct gm_desk *desk = &story->desk;
    struct gm_attestation said;
    struct gm_task built;
    struct gm_message ask = buyer_asks(story, GM_MESSAGE_RESULT_ASK);
    ask.result_ask.step = step;
    ask.result_ask.shard = gm_load_u32(listed);
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_RESULT);
    struct gm_hash name = gm_token_hash(reply->result.attestation);
    cr_assert_eq(memcmp(listed + 4, name.bytes, GM_ROOT_BYTES), 0);
    cr_assert_eq(gm_attestation_open(&said, reply->result.attestation, NULL), GM_OK);
    struct gm_task_id id = {GM_TASK_GRADIENT, step, 0, gm_load_u32(listed)};
    uint32_t param_count = story->lab.recipe.param_count;
    cr_assert_eq(
        gm_graph_task(&story->lab.recipe, &story->lab.programs, id, state, param_count, &built),
        GM_OK);
    cr_assert_eq(gm_task_hash(&built, &name), GM_OK);
    cr_assert(gm_hash_equal(&name, &said.work.task));
    gm_task_fini(&built);
    for (uint32_t i = 0; i < param_count; i++)
        cr_assert(
            gm_broker_may_read(desk->broker, &desk->keys[GM_DESK_REQUESTER].public_key, &state[i]));
}

/* What the buyer is told, and may redo: the last step, though it is no checkpoint, for as long as
   the job is known. */
Test(worth, a_buyer_learns_the_counts_and_may_redo_the_last_step)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    options.checkpoint_every = 2;
    memset(&story, 0, sizeof story);
    gm_lab_init(&story.lab, &options);
    gm_desk_init(&story.desk);
    story.desk.config.replay_first = 20; /* of 12 */
    story_submit(&story);
    struct gm_desk *desk = &story.desk;
    uint8_t request = 1;
    for (int step = 0; step < 4; step++) {
        for (int shard = 0; shard < 3; shard++)
            (void)story_deliver(&story, GM_DESK_WORKER, request++);
        for (int i = 0; i < 5; i++) /* replays, reduction, update */
            (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);
    }
    cr_assert_eq(gm_desk_job(desk, story.job).state, GM_JOB_DONE);
    gm_desk_restart(desk);
    struct gm_message ask = buyer_asks(&story, GM_MESSAGE_JOB_AUDIT_ASK);
    story_expect_error(gm_desk_ask(desk, GM_DESK_OTHER, &ask), GM_NOT_FOUND);
    struct gm_msg_job_audit info = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask)->job_audit;
    cr_assert_eq(info.results, 12);
    cr_assert_eq(info.accepted, 12);
    cr_assert_eq(info.audits, 12);
    cr_assert_eq(info.tiles, 12 * 8);
    cr_assert_eq(info.replays, 12);
    cr_assert_eq(info.wrong, 0);
    cr_assert_eq(info.silent, 0);
    cr_assert_eq(info.drawn + info.sampled, 0, "what is always looked at says nothing of the rest");

    gm_desk_tick(desk, 2 * desk->config.stage_ms);
    struct gm_hash data = story.lab.recipe.train[0].root;
    gm_broker_live_roots(desk->broker, root_find, &data);
    cr_assert(gm_hash_equal(&data, &(struct gm_hash){{0}}), "the data is there as long");

    struct gm_hash state[GM_HANDWORK_OUTPUTS_MAX];
    uint8_t listed[3 * GM_KEPT_BYTES];
    ask = buyer_asks(&story, GM_MESSAGE_KEPT_ASK);
    story_expect_error(gm_desk_ask(desk, GM_DESK_OTHER, &ask), GM_NOT_FOUND);
    struct gm_msg_kept kept = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask)->kept;
    cr_assert_eq(kept.step, 3);
    cr_assert_eq(kept.results.size_bytes, sizeof listed);
    memcpy(listed, kept.results.data, sizeof listed);
    ask = buyer_asks(&story, GM_MESSAGE_STATE_ASK);
    ask.state_ask.step = 3;
    struct gm_bytes roots = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask)->state_info.roots;
    cr_assert_eq(roots.size_bytes, story.lab.recipe.state_count * sizeof *state);
    memcpy(state, roots.data, roots.size_bytes);
    for (size_t i = 0; i < 3; i++)
        kept_check(&story, 3, listed + i * GM_KEPT_BYTES, state);
    ask = buyer_asks(&story, GM_MESSAGE_RESULT_ASK);
    ask.result_ask.step = 2;
    story_expect_error(gm_desk_ask(desk, GM_DESK_REQUESTER, &ask), GM_NOT_FOUND);
    story_fini(&story);
}

static struct gm_msg_job_audit audit_of(struct story *story)
{
    struct gm_message ask = buyer_asks(story, GM_MESSAGE_JOB_AUDIT_ASK);
    return gm_desk_ask(&story->desk, GM_DESK_REQUESTER, &ask)->job_audit;
}

/* The house does all that there is for it, gradients, too, when nobody else does them. */
static void house_works(struct story *story, uint8_t *request)
{
    while (gm_desk_lease(&story->desk, GM_DESK_HOUSE, *request)->type == GM_MESSAGE_LEASE)
        (void)gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, (*request)++);
}

/* Every result is drawn, and has counted before its replay. */
Test(worth, chance_counts_what_it_found_right_until_that_is_undone)
{
    struct story story;
    struct gm_lab_options options = story_usual;
    uint8_t request = 1;
    options.replay_ppm = GM_PPM;
    memset(&story, 0, sizeof story);
    gm_lab_init(&story.lab, &options);
    gm_desk_init(&story.desk);
    story.desk.config.replay_first = 0;
    story_submit(&story);
    struct gm_desk *desk = &story.desk;
    for (int shard = 0; shard < 2; shard++)
        cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, request++), GM_VERDICT_ACCEPTED);
    for (int i = 0; i < 2; i++) /* replays: a shard is missing, so nothing is more urgent */
        (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);
    struct gm_msg_job_audit info = audit_of(&story);
    cr_assert_eq(info.drawn, 2);
    cr_assert_eq(info.sampled, 2 * 8);
    cr_assert_eq(info.drawn_wrong + info.sampled_wrong, 0);

    /* An answer that does not come may hide a lie. */
    story_begin(&story, GM_DESK_OTHER, request++);
    story_attest(&story, GM_DESK_OTHER);
    gm_desk_tick(desk, 2 * desk->config.lease_ms_unknown);
    info = audit_of(&story);
    cr_assert_eq(info.sampled, 2 * 8);
    cr_assert_eq(info.sampled_wrong, 8);

    const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_OTHER, request++);
    gm_handwork_fini(&story.work);
    gm_handwork_do(&story.work, &story.lab, &reply->lease);
    gm_handwork_lie(&story.work, &story.lab, &reply->lease);
    gm_handwork_sign(&story.work, &desk->keys[GM_DESK_OTHER]);
    story_attest(&story, GM_DESK_OTHER);
    cr_assert_eq(gm_desk_upload(desk, GM_DESK_OTHER, &story.work)->verdict.state,
                 GM_VERDICT_ACCEPTED);
    house_works(&story, &request);
    gm_desk_restart(desk);
    info = audit_of(&story);
    cr_assert(story_standing(&story, GM_DESK_OTHER).banned);
    cr_assert_eq(info.drawn_wrong, 1);
    cr_assert_eq(info.drawn, 0, "the job went back to before all of them");
    cr_assert_eq(info.sampled, 0);
    cr_assert_eq(info.sampled_wrong, 8);
    cr_assert_eq(gm_desk_job(desk, story.job).state, GM_JOB_DONE);
    story_fini(&story);
}

/* Two workers whose word is worth something get the same task; the second lies, or the first. */
Test(worth, when_two_workers_differ_the_house_decides_for_either)
{
    for (int liar = 0; liar < 2; liar++) {
        struct story story;
        struct gm_handwork other;
        uint8_t request = 1;
        story_init(&story, 1);
        struct gm_desk *desk = &story.desk;
        /* Each has one task confirmed: then all of its tasks are done twice. */
        for (int who = GM_DESK_WORKER; who <= GM_DESK_OTHER; who++) {
            story_begin(&story, who, request++);
            story_attest(&story, who);
            (void)gm_desk_upload(desk, who, &story.work);
            (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);
            cr_assert_eq(story_standing(&story, who).verified_flops, story_flops(&story));
        }
        desk->config.replica_ppm_min = 1000;
        gm_desk_restart(desk);
        const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_WORKER, 50);
        gm_handwork_fini(&story.work);
        gm_handwork_do(&story.work, &story.lab, &reply->lease);
        if (liar == 0)
            gm_handwork_lie(&story.work, &story.lab, &reply->lease);
        gm_handwork_sign(&story.work, &desk->keys[GM_DESK_WORKER]);
        story_attest(&story, GM_DESK_WORKER);
        cr_assert_eq(gm_desk_upload(desk, GM_DESK_WORKER, &story.work)->verdict.state,
                     GM_VERDICT_ACCEPTED);
        reply = gm_desk_lease(desk, GM_DESK_OTHER, 51);
        cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "a replica");
        gm_handwork_do(&other, &story.lab, &reply->lease);
        cr_assert(gm_hash_equal(&other.said.work.task, &story.work.said.work.task));
        if (liar == 1)
            gm_handwork_lie(&other, &story.lab, &reply->lease);
        gm_handwork_sign(&other, &desk->keys[GM_DESK_OTHER]);
        cr_assert_eq(gm_desk_attest(desk, GM_DESK_OTHER, &other)->type, GM_MESSAGE_RECEIPT);
        cr_assert_eq(gm_desk_upload(desk, GM_DESK_OTHER, &other)->verdict.state,
                     GM_VERDICT_PENDING);
        gm_desk_restart(desk);
        while (gm_desk_verdict(desk, GM_DESK_OTHER, &other)->verdict.state == GM_VERDICT_PENDING)
            (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);
        cr_assert_eq(story_standing(&story, GM_DESK_WORKER).banned, liar == 0);
        cr_assert_eq(story_standing(&story, GM_DESK_OTHER).banned, liar == 1);
        cr_assert_eq(gm_desk_verdict(desk, GM_DESK_OTHER, &other)->verdict.state,
                     liar == 1 ? GM_VERDICT_REJECTED : GM_VERDICT_ACCEPTED);
        cr_assert_eq(gm_desk_verdict(desk, GM_DESK_WORKER, &story.work)->verdict.state,
                     liar == 0 ? GM_VERDICT_REJECTED : GM_VERDICT_ACCEPTED);
        cr_assert_eq(
            story_standing(&story, liar == 0 ? GM_DESK_OTHER : GM_DESK_WORKER).verified_flops,
            2 * story_flops(&story), "the honest one is confirmed");
        cr_assert_eq(gm_desk_job(desk, story.job).rejected, 1);
        gm_handwork_fini(&other);
        story_fini(&story);
    }
}

static void beat(struct gm_desk *desk, const struct gm_handwork *work)
{
    struct gm_message message = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(message.heartbeat.lease, work->lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_WORKER, &message)->heartbeat_ok.live, 1);
}

/* The answer was given before; the rest has now arrived. */
static void arrive(struct gm_desk *desk, const struct gm_handwork *work)
{
    struct gm_message message = {.type = GM_MESSAGE_UPLOADED};
    for (uint32_t i = 0; i < work->count; i++)
        gm_desk_bring(desk, GM_DESK_WORKER, &work->roots[i]);
    gm_blob_set_add(&desk->blobs, &work->answer_root);
    memcpy(message.uploaded.lease, work->lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_WORKER, &message)->type, GM_MESSAGE_VERDICT);
}

static void claim_speed(struct gm_desk *desk)
{
    struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.memory_bytes = 1 << 30, .flops_per_s = 1000, .profiles = GM_PROFILES_ALL}};
    (void)gm_desk_ask(desk, GM_DESK_WORKER, &hello);
}

/* Two results at once over a line that takes 28 seconds for each, one after the other. */
Test(worth, a_result_that_waits_for_the_one_before_it_does_not_make_the_line_slow)
{
    struct story story;
    struct gm_handwork first;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    claim_speed(desk);
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_desk_answer(desk, GM_DESK_WORKER, &story.work)->type, GM_MESSAGE_OK);
    first = story.work;
    memset(&story.work, 0, sizeof story.work);
    story_begin(&story, GM_DESK_WORKER, 2);
    story_attest(&story, GM_DESK_WORKER);
    cr_assert_eq(gm_desk_answer(desk, GM_DESK_WORKER, &story.work)->type, GM_MESSAGE_OK);
    for (int i = 0; i < 4; i++) {
        gm_desk_tick(desk, 7000);
        beat(desk, &first);
        beat(desk, &story.work);
    }
    arrive(desk, &first);
    for (int i = 0; i < 4; i++) {
        gm_desk_tick(desk, 7000);
        beat(desk, &story.work);
    }
    arrive(desk, &story.work);
    const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_WORKER, 3);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "%.*s", (int)reply->lease_none.reason.size_bytes,
                 (const char *)reply->lease_none.reason.data);
    gm_handwork_fini(&first);
    story_fini(&story);
}

/* A trusted worker needs 200 s to upload the initial weights. Only it can compute the update. */
Test(worth, a_trusted_worker_is_given_tasks_however_slow_its_link_is)
{
    static const struct gm_lab_options options = {.name = "slow",
                                                  .seed = 1,
                                                  .step_count = 1,
                                                  .shard_count = 1,
                                                  .checkpoint_every = 1,
                                                  .diverge_step = UINT32_MAX};
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.memory_bytes = 1 << 30, .flops_per_s = 1000, .profiles = GM_PROFILES_ALL}};
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_handwork work;
    uint8_t job[GM_ID_BYTES];
    gm_lab_init(&lab, &options);
    gm_desk_init(&desk);
    gm_desk_submit(&desk, &lab, job);
    (void)gm_desk_ask(&desk, GM_DESK_HOUSE, &hello);
    gm_handwork_do(&work, &lab, &gm_desk_lease(&desk, GM_DESK_HOUSE, 1)->lease);
    gm_handwork_sign(&work, &desk.keys[GM_DESK_HOUSE]);
    cr_assert_eq(gm_desk_attest(&desk, GM_DESK_HOUSE, &work)->type, GM_MESSAGE_RECEIPT);
    desk.now_ms += 200000;
    cr_assert_eq(gm_desk_upload(&desk, GM_DESK_HOUSE, &work)->verdict.state, GM_VERDICT_ACCEPTED);
    for (uint8_t request = 2; request <= 3; request++)
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, request), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_job(&desk, job).state, GM_JOB_DONE);
    gm_handwork_fini(&work);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* A line so slow that the upload takes minutes, and a computer that needs seconds. */
Test(worth, a_task_whose_upload_takes_longer_than_computing_it_is_not_given_and_that_is_said)
{
    struct story story;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    claim_speed(desk);
    story_begin(&story, GM_DESK_WORKER, 1);
    story_attest(&story, GM_DESK_WORKER);
    for (int i = 0; i < 30; i++) {
        gm_desk_tick(desk, 10000);
        beat(desk, &story.work);
    }
    /* The upload of its answer begins at the answer; so this one is measured by hand. */
    cr_assert_eq(gm_desk_answer(desk, GM_DESK_WORKER, &story.work)->type, GM_MESSAGE_OK);
    for (int i = 0; i < 20; i++) {
        gm_desk_tick(desk, 10000);
        beat(desk, &story.work);
    }
    arrive(desk, &story.work);
    const struct gm_message *reply = gm_desk_lease(desk, GM_DESK_WORKER, 2);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE_NONE);
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    memcpy(text, reply->lease_none.reason.data, reply->lease_none.reason.size_bytes);
    cr_assert_not_null(strstr(text, "upload"), "%s", text);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_OTHER, 1)->type, GM_MESSAGE_LEASE,
                 "a line that nobody measured");
    gm_desk_tick(desk, 16 * 60 * 1000);
    cr_assert_eq(gm_desk_lease(desk, GM_DESK_WORKER, 3)->type, GM_MESSAGE_LEASE,
                 "what was measured long ago is tried anew");
    story_fini(&story);
}
