/* A whole worker whose results are all audited, against a broker of a few lines that checks the
   answers as a real one does: honest work passes, every lie is found out as what it is, and a
   device that went wrong is found out by its own worker. */
#include "gm_test.h"

#include <string.h>

#include "backends/registry.h"
#include "chore.h"
#include "foundations/trust/token/token_answer.h"
#include "gm_folder.h"
#include "roles/worker/server/runner.h"
#include "verification/proof/audit/audit.h"

enum { SIDE = 64, HEARTBEAT_MS = 100, LEASES_MAX = 8 };

/* What was said under a lease. */
struct claim {
    struct gm_attestation attestation;
    struct gm_buf attestation_token;
    struct gm_buf challenge_token;
    struct gm_answer_token answer;
    uint32_t beats; /* while an answer was awaited */
    bool awaited;   /* a challenge is out */
};

/* The broker's desk, and what it found. */
struct desk {
    struct depot depot;
    struct chore chore;
    struct gm_program *program;
    bool house;           /* the worker is the broker's own */
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    uint64_t leases_left;
    uint32_t lease_count;
    uint8_t asked_by[GM_ID_BYTES];
    struct claim claims[LEASES_MAX + 1];     /* by number of the lease, from 1 */
    uint32_t found[GM_AUDIT_UNANSWERED + 1]; /* answers, by what they are */
    uint32_t faults;
    uint32_t failures;
    uint32_t hellos;
    struct gm_request *parked;
};

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct desk *desk = ctx;
    const struct gm_buf *blob = blobs_find(&desk->depot.blobs, root);
    if (blob == NULL || offset_bytes > blob->size_bytes ||
        size_bytes > blob->size_bytes - offset_bytes)
        return gm_error_set(err, GM_NOT_FOUND, "not here");
    memcpy(out, blob->data + offset_bytes, size_bytes);
    return GM_OK;
}

/* ---- the desk's answers, with its lock held ---- */

/* Every byte of a lease's id is its number. */
static struct claim *claim_of(struct desk *desk, const uint8_t lease[static GM_ID_BYTES])
{
    cr_assert(lease[0] >= 1 && lease[0] <= desk->lease_count);
    return &desk->claims[lease[0]];
}

static void lease_asked(struct desk *desk, struct gm_request *request)
{
    const uint8_t *asked_by = gm_request_message(request)->lease_ask.request;
    bool again = memcmp(desk->asked_by, asked_by, GM_ID_BYTES) == 0;
    uint8_t lease[GM_ID_BYTES];
    if (desk->leases_left == 0 && !again) {
        if (desk->parked != NULL)
            gm_request_drop(desk->parked);
        desk->parked = request;
        return;
    }
    if (!again) {
        desk->leases_left--;
        cr_assert_lt(desk->lease_count++, LEASES_MAX);
        memcpy(desk->asked_by, asked_by, GM_ID_BYTES);
    }
    memset(lease, (int)desk->lease_count, sizeof lease);
    chore_lease(&desk->chore, &desk->depot, request, lease, desk->lease_count, GM_PROFILE_EXACT);
}

static void attested(struct desk *desk, struct gm_request *request)
{
    struct gm_bytes token = gm_request_message(request)->attest.token;
    struct claim *claim = claim_of(desk, gm_request_message(request)->attest.lease);
    claim->attestation_token.size_bytes = 0;
    claim->challenge_token.size_bytes = 0;
    gm_buf_append(&claim->attestation_token, token.data, token.size_bytes);
    claim->attestation =
        chore_audit(&desk->depot, request, GM_CHALLENGE_FULL_SET, &claim->challenge_token);
    cr_assert(claim->attestation.work.has_trace);
    claim->awaited = true;
}

static void pledged(struct desk *desk, struct gm_request *request)
{
    const struct gm_msg_answer *message = &gm_request_message(request)->answer;
    struct claim *claim = claim_of(desk, message->lease);
    struct gm_hash challenge = gm_token_hash(gm_buf_view(&claim->challenge_token));
    cr_assert_eq(gm_answer_token_open(&claim->answer, message->token, NULL), GM_OK);
    cr_assert(gm_hash_equal(&claim->answer.challenge, &challenge));
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
}

