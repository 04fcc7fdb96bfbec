/* Tests jobs whose blobs are lost, or are temporarily unreadable. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/billing/ledger.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/state/table.h"
#include "story.h"

static const uint64_t DAY_MS = 86400000, PRICE = 1000000000000000, BUDGET_NANO = 1000000000000;

/* Has the trusted worker run tasks until the job reaches `step`. */
static void trusted_run_to_step(struct story *story, uint64_t step, uint8_t request)
{
    while (gm_desk_job(&story->desk, story->job).step < step)
        cr_assert_eq(gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, request++),
                     GM_VERDICT_ACCEPTED);
}

Test(lost, what_cannot_be_read_for_now_ends_no_job)
{
    struct story story;
    story_init(&story, 0);
    story.desk.unreadable = 3;
    gm_desk_restart(&story.desk);
    cr_assert_eq(story.desk.unreadable, 0);
    gm_desk_tick(&story.desk, 1);
    cr_assert_eq(gm_desk_job(&story.desk, story.job).state, GM_JOB_RUNNING);
    trusted_run_to_step(&story, 1, 1);
    story_fini(&story);
}

static struct gm_broker_job *job_of(struct story *story)
{
    const struct gm_broker_id id = gm_broker_id_of(story->job);
    return gm_broker_job_find(story->desk.broker, &id);
}

static bool status_contains(struct story *story, const char *words)
{
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    const struct gm_bytes said = gm_desk_job(&story->desk, story->job).text;
    memcpy(text, said.data, said.size_bytes);
    return strstr(text, words) != NULL;
}

static const struct gm_broker_kept *final_state(struct story *story)
{
    trusted_run_to_step(story, story->lab.recipe.step_count, 100);
    cr_assert_eq(gm_desk_job(&story->desk, story->job).state, GM_JOB_DONE);
    return gm_broker_kept_find(job_of(story), story->lab.recipe.step_count);
}

static void reference_result_expect(struct story *story)
{
    struct story calm;
    story_init(&calm, 0);
    const struct gm_broker_kept *kept = final_state(story);
    cr_assert_eq(
        memcmp(kept->roots, final_state(&calm)->roots, kept->root_count * sizeof *kept->roots), 0,
        "other weights than without a fault");
    story_fini(&calm);
}

static void blob_lose(struct story *story, const struct gm_hash *root)
{
    struct gm_blob_set rest = {.count = 0};
    for (size_t i = 0; i < story->desk.blobs.count; i++) {
        if (!gm_hash_equal(&story->desk.blobs.roots[i], root))
            gm_blob_set_add(&rest, &story->desk.blobs.roots[i]);
    }
    gm_blob_set_fini(&story->desk.blobs);
    story->desk.blobs = rest;
}

static void restart(struct story *story)
{
    gm_desk_restart(&story->desk);
    gm_desk_tick(&story->desk, 1);
}

static uint64_t budget_left_nano(struct story *story)
{
    return gm_desk_job(&story->desk, story->job).left_nano;
}

/* A paid job at step 2, with one result accepted, one whose audit waits, and a challenge open. */
static void busy_job_init(struct story *story)
{
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &story_usual);
    gm_desk_init(&story->desk);
    story->desk.config.replay_first = 0;
    story->desk.config.replica_ppm_min = 0;
    story->desk.config.price = PRICE;
    story->desk.budget_nano = BUDGET_NANO;
    gm_desk_restart(&story->desk);
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = BUDGET_NANO}};
    memcpy(credit.credit.key, story->desk.keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_SIZE);
    cr_assert_neq(gm_desk_ask(&story->desk, 1, &credit)->type, GM_MESSAGE_ERROR);
    story_submit(story);
    trusted_run_to_step(story, 2, 1);
    cr_assert_eq(story_deliver(story, GM_DESK_OTHER, 50), GM_VERDICT_ACCEPTED);
    story->desk.checks_held = true;
    cr_assert_eq(story_deliver(story, GM_DESK_WORKER, 51), GM_VERDICT_PENDING);
    story_begin(story, GM_DESK_WORKER, 52);
    story_attest(story, GM_DESK_WORKER);
    story->desk.checks_held = false;
}

/* Completes the audit that the broker requested last, with a pass. */
static void audit_end(struct story *story)
{
    uint8_t lease[GM_ID_BYTES];
    memcpy(lease, story->desk.check_lease, GM_ID_BYTES);
    gm_desk_checked(&story->desk, lease, GM_BROKER_OUTCOME_RIGHT);
}

enum kind { RECIPE, PROGRAM, DATASET, FIRST_STATE, STATE, RESULT, KIND_COUNT };

static struct gm_hash blob_of_kind_lose(struct story *story, enum kind kind)
{
    const struct gm_broker_job *job = job_of(story);
    const struct gm_hash roots[KIND_COUNT] = {
        story->lab.recipe_root,
        story->lab.recipe.update_program,
        story->lab.recipe.train[0].root,
        job->kept[0]->roots[0],
        gm_broker_kept_find(job, 2)->roots[0],
        gm_broker_task_find(job, (struct gm_task_id){GM_TASK_GRADIENT, 2, 0, 0})->roots[0]};
    blob_lose(story, &roots[kind]);
    return roots[kind];
}

