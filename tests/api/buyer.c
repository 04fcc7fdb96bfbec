/* A buyer that uses the public header alone. test_buyer.sh runs its phases against a real broker:
   api_buyer PHASE LINE JOB [DIR] */
#include <dirent.h>
#include <math.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <gradmill.h>

enum { THREAD_COUNT = 3, ID_SIZE = 33 };

struct buyer {
    gradmill_context *context;
    const char *cancel_on; /* An event of this name cancels the call, unless it is NULL. */
    double steps, evaluations, loss, bytes, total_bytes;
    char job[ID_SIZE];
};

static gradmill_broker *broker;
static const char *job;

static void check(const struct buyer *buyer, int holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "not true: %s\nerror: %s\nresult: %s\n", what,
                  gradmill_context_error(buyer->context),
                  gradmill_record_json(gradmill_context_result(buyer->context)));
    _Exit(1);
}
#define CHECK(condition) check(buyer, condition, #condition)
#define OPTIONS(...)     ((const char *[]){__VA_ARGS__, NULL})
#define TEXT(path)       gradmill_record_text(gradmill_context_result(buyer->context), path)
#define NUMBER(path)     gradmill_record_number(gradmill_context_result(buyer->context), path)

static void event_record(void *user, const gradmill_record *event)
{
    struct buyer *buyer = user;
    const char *name = gradmill_record_text(event, "event");
    if (strcmp(name, "step") == 0) {
        buyer->loss = gradmill_record_number(event, "loss");
        buyer->steps++;
        CHECK(gradmill_record_number(event, "step") == buyer->steps && isfinite(buyer->loss));
    }
    if (strcmp(name, "transfer") == 0) {
        buyer->bytes = gradmill_record_number(event, "bytes");
        buyer->total_bytes = gradmill_record_number(event, "total_bytes");
    }
    buyer->evaluations += strcmp(name, "evaluation") == 0;
    (void)fprintf(stderr, "%s\n", gradmill_record_json(event));
    if (buyer->cancel_on != NULL && strcmp(name, buyer->cancel_on) == 0)
        gradmill_context_cancel(buyer->context);
}

static void context_renew(struct buyer *buyer, const char *cancel_on)
{
    gradmill_context_free(buyer->context);
    buyer->context = gradmill_context_new(event_record, buyer);
    buyer->cancel_on = cancel_on;
}

static size_t descriptors_count(void)
{
    size_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL)
        abort();
    while (readdir(folder) != NULL)
        count++;
    (void)closedir(folder);
    return count;
}

static void no_credits_check(struct buyer *buyer)
{
    CHECK(gradmill_broker_account(buyer->context, broker) == GRADMILL_OK);
    CHECK(strcmp(TEXT("balance"), "0") == 0 && strcmp(TEXT("currency"), "pearls") == 0 &&
          strcmp(TEXT("price"), "1000") == 0);
    const size_t descriptors = descriptors_count();
    CHECK(gradmill_broker_submit(buyer->context, broker, job, OPTIONS("dry-run")) == GRADMILL_OK);
    CHECK(strtod(TEXT("cost"), NULL) > 0);
    CHECK(gradmill_broker_submit(buyer->context, broker, job, OPTIONS("budget=5", "id=once")) ==
          GRADMILL_REFUSED);
    CHECK(NUMBER("needs_credits") == 1 && strcmp(TEXT("balance"), "0") == 0);
    CHECK(strstr(gradmill_context_error(buyer->context), "to get credits") != NULL);
    context_renew(buyer, "transfer");
    CHECK(gradmill_broker_submit(buyer->context, broker, job, NULL) == GRADMILL_CANCELLED);
    context_renew(buyer, NULL);
    CHECK(gradmill_broker_jobs(buyer->context, broker) == GRADMILL_OK &&
          isnan(NUMBER("jobs.0.step")));

    CHECK(gradmill_broker_submit(buyer->context, broker, job, NULL) == GRADMILL_OK);
    CHECK(NUMBER("needs_credits") == 1 && TEXT("waiting")[0] != '\0');
    CHECK(buyer->bytes > 0 && buyer->bytes == buyer->total_bytes);
    (void)snprintf(buyer->job, ID_SIZE, "%s", TEXT("job"));
    do
        CHECK(gradmill_job_status(buyer->context, broker, buyer->job) == GRADMILL_OK);
    while (NUMBER("needs_credits") != 1);
    context_renew(buyer, "status");
    CHECK(gradmill_job_watch(buyer->context, broker, buyer->job) == GRADMILL_CANCELLED);
    CHECK(strcmp(TEXT("state"), "running") == 0);
    context_renew(buyer, NULL);
    CHECK(gradmill_job_cancel(buyer->context, broker, buyer->job) == GRADMILL_OK);
    CHECK(strcmp(TEXT("was"), "running") == 0 && strcmp(TEXT("state"), "cancelled") == 0);
    CHECK(gradmill_job_watch(buyer->context, broker, buyer->job) == GRADMILL_CANCELLED);
    CHECK(strcmp(TEXT("state"), "cancelled") == 0);
    /* The transport closes a socket from its own thread, a moment later. */
    for (const time_t deadline = time(NULL) + 30;
         descriptors_count() > descriptors && time(NULL) < deadline;)
        (void)sched_yield();
    CHECK(descriptors_count() <= descriptors);
}