static void uploaded(struct desk *desk, struct gm_request *request)
{
    struct gm_error err = {.status = GM_OK};
    const uint8_t *lease = gm_request_message(request)->uploaded.lease;
    struct claim *claim = claim_of(desk, lease);
    struct gm_task task = chore_task(&desk->chore, lease[0], GM_PROFILE_EXACT);
    struct gm_challenge_token challenge;
    cr_assert_eq(gm_challenge_token_open(&challenge, gm_buf_view(&claim->challenge_token), NULL),
                 GM_OK);
    struct gm_audit_case audit = {.program = desk->program,
                                  .task = &task,
                                  .attestation = &claim->attestation,
                                  .attestation_token = gm_buf_view(&claim->attestation_token),
                                  .challenge = &challenge,
                                  .challenge_token = gm_buf_view(&claim->challenge_token)};
    struct gm_audit_known known = {desk, blob_read};
    struct gm_audit_result result;
    const struct gm_buf *answer = blobs_find(&desk->depot.blobs, &claim->answer.root);
    cr_assert_not_null(answer, "the answer travels as a blob");
    cr_assert_eq(answer->size_bytes, claim->answer.size_bytes);
    cr_assert_eq(gm_audit_check(&audit, gm_buf_view(answer), &known, &result, &err), GM_OK, "%s",
                 err.text);
    desk->found[result.outcome]++;
    claim->awaited = false;
    gm_task_fini(&task);
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_VERDICT,
                                                   .verdict = {.state = GM_VERDICT_ACCEPTED}});
}

static void given_back(struct desk *desk, struct gm_request *request)
{
    uint64_t reason = gm_request_message(request)->release.reason;
    desk->faults += reason == GM_RELEASE_FAULT;
    desk->failures += reason == GM_RELEASE_FAILURE;
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
}

/* A broker that waits in vain ends the lease. */
static void beaten(struct desk *desk, struct gm_request *request)
{
    struct claim *claim = claim_of(desk, gm_request_message(request)->heartbeat.lease);
    claim->beats += claim->awaited;
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_HEARTBEAT_OK,
                                                   .heartbeat_ok = {.live = claim->beats < 3}});
}

static void request_arrived(void *ctx, struct gm_request *request)
{
    struct desk *desk = ctx;
    enum gm_message_type type = gm_request_message(request)->type;
    (void)pthread_mutex_lock(&desk->lock);
    (void)pthread_mutex_lock(&desk->depot.lock); /* Another slot's upload may add a blob. */
    if (type == GM_MESSAGE_HELLO) {
        desk->hellos++;
        gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_HELLO_OK,
                                                       .hello_ok = {.house = desk->house,
                                                                    .heartbeat_ms = HEARTBEAT_MS}});
    } else if (type == GM_MESSAGE_LEASE_ASK) {
        lease_asked(desk, request);
    } else if (type == GM_MESSAGE_HEARTBEAT) {
        beaten(desk, request);
    } else if (type == GM_MESSAGE_ATTEST) {
        attested(desk, request);
    } else if (type == GM_MESSAGE_ANSWER) {
        pledged(desk, request);
    } else if (type == GM_MESSAGE_UPLOADED) {
        uploaded(desk, request);
    } else if (type == GM_MESSAGE_RELEASE) {
        given_back(desk, request);
    } else {
        gm_request_refuse(request, GM_UNSUPPORTED, 0, "not here");
    }
    (void)pthread_mutex_unlock(&desk->depot.lock);
    (void)pthread_cond_broadcast(&desk->changed);
    (void)pthread_mutex_unlock(&desk->lock);
}

static void desk_open(struct desk *desk)
{
    memset(desk, 0, sizeof *desk);
    cr_assert_eq(pthread_mutex_init(&desk->lock, NULL), 0);
    cr_assert_eq(pthread_cond_init(&desk->changed, NULL), 0);
    for (int i = 0; i <= LEASES_MAX; i++) {
        gm_buf_init(&desk->claims[i].attestation_token, GM_TOKEN_BYTES_MAX);
        gm_buf_init(&desk->claims[i].challenge_token, GM_TOKEN_BYTES_MAX);
    }
    depot_open(&desk->depot);
    desk->depot.other = request_arrived;
    desk->depot.other_ctx = desk;
    chore_init(&desk->chore, &desk->depot.blobs, SIDE);
    const struct gm_buf *program = blobs_find(&desk->depot.blobs, &desk->chore.program);
    cr_assert_eq(gm_program_decode(gm_buf_view(program), &desk->program, NULL), GM_OK);
}

static void desk_close(struct desk *desk)
{
    gm_server_stop(desk->depot.server);
    if (desk->parked != NULL)
        gm_request_drop(desk->parked);
    depot_close(&desk->depot);
    gm_program_free(desk->program);
    for (int i = 0; i <= LEASES_MAX; i++) {
        gm_buf_fini(&desk->claims[i].attestation_token);
        gm_buf_fini(&desk->claims[i].challenge_token);
    }
    (void)pthread_cond_destroy(&desk->changed);
    (void)pthread_mutex_destroy(&desk->lock);
}