static struct gm_blob_lookup desk_lookup;

/* Looks up only blobs that are really stored. The fixture's own lookup would also return recipes
   and programs that were lost. */
static enum gm_status stored_lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                                    struct gm_error *err)
{
    const struct gm_desk *desk = ctx;
    return gm_blob_set_has(&desk->blobs, name) ? desk_lookup.bytes(ctx, name, out, err)
                                               : gm_error_set(err, GM_NOT_FOUND, "no such blob");
}

static struct gm_hash paused_job_init(struct story *story, enum kind kind)
{
    busy_job_init(story);
    desk_lookup = story->desk.config.blobs.lookup;
    story->desk.config.blobs.lookup.bytes = stored_lookup;
    const struct gm_hash root = blob_of_kind_lose(story, kind);
    restart(story);
    cr_assert_eq(gm_desk_job(&story->desk, story->job).state, GM_JOB_RUNNING);
    cr_assert(status_contains(story, "paused: the broker is missing"), "kind %d", kind);
    return root;
}

Test(lost, any_missing_blob_pauses_a_job_at_nobodys_cost_until_it_is_back)
{
    for (enum kind kind = RECIPE; kind < KIND_COUNT; kind++) {
        struct story story;
        char hex[GM_HASH_HEX_SIZE];
        const struct gm_hash root = paused_job_init(&story, kind);
        const uint64_t postings = story.desk.broker->ledger.book.next;
        const size_t checks = story.desk.check_count;
        cr_assert(status_contains(&story, gm_hash_hex(hex, &root)));
        cr_assert_eq(gm_broker_missing(story.desk.broker).unread, kind <= PROGRAM);
        (void)story_verdict(&story, GM_DESK_WORKER, GM_VERDICT_VOID);
        gm_desk_tick(&story.desk, 500000);
        restart(&story);
        cr_assert_eq(gm_desk_lease(&story.desk, GM_DESK_HOUSE, 60)->type, GM_MESSAGE_LEASE_NONE);
        cr_assert_eq(story.desk.broker->ledger.book.next, postings);
        cr_assert_eq(story.desk.check_count, checks);
        cr_assert_eq(job_of(&story)->tally.silent, 0);
        const struct gm_key_public *key = &story.desk.keys[GM_DESK_WORKER].public_key;
        cr_assert_eq(gm_broker_worker_find(story.desk.broker, key)->dropped, 0);

        gm_blob_set_add(&story.desk.blobs, &root);
        gm_desk_tick(&story.desk, 1000);
        cr_assert(!status_contains(&story, "missing") && !gm_broker_missing(story.desk.broker).any);
        cr_assert_eq(gm_desk_job(&story.desk, story.job).step, 2);
        cr_assert_eq(story.desk.check_count, checks + 1);
        audit_end(&story);
        cr_assert_gt(story_standing(&story, GM_DESK_WORKER).held_flops, 0);
        reference_result_expect(&story);
        story_fini(&story);
    }
}

static void submit_again(struct story *story)
{
    uint8_t job[GM_ID_BYTES];
    gm_desk_submit(&story->desk, &story->lab, job);
    cr_assert_eq(memcmp(job, story->job, GM_ID_BYTES), 0);
    cr_assert_eq(story->desk.broker->job_count, 1);
    const struct gm_bytes warning = story->desk.out.replies[0].message.submitted.warning;
    cr_assert(warning.size_bytes > 12 && memcmp(warning.data, "this resumes", 12) == 0);
}

Test(lost, the_same_submit_continues_the_job_and_the_operator_pays_for_what_is_redone)
{
    static const uint32_t steps[KIND_COUNT] = {2, 2, 2, 2, 1, 2};
    for (enum kind kind = RECIPE; kind < KIND_COUNT; kind++) {
        struct story story;
        (void)paused_job_init(&story, kind);
        const struct gm_broker_kept *kept = gm_broker_kept_find(job_of(&story), steps[kind]);
        const uint64_t then_nano =
            kind <= DATASET ? budget_left_nano(&story) : BUDGET_NANO - kept->spent_nano;
        cr_assert(kind <= DATASET || budget_left_nano(&story) < then_nano);
        submit_again(&story);
        cr_assert_eq(gm_desk_job(&story.desk, story.job).step, steps[kind]);
        submit_again(&story); /* Submit again, as if the reply was lost. */
        restart(&story);
        cr_assert(!status_contains(&story, "missing"));
        cr_assert_eq(budget_left_nano(&story) + job_of(&story)->restore.owed_nano, then_nano);
        if (kind <= DATASET)
            audit_end(&story);
        reference_result_expect(&story);
        story_fini(&story);
    }
}

