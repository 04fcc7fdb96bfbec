/* Puts load on a broker with many fake workers in one process. They compute nothing: each asks for
   a task, holds it, and gives it back.

       bench_crowd ADDRESS BROKER-KEY REQUESTER-KEY WORKERS SECONDS

   Every second worker offers too little memory for any task, and so waits like an idle worker. The
   program prints "connected" once all have had a reply on both connections, and waits for a line on
   stdin. Then it times task leases and a buyer's status queries, and prints for each the count, and
   the median and the 99th percentile in milliseconds. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "foundations/base/os/clock.h"
#include "foundations/trust/random.h"
#include "foundations/trust/token/token_lease.h"
#include "networking/wire/client.h"

enum {
    TIMES_MAX = 1 << 20,
    CALL_MS = 60000,
    LEASE_WAIT_MS = 10000, /* the long-poll timeout that real workers use */
    HOLD_MS = 10000,       /* how long a fake task takes */
    HEARTBEAT_MS = 5000,
    LOOK_MS = 100,
    STACK_BYTES = 256 << 10,
};

struct times {
    atomic_size_t count;
    double ms[TIMES_MAX];
};

struct crowd {
    struct gm_client_config broker;
    pthread_barrier_t heard, begun;
    struct times leases, looks;
};

struct worker {
    struct crowd *crowd;
    uint32_t number;
    struct gm_key key;
    struct gm_client *client;
};

static void fail(const char *what, const char *why)
{
    (void)fprintf(stderr, "bench_crowd: %s: %s\n", what, why);
    exit(1);
}

static double now_ms(void)
{
    return (double)gm_clock_monotonic_ns() / 1e6;
}

static void elapsed_time_record(struct times *times, double since_ms)
{
    const size_t at = atomic_fetch_add(&times->count, 1);
    if (at < TIMES_MAX)
        times->ms[at] = now_ms() - since_ms;
}

static void request_retry(struct gm_client *client, enum gm_port port,
                          const struct gm_message *message, struct gm_reply *reply)
{
    struct gm_error err = {.text = ""};
    while (gm_client_call(client, port, message, CALL_MS, reply, &err) != GM_OK)
        (void)fprintf(stderr, "bench_crowd: %s\n", err.text);
}

static void request_drop_reply(struct gm_client *client, enum gm_port port,
                               const struct gm_message *message)
{
    struct gm_reply reply;
    request_retry(client, port, message, &reply);
    gm_reply_fini(&reply);
}

static struct gm_client *client_open(const struct crowd *crowd, const struct gm_key *key)
{
    struct gm_client_config config = crowd->broker;
    struct gm_client *client;
    struct gm_error err = {.text = ""};
    config.key = key;
    if (gm_client_open(&config, &client, &err) != GM_OK)
        fail("a client", err.text);
    return client;
}

static void lease_hold(const struct worker *worker, const struct gm_msg_lease *lease)
{
    struct gm_lease_token token;
    struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_SUSPEND}};
    if (gm_lease_token_open(&token, lease->token, NULL) != GM_OK)
        fail("a lease", "not readable");
    memcpy(beat.heartbeat.lease, token.lease, GM_ID_BYTES);
    memcpy(release.release.lease, token.lease, GM_ID_BYTES);
    for (int passed_ms = 0; passed_ms < HOLD_MS; passed_ms += HEARTBEAT_MS) {
        gm_clock_wait_ms(HEARTBEAT_MS);
        request_drop_reply(worker->client, GM_PORT_CONTROL, &beat);
    }
    request_drop_reply(worker->client, GM_PORT_CONTROL, &release);
}

static void lease_cycle_run(const struct worker *worker)
{
    struct gm_message question = {.type = GM_MESSAGE_LEASE_ASK};
    struct gm_reply reply;
    gm_random_fill(question.lease_ask.request, GM_ID_BYTES);
    question.lease_ask.wait_ms = LEASE_WAIT_MS;
    question.lease_ask.memory_bytes = worker->number % 2 == 0 ? UINT64_C(1) << 40 : 1;
    question.lease_ask.profiles = GM_PROFILES_ALL;
    memset(question.lease_ask.operations, 0xff, GM_OPERATIONS_BYTES);
    const double since_ms = now_ms();
    request_retry(worker->client, GM_PORT_CONTROL, &question, &reply);
    if (reply.message.type == GM_MESSAGE_LEASE) {
        elapsed_time_record(&worker->crowd->leases, since_ms);
        lease_hold(worker, &reply.message.lease);
    } else if (reply.message.type == GM_MESSAGE_LEASE_NONE) {
        gm_clock_wait_ms(reply.message.lease_none.retry_ms);
    } else {
        fail("a worker", "gets neither a task nor a reason");
    }
    gm_reply_fini(&reply);
}