/* Until the worker asks for a lease in vain. */
static void idle_await(struct desk *desk)
{
    (void)pthread_mutex_lock(&desk->lock);
    while (desk->parked == NULL)
        (void)pthread_cond_wait(&desk->changed, &desk->lock);
    (void)pthread_mutex_unlock(&desk->lock);
}

/* ---- a device that goes wrong ---- */

/* A real device whose operations are changed: it computes from a wrong input, as a broken memory
   cell does, or hashes wrongly. Opened again it is sound. */
struct sickness {
    struct gm_device_ops sound;
    struct gm_device_ops sick;
};

static struct sickness sickness;

static enum gm_status sick_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                               struct gm_buffer *const *outputs, struct gm_error *err)
{
    static float right[SIDE * SIDE];
    static float wrong[SIDE * SIDE];
    GM_TRY(sickness.sound.read(inputs[0], 0, right, sizeof right, err));
    for (int i = 0; i < SIDE * SIDE; i++)
        wrong[i] = right[i] + 1.0f;
    GM_TRY(sickness.sound.write(inputs[0], 0, wrong, sizeof wrong, err));
    GM_TRY(sickness.sound.run(prepared, inputs, outputs, err));
    GM_TRY(sickness.sound.wait(prepared->device, err));
    return sickness.sound.write(inputs[0], 0, right, sizeof right, err);
}

static enum gm_status sick_roots(struct gm_prepared *prepared, struct gm_hash *out,
                                 struct gm_error *err)
{
    GM_TRY(sickness.sound.roots(prepared, out, err));
    out[0].bytes[5] ^= 8;
    return GM_OK;
}

static void sicken(struct gm_device *device, bool roots)
{
    sickness.sound = *device->ops;
    sickness.sick = *device->ops;
    if (roots)
        sickness.sick.roots = sick_roots;
    else
        sickness.sick.run = sick_run;
    device->ops = &sickness.sick;
}

static enum gm_status heal(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                           struct gm_error *err)
{
    (void)ctx;
    (void)number;
    (void)err;
    slot->device->ops = &sickness.sound;
    return GM_OK;
}

static enum gm_status heal_not(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                               struct gm_error *err)
{
    (void)heal(ctx, number, slot, err); /* it is closed in the end */
    return gm_error_set(err, GM_REFUSED, "not in this process");
}

static enum gm_status processor_open(void *ctx, uint32_t number, struct gm_device **out,
                                     struct gm_error *err)
{
    const struct gm_device_options options = {.thread_count = 1, .level = "scalar"};
    (void)ctx;
    (void)number;
    return gm_device_open("cpu", &options, out, err);
}

/* ---- a shift ---- */

struct shift_thread {
    struct gm_runner *runner;
    pthread_t thread;
    enum gm_status status;
    struct gm_error err;
};

static void *shift_main(void *arg)
{
    struct shift_thread *thread = arg;
    thread->status = gm_runner_run(thread->runner, &thread->err);
    return NULL;
}

enum illness { SOUND, WRONG_INPUT, WRONG_ROOTS, INCURABLE };

/* A worker of `leases` leases, to its end. */
static void shift(struct desk *desk, uint64_t leases, enum gm_lie lie, uint64_t lie_after,
                  enum illness illness)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_device_options options = {.thread_count = 1};
    struct gm_folder folder = gm_folder_new();
    struct gm_client *client;
    struct gm_device *device;
    struct gm_blob_store *store;
    struct gm_runner *runner;
    char address[64];
    desk->leases_left = leases;
    (void)snprintf(address, sizeof address, "tcp://127.0.0.1:%u",
                   gm_server_port(desk->depot.server));
    struct gm_client_config wire = {
        .address = address, .key = &desk->depot.worker, .broker = desk->depot.key.public_key};
    cr_assert_eq(gm_client_open(&wire, &client, &err), GM_OK);
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK);
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&folder, "blobs"), 0, &store, &err), GM_OK);
    if (illness != SOUND)
        sicken(device, illness == WRONG_ROOTS);
    struct gm_runner_slot slot = {.device = device, .memory_bytes = 64 << 20};
    struct gm_runner_config config = {.key = &desk->depot.worker,
                                      .client = client,
                                      .broker = desk->depot.key.public_key,
                                      .slots = &slot,
                                      .slot_count = 1,
                                      .reopen = illness == INCURABLE ? heal_not : heal,
                                      .processor = processor_open,
                                      .store = store,
                                      .receipts = folder.path,
                                      .version = "0.1.0",
                                      .lie = lie,
                                      .lie_after = lie_after};
    cr_assert_eq(gm_runner_new(&config, &runner, &err), GM_OK, "%s", err.text);
    struct shift_thread thread = {.runner = runner};
    cr_assert_eq(pthread_create(&thread.thread, NULL, shift_main, &thread), 0);
    if (illness != INCURABLE) {
        idle_await(desk);
        gm_runner_drain(runner);
    }
    cr_assert_eq(pthread_join(thread.thread, NULL), 0);
    cr_assert_eq(thread.status, illness == INCURABLE ? GM_UNAVAILABLE : GM_OK, "%s",
                 thread.err.text);
    gm_runner_free(runner);
    gm_client_close(client);
    gm_blob_store_close(store);
    device->ops->close(device);
    gm_folder_free(&folder);
}

