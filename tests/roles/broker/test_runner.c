/* People who talk to a broker over the loopback. */
#include "gm_test.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/trust/merkle/blob_tree.h"
#include "office.h"

/* The whole of a blob, or the refusal. */
static enum gm_status blob_get(struct gm_person *person, const struct gm_hash *root,
                               struct gm_buf *out)
{
    gm_buf_init(out, 16 << 20);
    enum gm_status status = gm_transfer_get(&person->transfer, root, out, NULL);
    return status;
}

Test(runner, a_job_is_submitted_done_by_hand_and_fetched_across_a_restart)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person house;
    struct gm_person requester;
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);
    cr_assert_eq(office_work(&house, &lab, 1), GM_VERDICT_ACCEPTED);
    /* Two gradients, a reduction, an update: a step. */
    for (uint8_t i = 0; i < 4; i++)
        cr_assert_eq(office_work(&house, &lab, (uint8_t)(2 + i)), GM_VERDICT_ACCEPTED);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_RUNNING);
    cr_assert_eq(step, 1);

    gm_person_fini(&house);
    gm_person_fini(&requester);
    office_close(&office);
    office_open(&office);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_RUNNING);
    cr_assert_eq(step, 1);
    for (uint8_t i = 0; i < 4; i++)
        cr_assert_eq(office_work(&house, &lab, (uint8_t)(10 + i)), GM_VERDICT_ACCEPTED);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_DONE);

    /* The state's tensors come back; a large file of the job comes in pieces. */
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = UINT64_MAX}};
    struct gm_reply reply;
    struct gm_buf blob;
    memcpy(ask.state_ask.job, job, GM_ID_BYTES);
    gm_person_ask(&requester, &ask, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_STATE_INFO);
    cr_assert_eq(reply.message.state_info.step, 2);
    cr_assert_eq(reply.message.state_info.roots.size_bytes, lab.recipe.state_count * GM_ROOT_BYTES);
    for (uint32_t i = 0; i < lab.recipe.state_count; i++) {
        struct gm_hash root;
        memcpy(root.bytes, reply.message.state_info.roots.data + i * GM_ROOT_BYTES, GM_HASH_SIZE);
        cr_assert_eq(blob_get(&requester, &root, &blob), GM_OK);
        cr_assert_gt(blob.size_bytes, 0);
        gm_buf_fini(&blob);
        struct gm_person stranger;
        gm_person_init(&stranger, STRANGER, office.port, &office.key.public_key);
        cr_assert_eq(blob_get(&stranger, &root, &blob), GM_NOT_FOUND);
        gm_buf_fini(&blob);
        gm_person_fini(&stranger);
    }
    gm_reply_fini(&reply);
    gm_person_fini(&house);
    gm_person_fini(&requester);
    office_fini(&office);
    gm_lab_fini(&lab);
}

Test(runner, blobs_move_in_pieces_and_only_to_whom_a_lease_names_them)
{
    struct office office;
    struct gm_lab lab;
    struct gm_person house;
    struct gm_person worker;
    struct gm_person requester;
    uint8_t job[GM_ID_BYTES];
    struct gm_buf blob;
    struct gm_reply lease;
    struct gm_handwork done;
    office_init(&office);
    office_lab(&lab);
    gm_person_init(&house, HOUSE, office.port, &office.key.public_key);
    gm_person_init(&worker, WORKER, office.port, &office.key.public_key);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);
    const struct gm_hash *data = &lab.recipe.train[0].root;
    cr_assert_eq(blob_get(&requester, data, &blob), GM_OK);
    cr_assert_eq(blob.size_bytes, (5 << 20) / 2);
    gm_buf_fini(&blob);
    cr_assert_eq(blob_get(&worker, data, &blob), GM_NOT_FOUND);
    gm_buf_fini(&blob);

    /* The worker waits; the initial state makes its task ready. */
    cr_assert(!gm_person_lease(&worker, 1, 0, &lease));
    cr_assert_eq(office_work(&house, &lab, 1), GM_VERDICT_ACCEPTED);
    cr_assert(gm_person_lease(&worker, 2, 10000, &lease));
    cr_assert_eq(blob_get(&worker, data, &blob), GM_OK);
    gm_buf_fini(&blob);
    gm_person_work(&worker, &lab, &lease, &done);
    gm_reply_fini(&lease);
    cr_assert_eq(gm_person_upload(&worker, &done), GM_REFUSED, "an upload without a receipt");
    cr_assert_eq(gm_person_deliver(&worker, &done), GM_VERDICT_PENDING);

    /* Nobody else may speak for the lease. */
    struct gm_message uploaded = {.type = GM_MESSAGE_UPLOADED};
    struct gm_reply reply;
    memcpy(uploaded.uploaded.lease, done.lease, GM_ID_BYTES);
    gm_person_ask(&house, &uploaded, &reply);
    cr_assert_eq(reply.message.type, GM_MESSAGE_ERROR);
    cr_assert_eq(reply.message.error.status, GM_REFUSED);
    gm_reply_fini(&reply);
    gm_handwork_fini(&done);
    gm_person_fini(&house);
    gm_person_fini(&worker);
    gm_person_fini(&requester);
    office_fini(&office);
    gm_lab_fini(&lab);
}

