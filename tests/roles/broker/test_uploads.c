/* Tests uploads over a slow link without waiting in real time: a hook makes the broker time the
   upload out just as the sender reads a chosen piece. */
#include "gm_test.h"
#include "gm_trials.h"

#include <sched.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/blob_tree.h"
#include "office.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/table.h"
#include "story.h"
#include "training/data/blob/blob_store_impl.h"

enum { PIECES = 12, LARGE_BYTES = PIECES * GM_BLOB_PIECE_BYTES - 7, COUNT = 6, LAST = 4 };

static const size_t sizes[COUNT] = {LARGE_BYTES, 0, LARGE_BYTES, 1000, LARGE_BYTES, 70000};

struct upload {
    struct office office;
    struct gm_person person;
    struct gm_blob_name names[COUNT];
    uint8_t *bytes[COUNT];
    void (*forget)(struct gm_broker_runner *runner);
    size_t forget_blob; /* `forget` runs once, when this blob's fifth piece is to be sent */
    /* counts the pieces read by the first pass, which only hashes that blob */
    uint64_t read_next_piece;
    atomic_ullong moved_bytes;
};

static void open_uploads_expire(struct gm_broker_runner *runner)
{
    gm_broker_arrivals_close(runner, UINT64_MAX);
}

/* Expires this key's upload, but leaves the blob open for pieces, as happens while another key is
   uploading it too. */
static void own_upload_expire(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->arriving);
    gm_uploaders_close(&runner->bearers, UINT64_MAX);
    (void)pthread_mutex_unlock(&runner->arriving);
}

static void staged_and_uploads_expire(struct gm_broker_runner *runner)
{
    office_stages_end(runner);
    open_uploads_expire(runner);
}

static size_t entry_count(struct gm_blob_store *store)
{
    (void)pthread_mutex_lock(&store->lock);
    const size_t count = store->table.entry_count;
    (void)pthread_mutex_unlock(&store->lock);
    return count;
}

/* Ends all references to the blobs, as after a void segment, and waits until only the one that is
   still arriving is left. */
static void blob_references_drop(struct gm_broker_runner *runner)
{
    office_stages_end(runner);
    while (entry_count(runner->blobs) > 1)
        (void)sched_yield();
}

static enum gm_status piece_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct upload *upload = ctx;
    size_t i = 0;
    (void)err;
    while (!gm_hash_equal(&upload->names[i].root, root))
        i++;
    if (size_bytes > 0)
        memcpy(out, upload->bytes[i] + offset_bytes, size_bytes);
    if (i != upload->forget_blob || upload->forget == NULL)
        return GM_OK;
    if (upload->read_next_piece < PIECES) {
        upload->read_next_piece++;
    } else if (offset_bytes == 4 * GM_BLOB_PIECE_BYTES) {
        upload->forget(upload->office.runner);
        upload->forget = NULL;
    }
    return GM_OK;
}

static void transferred_bytes_add(void *ctx, uint64_t size_bytes)
{
    (void)atomic_fetch_add((atomic_ullong *)ctx, size_bytes);
}

static void upload_init(struct upload *upload)
{
    office_init(&upload->office);
    gm_person_init(&upload->person, REQUESTER, upload->office.port, &upload->office.key.public_key);
    upload->person.transfer.moved = transferred_bytes_add;
    upload->person.transfer.moved_ctx = &upload->moved_bytes;
    for (size_t i = 0; i < COUNT; i++) {
        upload->bytes[i] = gm_mem_new(sizes[i] + 1, 1);
        cr_assert_not_null(upload->bytes[i]);
        memset(upload->bytes[i], (int)i + 1, sizes[i]);
        upload->names[i] = (struct gm_blob_name){gm_blake3(upload->bytes[i], sizes[i]), sizes[i]};
    }
}

/* Uploads all blobs, and checks that a job of this key could then use every one. */
static void upload_run(struct upload *upload)
{
    const struct gm_blob_source source = {upload, piece_read};
    struct gm_broker_runner *runner = upload->office.runner;
    struct gm_error err = {.text = ""};
    cr_assert_eq(
        gm_transfer_put(&upload->person.transfer, NULL, upload->names, COUNT, &source, &err), GM_OK,
        "%s", err.text);
    cr_assert(upload->forget == NULL, "the broker forgot nothing");
    (void)pthread_mutex_lock(&runner->core);
    cr_assert_eq(runner->broker->staged_count, COUNT);
    for (size_t i = 0; i < COUNT; i++)
        cr_assert_not(runner->broker->staged[i]->awaited);
    (void)pthread_mutex_unlock(&runner->core);
    for (size_t i = 0; i < COUNT; i++)
        cr_assert(gm_blob_store_has(runner->blobs, &upload->names[i].root, NULL), "blob %zu", i);
}

