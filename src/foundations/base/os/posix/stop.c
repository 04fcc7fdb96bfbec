#include "foundations/base/os/stop.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/clock.h"

static atomic_bool has_grace;

static void signals_fill(const struct gm_stop_calls *calls, sigset_t *signals)
{
    struct sigaction hangup;
    (void)sigemptyset(signals);
    /* Under nohup it is ignored, and sigwait would take it all the same. */
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
        (void)sigaddset(signals, SIGHUP);
    (void)sigaddset(signals, SIGINT);
    (void)sigaddset(signals, SIGTERM);
    (void)sigaddset(signals, SIGUSR2); /* It also wakes the thread at its end. */
    if (calls->takes_warning)
        (void)sigaddset(signals, SIGXCPU);
    if (calls->pause != NULL || calls->takes_warning)
        (void)sigaddset(signals, SIGUSR1);
    if (calls->pause != NULL)
        (void)sigaddset(signals, SIGCONT);
}

static enum gm_stop_request request_of(int number)
{
    return number == SIGINT    ? GM_STOP_INTERRUPT
           : number == SIGTERM ? GM_STOP_TERMINATE
           : number == SIGHUP  ? GM_STOP_HANGUP
                               : GM_STOP_WARNING;
}

/* Returns the next signal, or -1 if the wait has ended without one. */
static int signal_await(const struct gm_stop *stop, const sigset_t *signals, uint64_t asked_ms)
{
    if (stop->calls.overdue == NULL || !atomic_load(&stop->asked))
        return sigwaitinfo(signals, NULL);
    const uint64_t passed_ms = gm_clock_monotonic_ns() / 1000000 - asked_ms;
    if (passed_ms >= stop->calls.overdue_ms)
        _Exit(stop->calls.overdue(stop->calls.ctx));
    const uint64_t left_ms = stop->calls.overdue_ms - passed_ms;
    const struct timespec left = {(time_t)(left_ms / 1000), (long)(left_ms % 1000) * 1000000};
    return sigtimedwait(signals, NULL, &left);
}

/* This thread ends the process with _Exit, because under ThreadSanitizer _exit flushes the output,
   which blocks on a full pipe. */
static void *stop_main(void *arg)
{
    struct gm_stop *stop = arg;
    struct gm_stop_history history = {.asked = false};
    sigset_t signals;
    signals_fill(&stop->calls, &signals);
    for (uint64_t asked_ms = 0;;) {
        const int number = signal_await(stop, &signals, asked_ms);
        if (atomic_load(&stop->closing))
            return NULL;
        if (number < 0 || (number == SIGUSR2 && !stop->calls.takes_warning))
            continue;
        if (stop->calls.pause != NULL && (number == SIGUSR1 || number == SIGCONT)) {
            stop->calls.pause(stop->calls.ctx, number == SIGUSR1);
            continue;
        }
        const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
        const enum gm_stop_action action =
            gm_stop_decide(&history, request_of(number), atomic_load(&has_grace), now_ms);
        if (action == GM_STOP_AT_ONCE)
            _Exit(128 + number);
        if (action == GM_STOP_IGNORE)
            continue;
        asked_ms = now_ms;
        stop->request = request_of(number);
        atomic_store(&stop->asked, true);
        if (stop->calls.heard != NULL)
            stop->calls.heard(stop->calls.ctx);
    }
}

static enum gm_status signals_block(struct gm_stop_calls calls, struct gm_error *err)
{
    sigset_t signals;
    signals_fill(&calls, &signals);
    return pthread_sigmask(SIG_BLOCK, &signals, NULL) == 0
               ? GM_OK
               : gm_error_set(err, GM_INTERNAL, "cannot block signals");
}

void gm_stop_grace_set(void)
{
    atomic_store(&has_grace, true);
}

enum gm_status gm_stop_start(struct gm_stop *stop, struct gm_stop_calls calls, struct gm_error *err)
{
    memset(stop, 0, sizeof *stop);
    stop->calls = calls;
    GM_TRY(signals_block(calls, err));
    if (pthread_create(&stop->thread, NULL, stop_main, stop) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "no thread for signals");
    return GM_OK;
}

void gm_stop_end(struct gm_stop *stop)
{
    atomic_store(&stop->closing, true);
    (void)pthread_kill(stop->thread, SIGUSR2);
    (void)pthread_join(stop->thread, NULL);
}

void gm_write_signals_ignore(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
}
