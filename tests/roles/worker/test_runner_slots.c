/* A worker of two devices, threads and all, of which one is lost in the middle of the work, found
   again after a while, and worth less than before. The other one never waits for it. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "backends/registry.h"
#include "chore.h"
#include "frail.h"
#include "gm_folder.h"
#include "roles/worker/server/runner.h"

enum { SIDE = 40, TRIES_IN_VAIN = 2, MEMORY_BYTES = 64 << 20 };

/* What the broker saw of a slot. */
struct seen {
    uint64_t hellos, leases, done, returned, failures;
    uint64_t memory_bytes; /* of the newest hello */
    uint8_t chain[GM_TOKEN_ID_BYTES];
    uint64_t sequence;
    char reason[64];
};

/* A broker that has work for whoever asks. */
struct desk {
    struct depot depot;
    struct chore chore;
    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    struct seen seen[GM_SLOTS_MAX];
    /* Lease requests wait until there are so many at once; 0: none does. */
    size_t crowd;
    struct gm_request *waiting[GM_SLOTS_MAX];
    size_t waiting_count;
};

/* ---- the desk's answers, with its lock held ---- */

static struct seen *seen_at(struct desk *desk, uint64_t slot)
{
    cr_assert_lt(slot, GM_SLOTS_MAX);
    return &desk->seen[slot];
}

/* The first byte of a lease's id is its slot's number. */
static void lease_give(struct desk *desk, struct gm_request *request)
{
    uint64_t slot = gm_request_message(request)->lease_ask.slot;
    struct seen *seen = seen_at(desk, slot);
    uint8_t lease[GM_ID_BYTES] = {(uint8_t)slot};
    seen->leases++;
    memcpy(lease + 1, &seen->leases, sizeof seen->leases);
    chore_lease(&desk->chore, &desk->depot, request, lease, (uint32_t)seen->leases,
                slot == 0 ? GM_PROFILE_EXACT : GM_PROFILE_FAST);
}

static void lease_asked(struct desk *desk, struct gm_request *request)
{
    if (desk->crowd == 0) {
        lease_give(desk, request);
        return;
    }
    desk->waiting[desk->waiting_count++] = request;
    if (desk->waiting_count < desk->crowd)
        return;
    for (size_t i = 0; i < desk->waiting_count; i++)
        lease_give(desk, desk->waiting[i]);
    desk->crowd = desk->waiting_count = 0;
}

static void attested(struct desk *desk, struct gm_request *request)
{
    uint8_t slot = gm_request_message(request)->attest.lease[0];
    struct seen *seen = seen_at(desk, slot);
    struct gm_attestation said = chore_receipt(&desk->depot, request);
    cr_assert_str_eq(said.work.profile, slot == 0 ? "exact-f32/1" : "fast/1");
    /* One chain for each slot, from its start to its end. */
    cr_assert_eq(said.chain.sequence, seen->sequence);
    if (seen->sequence++ == 0)
        memcpy(seen->chain, said.chain.instance, sizeof seen->chain);
    cr_assert_arr_eq(seen->chain, said.chain.instance, sizeof seen->chain);
}

static void greeted(struct desk *desk, struct gm_request *request)
{
    const struct gm_msg_hello *hello = &gm_request_message(request)->hello;
    struct gm_message reply = {.type = GM_MESSAGE_HELLO_OK, .hello_ok = {.heartbeat_ms = 100}};
    struct seen *seen = seen_at(desk, hello->slot);
    seen->hellos++;
    seen->memory_bytes = hello->memory_bytes;
    gm_request_reply(request, &reply);
}

static void given_back(struct desk *desk, struct gm_request *request)
{
    const struct gm_msg_release *release = &gm_request_message(request)->release;
    struct seen *seen = seen_at(desk, release->lease[0]);
    seen->returned++;
    if (release->reason == GM_RELEASE_FAILURE) {
        seen->failures++;
        (void)snprintf(seen->reason, sizeof seen->reason, "%.*s", (int)release->text.size_bytes,
                       (const char *)release->text.data);
    }
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
}

