/* A job that began at another broker must continue from the state that its owner uploads, and end
   with the same weights as an unmoved job. Any state that does not belong to it must be refused. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "desk.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/job/move.h"

enum { TENSORS_MAX = 8, STEP = 2 };

static const struct gm_lab_options usual = {.name = "moved",
                                            .seed = 1,
                                            .step_count = 5,
                                            .shard_count = 2,
                                            .checkpoint_every = 2,
                                            .diverge_step = UINT32_MAX};

/* Makes the test job submit its state at `step`, as a moved job does, instead of its plain
   recipe. */
static void lab_move_prepare(struct gm_lab *lab, uint32_t step, const struct gm_hash *roots,
                             uint32_t tensor_count, bool with_state)
{
    static const uint8_t losses[2 * GM_MOVE_POINT_BYTES] = {1, 0, 0, 0, 2, 0, 0, 0,
                                                            3, 0, 0, 0, 4, 0, 0, 0};
    struct gm_buf bytes;
    const struct gm_move move = {.recipe = lab->recipe_root,
                                 .step = step,
                                 .state = {roots[0].bytes, tensor_count * sizeof *roots},
                                 .losses = {losses, sizeof losses}};
    gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
    cr_assert_eq(gm_move_encode(&move, &bytes), GM_OK);
    lab->recipe_root = gm_blake3(bytes.data, bytes.size_bytes);
    (void)gm_lab_file_add(lab, gm_buf_view(&bytes));
    for (uint32_t i = 0; with_state && i < tensor_count; i++) {
        (void)gm_lab_file_add(lab, (struct gm_bytes){roots[i].bytes, GM_HASH_SIZE});
        /* The content does not matter, only the blob's hash. */
        lab->files[lab->file_count - 1].root = roots[i];
    }
    gm_buf_fini(&bytes);
}

/* Has the trusted worker run the job up to `step`, and stores the roots of that state in `out`. */
static void job_run(struct gm_desk *desk, const struct gm_lab *lab,
                    const uint8_t job[static GM_ID_BYTES], uint32_t step,
                    struct gm_hash out[static TENSORS_MAX])
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = UINT64_MAX}};
    static uint8_t request;
    while (gm_desk_job(desk, job).step < step)
        cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, lab, ++request), GM_VERDICT_ACCEPTED);
    memcpy(ask.state_ask.job, job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_STATE_INFO);
    cr_assert_eq(reply->state_info.step, step);
    cr_assert_eq(reply->state_info.roots.size_bytes, lab->recipe.state_count * sizeof *out);
    memcpy(out, reply->state_info.roots.data, reply->state_info.roots.size_bytes);
}

Test(moved, a_job_goes_on_where_another_broker_left_it)
{
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_hash state[TENSORS_MAX], stayed[TENSORS_MAX], moved[TENSORS_MAX];
    uint8_t job[GM_ID_BYTES];
    gm_desk_init(&desk);
    gm_lab_init(&lab, &usual);
    cr_assert_le(lab.recipe.state_count, TENSORS_MAX);
    gm_desk_submit(&desk, &lab, job);
    job_run(&desk, &lab, job, STEP, state);
    job_run(&desk, &lab, job, lab.recipe.step_count, stayed);
    gm_desk_fini(&desk);

    gm_desk_init(&desk);
    lab_move_prepare(&lab, STEP, state, lab.recipe.state_count, true);
    gm_desk_submit(&desk, &lab, job);
    gm_desk_restart(&desk);
    const struct gm_msg_job_info info = gm_desk_job(&desk, job);
    cr_assert_eq(info.step, STEP);
    cr_assert_eq(info.loss_first, 1);
    cr_assert_eq(info.loss_last, 3);
    cr_assert_eq(info.loss_validation, 4);
    job_run(&desk, &lab, job, lab.recipe.step_count, moved);
    cr_assert_eq(gm_desk_job(&desk, job).state, GM_JOB_DONE);
    cr_assert_arr_eq(moved, stayed, lab.recipe.state_count * sizeof *moved);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

Test(moved, the_new_broker_runs_all_tasks_of_the_evaluation_that_was_pending)
{
    struct gm_lab_options options = usual;
    struct gm_desk desk;
    struct gm_lab lab;
    struct gm_hash state[TENSORS_MAX];
    uint8_t job[GM_ID_BYTES];
    options.evaluate_every = STEP;
    options.evaluate_tasks = 3;
    options.patience = 1;
    gm_lab_init(&lab, &options);
    gm_lab_alone(&lab, STEP, state);
    gm_desk_init(&desk);
    lab_move_prepare(&lab, STEP, state, lab.recipe.state_count, true);
    gm_desk_submit(&desk, &lab, job);
    for (uint8_t task = 0; task < 3; task++) {
        gm_desk_restart(&desk);
        cr_assert_eq(gm_desk_job(&desk, job).loss_validation, 4, "the loss that came with the job");
        cr_assert_eq(gm_desk_work(&desk, GM_DESK_HOUSE, &lab, 200 + task), GM_VERDICT_ACCEPTED);
    }
    cr_assert_neq(gm_desk_job(&desk, job).loss_validation, 4);
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
}

/* Submits a moved job that lacks `less` of its tensors, and returns the status of the broker's
   refusal. */
static enum gm_status move_refusal_status(uint32_t step, uint32_t less, bool with_state)
{
    struct gm_desk desk;
    struct gm_lab lab, first;
    struct gm_hash state[TENSORS_MAX];
    uint8_t job[GM_ID_BYTES];
    memset(state, 5, sizeof state);
    gm_desk_init(&desk);
    gm_lab_init(&first, &usual); /* Submitting the unmoved job first uploads the shared files. */
    gm_desk_submit(&desk, &first, job);
    gm_lab_init(&lab, &usual);
    lab_move_prepare(&lab, step, state, lab.recipe.state_count - less, with_state);
    desk.labs[desk.lab_count++] = &lab;
    for (size_t i = 0; i < lab.file_count; i++) {
        struct gm_broker_event stage = {.kind = GM_BROKER_STAGE,
                                        .peer = desk.keys[GM_DESK_REQUESTER].public_key,
                                        .root = lab.files[i].root,
                                        .size_bytes = lab.files[i].size_bytes,
                                        .held = true};
        gm_desk_event(&desk, &stage);
        gm_blob_set_add(&desk.blobs, &lab.files[i].root);
    }
    struct gm_message submit = {.type = GM_MESSAGE_SUBMIT, .submit = {.request = {9}}};
    memcpy(submit.submit.recipe, lab.recipe_root.bytes, GM_ROOT_BYTES);
    const struct gm_message *reply = gm_desk_ask(&desk, GM_DESK_REQUESTER, &submit);
    cr_assert_eq(reply->type, GM_MESSAGE_ERROR);
    const enum gm_status status = (enum gm_status)reply->error.status;
    gm_desk_fini(&desk);
    gm_lab_fini(&lab);
    gm_lab_fini(&first);
    return status;
}

Test(moved, no_job_goes_on_from_what_is_no_state_of_it)
{
    cr_assert_eq(move_refusal_status(STEP, 0, false), GM_NOT_FOUND,
                 "a state that this key has not brought");
    cr_assert_eq(move_refusal_status(STEP, 1, true), GM_INVALID, "a tensor too few");
    cr_assert_eq(move_refusal_status(5, 0, true), GM_INVALID, "nothing is left to do");
}
