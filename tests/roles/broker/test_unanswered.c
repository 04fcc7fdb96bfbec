/* Tests workers that leave an audit challenge unanswered. A trusted worker then recomputes the
   task, and the comparison decides the penalty. */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "story.h"

enum exit { SILENT, SUSPENDED, FAULTY, GARBAGE, LATE, EXIT_COUNT };

/* Each request needs a new id, since the broker treats a repeated id as a retry. */
static uint8_t next_request;

static struct gm_key_public key_of(const struct story *story, int who)
{
    return story->desk.keys[who].public_key;
}

/* Returns whether the worker has unanswered challenges. */
static bool has_unanswered_challenge(const struct story *story)
{
    struct gm_key_public key = key_of(story, GM_DESK_WORKER);
    return gm_broker_key_has_unanswered_audit(story->desk.broker, &key);
}

static void task_run_and_attest(struct story *story, int who, bool lies)
{
    story_begin(story, who, ++next_request);
    if (lies)
        story->work.said.work.trace_root.bytes[0] ^= 1;
    gm_handwork_sign(&story->work, &story->desk.keys[who]);
    story_attest(story, who);
}

static uint64_t honest_result_deliver(struct story *story, int who)
{
    task_run_and_attest(story, who, false);
    return gm_desk_upload(&story->desk, who, &story->work)->verdict.state;
}

/* Has the trusted worker do the next task, correctly unless `wrong` is set. `by_processor` says
   whether the lease must be for its CPU instead of its usual device. */
static void trusted_task_run(struct story *story, bool by_processor, bool wrong)
{
    const struct gm_message *reply = gm_desk_lease(&story->desk, GM_DESK_HOUSE, ++next_request);
    struct gm_handwork work;
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "there is nothing for the house");
    cr_assert_eq(reply->lease.by_processor, by_processor);
    gm_handwork_do(&work, &story->lab, &reply->lease);
    work.said.work.trace_root.bytes[1] ^= wrong;
    gm_handwork_sign(&work, &story->desk.keys[GM_DESK_HOUSE]);
    cr_assert_eq(gm_desk_attest(&story->desk, GM_DESK_HOUSE, &work)->type, GM_MESSAGE_RECEIPT);
    (void)gm_desk_upload(&story->desk, GM_DESK_HOUSE, &work);
    gm_handwork_fini(&work);
}

static void worker_record_expect(const struct story *story, uint64_t verified, uint64_t held,
                                 uint64_t lost)
{
    struct gm_broker_standing found = story_standing(story, GM_DESK_WORKER);
    cr_assert(!found.banned);
    cr_assert_eq(found.verified_flops, verified * story_flops(story));
    cr_assert_eq(found.held_flops, held * story_flops(story));
    cr_assert_eq(found.void_flops, lost * story_flops(story));
}

/* Sets up a worker with one verified result, and the pay for two results in escrow. */
static void scene_init_with_shards(struct story *story, uint32_t shard_count)
{
    struct gm_lab_options options = story_usual;
    next_request = 0;
    options.step_count = 1;
    options.shard_count = shard_count;
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &options);
    gm_desk_init(&story->desk);
    story->desk.config.replay_first = 1;
    story->desk.config.replica_ppm_min = 0;
    story->desk.config.audit_full_every = 0;
    story_submit(story);
    cr_assert_eq(honest_result_deliver(story, GM_DESK_WORKER), GM_VERDICT_PENDING);
    trusted_task_run(story, false, false);
    cr_assert_eq(honest_result_deliver(story, GM_DESK_WORKER), GM_VERDICT_ACCEPTED);
    worker_record_expect(story, 1, 2, 0);
}

/* Sets up a job with more shards than any test completes. */
static void scene_init(struct story *story)
{
    scene_init_with_shards(story, 12);
}

static void heartbeat_send(struct story *story)
{
    struct gm_message message = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(message.heartbeat.lease, story->work.lease, GM_ID_BYTES);
    (void)gm_desk_ask(&story->desk, GM_DESK_WORKER, &message);
}

static void lease_release(struct story *story, uint64_t reason)
{
    struct gm_message message = {.type = GM_MESSAGE_RELEASE, .release = {.reason = reason}};
    memcpy(message.release.lease, story->work.lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story->desk, GM_DESK_WORKER, &message)->type, GM_MESSAGE_OK);
}

