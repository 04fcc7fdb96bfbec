/* Imitates many federated sites without data in one process. Each has its own session, and in every
   round it asks for its task, signs an all-zero result and uploads it.

       bench_sites cards COUNT                        prints each site's line for the job file
       bench_sites ADDRESS BROKER-KEY COUNT ROUNDS    prints each round's number of results, and
                                                      the time until the next round began

   The job must have ROUNDS + 1 rounds. A site that answers too late is left out of a round, as at
   any broker. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/random.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_lease.h"
#include "networking/transfer/transfer.h"
#include "training/executor/executor.h"
#include "training/job/card.h"

enum { ROUNDS_MAX = 64, CALL_MS = 120000, LEASE_WAIT_MS = 10000, STACK_BYTES = 512 << 10 };

struct crowd {
    struct gm_client_config broker;
    pthread_barrier_t heard;
    pthread_mutex_t lock; /* guards `program` and `rounds` */
    struct gm_program *program;
    struct {
        double first_ms;
        uint32_t count;
    } rounds[ROUNDS_MAX];
};

struct site {
    struct crowd *crowd;
    uint32_t number;
    struct gm_key key;
    struct gm_client *client;
    struct gm_transfer transfer;
};

static void fail(const char *what, const char *why)
{
    (void)fprintf(stderr, "bench_sites: %s: %s\n", what, why);
    exit(1);
}

static void check(enum gm_status status, const struct gm_error *err)
{
    if (status != GM_OK)
        fail("failed", err->text);
}

static double now_ms(void)
{
    return (double)gm_clock_monotonic_ns() / 1e6;
}

static struct gm_card site_dataset_card(uint32_t number)
{
    const uint64_t x[2] = {100, 4}, y = 100;
    struct gm_card card = {.x = gm_tensor_desc_make(GM_DTYPE_F32, 2, x),
                           .y = gm_tensor_desc_make(GM_DTYPE_U32, 1, &y),
                           .classes = 2,
                           .commitment = gm_blake3(&number, sizeof number)};
    (void)snprintf(card.name, sizeof card.name, "site%u", number);
    return card;
}

/* ---- making a result ---- */

struct result {
    uint32_t people;
    uint32_t count;
    struct gm_task_output *outputs;
    struct gm_blob_name *blobs;
};

/* Fills part of an output with zeros. The exception is output 1, whose only element is the number
   of people who contributed. */
static void blob_fill(const struct result *result, uint32_t index, uint64_t offset_bytes,
                      uint8_t *out, uint64_t size_bytes)
{
    memset(out, 0, size_bytes);
    if (index == 1 && offset_bytes == 0)
        gm_store_u32(out, result->people);
}

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct result *result = ctx;
    uint32_t index = 0;
    (void)err;
    while (!gm_hash_equal(&result->blobs[index].root, root))
        index++;
    blob_fill(result, index, offset_bytes, out, size_bytes);
    return GM_OK;
}

static struct result result_make(const struct gm_program *program, const struct gm_task *task)
{
    struct gm_error err = {.text = ""};
    struct result result = {.people = task->iterations, .count = program->output_count};
    result.outputs = gm_mem_new(result.count, sizeof *result.outputs);
    result.blobs = gm_mem_new(result.count, sizeof *result.blobs);
    for (uint32_t i = 0; i < result.count; i++) {
        struct gm_tile_layout layout;
        result.outputs[i].desc = program->values[program->outputs[i].value];
        check(gm_tensor_layout(&result.outputs[i].desc, &layout, &err), &err);
        uint8_t *bytes = gm_mem_new(layout.blob_bytes, 1);
        blob_fill(&result, i, 0, bytes, layout.blob_bytes);
        result.outputs[i].root = gm_blake3(bytes, layout.blob_bytes);
        result.blobs[i] = (struct gm_blob_name){result.outputs[i].root, layout.blob_bytes};
        gm_mem_free(bytes);
    }
    return result;
}

static void result_free(struct result *result)
{
    gm_mem_free(result->outputs);
    gm_mem_free(result->blobs);
}

/* ---- messages to the broker ---- */

/* Sends a request to the broker. Returns false if it is refused, as when the lease has ended. */
static bool broker_request(struct site *site, const struct gm_message *message,
                           enum gm_message_type expected)
{
    struct gm_error err = {.text = ""};
    struct gm_reply reply;
    const enum gm_status status =
        gm_transfer_ask(&site->transfer, GM_PORT_CONTROL, message, expected, &reply, &err);
    if (status == GM_OK)
        gm_reply_fini(&reply);
    else if (status != GM_STALE && status != GM_REFUSED && status != GM_NOT_FOUND)
        check(status, &err);
    return status == GM_OK;
}