/* One echo of a piece each way: what came, or the refusal. */
static enum gm_status echo(struct gm_person *person, const uint8_t *data, uint64_t *retry_ms)
{
    struct gm_message ask = {.type = GM_MESSAGE_ECHO_ASK};
    struct gm_reply reply;
    ask.echo_ask.data = (struct gm_bytes){data, GM_WIRE_PIECE_BYTES};
    ask.echo_ask.reply_steps = GM_ECHO_STEPS_MAX;
    enum gm_status status = gm_client_ask(person->client, GM_PORT_BLOBS, &ask, 20000,
                                          GM_MESSAGE_ECHO, &reply, retry_ms, NULL);
    if (status == GM_OK) {
        cr_assert_eq(reply.message.echo.data.size_bytes, GM_WIRE_PIECE_BYTES);
        gm_reply_fini(&reply);
    }
    return status;
}

static enum gm_message_type submit_try(struct gm_person *person, const struct gm_lab *lab)
{
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT, .submit = {.request = {9}}};
    struct gm_reply reply;
    memcpy(message.submit.recipe, lab->recipe_root.bytes, GM_ROOT_BYTES);
    gm_person_ask(person, &message, &reply);
    enum gm_message_type type = reply.message.type;
    gm_reply_fini(&reply);
    return type;
}

/* Announces every file as who has read its name and the names of its pieces somewhere; how many
   pieces the broker asks to see, or to be sent. */
static uint64_t announce_all(struct gm_person *person, const struct gm_lab *lab, uint64_t *sent)
{
    uint64_t shown = 0;
    *sent = 0;
    for (size_t i = 0; i < lab->file_count; i++) {
        struct gm_message begin = {.type = GM_MESSAGE_PUT_BEGIN};
        struct gm_hash values[8];
        struct gm_reply reply;
        const uint64_t size = lab->files[i].size_bytes;
        const uint64_t count = gm_blob_piece_count(size);
        cr_assert_le(count, 8);
        for (uint64_t k = 0; k < count; k++)
            values[k] = gm_blob_piece_value(
                k, (struct gm_bytes){lab->files[i].data + k * GM_BLOB_PIECE_BYTES,
                                     gm_blob_piece_bytes(size, k)});
        memcpy(begin.put_begin.root, lab->files[i].root.bytes, GM_ROOT_BYTES);
        begin.put_begin.size_bytes = size;
        if (count > 1)
            begin.put_begin.pieces = (struct gm_bytes){values[0].bytes, count * GM_HASH_SIZE};
        cr_assert_eq(gm_transfer_ask(&person->transfer, GM_PORT_BLOBS, &begin, GM_MESSAGE_PUT_HAVE,
                                     &reply, NULL),
                     GM_OK);
        for (uint64_t k = 0; k < reply.message.put_have.missing.size_bytes * 8; k++)
            *sent += reply.message.put_have.missing.data[k / 8] >> (k % 8) & 1;
        shown += reply.message.put_have.nonce.size_bytes != 0;
        gm_reply_fini(&reply);
    }
    return shown;
}