/* Has the worker, who has seen its challenge, give no valid answer, in the manner `how`. */
static void challenge_abandon(struct story *story, enum exit how)
{
    struct gm_desk *desk = &story->desk;
    if (how == SILENT) {
        gm_desk_tick(desk, desk->config.lease_ms_min + 16000);
    } else if (how == SUSPENDED) {
        lease_release(story, GM_RELEASE_SUSPEND);
    } else if (how == FAULTY) {
        lease_release(story, GM_RELEASE_FAULT);
    } else if (how == GARBAGE) {
        desk->outcome = GM_BROKER_OUTCOME_UNANSWERED;
        (void)gm_desk_upload(desk, GM_DESK_WORKER, &story->work);
        desk->outcome = GM_BROKER_OUTCOME_RIGHT;
    } else {
        while (!has_unanswered_challenge(story)) {
            heartbeat_send(story);
            gm_desk_tick(desk, desk->config.heartbeat_ms);
        }
    }
}

static struct gm_msg_job_audit audit_of(struct story *story)
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_AUDIT_ASK};
    memcpy(ask.job_audit_ask.job, story->job, GM_ID_BYTES);
    return gm_desk_ask(&story->desk, GM_DESK_REQUESTER, &ask)->job_audit;
}

static void cancel(struct story *story)
{
    struct gm_message message = {.type = GM_MESSAGE_CANCEL};
    memcpy(message.cancel.job, story->job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story->desk, GM_DESK_REQUESTER, &message)->type, GM_MESSAGE_OK);
}

/* The worker is silent for a while, as when a laptop's lid is closed. */
Test(owed, a_late_answer_counts_while_others_have_other_work)
{
    for (int others = 0; others < 2; others++) {
        struct story story;
        /* With three shards, the worker's next task is the step's last gradient. */
        scene_init_with_shards(&story, 3);
        task_run_and_attest(&story, GM_DESK_WORKER, false);
        gm_desk_tick(&story.desk, 60000);
        gm_desk_restart(&story.desk);
        gm_desk_tick(&story.desk, 60000);
        if (others) {
            const struct gm_message *reply =
                gm_desk_lease(&story.desk, GM_DESK_OTHER, ++next_request);
            cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
            struct gm_hash task = gm_blake3(reply->lease.task.data, reply->lease.task.size_bytes);
            cr_assert(gm_hash_equal(&task, &story.work.said.work.task));
        }
        const struct gm_message *reply = gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work);
        cr_assert_eq(reply->type, GM_MESSAGE_VERDICT);
        cr_assert_eq(reply->verdict.state, others ? GM_VERDICT_VOID : GM_VERDICT_ACCEPTED);
        cr_assert_eq(has_unanswered_challenge(&story), others);
        worker_record_expect(&story, 1, others ? 2 : 3, 0);
        story_fini(&story);
    }
}

/* An honest worker may leave because a lid closes, the owner needs the machine, its device seems
   faulty, or the network fails. */
Test(owed, who_had_nothing_to_hide_loses_the_task_and_no_more)
{
    for (int how = 0; how < EXIT_COUNT; how++) {
        struct story story;
        scene_init(&story);
        task_run_and_attest(&story, GM_DESK_WORKER, false);
        struct gm_hash task = story.work.said.work.task;
        challenge_abandon(&story, (enum exit)how);
        struct gm_verdict_token said = story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_VOID);
        cr_assert_eq(said.finding, GM_FINDING_SILENT);
        cr_assert_eq(said.has_answer, how == GARBAGE);
        worker_record_expect(&story, 1, 2, 0);
        cr_assert_eq(audit_of(&story).silent, 1);
        cr_assert_eq(audit_of(&story).sampled_wrong, 8, "nobody knows yet");
        cr_assert(has_unanswered_challenge(&story));
        gm_desk_restart(&story.desk);
        /* The task is ready again. The trusted worker's run of it serves both the job and the
           comparison with the unanswered result. */
        task_run_and_attest(&story, GM_DESK_HOUSE, false);
        cr_assert(gm_hash_equal(&task, &story.work.said.work.task));
        cr_assert(!has_unanswered_challenge(&story));
        worker_record_expect(&story, 1, 2, 0);
        cr_assert_eq(audit_of(&story).sampled_wrong, 0);
        story_fini(&story);
    }
}

/* The task runs four times: on the cheater, on another worker, on the trusted worker's device
   (which also checks the second result), and on its CPU. */