static void request_arrived(void *ctx, struct gm_request *request)
{
    struct desk *desk = ctx;
    const struct gm_message *message = gm_request_message(request);
    (void)pthread_mutex_lock(&desk->lock);
    if (message->type == GM_MESSAGE_HELLO) {
        greeted(desk, request);
    } else if (message->type == GM_MESSAGE_LEASE_ASK) {
        lease_asked(desk, request);
    } else if (message->type == GM_MESSAGE_ATTEST) {
        attested(desk, request);
    } else if (message->type == GM_MESSAGE_UPLOADED) {
        seen_at(desk, message->uploaded.lease[0])->done++;
        gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_VERDICT,
                                                       .verdict = {.state = GM_VERDICT_PENDING}});
    } else if (message->type == GM_MESSAGE_VERDICT_ASK) {
        gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_VERDICT,
                                                       .verdict = {.state = GM_VERDICT_PENDING}});
    } else if (message->type == GM_MESSAGE_RELEASE) {
        given_back(desk, request);
    } else {
        gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_HEARTBEAT_OK,
                                                       .heartbeat_ok = {.live = 1}});
    }
    (void)pthread_cond_broadcast(&desk->changed);
    (void)pthread_mutex_unlock(&desk->lock);
}

/* ---- what the test does with it ---- */

static uint64_t done_count(struct desk *desk, int slot)
{
    (void)pthread_mutex_lock(&desk->lock);
    uint64_t done = desk->seen[slot].done;
    (void)pthread_mutex_unlock(&desk->lock);
    return done;
}

/* Until the slot has done so much more. */
static void more_await(struct desk *desk, int slot, uint64_t more)
{
    (void)pthread_mutex_lock(&desk->lock);
    uint64_t enough = desk->seen[slot].done + more;
    while (desk->seen[slot].done < enough)
        (void)pthread_cond_wait(&desk->changed, &desk->lock);
    (void)pthread_mutex_unlock(&desk->lock);
}

/* Until nothing that the slot was given is open any more. */
static uint64_t idle_await(struct desk *desk, int slot)
{
    const struct seen *seen = &desk->seen[slot];
    (void)pthread_mutex_lock(&desk->lock);
    while (seen->done + seen->returned < seen->leases)
        (void)pthread_cond_wait(&desk->changed, &desk->lock);
    const uint64_t done = seen->done;
    (void)pthread_mutex_unlock(&desk->lock);
    return done;
}