/* The name of a blob is in every task that reads it. Who knows it may not use it for that. */
Test(runner, a_name_opens_no_blob_that_one_has_not_brought)
{
    struct office office;
    struct gm_person owner, reader;
    struct gm_lab lab;
    uint8_t job[GM_ID_BYTES];
    uint64_t sent;
    office_init(&office);
    gm_person_init(&owner, REQUESTER, office.port, &office.key.public_key);
    gm_person_init(&reader, STRANGER, office.port, &office.key.public_key);
    office_lab(&lab);
    office_submit(&owner, &lab, job);

    cr_assert_eq(announce_all(&reader, &lab, &sent), lab.file_count,
                 "it may show that it has them");
    cr_assert_eq(sent, 0);
    cr_assert_eq(submit_try(&reader, &lab), GM_MESSAGE_ERROR, "a job of names alone");
    struct gm_message show = {.type = GM_MESSAGE_PUT_SHOW};
    struct gm_reply reply;
    memcpy(show.put_show.root, lab.recipe_root.bytes, GM_ROOT_BYTES);
    show.put_show.hashes = (struct gm_bytes){lab.recipe_root.bytes, GM_ROOT_BYTES};
    cr_assert_eq(
        gm_transfer_ask(&reader.transfer, GM_PORT_BLOBS, &show, GM_MESSAGE_OK, &reply, NULL),
        GM_REFUSED, "anything shows that one holds it");

    office_submit(&reader, &lab, job);
    gm_person_fini(&owner);
    gm_person_fini(&reader);
    gm_lab_fini(&lab);
    office_fini(&office);
}

Test(runner, whoever_has_a_key_may_time_the_way_but_not_fill_it)
{
    struct office office;
    struct gm_person stranger, other;
    uint64_t answered = 0, retry_ms = 0;
    uint8_t *data = calloc(1, GM_WIRE_PIECE_BYTES);
    office_init(&office);
    gm_person_init(&stranger, STRANGER, office.port, &office.key.public_key);
    gm_person_init(&other, WORKER, office.port, &office.key.public_key);
    while (echo(&stranger, data, &retry_ms) == GM_OK)
        answered += 2 * GM_WIRE_PIECE_BYTES;
    cr_assert_eq(answered, GM_ECHO_BYTES_A_MINUTE);
    cr_assert(retry_ms > 0 && retry_ms <= 60000);
    cr_assert_eq(echo(&other, data, &retry_ms), GM_BUSY, "another key gets more");
    free(data);
    gm_person_fini(&stranger);
    gm_person_fini(&other);
    office_close(&office);
    char blobs[96];
    snprintf(blobs, sizeof blobs, "%s/blobs", office.folder);
    cr_assert_eq(folder_clear(blobs), 0, "an echo was stored");
    folder_clear(office.folder);
}

/* ---- several at once ---- */

struct helper {
    struct office *office;
    const struct gm_lab *lab;
    uint8_t number;
    uint64_t accepted;
    pthread_t thread;
};

/* Works until nothing comes for a second. */
static void *helper_run(void *context)
{
    struct helper *helper = context;
    struct gm_person person;
    struct gm_reply lease;
    struct gm_handwork done;
    gm_person_init(&person, helper->number, helper->office->port, &helper->office->key.public_key);
    for (uint8_t request = 1; gm_person_lease(&person, request, 1500, &lease); request++) {
        gm_person_work(&person, helper->lab, &lease, &done);
        gm_reply_fini(&lease);
        helper->accepted += gm_person_deliver(&person, &done) == GM_VERDICT_ACCEPTED;
        gm_handwork_fini(&done);
    }
    gm_person_fini(&person);
    return NULL;
}

Test(runner, workers_at_once_share_a_job)
{
    enum { HELPERS = 4 };
    struct office office;
    struct gm_lab lab;
    struct gm_lab_options options = {.name = "crowd",
                                     .seed = 1,
                                     .step_count = 3,
                                     .shard_count = 9,
                                     .checkpoint_every = 1,
                                     .evaluate_every = 1,
                                     .diverge_step = UINT32_MAX};
    struct gm_person requester;
    struct helper helpers[HELPERS];
    uint8_t job[GM_ID_BYTES];
    uint64_t step;
    gm_lab_init(&lab, &options);
    office_init(&office);
    gm_person_init(&requester, REQUESTER, office.port, &office.key.public_key);
    office_submit(&requester, &lab, job);
    for (uint8_t i = 0; i < HELPERS; i++) {
        helpers[i] = (struct helper){&office, &lab, (uint8_t)(i == 0 ? HOUSE : 10 + i), 0, 0};
        cr_assert_eq(pthread_create(&helpers[i].thread, NULL, helper_run, &helpers[i]), 0);
    }
    for (int i = 0; i < HELPERS; i++)
        cr_assert_eq(pthread_join(helpers[i].thread, NULL), 0);
    cr_assert_eq(office_job(&requester, job, &step), GM_JOB_DONE);
    cr_assert_eq(step, 3);
    cr_assert_gt(helpers[0].accepted, 0);
    gm_person_fini(&requester);
    office_fini(&office);
    gm_lab_fini(&lab);
}
