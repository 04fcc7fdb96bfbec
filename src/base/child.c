#include "base/child.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"

enum { POLL_MS = 20, STREAMS = 3 };
enum { CLOSE_RANGE = 436 }; /* the system call, on every architecture; older C libraries lack it */

/* If the parent had closed a standard stream, a pipe may have that stream's number. So all are
   first copied out of the way. */
static void streams_connect(const struct gm_child_setup *setup)
{
    int streams[STREAMS] = {setup->input, setup->output, setup->errors};
    for (int i = 0; i < STREAMS; i++) {
        const int given = streams[i] >= 0 ? streams[i] : open("/dev/null", O_RDWR | O_CLOEXEC);
        streams[i] = fcntl(given, F_DUPFD_CLOEXEC, STREAMS);
    }
    for (int i = 0; i < STREAMS; i++)
        (void)dup2(streams[i], i);
    (void)syscall(CLOSE_RANGE, STREAMS, ~0U, 0);
}

/* This runs between vfork and exec, with all signals blocked, and so makes only system calls. */
static _Noreturn void child_become(const struct gm_child_setup *setup, pid_t parent)
{
    sigset_t none;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(GM_CHILD_CANNOT_START);
    if (!setup->prompts)
        (void)setsid();
    streams_connect(setup);
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, setup->prompts && number == SIGINT ? SIG_IGN : SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    /* exec changes none of the strings, although its types allow that. */
    (void)execvpe(setup->program, (char *const *)setup->words,
                  setup->environment != NULL ? (char *const *)setup->environment : environ);
    _exit(GM_CHILD_CANNOT_START);
}

/* fork would run the atfork handlers of the library's host and copy its page tables, and
   posix_spawn cannot make the child end with us. */
enum gm_status gm_child_spawn(struct gm_child *child, const struct gm_child_setup *setup,
                              struct gm_error *err)
{
    sigset_t all, before;
    const pid_t parent = getpid();
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    /* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
    const pid_t pid = vfork();
    if (pid == 0)
        child_become(setup, parent);
    /* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
    const int error_number = errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (pid < 0)
        return gm_error_errno(err, error_number, setup->words[0], "cannot start it");
    *child = (struct gm_child){.pid = pid};
    return GM_OK;
}

enum gm_status gm_child_pipe(int ends[static 2], int ours, struct gm_error *err)
{
    if (pipe2(ends, O_CLOEXEC) != 0)
        return gm_error_errno(err, errno, "gradmill", "cannot make a pipe");
    (void)fcntl(ends[ours], F_SETFL, O_NONBLOCK);
    return GM_OK;
}

void gm_child_pipe_close(int *end)
{
    if (*end >= 0)
        (void)close(*end);
    *end = -1;
}

void gm_child_signal(const struct gm_child *child, int number)
{
    if (child->pid > 0)
        (void)kill(child->pid, number);
}

static int exit_code(int state)
{
    return WIFEXITED(state) ? WEXITSTATUS(state) : 128 + WTERMSIG(state);
}

int gm_child_wait(struct gm_child *child)
{
    int state = 0;
    if (child->pid == 0)
        return 0;
    while (waitpid(child->pid, &state, 0) < 0 && errno == EINTR)
        continue;
    child->pid = 0;
    return exit_code(state);
}

int gm_child_attend(struct gm_child *child, const atomic_bool *stop)
{
    int state = 0;
    bool asked = false;
    while (child->pid != 0 && waitpid(child->pid, &state, WNOHANG) == 0) {
        if (!asked && atomic_load(stop)) {
            gm_child_signal(child, SIGTERM);
            asked = true;
        }
        gm_clock_wait_ms(POLL_MS);
    }
    child->pid = 0;
    return exit_code(state);
}

bool gm_child_runs(struct gm_child *child)
{
    int state = 0; /* it stays so if the library's host has collected the child */
    if (child->pid == 0)
        return false;
    if (waitpid(child->pid, &state, WNOHANG) != 0)
        *child = (struct gm_child){.code = exit_code(state)};
    return child->pid != 0;
}
