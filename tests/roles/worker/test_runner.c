/* A whole worker, threads and all, against a broker of a few lines: leases come, results arrive,
   the owner takes the machine and gives it back, and it ends when it is told to. */
#include "gm_test.h"

#include <string.h>

#include "backends/registry.h"
#include "chore.h"
#include "foundations/base/scratch.h"
#include "foundations/trust/token/token_folder.h"
#include "gm_folder.h"
#include "roles/worker/server/runner.h"

enum { SIDE = 300 }; /* a result of 360 kB goes piece by piece, the small one in company */

/* The broker's desk. */
struct desk {
    struct depot depot;
    struct chore chore;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    uint64_t leases_left;
    uint64_t lease_count;
    uint64_t done;
    uint64_t released;
    uint64_t early_blobs;          /* that were here when EARLY was said; 0: it was not */
    bool jammed;                   /* no blob travels from the first attestation to the second */
    struct gm_request *parked;     /* a lease request that waits */
    uint8_t lease[GM_ID_BYTES];    /* the newest */
    uint8_t asked_by[GM_ID_BYTES]; /* the request it was given for */
};

/* ---- the desk's answers, with its lock held ---- */

static void lease_give(struct desk *desk, struct gm_request *request)
{
    const uint8_t *asked_by = gm_request_message(request)->lease_ask.request;
    /* The same request gets the same lease: its first answer may not have been heard. */
    if (memcmp(desk->asked_by, asked_by, GM_ID_BYTES) != 0) {
        desk->leases_left--;
        desk->lease_count++;
        memcpy(desk->asked_by, asked_by, GM_ID_BYTES);
    }
    memset(desk->lease, (int)desk->lease_count, GM_ID_BYTES);
    chore_lease(&desk->chore, &desk->depot, request, desk->lease, (uint32_t)desk->lease_count,
                GM_PROFILE_EXACT);
}

static void lease_asked(struct desk *desk, struct gm_request *request)
{
    const uint8_t *asked_by = gm_request_message(request)->lease_ask.request;
    if (desk->leases_left > 0 || memcmp(desk->asked_by, asked_by, GM_ID_BYTES) == 0) {
        lease_give(desk, request);
        return;
    }
    if (desk->parked != NULL)
        gm_request_drop(desk->parked);
    desk->parked = request;
}

static void attested(struct desk *desk, struct gm_request *request)
{
    cr_assert_arr_eq(gm_request_message(request)->attest.lease, desk->lease, GM_ID_BYTES);
    (void)pthread_mutex_lock(&desk->depot.lock);
    desk->depot.refusal = desk->jammed && desk->lease_count == 1 ? GM_BUSY : GM_OK;
    (void)pthread_mutex_unlock(&desk->depot.lock);
    (void)chore_receipt(&desk->depot, request);
}

static void reported(struct desk *desk, struct gm_request *request)
{
    struct gm_message reply = {.type = GM_MESSAGE_VERDICT};
    reply.verdict.state = GM_VERDICT_PENDING;
    desk->done++;
    gm_request_reply(request, &reply);
}

static void told_early(struct desk *desk, struct gm_request *request)
{
    cr_assert_arr_eq(gm_request_message(request)->early.lease, desk->lease, GM_ID_BYTES);
    (void)pthread_mutex_lock(&desk->depot.lock);
    desk->early_blobs = desk->depot.blobs.count;
    (void)pthread_mutex_unlock(&desk->depot.lock);
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
}

static void beaten(struct gm_request *request)
{
    struct gm_message reply = {.type = GM_MESSAGE_HEARTBEAT_OK, .heartbeat_ok = {.live = 1}};
    gm_request_reply(request, &reply);
}

static void welcomed(struct gm_request *request)
{
    struct gm_message reply = {.type = GM_MESSAGE_HELLO_OK, .hello_ok = {.heartbeat_ms = 100}};
    gm_request_reply(request, &reply);
}

static void request_arrived(void *ctx, struct gm_request *request)
{
    struct desk *desk = ctx;
    enum gm_message_type type = gm_request_message(request)->type;
    (void)pthread_mutex_lock(&desk->lock);
    if (type == GM_MESSAGE_HELLO) {
        welcomed(request);
    } else if (type == GM_MESSAGE_LEASE_ASK) {
        lease_asked(desk, request);
    } else if (type == GM_MESSAGE_HEARTBEAT) {
        beaten(request);
    } else if (type == GM_MESSAGE_ATTEST) {
        attested(desk, request);
    } else if (type == GM_MESSAGE_EARLY) {
        told_early(desk, request);
    } else if (type == GM_MESSAGE_UPLOADED) {
        reported(desk, request);
    } else if (type == GM_MESSAGE_RELEASE) {
        desk->released++;
        gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
    } else {
        gm_request_refuse(request, GM_UNSUPPORTED, 0, "not here");
    }
    (void)pthread_cond_broadcast(&desk->changed);
    (void)pthread_mutex_unlock(&desk->lock);
}

