#include "api/price_hook.h"

#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"

enum { OUTPUT_MAX = 256, LOOK_MS = 20, CANNOT_START = 127 };
enum { CLOSE_RANGE = 436 }; /* the system call, on every architecture; older C libraries lack it */

struct hook {
    const char *name;
    pid_t pid;
    int to, from; /* pipes to its input and from its output; -1: closed */
    struct gm_bytes input;
    size_t written;
    char output[OUTPUT_MAX];
    size_t output_size;
    bool too_much, ended;
    int state; /* of waitpid, once it ended */
};

/* ---- starting ---- */

/* Between vfork and exec, with all signals blocked: only system calls. No handler of the host may
   run here, and none of its descriptors but standard error is passed on. */
static _Noreturn void child_become(char *const *argv, int input, int output, pid_t parent)
{
    sigset_t none;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(CANNOT_START);
    (void)setpgid(0, 0);
    (void)dup2(input, STDIN_FILENO);
    (void)dup2(output, STDOUT_FILENO);
    (void)fcntl(STDIN_FILENO, F_SETFD, 0); /* dup2 does nothing if the host had closed it */
    (void)syscall(CLOSE_RANGE, STDERR_FILENO + 1, ~0U, 0);
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)execvp(argv[0], argv);
    _exit(CANNOT_START);
}

/* fork would run the host's atfork handlers and copy its page tables, and posix_spawn cannot make
   the command end with us. */
static pid_t child_start(char *const *argv, int input, int output)
{
    sigset_t all, before;
    const pid_t parent = getpid();
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t pid = vfork();
    if (pid == 0)
        child_become(argv, input, output, parent);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return pid;
}

static void end_close(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd);
    *fd = -1;
}

static enum gm_status hook_start(struct hook *hook, const char *const *argv, struct gm_error *err)
{
    char *args[GM_PRICE_HOOK_ARGS_MAX + 1] = {NULL};
    int input[2] = {-1, -1}, output[2] = {-1, -1};
    for (size_t i = 0; argv[i] != NULL; i++)
        args[i] = (char *)(size_t)argv[i]; /* execvp takes char *, and changes nothing */
    bool piped = pipe2(input, O_CLOEXEC) == 0 && pipe2(output, O_CLOEXEC) == 0;
    hook->pid = piped ? child_start(args, input[0], output[1]) : -1;
    int error_number = errno;
    end_close(&input[0]);
    end_close(&output[1]);
    hook->to = input[1];
    hook->from = output[0];
    if (hook->pid < 0)
        return gm_error_errno(err, error_number, hook->name, "cannot start it");
    (void)setpgid(hook->pid, hook->pid); /* whoever of the two comes first */
    (void)fcntl(hook->to, F_SETFL, O_NONBLOCK);
    (void)fcntl(hook->from, F_SETFL, O_NONBLOCK);
    return GM_OK;
}

/* ---- talking ---- */

/* A command that does not read its input to the end may do so. */
static void input_give(struct hook *hook)
{
    while (hook->to >= 0 && hook->written < hook->input.size_bytes) {
        ssize_t count = write(hook->to, hook->input.data + hook->written,
                              hook->input.size_bytes - hook->written);
        if (count < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (count < 0)
            break;
        hook->written += (size_t)count;
    }
    end_close(&hook->to);
}

static void output_take(struct hook *hook)
{
    while (hook->from >= 0) {
        char byte[OUTPUT_MAX];
        ssize_t count = read(hook->from, byte, sizeof byte);
        if (count < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (count <= 0) {
            end_close(&hook->from);
            return;
        }
        hook->too_much = hook->output_size + (size_t)count >= OUTPUT_MAX;
        if (hook->too_much)
            return;
        memcpy(hook->output + hook->output_size, byte, (size_t)count);
        hook->output_size += (size_t)count;
    }
}

/* True when it is over, one way or another. */
static bool hook_step(struct hook *hook)
{
    struct pollfd ends[2] = {{hook->to, POLLOUT, 0}, {hook->from, POLLIN, 0}};
    (void)poll(ends, 2, LOOK_MS);
    input_give(hook);
    output_take(hook);
    /* It fails if the host has reaped the command; then only what that printed counts. */
    hook->ended = waitpid(hook->pid, &hook->state, WNOHANG) != 0;
    if (hook->ended)
        output_take(hook); /* what it said last */
    return hook->ended || hook->too_much;
}

/* Also what it started and left behind. */
static void hook_end(struct hook *hook)
{
    (void)kill(-hook->pid, SIGKILL);
    while (!hook->ended && waitpid(hook->pid, &hook->state, 0) < 0 && errno == EINTR)
        continue;
    hook->ended = true;
    end_close(&hook->to);
    end_close(&hook->from);
}

/* ---- the number ---- */

static enum gm_status number_read(struct hook *hook, double *out, struct gm_error *err)
{
    char *end;
    hook->output[hook->output_size] = '\0';
    hook->output[strcspn(hook->output, "\r\n")] = '\0';
    const locale_t c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    if (c_locale == (locale_t)0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    double value = strtod_l(hook->output, &end, c_locale);
    freelocale(c_locale);
    if (end != hook->output && *end == '\0' && isfinite(value) && value >= 0 &&
        strcspn(hook->output, "xX") == strlen(hook->output)) {
        *out = value;
        return GM_OK;
    }
    for (char *c = hook->output; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
    return gm_error_set(err, GM_INVALID,
                        "%s: printed \"%.60s\", expected one number of at least 0: the price of an "
                        "hour",
                        hook->name, hook->output);
}

static enum gm_status result_read(struct hook *hook, bool over, uint64_t limit_ms, double *out,
                                  struct gm_error *err)
{
    if (!over)
        return gm_error_set(err, GM_TIMEOUT, "%s: still running after %.1f s; it was killed",
                            hook->name, (double)limit_ms * 1e-3);
    if (hook->too_much)
        return gm_error_set(err, GM_INVALID, "%s: printed %d bytes or more, expected one number",
                            hook->name, OUTPUT_MAX);
    if (WIFSIGNALED(hook->state))
        return gm_error_set(err, GM_INVALID, "%s: ended by signal %d", hook->name,
                            WTERMSIG(hook->state));
    if (WEXITSTATUS(hook->state) == CANNOT_START)
        return gm_error_set(err, GM_NOT_FOUND, "%s: cannot be started, or ended with exit code %d",
                            hook->name, CANNOT_START);
    if (WEXITSTATUS(hook->state) != 0)
        return gm_error_set(err, GM_INVALID, "%s: ended with exit code %d", hook->name,
                            WEXITSTATUS(hook->state));
    return number_read(hook, out, err);
}

enum gm_status gm_price_hook(const char *const *argv, struct gm_bytes input, uint64_t limit_ms,
                             double *out, struct gm_error *err)
{
    struct hook hook = {.name = argv[0], .to = -1, .from = -1, .input = input};
    uint64_t end_ns = gm_clock_monotonic_ns() + limit_ms * 1000000;
    bool over = false;
    enum gm_status status = hook_start(&hook, argv, err);
    if (status == GM_OK) {
        while (!over && gm_clock_monotonic_ns() < end_ns)
            over = hook_step(&hook);
        hook_end(&hook);
        status = result_read(&hook, over, limit_ms, out, err);
    }
    end_close(&hook.to);
    end_close(&hook.from);
    return status;
}
