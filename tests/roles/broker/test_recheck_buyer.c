/* Tests what a buyer sees of weights that may be wrong, and what it pays to have them recomputed,
   also with an older client. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "recheck_story.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "training/job/move.h"

enum { LIE = 10, FOUND = 120, TENSORS_MAX = 256 };

/* A cheat is found so late that the job waits for its buyer to decide whether to pay for redoing
   the steps. */
static void costly_lie_catch(struct story *story)
{
    market_open(story, PRICE);
    shards_contribute(story, LIAR, LIE, 1, true);
    run_to(story, FOUND);
    get_caught(story, LIAR);
    run(story, false);
    gm_desk_tick(&story->desk, 1000);
}

static void job_finish_with_lie(struct story *story)
{
    market_open(story, PRICE);
    shards_contribute(story, LIAR, LIE, 1, true);
    run(story, false);
    get_caught_elsewhere(story, LIAR);
}

static const struct gm_message *state_ask(struct story *story, uint64_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = step}};
    memcpy(ask.state_ask.job, story->job, GM_ID_BYTES);
    return gm_desk_ask(&story->desk, BUYER, &ask);
}

static void roots_get(struct story *story, uint64_t step, struct gm_hash out[static TENSORS_MAX])
{
    const struct gm_message *reply = state_ask(story, step);
    cr_assert_eq(reply->type, GM_MESSAGE_STATE_INFO);
    cr_assert_leq(reply->state_info.roots.size_bytes, TENSORS_MAX * sizeof *out);
    memcpy(out, reply->state_info.roots.data, reply->state_info.roots.size_bytes);
}

static const struct gm_message *state_submit(struct story *story, uint32_t step)
{
    struct gm_hash roots[TENSORS_MAX];
    struct gm_buf bytes;
    struct gm_message ask = {.type = GM_MESSAGE_SUBMIT, .submit = {.request = {8, (uint8_t)step}}};
    roots_get(story, step, roots);
    const struct gm_move move = {
        .recipe = story->lab.recipe_root,
        .step = step,
        .state = {roots[0].bytes, story->lab.recipe.state_count * sizeof *roots}};
    gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
    cr_assert_eq(gm_move_encode(&move, &bytes), GM_OK);
    const struct gm_hash name = gm_blake3(bytes.data, bytes.size_bytes);
    struct gm_broker_event stage = {.kind = GM_BROKER_STAGE,
                                    .peer = story->desk.keys[BUYER].public_key,
                                    .root = name,
                                    .size_bytes = bytes.size_bytes,
                                    .held = true};
    (void)gm_lab_file_add(&story->lab, gm_buf_view(&bytes));
    gm_buf_fini(&bytes);
    gm_desk_event(&story->desk, &stage);
    gm_blob_set_add(&story->desk.blobs, &name);
    memcpy(ask.submit.recipe, name.bytes, GM_ROOT_BYTES);
    return gm_desk_ask(&story->desk, BUYER, &ask);
}

Test(recheck_buyer, a_doubtful_state_does_not_begin_a_clean_job)
{
    struct story story;
    costly_lie_catch(&story);
    story_expect_error(state_submit(&story, FOUND), GM_UNTRUSTED);
    cr_assert_eq(state_submit(&story, (uint32_t)info(&story).clean_step)->type,
                 GM_MESSAGE_SUBMITTED);
    story_fini(&story);
}

Test(recheck_buyer, status_and_explain_are_about_the_newest_state)
{
    struct story story;
    char text[4096];
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, LIE, 1, true);
    run_to(&story, FOUND);
    const struct gm_msg_job_info before = info(&story);
    get_caught(&story, LIAR);
    run(&story, true);
    gm_desk_tick(&story.desk, 1000);
    cr_assert_neq(job_of(&story)->losses.last, before.loss_last);
    cr_assert_eq(info(&story).loss_last, before.loss_last);
    cr_assert_eq(info(&story).loss_validation, before.loss_validation);
    cr_assert(status_says(&story, ", so these are wrong"));
    const struct gm_message ask = {.type = GM_MESSAGE_EXPLAIN_ASK,
                                   .explain_ask = {.what = {story.job, GM_ID_BYTES}}};
    const struct gm_bytes said = gm_desk_ask(&story.desk, BUYER, &ask)->explain.text;
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size_bytes, (const char *)said.data);
    cr_assert(strstr(text, "newest state is at step 120") && strstr(text, "recheck --keep"), "%s",
              text);
    story_fini(&story);
}

Test(recheck_buyer, asking_again_only_tops_up)
{
    for (int finished = 0; finished < 2; finished++) {
        struct story story;
        (finished ? job_finish_with_lie : costly_lie_catch)(&story);
        const uint64_t before_nano = balance(&story, BUYER);
        const uint64_t little_nano = finished ? story.desk.budget_nano / 8 : 1;
        cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, little_nano)->type, GM_MESSAGE_OK);
        cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
        const uint64_t after_nano = balance(&story, BUYER);
        cr_assert_lt(after_nano, before_nano - little_nano);
        cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
        cr_assert_eq(balance(&story, BUYER), after_nano);
        run(&story, false);
        expect_clean_end(&story);
        story_fini(&story);
    }
}

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

Test(recheck_buyer, a_recheck_that_a_restore_has_lost_is_refunded_and_has_to_be_run_again)
{
    struct story story;
    struct gm_store *backup;
    bool copied;
    job_finish_with_lie(&story);
    const uint64_t before_nano = balance(&story, BUYER);
    cr_assert_eq(gm_store_mem_open(&backup), GM_OK);
    cr_assert_eq(gm_store_scan(story.desk.store, entry_copy, backup, NULL), GM_OK);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    run_to(&story, LIE);
    cr_assert_eq(gm_broker_ledger_copy(story.desk.store, backup, true, &copied, NULL), GM_OK);
    gm_store_close(story.desk.store);
    story.desk.store = backup;
    story.desk.config.books = (struct gm_broker_books){backup, gm_broker_ledger_query};
    gm_desk_restart(&story.desk);
    cr_assert_eq(balance(&story, BUYER), before_nano);
    cr_assert(status_says(&story, "refunded from forfeits or by the operator"));
    cr_assert(status_says(&story, "any recheck since that backup has to be run again"));
    cr_assert_not(status_says(&story, "recomputed and paid"));
    story_fini(&story);
}