/* ---- what the test does with it ---- */

static void leases_allow(struct desk *desk, uint64_t count)
{
    (void)pthread_mutex_lock(&desk->lock);
    desk->leases_left = count;
    struct gm_request *waiting = desk->parked;
    desk->parked = NULL;
    if (waiting != NULL)
        lease_give(desk, waiting);
    (void)pthread_mutex_unlock(&desk->lock);
}

/* Until this many results arrived and the worker asks for more, in vain. */
static void done_await(struct desk *desk, uint64_t done)
{
    (void)pthread_mutex_lock(&desk->lock);
    while (desk->done < done || desk->parked == NULL)
        (void)pthread_cond_wait(&desk->changed, &desk->lock);
    (void)pthread_mutex_unlock(&desk->lock);
}

static void desk_open(struct desk *desk)
{
    memset(desk, 0, sizeof *desk);
    cr_assert_eq(pthread_mutex_init(&desk->lock, NULL), 0);
    cr_assert_eq(pthread_cond_init(&desk->changed, NULL), 0);
    depot_open(&desk->depot);
    desk->depot.other = request_arrived;
    desk->depot.other_ctx = desk;
    chore_init(&desk->chore, &desk->depot.blobs, SIDE);
}

static void desk_close(struct desk *desk)
{
    gm_server_stop(desk->depot.server);
    if (desk->parked != NULL)
        gm_request_drop(desk->parked);
    depot_close(&desk->depot);
    (void)pthread_cond_destroy(&desk->changed);
    (void)pthread_mutex_destroy(&desk->lock);
}

struct shift {
    uint64_t disk_bytes; /* 0: no limit */
    struct gm_device *device;
    struct gm_blob_store *store;
    struct gm_folder folder;
    struct gm_client *client;
    struct gm_runner *runner;
    pthread_t thread;
    enum gm_status status;
    struct gm_error err;
};

static void *shift_main(void *arg)
{
    struct shift *shift = arg;
    shift->status = gm_runner_run(shift->runner, &shift->err);
    return NULL;
}

static void shift_begin(struct shift *shift, const struct desk *desk,
                        const struct gm_key_public *pinned)
{
    struct gm_device_options options = {.thread_count = 2};
    char address[64];
    shift->folder = gm_folder_new();
    (void)snprintf(address, sizeof address, "tcp://127.0.0.1:%u",
                   gm_server_port(desk->depot.server));
    struct gm_client_config client = {
        .address = address, .key = &desk->depot.worker, .broker = *pinned};
    cr_assert_eq(gm_client_open(&client, &shift->client, &shift->err), GM_OK);
    cr_assert_eq(gm_device_open("cpu", &options, &shift->device, &shift->err), GM_OK);
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&shift->folder, "blobs"), shift->disk_bytes,
                                    &shift->store, &shift->err),
                 GM_OK, "%s", shift->err.text);
    struct gm_runner_slot slot = {.device = shift->device, .memory_bytes = 64 << 20};
    struct gm_runner_config config = {.key = &desk->depot.worker,
                                      .client = shift->client,
                                      .broker = *pinned,
                                      .slots = &slot,
                                      .slot_count = 1,
                                      .store = shift->store,
                                      .receipts = shift->folder.path,
                                      .version = "0.1.0"};
    cr_assert_eq(gm_runner_new(&config, &shift->runner, &shift->err), GM_OK, "%s", shift->err.text);
    cr_assert_eq(pthread_create(&shift->thread, NULL, shift_main, shift), 0);
}

static void shift_end(struct shift *shift)
{
    cr_assert_eq(pthread_join(shift->thread, NULL), 0);
    gm_runner_free(shift->runner);
    gm_client_close(shift->client);
    gm_blob_store_close(shift->store);
    shift->device->ops->close(shift->device);
}

struct tally {
    enum gm_token_kind kind;
    int count;
};

static enum gm_status token_count(void *ctx, const char *file, struct gm_bytes token,
                                  struct gm_error *err)
{
    struct tally *tally = ctx;
    (void)file;
    (void)err;
    tally->count += gm_token_kind_of(token) == tally->kind;
    return GM_OK;
}

static int tokens_kept(const struct shift *shift, enum gm_token_kind kind)
{
    struct tally tally = {.kind = kind};
    cr_assert_eq(gm_token_folder_read(shift->folder.path, token_count, &tally, NULL), GM_OK);
    return tally.count;
}