Test(owed, who_had_something_to_hide_loses_pay_and_from_the_second_time_on_trust)
{
    for (int how = 0; how < EXIT_COUNT; how++) {
        struct story story;
        scene_init(&story);
        for (int time = 0; time < 2; time++) {
            task_run_and_attest(&story, GM_DESK_WORKER, true);
            challenge_abandon(&story, (enum exit)how);
            gm_desk_restart(&story.desk);
            cr_assert_eq(honest_result_deliver(&story, GM_DESK_OTHER),
                         time == 0 ? GM_VERDICT_PENDING : GM_VERDICT_ACCEPTED);
            trusted_task_run(&story, false, false);
            worker_record_expect(&story, time == 0 ? 1 : 2, time == 0 ? 2 : 0, time == 0 ? 0 : 2);
            cr_assert(has_unanswered_challenge(&story), "a device alone accuses nobody");
            gm_desk_restart(&story.desk);
            trusted_task_run(&story, true, false);
            cr_assert(!has_unanswered_challenge(&story));
            worker_record_expect(&story, time == 0, 0, 2);
            if (time == 0) /* The cheater's earlier unverified result is replayed now. */
                trusted_task_run(&story, false, false);
            gm_desk_tick(&story.desk, 31000); /* Wait out the backoff of the failed slot. */
            /* The restart clears the broker's estimate of the worker's bandwidth. */
            gm_desk_restart(&story.desk);
        }
        cr_assert_eq(audit_of(&story).sampled_wrong, 2 * 8);
        story_fini(&story);
    }
}

Test(owed, a_sick_device_of_the_houses_costs_nobody_anything)
{
    struct story story;
    bool told = false;
    scene_init(&story);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    challenge_abandon(&story, SILENT);
    trusted_task_run(&story, false, true);
    cr_assert(has_unanswered_challenge(&story));
    trusted_task_run(&story, true, false);
    for (size_t i = 0; i < story.desk.out.line_count; i++)
        told = told || strstr(story.desk.out.lines[i].text, "is faulty") != NULL;
    cr_assert(!has_unanswered_challenge(&story));
    worker_record_expect(&story, 1, 2, 0);
    story_fini(&story);
}

/* The worker cheats, leaves when it sees the challenge, and later delivers the same wrong
   result. */
Test(owed, who_comes_back_with_the_same_lie_is_replayed)
{
    struct story story;
    scene_init(&story);
    task_run_and_attest(&story, GM_DESK_WORKER, true);
    challenge_abandon(&story, SUSPENDED);
    task_run_and_attest(&story, GM_DESK_WORKER, true);
    cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &story.work)->verdict.state,
                 GM_VERDICT_ACCEPTED, "nothing waits for the replay");
    trusted_task_run(&story, false, false);
    trusted_task_run(&story, true, false);
    cr_assert(story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert(!has_unanswered_challenge(&story), "nothing more is to be had");
    story_fini(&story);
}

struct search {
    struct gm_hash root;
    bool found;
};

static void root_find(void *ctx, const struct gm_hash *root)
{
    struct search *search = ctx;
    search->found = search->found || gm_hash_equal(&search->root, root);
}

static bool is_live(const struct story *story, struct gm_hash root)
{
    struct search search = {.root = root};
    gm_broker_live_roots(story->desk.broker, root_find, &search);
    return search.found;
}

/* The buyer cancels the job, the trusted worker is away for a day, and the broker restarts. */
Test(owed, the_comparison_outlives_the_job)
{
    const uint64_t day_ms = 24 * 3600000;
    for (int comes = 0; comes < 2; comes++) {
        struct story story;
        scene_init(&story);
        struct gm_hash data = story.lab.recipe.train[0].root;
        for (int time = 0; time < 2; time++) {
            task_run_and_attest(&story, GM_DESK_WORKER, true);
            challenge_abandon(&story, SUSPENDED);
            /* Otherwise the worker would get the same task again. */
            (void)honest_result_deliver(&story, GM_DESK_OTHER);
        }
        cancel(&story);
        gm_desk_tick(&story.desk, day_ms);
        gm_desk_restart(&story.desk);
        cr_assert(has_unanswered_challenge(&story) && is_live(&story, data));
        while (comes && has_unanswered_challenge(&story))
            (void)gm_desk_work(&story.desk, GM_DESK_HOUSE, &story.lab, ++next_request);
        gm_desk_tick(&story.desk, comes ? 1000 : story.desk.config.job_kept_ms + 1);
        cr_assert(!has_unanswered_challenge(&story), "nothing waits for ever");
        cr_assert(!is_live(&story, data));
        /* If no trusted worker comes, the pay is released after a week. */
        worker_record_expect(&story, !comes, 0, comes ? 2 : 0);
        cr_assert_eq(gm_desk_lease(&story.desk, GM_DESK_HOUSE, ++next_request)->type,
                     GM_MESSAGE_LEASE_NONE);
        story_fini(&story);
    }
}

