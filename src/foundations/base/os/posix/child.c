#include "foundations/base/os/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/os/posix/native.h"

enum { POLL_MS = 20, STREAMS = 3 };
/* The number of close_range(2), which is the same on every architecture. Older C libraries lack
   it. */
enum { CLOSE_RANGE = 436 };

/* A pipe is stored as its descriptor plus one, so that 0 means closed. */
static int pipe_descriptor(intptr_t pipe)
{
    return (int)pipe - 1;
}

static void pipe_close(intptr_t *pipe)
{
    if (*pipe != 0)
        (void)close(pipe_descriptor(*pipe));
    *pipe = 0;
}

/* ---- starting ---- */

/* Makes `given` the child's stdin, stdout and stderr, with /dev/null for -1. If the parent had
   closed a standard stream, a pipe may have that stream's number, so all are first duplicated to
   higher numbers. */
static void streams_connect(const int given[static STREAMS])
{
    int copies[STREAMS];
    for (int i = 0; i < STREAMS; i++) {
        const int fd = given[i] >= 0 ? given[i] : open("/dev/null", O_RDWR | O_CLOEXEC);
        copies[i] = fcntl(fd, F_DUPFD_CLOEXEC, STREAMS);
    }
    for (int i = 0; i < STREAMS; i++)
        (void)dup2(copies[i], i);
    (void)syscall(CLOSE_RANGE, STREAMS, ~0U, 0);
}

/* This runs between vfork and exec, with all signals blocked, and so makes only system calls. */
[[noreturn]] static void child_exec(const struct gm_child_setup *setup,
                                    const int streams[static STREAMS], pid_t parent)
{
    sigset_t none;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(GM_CHILD_CANNOT_START);
    if (!setup->prompts)
        (void)setsid();
    streams_connect(streams);
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, setup->prompts && number == SIGINT ? SIG_IGN : SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    /* exec changes none of the strings, although its types allow that. */
    (void)execvpe(setup->program, (char *const *)setup->words,
                  setup->environment != NULL ? (char *const *)setup->environment : environ);
    _exit(GM_CHILD_CANNOT_START);
}

/* Starts the child with vfork. fork would run the embedding program's atfork handlers and copy its
   page tables, and posix_spawn cannot make the child die with its parent. */
static enum gm_status child_fork(struct gm_child *child, const struct gm_child_setup *setup,
                                 const int streams[static STREAMS], struct gm_error *err)
{
    sigset_t all, before;
    const pid_t parent = getpid();
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    /* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
    const pid_t pid = vfork(); /* NOLINT(bugprone-unsafe-functions) */
    if (pid == 0)
        child_exec(setup, streams, parent);
    /* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
    const int error_number = errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (pid < 0)
        return gm_error_errno(err, error_number, setup->words[0], "cannot start it");
    child->pid = child->group = pid;
    return GM_OK;
}

/* Creates a pipe. Our end, which has the index `our_index`, is non-blocking. */
static enum gm_status pipe_make(int our_index, intptr_t *ours, int *theirs, struct gm_error *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return gm_error_errno(err, errno, "gradmill", "cannot make a pipe");
    (void)fcntl(ends[our_index], F_SETFL, O_NONBLOCK);
    *ours = ends[our_index] + 1;
    *theirs = ends[1 - our_index];
    return GM_OK;
}

static enum gm_status streams_make(struct gm_child *child, const struct gm_child_setup *setup,
                                   int streams[static STREAMS], struct gm_error *err)
{
    if (setup->output == GM_CHILD_TO_LOG) {
        streams[1] = streams[2] = open(setup->log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
        return streams[1] >= 0 ? GM_OK : gm_error_errno(err, errno, setup->log, "cannot open");
    }
    GM_TRY(pipe_make(1, &child->input, &streams[0], err));
    GM_TRY(pipe_make(0, &child->output, &streams[1], err));
    streams[2] = setup->output == GM_CHILD_ALL_TO_PIPE ? streams[1] : STDERR_FILENO;
    return GM_OK;
}

enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err)
{
    struct gm_child started = {0};
    int streams[STREAMS] = {-1, -1, -1};
    enum gm_status status = streams_make(&started, setup, streams, err);
    if (status == GM_OK)
        status = child_fork(&started, setup, streams, err);
    /* Close the child's stdin and stdout. Its stderr is either its stdout again, or our own
       stderr. */
    for (int i = 0; i < 2; i++) {
        if (streams[i] >= 0)
            (void)close(streams[i]);
    }
    if (status == GM_OK)
        *child = started;
    else
        gm_child_pipes_close(&started);
    return status;
}

/* Spawns a program with its stdout on `output`, and returns 0 or an errno. The signal mask is
   cleared, since signals that we block for our signal thread must still reach the program. */
static int program_spawn_with_stdout(const char *const *words, int output, pid_t *pid)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    (void)sigemptyset(&none);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    const int failure =
        posix_spawnp(pid, words[0], &actions, &attributes, (char *const *)words, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)posix_spawnattr_destroy(&attributes);
    return failure;
}