static void upload_fini(struct upload *upload)
{
    gm_person_fini(&upload->person);
    office_fini(&upload->office);
    for (size_t i = 0; i < COUNT; i++)
        gm_mem_free(upload->bytes[i]);
}

static void interrupted_uploads_check(void (*forget)(struct gm_broker_runner *runner))
{
    for (size_t blob = gm_trials(0, 0, 2); blob <= gm_trials(LAST, LAST, 2); blob += 2) {
        struct upload upload = {.forget = forget, .forget_blob = blob};
        upload_init(&upload);
        upload_run(&upload);
        cr_assert_lt(atomic_load(&upload.moved_bytes), 3 * LARGE_BYTES + GM_BLOB_PIECE_BYTES,
                     "no piece was accepted twice");
        upload_fini(&upload);
    }
}

static enum gm_status numbered_upload_begin(struct gm_uploaders *uploaders, size_t number,
                                            struct gm_uploader **out)
{
    struct gm_msg_put_begin begin = {.size_bytes = 1};
    memcpy(begin.root, &number, sizeof number);
    return gm_uploader_begin(uploaders, &(struct gm_key_public){{0}}, false, &begin, number, out,
                             NULL);
}

static enum gm_status upload_announce(struct gm_person *person, size_t number)
{
    struct gm_message begin = {.type = GM_MESSAGE_PUT_BEGIN,
                               .put_begin = {.size_bytes = sizeof number}};
    const struct gm_hash root = gm_blake3(&number, sizeof number);
    memcpy(begin.put_begin.root, root.bytes, GM_HASH_SIZE);
    struct gm_reply reply;
    uint64_t retry_ms;
    const enum gm_status status = gm_client_ask(person->client, GM_PORT_BLOBS, &begin, 20000,
                                                GM_MESSAGE_PUT_HAVE, &reply, &retry_ms, NULL);
    if (status == GM_OK)
        gm_reply_fini(&reply);
    return status;
}

Test(uploads, anonymous_keys_together_get_half_of_the_places)
{
    struct office office;
    struct gm_person people[3];
    office_init(&office);
    for (int i = 0; i < 3; i++)
        gm_person_init(&people[i], i < 2 ? 100 + i : HOUSE, office.port, &office.key.public_key);
    const size_t half = office.runner->arrivals_max / 2;
    for (size_t i = 0; i < half + 2; i++)
        cr_assert_eq(upload_announce(&people[i % 2], i), i < half ? GM_OK : GM_BUSY);
    cr_assert_eq(upload_announce(&people[2], half), GM_OK);
    for (int i = 0; i < 3; i++)
        gm_person_fini(&people[i]);
    office_fini(&office);
}

Test(uploads, anonymous_keys_get_half_of_the_proofs_of_possession)
{
    static struct gm_uploaders uploaders;
    struct gm_uploader *uploader;
    for (size_t i = 0; i <= GM_UPLOADERS_MAX / 2; i++) {
        struct gm_key_public key = {{1}};
        memcpy(key.bytes + 1, &i, sizeof i);
        cr_assert_eq(gm_uploader_begin(&uploaders, &key, true,
                                       &(struct gm_msg_put_begin){.size_bytes = 1}, 0, &uploader,
                                       NULL),
                     i < GM_UPLOADERS_MAX / 2 ? GM_OK : GM_BUSY);
    }
    cr_assert_eq(numbered_upload_begin(&uploaders, 0, &uploader), GM_OK);
    gm_uploaders_fini(&uploaders);
}

