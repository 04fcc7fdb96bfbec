/* A program that embeds workers, for test_worker.sh: worker_host LINE POLICY-OPTION, in an empty
   folder, while the broker of LINE has a long job. */
#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <gradmill.h>

#define CHECK(condition) check((condition), #condition, __LINE__)

struct guest {
    gradmill_context *context;
    gradmill_worker *worker;
    int ready, tasks, own_tasks, lines;
};

static atomic_int forks;

static void check(bool holds, const char *what, int line)
{
    if (holds)
        return;
    (void)fprintf(stderr, "line %d: %s\n", line, what);
    _Exit(1);
}

static void fork_count_increment(void)
{
    forks++;
}

/* Counts the descriptors or threads in a folder of /proc. If `policy` is not negative, only threads
   with that scheduling policy count. */
static int entries_count(const char *path, int policy)
{
    int count = 0;
    DIR *dir = opendir(path);
    CHECK(dir != NULL);
    for (const struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        const pid_t id = (pid_t)strtol(entry->d_name, NULL, 10);
        count += id > 0 && (policy < 0 || sched_getscheduler(id) == policy);
    }
    if (dir != NULL)
        (void)closedir(dir);
    return count;
}

static bool state_is(gradmill_worker *worker, const char *state)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    CHECK(gradmill_worker_status(context, worker) == GRADMILL_OK);
    const bool is =
        strcmp(gradmill_record_text(gradmill_context_result(context), "state"), state) == 0;
    gradmill_context_free(context);
    return is;
}

static void first_task_check(struct guest *guest)
{
    CHECK(sched_getscheduler(0) != SCHED_IDLE);
    gradmill_worker_pause(guest->worker);
    CHECK(state_is(guest->worker, "suspended"));
    gradmill_worker_resume(guest->worker);
    CHECK(!state_is(guest->worker, "suspended"));
    gradmill_context_cancel(guest->context);
}

static void on_worker_event(void *user, const gradmill_record *event)
{
    struct guest *guest = user;
    const char *kind = gradmill_record_text(event, "event");
    (void)fprintf(stderr, "%s\n", gradmill_record_json(event));
    guest->lines += strcmp(kind, "log") == 0;
    if (strcmp(kind, "ready") == 0)
        guest->ready += gradmill_record_count(event, "slots") == 1;
    if (strcmp(kind, "task") != 0)
        return;
    CHECK(gradmill_record_number(event, "accepted") == ++guest->tasks);
    /* An event about a task from an earlier run reports no operations, and does not count here.
       An event may also come while no thread computes. If none ever does so at idle priority, the
       worker is never stopped, and test_worker.sh times out. */
    if (gradmill_record_number(event, "operations") > 0 &&
        entries_count("/proc/self/task", SCHED_IDLE) > 0 && guest->own_tasks++ == 0)
        first_task_check(guest);
}

static void guest_open(struct guest *guest, const char *line, gradmill_options options)
{
    *guest = (struct guest){.context = gradmill_context_new(on_worker_event, guest)};
    CHECK(gradmill_worker_open(guest->context, line, options, &guest->worker) == GRADMILL_OK);
}

static void *guest_run(void *arg)
{
    struct guest *guest = arg;
    CHECK(gradmill_worker_run(guest->context, guest->worker) == GRADMILL_OK);
    return NULL;
}

static void guest_close(struct guest *guest)
{
    gradmill_worker_close(guest->worker);
    gradmill_context_free(guest->context);
}

static void bad_calls_check(const char *line, gradmill_worker *done)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    gradmill_worker *worker = done;
    CHECK(gradmill_worker_open(context, line, (const char *[]){"dir=busy", NULL}, &worker) ==
          GRADMILL_BUSY);
    CHECK(worker == NULL);
    CHECK(gradmill_worker_open(context, line, (const char *[]){"priority=high", NULL}, &worker) ==
          GRADMILL_USAGE);
    CHECK(gradmill_worker_open(context, line, NULL, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_worker_run(context, NULL) == GRADMILL_USAGE);
    CHECK(gradmill_worker_run(context, done) == GRADMILL_USAGE);
    CHECK(gradmill_worker_status(context, NULL) == GRADMILL_USAGE);
    gradmill_context_free(context);
}

static void work_once(const char *line, const char *policy)
{
    struct guest guest;
    cpu_set_t before, after;
    char dir[] = "dir=busy";
    CHECK(sched_getaffinity(0, sizeof before, &before) == 0);
    guest_open(&guest, line,
               (const char *[]){dir, "priority=idle", "threads=1", "no-segments", policy, NULL});
    memset(dir, 'x', sizeof dir - 1); /* The worker must have copied its options. */
    (void)guest_run(&guest);
    CHECK(guest.ready == 1 && guest.tasks > 0 && guest.lines > 0);
    CHECK(state_is(guest.worker, "ended"));
    CHECK(sched_getaffinity(0, sizeof after, &after) == 0 && CPU_EQUAL(&before, &after));
    bad_calls_check(line, guest.worker);
    guest_close(&guest);
}

static void train_once(void)
{
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    CHECK(gradmill_train(context, "../short.json", (const char *[]){"out=out", NULL}) ==
          GRADMILL_OK);
    CHECK(sched_getscheduler(0) != SCHED_IDLE);
    gradmill_context_free(context);
}

int main(int argc, char **argv)
{
    struct guest held;
    pthread_t thread;
    int state;
    CHECK(argc == 3);
    if (sched_getscheduler(0) == SCHED_IDLE)
        return 77;
    const pid_t child = fork();
    if (child == 0)
        _exit(42);
    CHECK(pthread_atfork(fork_count_increment, NULL, NULL) == 0);

    /* This worker has been paused by its owner, which must block neither another worker nor
       training. */
    guest_open(&held, argv[1], (const char *[]){"dir=held", "threads=1", NULL});
    CHECK(pthread_create(&thread, NULL, guest_run, &held) == 0);
    work_once(argv[1], argv[2]);
    train_once();
    CHECK(state_is(held.worker, "waiting"));
    gradmill_context_cancel(held.context);
    CHECK(pthread_join(thread, NULL) == 0 && held.tasks == 0);
    guest_close(&held);
    CHECK(waitpid(child, &state, 0) == child && WEXITSTATUS(state) == 42);

    /* Run again in the same folder, now with SIGCHLD ignored, so that the kernel reaps all
       children. */
    const int descriptors = entries_count("/proc/self/fd", -1);
    (void)signal(SIGCHLD, SIG_IGN);
    work_once(argv[1], argv[2]);
    CHECK(signal(SIGCHLD, SIG_DFL) == SIG_IGN);
    CHECK(forks == 0 || VFORK_IS_FORK);
    /* nng closes its sockets in the background. If one leaks, test_worker.sh times this loop
       out. */
    while (entries_count("/proc/self/fd", -1) > descriptors)
        (void)poll(NULL, 0, 10);
    CHECK(entries_count("/proc/self/task", SCHED_IDLE) == 0);
    return 0;
}