static void *worker_run(void *context)
{
    struct worker *worker = context;
    struct gm_message hello = {.type = GM_MESSAGE_HELLO};
    /* Asking for a nonexistent blob's Merkle tree opens the blob connection. */
    const struct gm_message tree = {.type = GM_MESSAGE_TREE_ASK};
    hello.hello.software = gm_message_text("crowd");
    hello.hello.thread_count = 1;
    hello.hello.memory_bytes = 1 << 30;
    hello.hello.profiles = GM_PROFILES_ALL;
    worker->client = client_open(worker->crowd, &worker->key);
    request_drop_reply(worker->client, GM_PORT_CONTROL, &hello);
    request_drop_reply(worker->client, GM_PORT_BLOBS, &tree);
    (void)pthread_barrier_wait(&worker->crowd->heard);
    (void)pthread_barrier_wait(&worker->crowd->begun);
    gm_clock_wait_ms(worker->number * UINT64_C(7919) % HOLD_MS); /* Stagger the workers' starts. */
    for (;;)
        lease_cycle_run(worker);
    return NULL;
}

static void workers_start(struct crowd *crowd, uint32_t count)
{
    struct worker *workers = calloc(count, sizeof *workers);
    pthread_attr_t light;
    pthread_t thread;
    if (workers == NULL || pthread_attr_init(&light) != 0 ||
        pthread_attr_setstacksize(&light, STACK_BYTES) != 0)
        fail("workers", "no memory");
    for (uint32_t i = 0; i < count; i++) {
        uint8_t seed[GM_KEY_SIZE] = "crowd";
        gm_store_u32(seed + GM_KEY_SIZE - 4, i);
        gm_key_from_seed(&workers[i].key, seed);
        workers[i].crowd = crowd;
        workers[i].number = i;
        if (pthread_create(&thread, &light, worker_run, &workers[i]) != 0)
            fail("workers", "no thread is left");
    }
}

/* Times the two requests that `gradmill status` sends. */
static void status_query_time(struct crowd *crowd, struct gm_client *client)
{
    const struct gm_message list = {.type = GM_MESSAGE_JOB_LIST};
    struct gm_message job = {.type = GM_MESSAGE_JOB_ASK};
    struct gm_reply reply;
    const double since_ms = now_ms();
    request_retry(client, GM_PORT_CONTROL, &list, &reply);
    const struct gm_bytes jobs = reply.message.job_listed.jobs;
    if (reply.message.type != GM_MESSAGE_JOB_LISTED || jobs.size_bytes == 0)
        fail("the requester", "has no job");
    memcpy(job.job_ask.job, jobs.data, GM_ID_BYTES);
    gm_reply_fini(&reply);
    request_drop_reply(client, GM_PORT_CONTROL, &job);
    elapsed_time_record(&crowd->looks, since_ms);
}

static int compare_doubles(const void *a, const void *b)
{
    const double x = *(const double *)a;
    const double y = *(const double *)b;
    return (x > y) - (x < y);
}

static void times_print(const char *what, struct times *times)
{
    const size_t count = atomic_load(&times->count);
    if (count == 0 || count > TIMES_MAX)
        fail(what, "too few or too many");
    qsort(times->ms, count, sizeof *times->ms, compare_doubles);
    (void)printf("%s %zu %.2f %.2f\n", what, count, times->ms[count / 2],
                 times->ms[count - 1 - count / 100]);
}

int main(int argc, char **argv)
{
    static struct crowd crowd;
    struct gm_key requester;
    struct gm_error err = {.text = ""};
    if (argc != 6)
        fail("usage", "bench_crowd ADDRESS BROKER-KEY REQUESTER-KEY WORKERS SECONDS");
    const uint32_t count = (uint32_t)strtoul(argv[4], NULL, 10);
    const double seconds = strtod(argv[5], NULL);
    crowd.broker.address = argv[1];
    if (gm_key_public_load(&crowd.broker.broker, argv[2], &err) != GM_OK ||
        gm_key_load(&requester, argv[3], &err) != GM_OK)
        fail("a key", err.text);
    (void)pthread_barrier_init(&crowd.heard, NULL, count + 1);
    (void)pthread_barrier_init(&crowd.begun, NULL, count + 1);
    struct gm_client *client = client_open(&crowd, &requester);
    workers_start(&crowd, count);
    (void)pthread_barrier_wait(&crowd.heard);
    (void)printf("connected\n");
    (void)fflush(stdout);
    (void)getchar();
    (void)pthread_barrier_wait(&crowd.begun);
    for (const double end_ms = now_ms() + seconds * 1e3; now_ms() < end_ms;) {
        status_query_time(&crowd, client);
        gm_clock_wait_ms(LOOK_MS);
    }
    times_print("leases", &crowd.leases);
    times_print("looks", &crowd.looks);
    (void)fflush(stdout);
    _exit(0); /* Skip cleanup, since the worker threads are still running. */
}