enum gm_status gm_child_capture(const char *const *words, const atomic_bool *stop,
                                struct gm_buf *out, struct gm_error *err)
{
    int ends[2];
    pid_t pid = 0;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return gm_error_errno(err, errno, words[0], "cannot run");
    const int failure = program_spawn_with_stdout(words, ends[1], &pid);
    struct gm_child child = {.pid = pid, .output = ends[0] + 1};
    (void)close(ends[1]);
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    for (bool asked = false; failure == 0 && out->status == GM_OK && child.output != 0;) {
        uint8_t piece[4096];
        if (!asked && stop != NULL && atomic_load(stop)) {
            gm_child_stop(&child);
            asked = true;
        }
        gm_child_pipes_wait(&child, false, POLL_MS);
        gm_buf_append(out, piece, gm_child_read(&child, piece, sizeof piece));
    }
    gm_child_pipes_close(&child);
    if (failure != 0)
        return gm_error_errno(err, failure, words[0], "cannot run");
    (void)gm_child_wait(&child);
    return GM_OK;
}

/* ---- the child's pipes ---- */

/* Turns the result of a read or write into a byte count, and closes the pipe on EOF or an error. */
static size_t pipe_result_handle(intptr_t *pipe, ssize_t count)
{
    if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR))
        pipe_close(pipe);
    return count < 0 ? 0 : (size_t)count;
}

size_t gm_child_write(struct gm_child *child, struct gm_bytes bytes)
{
    if (child->input == 0 || bytes.size_bytes == 0)
        return 0;
    return pipe_result_handle(&child->input,
                              write(pipe_descriptor(child->input), bytes.data, bytes.size_bytes));
}

size_t gm_child_read(struct gm_child *child, void *out, size_t size_bytes)
{
    if (child->output == 0)
        return 0;
    return pipe_result_handle(&child->output,
                              read(pipe_descriptor(child->output), out, size_bytes));
}

void gm_child_pipes_wait(const struct gm_child *child, bool to_write, int wait_ms)
{
    struct pollfd ends[] = {{pipe_descriptor(child->output), POLLIN, 0},
                            {to_write ? pipe_descriptor(child->input) : -1, POLLOUT, 0}};
    (void)poll(ends, 2, wait_ms);
}

void gm_child_input_close(struct gm_child *child)
{
    pipe_close(&child->input);
}

void gm_child_pipes_close(struct gm_child *child)
{
    pipe_close(&child->input);
    pipe_close(&child->output);
}

/* ---- stopping and reaping the child ---- */

void gm_child_signal(const struct gm_child *child, int number)
{
    if (child->pid > 0)
        (void)kill((pid_t)child->pid, number);
}

void gm_child_stop(const struct gm_child *child)
{
    gm_child_signal(child, SIGTERM);
}

void gm_child_kill(const struct gm_child *child)
{
    gm_child_signal(child, SIGKILL);
}

void gm_child_kill_group(struct gm_child *child)
{
    if (child->group > 0)
        (void)kill((pid_t)-child->group, SIGKILL);
}

static void child_reap(struct gm_child *child, int options)
{
    int state = 0; /* The status stays 0 if the embedding program has already reaped the child. */
    pid_t found;
    while ((found = waitpid((pid_t)child->pid, &state, options)) < 0 && errno == EINTR)
        continue;
    if (found == 0)
        return;
    child->pid = 0;
    child->signal = WIFEXITED(state) ? 0 : WTERMSIG(state);
    child->code = WIFEXITED(state) ? WEXITSTATUS(state) : 128 + child->signal;
}

bool gm_child_runs(struct gm_child *child)
{
    if (child->pid != 0)
        child_reap(child, WNOHANG);
    return child->pid != 0;
}

int gm_child_wait(struct gm_child *child)
{
    if (child->pid == 0)
        return 0;
    child_reap(child, 0);
    return child->code;
}

int gm_child_attend(struct gm_child *child, const atomic_bool *stop)
{
    if (child->pid == 0)
        return 0;
    for (bool asked = false; gm_child_runs(child); gm_clock_wait_ms(POLL_MS)) {
        if (!asked && atomic_load(stop)) {
            gm_child_stop(child);
            asked = true;
        }
    }
    return child->code;
}