Test(runner, computes_what_it_is_leased_until_it_is_told_to_end)
{
    static struct desk desk;
    static struct shift shift;
    desk_open(&desk);
    desk.leases_left = 3;
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    done_await(&desk, 3);
    /* The owner plays for a while. */
    gm_runner_tell(shift.runner, 0, GM_WORKER_SUSPEND);
    gm_runner_tell(shift.runner, 0, GM_WORKER_RESUME);
    leases_allow(&desk, 2);
    done_await(&desk, 5);
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK, "%s", shift.err.text);
    cr_assert_eq(tokens_kept(&shift, GM_TOKEN_LEASE), 5);
    cr_assert_eq(tokens_kept(&shift, GM_TOKEN_RECEIPT), 5);
    gm_folder_free(&shift.folder);
    /* What it computed is at the broker's: y is 2 x, exactly. */
    static float y[SIDE * SIDE];
    struct gm_tensor_desc desc = shape_f32(SIDE, SIDE);
    for (int i = 0; i < SIDE * SIDE; i++)
        y[i] = 2.0f * (float)(i % 97);
    size_t before = desk.depot.blobs.count;
    (void)blobs_put_tensor(&desk.depot.blobs, &desc, y);
    cr_assert_eq(desk.depot.blobs.count, before, "it was there");
    desk_close(&desk);
}

/* Else the second attestation would never come. */
Test(runner, the_next_task_is_done_while_a_result_waits_for_the_line)
{
    static struct desk desk;
    static struct shift shift;
    desk_open(&desk);
    desk.leases_left = 2;
    desk.jammed = true;
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    done_await(&desk, 2);
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK, "%s", shift.err.text);
    cr_assert_eq(desk.released, 0);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}

/* The sum, which comes second, is there when the broker hears of it, and y is not. */
Test(runner, what_nobody_waits_for_is_uploaded_last)
{
    static struct desk desk;
    static struct shift shift;
    desk_open(&desk);
    const size_t before = desk.depot.blobs.count;
    desk.chore.late_count = 1;
    desk.leases_left = 1;
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    done_await(&desk, 1);
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK, "%s", shift.err.text);
    cr_assert_eq(desk.early_blobs, before + 1);
    cr_assert_eq(desk.depot.blobs.count, before + 2);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}

Test(runner, a_wrong_key_ends_it_with_the_reason)
{
    static struct desk desk;
    static struct shift shift;
    struct gm_key other;
    desk_open(&desk);
    gm_key_from_seed(&other, (const uint8_t[GM_KEY_SIZE]){9});
    shift_begin(&shift, &desk, &other.public_key);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_UNTRUSTED);
    cr_assert_not_null(strstr(shift.err.text, "pinned key"), "%s", shift.err.text);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}

Test(runner, a_drained_worker_does_not_wait_for_the_lease_it_asked_for)
{
    static struct desk desk;
    static struct shift shift;
    desk_open(&desk);
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    done_await(&desk, 0); /* the request waits at the broker */
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}

Test(runner, a_program_that_is_not_there_is_given_back)
{
    static struct desk desk;
    static struct shift shift;
    desk_open(&desk);
    desk.chore.program.bytes[0] ^= 1;
    desk.leases_left = 1;
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    done_await(&desk, 0);
    (void)pthread_mutex_lock(&desk.lock);
    while (desk.released == 0)
        (void)pthread_cond_wait(&desk.changed, &desk.lock);
    (void)pthread_mutex_unlock(&desk.lock);
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}

/* It rests when they leave no room for those of another task, and the lease goes back. */
Test(runner, its_receipts_stay_within_the_owners_disk_limit)
{
    static struct desk desk;
    static struct shift shift = {.disk_bytes = 64 << 10};
    desk_open(&desk);
    desk.leases_left = 1000;
    shift_begin(&shift, &desk, &desk.depot.key.public_key);
    (void)pthread_mutex_lock(&desk.lock);
    while (desk.released == 0)
        (void)pthread_cond_wait(&desk.changed, &desk.lock);
    (void)pthread_mutex_unlock(&desk.lock);
    gm_runner_drain(shift.runner);
    shift_end(&shift);
    cr_assert_eq(shift.status, GM_OK, "%s", shift.err.text);
    cr_assert_ge(tokens_kept(&shift, GM_TOKEN_ATTESTATION), 5);
    cr_assert_le(gm_tree_bytes(shift.folder.path), shift.disk_bytes);
    gm_folder_free(&shift.folder);
    desk_close(&desk);
}