Test(lost, only_the_running_step_is_redone_unasked)
{
    for (enum kind kind = RECIPE; kind < KIND_COUNT; kind++) {
        struct story story;
        (void)paused_job_init(&story, kind);
        const bool redone = kind == RESULT || kind == FIRST_STATE;
        gm_desk_tick(&story.desk, 601000);
        cr_assert_eq(status_contains(&story, "paused"), !redone);
        if (redone)
            reference_result_expect(&story);
        story_fini(&story);
    }
}

static uint64_t owner_balance_nano(struct story *story)
{
    const struct gm_broker *broker = story->desk.broker;
    return gm_broker_balance(broker, gm_broker_account_free(broker, &job_of(story)->owner));
}

Test(lost, a_paused_job_is_refunded_when_it_is_cancelled_or_has_waited_a_month)
{
    for (int i = 0; i < 2 * KIND_COUNT; i++) {
        struct story story;
        struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
        (void)paused_job_init(&story, i / 2);
        const uint64_t left = budget_left_nano(&story);
        memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
        if (i % 2 == 0)
            cr_assert_eq(gm_desk_ask(&story.desk, GM_DESK_REQUESTER, &cancel)->type, GM_MESSAGE_OK);
        else
            gm_desk_tick(&story.desk, 31 * DAY_MS);
        restart(&story);
        cr_assert_eq(gm_desk_job(&story.desk, story.job).state,
                     i % 2 == 0 ? GM_JOB_CANCELLED : GM_JOB_FAILED);
        cr_assert_eq(owner_balance_nano(&story), left);
        story_fini(&story);
    }
}

Test(lost, a_ban_reaches_a_job_whose_recipe_was_missing_at_the_time)
{
    struct story story;
    const struct gm_hash root = paused_job_init(&story, RECIPE);
    const struct gm_broker_event event = {.now = {story.desk.now_ms, story.desk.unix_ms, 0}};
    const struct gm_task_id first = {GM_TASK_GRADIENT, 2, 0, 0};
    gm_broker_out_reset(&story.desk.out);
    story.desk.broker->event = &event;
    story.desk.broker->out = &story.desk.out;
    cr_assert_eq(
        gm_broker_ban(story.desk.broker, &story.desk.keys[GM_DESK_OTHER].public_key, "a lie"),
        GM_OK);
    cr_assert_eq(
        gm_store_apply(story.desk.store, story.desk.out.entries, story.desk.out.entry_count, NULL),
        GM_OK);
    gm_desk_tick(&story.desk, 1);
    restart(&story);
    gm_blob_set_add(&story.desk.blobs, &root);
    gm_desk_tick(&story.desk, 1000);
    cr_assert_eq(gm_broker_task_find(job_of(&story), first)->state, GM_BROKER_READY);
    audit_end(&story);
    reference_result_expect(&story);
    story_fini(&story);
}

Test(lost, a_finished_job_does_not_expire_while_its_weights_are_missing)
{
    struct story story;
    story_init(&story, 0);
    reference_result_expect(&story);
    const struct gm_hash root = gm_broker_kept_find(job_of(&story), 4)->roots[0];
    blob_lose(&story, &root);
    restart(&story);
    gm_desk_tick(&story.desk, 20 * DAY_MS);
    cr_assert(status_contains(&story, "done; the broker is missing 1 blob"));
    gm_blob_set_add(&story.desk.blobs, &root);
    gm_desk_tick(&story.desk, 1000);
    gm_desk_tick(&story.desk, 6 * DAY_MS);
    cr_assert(!status_contains(&story, "missing"));
    gm_desk_tick(&story.desk, 2 * DAY_MS);
    cr_assert_eq(story.desk.broker->job_count, 0);
    story_fini(&story);
}

static void root_add(void *ctx, const struct gm_hash *root)
{
    gm_blob_set_add(ctx, root);
}

Test(lost, a_finished_job_frees_its_programs_with_its_last_lease_and_keeps_their_blobs)
{
    struct story story;
    struct gm_blob_set live = {.count = 0};
    story_init(&story, 0);
    (void)final_state(&story);
    restart(&story);
    cr_assert(job_of(&story)->programs.gradient != NULL);
    story.desk.config.leases_kept = 0;
    for (int start = 0; start < 2; start++) {
        restart(&story);
        cr_assert(job_of(&story)->programs.gradient == NULL);
        gm_broker_live_roots(story.desk.broker, root_add, &live);
        gm_blob_set_keep(&story.desk.blobs, &live);
        gm_blob_set_fini(&live);
        cr_assert(gm_blob_set_has(&story.desk.blobs, &story.lab.recipe.init_program));
        cr_assert(gm_blob_set_has(&story.desk.blobs, &story.lab.recipe.update_program));
        cr_assert_eq(gm_desk_job(&story.desk, story.job).step_count, 4);
        cr_assert(!status_contains(&story, "missing"));
    }
    for (size_t i = 0; i < story.lab.file_count; i++)
        gm_blob_set_add(&story.desk.blobs, &story.lab.files[i].root);
    cr_assert_eq(gm_broker_job_open(story.desk.broker, job_of(&story), NULL), GM_OK);
    cr_assert(job_of(&story)->programs.gradient != NULL);
    story_fini(&story);
}