static void failure_await(struct desk *desk, int slot)
{
    (void)pthread_mutex_lock(&desk->lock);
    while (desk->seen[slot].failures == 0)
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

/* The worker's machine: slot 1 is frail, all others are sound. */
struct machine {
    struct gm_runner_slot slots[GM_SLOTS_MAX];
    uint32_t slot_count;
    atomic_bool broken;
    atomic_bool cable_out; /* the device cannot be opened */
    atomic_bool barred;    /* nor ever again by this process */
    atomic_int tries;
    struct gm_client *client;
    struct gm_blob_store *store;
    struct gm_runner *runner;
    struct gm_folder folder;
    struct gm_log log;
    char *said;
    size_t said_bytes;
    enum gm_status status;
    struct gm_error err;
};

static struct gm_device *cpu_open(void)
{
    struct gm_device_options options = {.thread_count = 1};
    struct gm_device *device;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
    return device;
}

static enum gm_status reopen(void *ctx, uint32_t number, struct gm_runner_slot *slot,
                             struct gm_error *err)
{
    struct machine *machine = ctx;
    cr_assert_eq(number, 1, "a sound device was opened again");
    if (slot->device != NULL)
        frail_close(slot->device); /* asserts that the runner left nothing on it */
    machine->slots[1].device = slot->device = NULL;
    atomic_fetch_add(&machine->tries, 1);
    if (atomic_load(&machine->cable_out))
        return gm_error_set(err, GM_UNAVAILABLE, "frail: no such device");
    if (atomic_load(&machine->barred))
        return gm_error_set(err, GM_REFUSED, "frail: not to this process");
    atomic_store(&machine->broken, false);
    slot->device = frail_open(cpu_open(), &machine->broken);
    slot->memory_bytes = MEMORY_BYTES / 2;
    machine->slots[1] = *slot;
    return GM_OK;
}

static void *machine_main(void *arg)
{
    struct machine *machine = arg;
    machine->status = gm_runner_run(machine->runner, &machine->err);
    return NULL;
}

static void machine_begin(struct machine *machine, const struct desk *desk, uint32_t slot_count,
                          pthread_t *thread)
{
    memset(machine, 0, sizeof *machine);
    machine->folder = gm_folder_new();
    machine->client = depot_client(&desk->depot, "");
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&machine->folder, "blobs"), 0, &machine->store,
                                    &machine->err),
                 GM_OK);
    machine->slot_count = slot_count;
    for (uint32_t i = 0; i < slot_count; i++) {
        struct gm_device *device = cpu_open();
        machine->slots[i] = (struct gm_runner_slot){.memory_bytes = MEMORY_BYTES, .name = "oak"};
        machine->slots[i].device = i == 1 ? frail_open(device, &machine->broken) : device;
    }
    (void)snprintf(machine->slots[1].name, sizeof machine->slots[1].name, "reed");
    machine->log = (struct gm_log){.stream = open_memstream(&machine->said, &machine->said_bytes),
                                   .part = "worker"};
    struct gm_runner_config config = {.key = &desk->depot.worker,
                                      .client = machine->client,
                                      .broker = desk->depot.key.public_key,
                                      .slots = machine->slots,
                                      .slot_count = slot_count,
                                      .reopen = reopen,
                                      .reopen_ctx = machine,
                                      .store = machine->store,
                                      .log = &machine->log,
                                      .version = "0.1.0"};
    cr_assert_eq(gm_runner_new(&config, &machine->runner, &machine->err), GM_OK, "%s",
                 machine->err.text);
    cr_assert_eq(pthread_create(thread, NULL, machine_main, machine), 0);
}

static void machine_end(struct machine *machine, pthread_t thread)
{
    cr_assert_eq(pthread_join(thread, NULL), 0);
    gm_runner_free(machine->runner);
    gm_client_close(machine->client);
    gm_blob_store_close(machine->store);
    for (uint32_t i = 0; i < machine->slot_count; i++) {
        struct gm_device *device = machine->slots[i].device;
        if (device != NULL)
            device->ops->close(device);
    }
    (void)fclose(machine->log.stream);
    gm_folder_free(&machine->folder);
}

static void desk_close(struct desk *desk)
{
    gm_server_stop(desk->depot.server);
    depot_close(&desk->depot);
    (void)pthread_cond_destroy(&desk->changed);
    (void)pthread_mutex_destroy(&desk->lock);
}

Test(runner, a_lost_device_costs_its_slot_a_lease_and_the_other_nothing)
{
    static struct desk desk;
    static struct machine machine;
    pthread_t thread;
    desk_open(&desk);
    machine_begin(&machine, &desk, 2, &thread);
    for (int slot = 0; slot < 2; slot++)
        more_await(&desk, slot, 3);

    atomic_store(&machine.cable_out, true);
    atomic_store(&machine.broken, true);
    failure_await(&desk, 1);
    while (atomic_load(&machine.tries) == 0)
        more_await(&desk, 0, 1);
    const uint64_t before = idle_await(&desk, 1); /* what it had finished was still on its way */
    while (atomic_load(&machine.tries) < TRIES_IN_VAIN)
        more_await(&desk, 0, 1);
    more_await(&desk, 0, 3);
    cr_assert_eq(done_count(&desk, 1), before, "work was done on a lost device");
    atomic_store(&machine.cable_out, false);
    more_await(&desk, 1, 3);

    /* Suspended and resumed, both go on; told to end, both do. */
    for (uint32_t slot = 0; slot < 2; slot++)
        gm_runner_tell(machine.runner, slot, GM_WORKER_SUSPEND);
    more_await(&desk, 0, 0);
    for (uint32_t slot = 0; slot < 2; slot++)
        gm_runner_tell(machine.runner, slot, GM_WORKER_RESUME);
    for (int slot = 0; slot < 2; slot++)
        more_await(&desk, slot, 2);
    gm_runner_drain(machine.runner);
    machine_end(&machine, thread);
    cr_assert_eq(machine.status, GM_OK, "%s", machine.err.text);

    cr_assert_eq(desk.seen[0].failures, 0, "%s", desk.seen[0].reason);
    cr_assert_eq(desk.seen[0].hellos, 1);
    cr_assert_eq(desk.seen[1].failures, 1);
    cr_assert_str_eq(desk.seen[1].reason, "frail: the device is gone");
    cr_assert_eq(desk.seen[1].hellos, 2);
    cr_assert_eq(desk.seen[0].memory_bytes, MEMORY_BYTES);
    cr_assert_eq(desk.seen[1].memory_bytes, MEMORY_BYTES / 2);
    cr_assert_neq(memcmp(desk.seen[0].chain, desk.seen[1].chain, GM_TOKEN_ID_BYTES), 0);
    cr_assert_not_null(strstr(machine.said, "slot 1 (reed): frail: the device is gone"), "%s",
                       machine.said);
    cr_assert_not_null(strstr(machine.said, "slot 1 (reed): frail: no such device"));
    cr_assert_not_null(strstr(machine.said, "slot 1 (reed): the device is there again"));
    cr_assert_null(strstr(machine.said, "slot 0 (oak): frail"));
    free(machine.said);
    desk_close(&desk);
}