Test(owed, no_job_waits_for_the_comparison)
{
    struct story story;
    scene_init_with_shards(&story, 3);
    task_run_and_attest(&story, GM_DESK_WORKER, true);
    challenge_abandon(&story, SUSPENDED);
    cr_assert_eq(honest_result_deliver(&story, GM_DESK_WORKER), GM_VERDICT_ACCEPTED);
    trusted_task_run(&story, false, false); /* the task that sums the gradients */
    cr_assert_eq(gm_desk_job(&story.desk, story.job).state, GM_JOB_RUNNING);
    trusted_task_run(&story, false, false); /* the task that updates the weights */
    cr_assert_eq(gm_desk_job(&story.desk, story.job).state, GM_JOB_DONE);
    cr_assert(has_unanswered_challenge(&story));
    gm_desk_restart(&story.desk);
    trusted_task_run(&story, false, false);
    trusted_task_run(&story, true, false);
    cr_assert(!has_unanswered_challenge(&story));
    story_fini(&story);
}

static const char *lease_refusal_text(struct story *story, int who,
                                      char text[static GM_WIRE_TEXT_MAX + 1])
{
    const struct gm_message *reply = gm_desk_lease(&story->desk, who, ++next_request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE_NONE);
    memcpy(text, reply->lease_none.reason.data, reply->lease_none.reason.size_bytes);
    text[reply->lease_none.reason.size_bytes] = '\0';
    return text;
}

/* Without this limit, a worker that keeps leaving could make the trusted worker compute for
   nothing. */
Test(owed, nobody_owes_more_answers_than_a_slot_may_hold_leases)
{
    struct story story;
    char text[GM_WIRE_TEXT_MAX + 1];
    scene_init(&story);
    for (uint32_t i = 0; i < story.desk.config.leases_per_slot; i++) {
        task_run_and_attest(&story, GM_DESK_WORKER, false);
        challenge_abandon(&story, SUSPENDED);
    }
    cr_assert_not_null(
        strstr(lease_refusal_text(&story, GM_DESK_WORKER, text), "unanswered challenges"), "%s",
        text);
    /* One run settles all challenges, since they were for the same task. */
    trusted_task_run(&story, false, false);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    worker_record_expect(&story, 1, 2, 0);
    story_fini(&story);
}

/* New keys are free to make, so they must not be able to cause work for the trusted worker. */
Test(owed, a_key_without_trust_or_pay_has_nothing_to_answer_for)
{
    struct story story;
    story_init(&story, 1);
    task_run_and_attest(&story, GM_DESK_WORKER, true);
    challenge_abandon(&story, SUSPENDED);
    cr_assert(!has_unanswered_challenge(&story));
    story_fini(&story);
}

Test(owed, held_pay_stays_held_until_the_house_has_compared)
{
    struct story story;
    scene_init(&story);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    challenge_abandon(&story, SUSPENDED);
    story.desk.config.audit_full_every = 1;
    gm_desk_restart(&story.desk);
    /* Another worker takes the abandoned task, so that the first one gets a different task next. */
    task_run_and_attest(&story, GM_DESK_OTHER, false);
    (void)gm_desk_upload(&story.desk, GM_DESK_OTHER, &story.work);
    (void)honest_result_deliver(&story, GM_DESK_WORKER);
    worker_record_expect(&story, 2, 3, 0);
    trusted_task_run(&story, false, false);
    cr_assert(!has_unanswered_challenge(&story));
    (void)honest_result_deliver(&story, GM_DESK_WORKER);
    worker_record_expect(&story, 3, 4, 0);
    story_fini(&story);
}

/* The worker sends heartbeats, but its answer never finishes uploading. It must get no such tasks
   for a while, so that it cannot delay the job with each of them. */
Test(owed, an_upload_that_never_ends_tells_how_slow_the_line_is)
{
    struct story story;
    char text[GM_WIRE_TEXT_MAX + 1];
    scene_init(&story);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    challenge_abandon(&story, LATE);
    cr_assert_not_null(strstr(lease_refusal_text(&story, GM_DESK_WORKER, text), "upload"), "%s",
                       text);
    gm_desk_tick(&story.desk, 16 * 60 * 1000);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    story_fini(&story);
}

/* The broker's blobs are lost while the trusted worker is recomputing the task. */
Test(owed, a_job_that_cannot_be_read_any_more_leaves_nothing_to_compare)
{
    struct story story;
    scene_init(&story);
    task_run_and_attest(&story, GM_DESK_WORKER, false);
    challenge_abandon(&story, SUSPENDED);
    cancel(&story);
    story_begin(&story, GM_DESK_HOUSE, ++next_request);
    story.desk.lab_count = 0;
    gm_desk_restart(&story.desk);
    story_expect_error(gm_desk_attest(&story.desk, GM_DESK_HOUSE, &story.work), GM_STALE);
    cr_assert(!has_unanswered_challenge(&story));
    worker_record_expect(&story, 1, 2, 0);
    story_fini(&story);
}