/* Returns the job's program. All sites run the same one, so it is fetched only once. */
static const struct gm_program *program_get(struct site *site, const struct gm_hash *name)
{
    struct crowd *crowd = site->crowd;
    struct gm_error err = {.text = ""};
    struct gm_buf bytes;
    (void)pthread_mutex_lock(&crowd->lock);
    if (crowd->program == NULL) {
        gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
        check(gm_transfer_get(&site->transfer, name, &bytes, &err), &err);
        check(gm_program_decode(gm_buf_view(&bytes), &crowd->program, &err), &err);
        gm_buf_fini(&bytes);
    }
    (void)pthread_mutex_unlock(&crowd->lock);
    return crowd->program;
}

static bool result_attest(struct site *site, const struct gm_lease_token *lease,
                          const struct gm_task *task, const struct gm_program *program,
                          const struct result *result)
{
    struct gm_error err = {.text = ""};
    struct gm_attestation said = {
        .audience = gm_key_thumbprint(&site->crowd->broker.broker),
        .issued_s = gm_clock_unix_s(),
        .software = "sites",
        .version = "1",
        .work = {.task = lease->task,
                 .program = lease->program,
                 .flops = gm_program_flops(program) * task->iterations},
    };
    struct gm_message message = {.type = GM_MESSAGE_ATTEST};
    struct gm_buf token, roots;
    memcpy(said.nonce, lease->nonce, sizeof said.nonce);
    memcpy(said.work.lease, lease->lease, sizeof said.work.lease);
    gm_random_fill(said.chain.instance, sizeof said.chain.instance);
    (void)snprintf(said.work.profile, sizeof said.work.profile, "%s", lease->profile);
    check(gm_task_inputs_root(task, program, &said.work.inputs_root), &err);
    check(gm_task_outputs_root(result->outputs, result->count, &said.work.outputs_root, &err),
          &err);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&roots, GM_WIRE_BYTES_MAX);
    check(gm_attestation_sign(&said, &site->key, &token, &err), &err);
    for (uint32_t i = 0; i < result->count; i++)
        gm_buf_append(&roots, result->outputs[i].root.bytes, GM_HASH_SIZE);
    memcpy(message.attest.lease, lease->lease, GM_ID_BYTES);
    message.attest.token = gm_buf_view(&token);
    message.attest.roots = gm_buf_view(&roots);
    const bool taken = broker_request(site, &message, GM_MESSAGE_RECEIPT);
    gm_buf_fini(&token);
    gm_buf_fini(&roots);
    return taken;
}

static void round_result_count(struct crowd *crowd, uint32_t step, double since_ms)
{
    (void)pthread_mutex_lock(&crowd->lock);
    if (step < ROUNDS_MAX) {
        const bool first = crowd->rounds[step].count++ == 0;
        if (first || since_ms < crowd->rounds[step].first_ms)
            crowd->rounds[step].first_ms = since_ms;
    }
    (void)pthread_mutex_unlock(&crowd->lock);
}

static void lease_complete(struct site *site, const struct gm_msg_lease *message)
{
    const double since_ms = now_ms();
    struct gm_message uploaded = {.type = GM_MESSAGE_UPLOADED};
    struct gm_error err = {.text = ""};
    struct gm_lease_token lease;
    struct gm_task task;
    check(gm_lease_token_open(&lease, message->token, &err), &err);
    check(gm_task_decode(message->task, &task, &err), &err);
    const struct gm_program *program = program_get(site, &task.program);
    struct result result = result_make(program, &task);
    const struct gm_blob_source source = {&result, blob_read};
    memcpy(uploaded.uploaded.lease, lease.lease, GM_ID_BYTES);
    if (result_attest(site, &lease, &task, program, &result) &&
        gm_transfer_put(&site->transfer, lease.lease, result.blobs, result.count, &source, &err) ==
            GM_OK &&
        broker_request(site, &uploaded, GM_MESSAGE_VERDICT))
        round_result_count(site->crowd, task.step, since_ms);
    result_free(&result);
    gm_task_fini(&task);
}

/* ---- sites ---- */