static void wrong_arguments_check(struct buyer *buyer, const char *line)
{
    gradmill_broker *none = broker;
    CHECK(gradmill_broker_open(buyer->context, "hello", NULL, &none) == GRADMILL_USAGE &&
          none == NULL);
    CHECK(gradmill_broker_open(buyer->context, line, NULL, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_broker_open(buyer->context, line, OPTIONS("broker-key=x"), &none) ==
          GRADMILL_USAGE);
    CHECK(gradmill_broker_account(buyer->context, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_broker_submit(buyer->context, broker, NULL, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_job_watch(buyer->context, broker, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_job_fetch(buyer->context, broker, buyer->job, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_job_status(buyer->context, broker, "00000000000000000000000000000001") ==
          GRADMILL_NOT_FOUND);
}

static void *submit_main(void *arg)
{
    struct buyer *buyer = arg;
    context_renew(buyer, NULL);
    CHECK(gradmill_broker_submit(buyer->context, broker, job, OPTIONS("budget=5", "id=once")) ==
          GRADMILL_OK);
    (void)snprintf(buyer->job, ID_SIZE, "%s", TEXT("job"));
    gradmill_context_free(buyer->context);
    return NULL;
}

static void concurrent_submits_check(struct buyer *buyer)
{
    pthread_t threads[THREAD_COUNT];
    struct buyer others[THREAD_COUNT] = {{.context = NULL}};
    for (size_t i = 0; i < THREAD_COUNT; i++)
        CHECK(pthread_create(&threads[i], NULL, submit_main, &others[i]) == 0);
    for (size_t i = 0; i < THREAD_COUNT; i++)
        CHECK(pthread_join(threads[i], NULL) == 0 && strcmp(others[i].job, others[0].job) == 0);
    CHECK(gradmill_broker_submit(buyer->context, broker, job, OPTIONS("budget=4", "id=once")) ==
          GRADMILL_EXISTS);
    (void)printf("%s\n", others[0].job);
}

static void watch_and_fetch(struct buyer *buyer, const char *dir)
{
    char out[4096];
    CHECK(gradmill_job_watch(buyer->context, broker, job) == GRADMILL_OK);
    CHECK(buyer->steps == NUMBER("steps") && buyer->loss == NUMBER("loss_last"));
    (void)snprintf(out, sizeof out, "out=%s", dir);
    CHECK(gradmill_job_fetch(buyer->context, broker, job, OPTIONS(out)) == GRADMILL_OK);
    CHECK(buyer->bytes > 0 && buyer->bytes == buyer->total_bytes);
    (void)printf("%s %.0f\n", TEXT("params"), buyer->evaluations);
}

/* Cancels gradmill_price at its first log event, which comes just before a device is measured. */
static void price_cancel_check(struct buyer *buyer, const char *line)
{
    char join[4096];
    context_renew(buyer, "log");
    (void)snprintf(join, sizeof join, "join=%s", line);
    CHECK(gradmill_price(buyer->context, OPTIONS(join, "device=cpu")) == GRADMILL_CANCELLED);
}

int main(int argc, char **argv)
{
    struct buyer *buyer = &(struct buyer){.context = NULL};
    context_renew(buyer, NULL);
    CHECK(argc >= 4);
    job = argv[3];
    CHECK(gradmill_broker_open(buyer->context, argv[2], NULL, &broker) == GRADMILL_OK);
    if (strcmp(argv[1], "poor") == 0) {
        no_credits_check(buyer);
        wrong_arguments_check(buyer, argv[2]);
        price_cancel_check(buyer, argv[2]);
    } else if (strcmp(argv[1], "submit") == 0) {
        concurrent_submits_check(buyer);
    } else {
        watch_and_fetch(buyer, argv[4]);
    }
    gradmill_broker_close(broker);
    gradmill_context_free(buyer->context);
    return 0;
}