/* A device that stays lost, and a worker that is told to end: nothing is left, nothing hangs. */
Test(runner, a_worker_ends_while_a_device_is_missing)
{
    static struct desk desk;
    static struct machine machine;
    pthread_t thread;
    desk_open(&desk);
    machine_begin(&machine, &desk, 2, &thread);
    more_await(&desk, 1, 1);
    atomic_store(&machine.cable_out, true);
    atomic_store(&machine.broken, true);
    failure_await(&desk, 1);
    more_await(&desk, 0, 2);
    gm_runner_drain(machine.runner);
    machine_end(&machine, thread);
    cr_assert_eq(machine.status, GM_OK, "%s", machine.err.text);
    cr_assert_eq(desk.seen[1].hellos, 1);
    free(machine.said);
    desk_close(&desk);
}

/* The other slot goes on, and the worker ends as usual. */
Test(runner, a_device_that_this_process_cannot_have_again_is_given_up)
{
    static struct desk desk;
    static struct machine machine;
    pthread_t thread;
    desk_open(&desk);
    machine_begin(&machine, &desk, 2, &thread);
    more_await(&desk, 1, 1);
    atomic_store(&machine.barred, true);
    atomic_store(&machine.broken, true);
    failure_await(&desk, 1);
    more_await(&desk, 0, 5);
    while (atomic_load(&machine.tries) == 0)
        more_await(&desk, 0, 1);
    gm_runner_drain(machine.runner);
    machine_end(&machine, thread);
    cr_assert_eq(machine.status, GM_OK, "%s", machine.err.text);
    cr_assert_eq(atomic_load(&machine.tries), 1);
    cr_assert_not_null(strstr(machine.said, "slot 1 (reed): frail: not to this process: restart "
                                            "the worker"),
                       "%s", machine.said);
    free(machine.said);
    desk_close(&desk);
}

/* As many as a key may have, over one session: all wait at the broker at once, and all work. */
Test(runner, sixteen_devices_share_one_connection)
{
    static struct desk desk;
    static struct machine machine;
    pthread_t thread;
    desk_open(&desk);
    desk.crowd = GM_SLOTS_MAX;
    machine_begin(&machine, &desk, GM_SLOTS_MAX, &thread);
    for (int slot = 0; slot < GM_SLOTS_MAX; slot++)
        more_await(&desk, slot, 1);
    gm_runner_drain(machine.runner);
    machine_end(&machine, thread);
    cr_assert_eq(machine.status, GM_OK, "%s", machine.err.text);
    for (int slot = 0; slot < GM_SLOTS_MAX; slot++) {
        cr_assert_eq(desk.seen[slot].failures, 0, "slot %d: %s", slot, desk.seen[slot].reason);
        cr_assert_eq(desk.seen[slot].hellos, 1);
    }
    free(machine.said);
    desk_close(&desk);
}