Test(uploads, finished_uploads_do_not_hold_up_the_next_ones)
{
    struct upload upload = {.forget = NULL};
    upload_init(&upload);
    struct gm_broker_runner *runner = upload.office.runner;
    (void)pthread_mutex_lock(&runner->arriving);
    for (size_t i = 0; i < GM_UPLOADERS_MAX; i++) {
        struct gm_uploader *uploader;
        cr_assert_eq(numbered_upload_begin(&runner->bearers, i, &uploader), GM_OK);
        gm_uploader_piece_mark(uploader, 0);
        uploader->used_ms = UINT64_MAX; /* This upload never expires. */
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    upload_run(&upload);
    upload_fini(&upload);
}

Test(uploads, only_a_finished_upload_gives_way_and_the_oldest_first)
{
    static struct gm_uploaders uploaders;
    struct gm_uploader *uploader;
    for (size_t i = 0; i < GM_UPLOADERS_MAX; i++) {
        cr_assert_eq(numbered_upload_begin(&uploaders, i, &uploader), GM_OK);
        if (i == 7 || i == 9)
            gm_uploader_piece_mark(uploader, 0);
    }
    cr_assert_eq(numbered_upload_begin(&uploaders, GM_UPLOADERS_MAX, &uploader), GM_OK);
    cr_assert_eq(numbered_upload_begin(&uploaders, 9, &uploader), GM_OK);
    cr_assert_eq(uploader->left, 0, "the newer one is still known");
    cr_assert_eq(numbered_upload_begin(&uploaders, GM_UPLOADERS_MAX + 1, &uploader), GM_OK);
    cr_assert_eq(numbered_upload_begin(&uploaders, GM_UPLOADERS_MAX + 2, &uploader), GM_BUSY);
    gm_uploaders_fini(&uploaders);
}

Test(uploads, a_blob_whose_announcement_was_forgotten_is_announced_again)
{
    interrupted_uploads_check(open_uploads_expire);
}

Test(uploads, a_piece_that_does_not_count_for_its_sender_is_not_acknowledged)
{
    interrupted_uploads_check(own_upload_expire);
}

/* Runs an upload that constantly renews its announcements, and returns the bytes transferred. */
static uint64_t renewing_upload_bytes(void (*forget)(struct gm_broker_runner *runner))
{
    struct upload upload = {.forget = forget, .forget_blob = LAST};
    upload_init(&upload);
    upload.person.transfer.renew_ms = 1;
    upload_run(&upload);
    upload_fini(&upload);
    return atomic_load(&upload.moved_bytes);
}

Test(uploads, the_first_blobs_of_an_upload_of_hours_are_there_at_its_end)
{
    renewing_upload_bytes(staged_and_uploads_expire);
}

Test(uploads, a_blob_that_was_let_go_halfway_stays_for_its_next_sender)
{
    renewing_upload_bytes(blob_references_drop);
}

Test(uploads, renewals_send_nothing_twice)
{
    cr_assert_lt(renewing_upload_bytes(NULL), 3 * LARGE_BYTES + GM_BLOB_PIECE_BYTES);
}

/* Returns the time that a worker gets to upload a gradient of this size, once it has signed the
   result. */
static uint64_t upload_left_ms(int who, uint64_t size_bytes, uint64_t cap_bytes_per_s)
{
    struct story story;
    story_init(&story, 0);
    struct gm_broker *broker = story.desk.broker;
    story_begin(&story, who, 1);
    const struct gm_broker_id id = gm_broker_id_of(story.work.lease);
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    lease->length_ms = broker->config.lease_ms_min;
    broker->jobs[0]->sizes.upload_bytes[GM_TASK_GRADIENT] = size_bytes;
    gm_broker_upload_cap_set(&gm_broker_peer_find(broker, &lease->key)->slots[lease->slot],
                             cap_bytes_per_s, story.desk.now_ms);
    cr_assert_eq(gm_desk_attest(&story.desk, who, &story.work)->type, GM_MESSAGE_RECEIPT);
    const uint64_t left_ms = lease->length_ms;
    story_fini(&story);
    return left_ms;
}

Test(uploads, a_deadline_allows_for_the_size_but_no_stranger_gets_more_than_an_hour)
{
    const uint64_t gb = 1000000000, minute_ms = 60000;
    cr_assert_eq(upload_left_ms(GM_DESK_WORKER, 1000, 0) / minute_ms, 10);
    cr_assert_eq(upload_left_ms(GM_DESK_WORKER, 3 * gb, 0) / minute_ms, 50);
    cr_assert_eq(upload_left_ms(GM_DESK_WORKER, 30 * gb, 2000) / minute_ms, 60);
    cr_assert_gt(upload_left_ms(GM_DESK_HOUSE, 30 * gb, 2500000) / minute_ms, 200);
}

Test(uploads, a_deadline_allows_for_downloading_the_weights_and_then_computing)
{
    struct story story;
    story_init(&story, 0);
    struct gm_broker *broker = story.desk.broker;
    broker->jobs[0]->sizes.upload_bytes[GM_TASK_GRADIENT] = 600000000;
    const struct gm_key_public *key = &story.desk.keys[GM_DESK_HOUSE].public_key;
    *gm_broker_shown(gm_broker_worker_find(broker, key), 0, GM_PROFILE_EXACT) = story_flops(&story);
    story_begin(&story, GM_DESK_HOUSE, 1);
    const struct gm_broker_id id = gm_broker_id_of(story.work.lease);
    cr_assert_eq(gm_broker_lease_find(broker, &id)->length_ms, 600000 + 8000);
    story_fini(&story);
}