Test(runner_audit, honest_work_passes_every_audit)
{
    static struct desk desk;
    desk_open(&desk);
    shift(&desk, 3, GM_LIE_NONE, 0, SOUND);
    cr_assert_eq(desk.found[GM_AUDIT_RIGHT], 3);
    cr_assert_eq(desk.faults + desk.failures, 0);
    desk_close(&desk);
}

Test(runner_audit, lies_are_found_out_as_what_they_are)
{
    static const struct {
        enum gm_lie lie;
        enum gm_audit_outcome outcome;
    } lies[] = {
        {GM_LIE_SCALED, GM_AUDIT_WRONG},      {GM_LIE_RANDOM, GM_AUDIT_WRONG},
        {GM_LIE_WIRING, GM_AUDIT_WRONG},      {GM_LIE_DEEP, GM_AUDIT_WRONG},
        {GM_LIE_ANSWER, GM_AUDIT_UNANSWERED},
    };
    static struct desk desk;
    for (size_t i = 0; i < sizeof lies / sizeof *lies; i++) {
        desk_open(&desk);
        shift(&desk, 3, lies[i].lie, 1, SOUND);
        cr_assert_eq(desk.found[GM_AUDIT_RIGHT], 1, "%s: the first was honest",
                     gm_lie_name(lies[i].lie));
        cr_assert_eq(desk.found[lies[i].outcome], 2, "%s", gm_lie_name(lies[i].lie));
        cr_assert_eq(desk.faults, 0, "a liar does not tell on itself");
        desk_close(&desk);
    }
}

Test(runner_audit, silence_lasts_until_the_lease_is_over)
{
    static struct desk desk;
    desk_open(&desk);
    shift(&desk, 1, GM_LIE_SILENT, 0, SOUND);
    cr_assert_eq(desk.found[GM_AUDIT_RIGHT], 0);
    cr_assert_ge(desk.claims[1].beats, 3);
    desk_close(&desk);
}

Test(runner_audit, a_device_that_goes_wrong_is_found_out_by_its_own_worker)
{
    static struct desk desk;
    for (int illness = WRONG_INPUT; illness <= WRONG_ROOTS; illness++) {
        desk_open(&desk);
        shift(&desk, 3, GM_LIE_NONE, 0, (enum illness)illness);
        cr_assert_eq(desk.faults, 1, "the first result is given up");
        cr_assert_eq(desk.hellos, 2, "the device is opened again");
        cr_assert_eq(desk.found[GM_AUDIT_RIGHT], 2);
        cr_assert_eq(desk.found[GM_AUDIT_WRONG] + desk.found[GM_AUDIT_UNANSWERED], 0);
        desk_close(&desk);
    }
}

/* A broker may ask for its own workers' processors, and for nobody else's. */
Test(runner_audit, the_processor_of_a_house_worker_is_right_where_its_device_is_wrong)
{
    static struct desk desk;
    for (int house = 0; house < 2; house++) {
        desk_open(&desk);
        desk.house = house != 0;
        desk.chore.by_processor = true;
        shift(&desk, 2, GM_LIE_NONE, 0, WRONG_INPUT);
        cr_assert_eq(desk.faults, house != 0 ? 0 : 1);
        cr_assert_eq(desk.found[GM_AUDIT_RIGHT], house != 0 ? 2 : 1);
        desk_close(&desk);
    }
}

/* With a status that whoever watches over the process can see. */
Test(runner_audit, a_worker_without_a_device_that_it_can_have_again_ends)
{
    static struct desk desk;
    desk_open(&desk);
    shift(&desk, 3, GM_LIE_NONE, 0, INCURABLE);
    cr_assert_eq(desk.faults, 1);
    cr_assert_eq(desk.lease_count, 1);
    desk_close(&desk);
}