static void lease_cycle_run(struct site *site, const struct gm_hash *root)
{
    struct gm_message question = {.type = GM_MESSAGE_LEASE_ASK};
    struct gm_error err = {.text = ""};
    struct gm_reply reply;
    gm_random_fill(question.lease_ask.request, GM_ID_BYTES);
    question.lease_ask.wait_ms = LEASE_WAIT_MS;
    question.lease_ask.memory_bytes = UINT64_C(1) << 30;
    question.lease_ask.profiles = GM_PROFILES_ALL;
    memset(question.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    question.lease_ask.sites = (struct gm_bytes){root->bytes, GM_HASH_SIZE};
    check(gm_client_call(site->client, GM_PORT_CONTROL, &question, CALL_MS, &reply, &err), &err);
    if (reply.message.type == GM_MESSAGE_LEASE)
        lease_complete(site, &reply.message.lease);
    else
        gm_clock_wait_ms(reply.message.lease_none.retry_ms);
    gm_reply_fini(&reply);
}

static void *site_run(void *context)
{
    struct site *site = context;
    const struct gm_card card = site_dataset_card(site->number);
    const struct gm_hash root = gm_card_root(&card);
    struct gm_client_config config = site->crowd->broker;
    struct gm_message hello = {.type = GM_MESSAGE_HELLO};
    struct gm_error err = {.text = ""};
    config.key = &site->key;
    check(gm_client_open(&config, &site->client, &err), &err);
    site->transfer = (struct gm_transfer){.client = site->client, .patience_ms = CALL_MS};
    hello.hello.software = gm_message_text("sites");
    hello.hello.thread_count = 1;
    hello.hello.memory_bytes = 1 << 30;
    hello.hello.profiles = GM_PROFILES_ALL;
    if (!broker_request(site, &hello, GM_MESSAGE_HELLO_OK))
        fail("a site", "is not wanted");
    (void)pthread_barrier_wait(&site->crowd->heard);
    for (;;)
        lease_cycle_run(site, &root);
    return NULL;
}

static void sites_start(struct crowd *crowd, uint32_t count)
{
    struct site *sites = calloc(count, sizeof *sites);
    pthread_attr_t light;
    pthread_t thread;
    if (sites == NULL || pthread_attr_init(&light) != 0 ||
        pthread_attr_setstacksize(&light, STACK_BYTES) != 0)
        fail("sites", "no memory");
    for (uint32_t i = 0; i < count; i++) {
        uint8_t seed[GM_KEY_SIZE] = "sites";
        gm_store_u32(seed + GM_KEY_SIZE - 4, i);
        gm_key_from_seed(&sites[i].key, seed);
        sites[i].crowd = crowd;
        sites[i].number = i;
        if (pthread_create(&thread, &light, site_run, &sites[i]) != 0)
            fail("sites", "no thread is left");
    }
}

/* Returns whether round `step` has ended, which shows when the next round has a result. */
static bool round_ended(struct crowd *crowd, uint32_t step)
{
    (void)pthread_mutex_lock(&crowd->lock);
    const bool ended = crowd->rounds[step + 1].count > 0;
    (void)pthread_mutex_unlock(&crowd->lock);
    return ended;
}

int main(int argc, char **argv)
{
    static struct crowd crowd;
    struct gm_error err = {.text = ""};
    if (argc != 3 && argc != 5)
        fail("usage", "bench_sites cards COUNT | ADDRESS BROKER-KEY COUNT ROUNDS");
    const uint32_t count = (uint32_t)strtoul(argv[argc == 3 ? 2 : 3], NULL, 10);
    if (count == 0)
        fail("sites", "the count must be a number above 0");
    for (uint32_t i = 0; i < count && argc == 3; i++) {
        char text[GM_CARD_TEXT_SIZE];
        const struct gm_card card = site_dataset_card(i);
        (void)puts(gm_card_text(text, &card));
    }
    if (argc == 3)
        return 0;
    const uint32_t rounds = (uint32_t)strtoul(argv[4], NULL, 10);
    if (rounds == 0 || rounds >= ROUNDS_MAX)
        fail("rounds", "expected 1 to 63");
    crowd.broker.address = argv[1];
    check(gm_key_public_load(&crowd.broker.broker, argv[2], &err), &err);
    (void)pthread_mutex_init(&crowd.lock, NULL);
    (void)pthread_barrier_init(&crowd.heard, NULL, count + 1);
    sites_start(&crowd, count);
    (void)pthread_barrier_wait(&crowd.heard);
    (void)printf("%u sessions\n", count);
    (void)fflush(stdout);
    for (uint32_t step = 0; step < rounds; step++) {
        while (!round_ended(&crowd, step))
            gm_clock_wait_ms(10);
        (void)printf("round %u: %u results, %.1f s\n", step + 1, crowd.rounds[step].count,
                     (crowd.rounds[step + 1].first_ms - crowd.rounds[step].first_ms) / 1e3);
        (void)fflush(stdout);
    }
    _exit(0); /* Skip cleanup, since the sites' threads are still running. */
}
