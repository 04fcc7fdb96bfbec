/* Requests to stop on Windows. The console reports Ctrl-C, Ctrl-Break and the closing of its
   window. A parent process needs no console: it sets an event that is named after this process.
   That event and Ctrl-Break both act as SIGTERM. */
#include "foundations/base/os/stop.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/base/os/windows/native.h"

/* There is one event for each gm_stop_request, and CLOSING tells the listening thread to exit. */
enum { CLOSING = GM_STOP_HANGUP + 1, EVENT_COUNT, NAME_SIZE = 48 };

static atomic_bool has_grace, listening;
/* The events are never closed, because the console's handler thread may set one at any time. */
static HANDLE events[EVENT_COUNT];

static const char *event_name(DWORD process_id, char out[static NAME_SIZE])
{
    (void)snprintf(out, NAME_SIZE, "Local\\gradmill-stop-%lu", process_id);
    return out;
}

bool gm_stop_send(DWORD process_id)
{
    char name[NAME_SIZE];
    HANDLE event = OpenEventA(EVENT_MODIFY_STATE, FALSE, event_name(process_id, name));
    const bool sent = event != NULL && SetEvent(event);
    if (event != NULL)
        (void)CloseHandle(event);
    return sent;
}

/* Handles a console event. For any but Ctrl-C and Ctrl-Break, Windows ends the process when this
   returns or after some seconds, so the handler blocks to leave time for an orderly exit. */
static BOOL WINAPI console_event_handle(DWORD what)
{
    if (!atomic_load(&listening))
        return FALSE;
    (void)SetEvent(events[what == CTRL_C_EVENT       ? GM_STOP_INTERRUPT
                          : what == CTRL_CLOSE_EVENT ? GM_STOP_HANGUP
                                                     : GM_STOP_TERMINATE]);
    if (what != CTRL_C_EVENT && what != CTRL_BREAK_EVENT)
        Sleep(INFINITE);
    return TRUE;
}

/* If an event with our name already exists, somebody else made it, and it is ignored. The console
   handler is never removed, because removal would wait for a handler that is running. */
static BOOL CALLBACK events_make(INIT_ONCE *once, void *parameter, void **context)
{
    char name[NAME_SIZE];
    (void)once, (void)parameter, (void)context;
    HANDLE named = CreateEventA(gm_security_private_attributes(), FALSE, FALSE,
                                event_name(GetCurrentProcessId(), name));
    if (named != NULL && GetLastError() == ERROR_ALREADY_EXISTS)
        (void)CloseHandle(named);
    else
        events[GM_STOP_TERMINATE] = named;
    for (int i = 0; i < EVENT_COUNT; i++) {
        if (events[i] == NULL && (events[i] = CreateEventW(NULL, FALSE, FALSE, NULL)) == NULL)
            return FALSE;
    }
    (void)SetConsoleCtrlHandler(console_event_handle, TRUE);
    return TRUE;
}

/* TerminateProcess is used because ExitProcess would run the exit handlers of drivers and the C
   library, which may block. */
static void process_end(int code)
{
    gm_console_restore();
    (void)TerminateProcess(GetCurrentProcess(), (UINT)code);
}

static void *stop_main(void *arg)
{
    static const int codes[] = {[GM_STOP_INTERRUPT] = 128 + 2, [GM_STOP_TERMINATE] = 128 + 15};
    struct gm_stop *stop = arg;
    struct gm_stop_history history = {.asked = false};
    for (uint64_t overdue_ms = UINT64_MAX;;) {
        uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
        if (now_ms >= overdue_ms)
            process_end(stop->calls.overdue(stop->calls.ctx));
        const DWORD wait_ms =
            overdue_ms - now_ms < INFINITE ? (DWORD)(overdue_ms - now_ms) : INFINITE;
        const DWORD which = WaitForMultipleObjects(EVENT_COUNT, events, FALSE, wait_ms);
        if (which == WAIT_TIMEOUT)
            continue;
        if (which >= CLOSING)
            return NULL;
        now_ms = gm_clock_monotonic_ns() / 1000000;
        const enum gm_stop_request request = (enum gm_stop_request)which;
        const enum gm_stop_action action =
            gm_stop_decide(&history, request, atomic_load(&has_grace), now_ms);
        if (action == GM_STOP_AT_ONCE)
            process_end(codes[request]);
        if (action != GM_STOP_BEGIN)
            continue;
        if (stop->calls.overdue != NULL)
            overdue_ms = now_ms + stop->calls.overdue_ms;
        stop->request = request;
        atomic_store(&stop->asked, true);
        if (stop->calls.heard != NULL)
            stop->calls.heard(stop->calls.ctx);
    }
}

void gm_stop_grace_set(void)
{
    atomic_store(&has_grace, true);
}

enum gm_status gm_stop_start(struct gm_stop *stop, struct gm_stop_calls calls, struct gm_error *err)
{
    static INIT_ONCE once = INIT_ONCE_STATIC_INIT;
    assert(!atomic_load(&listening));
    memset(stop, 0, sizeof *stop);
    stop->calls = calls;
    if (!InitOnceExecuteOnce(&once, events_make, NULL, NULL) ||
        pthread_create(&stop->thread, NULL, stop_main, stop) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "no thread for requests to stop");
    atomic_store(&listening, true);
    return GM_OK;
}

void gm_stop_end(struct gm_stop *stop)
{
    atomic_store(&listening, false);
    (void)SetEvent(events[CLOSING]);
    (void)pthread_join(stop->thread, NULL);
}

/* There is nothing to do, since a failed write raises no signal on Windows. */
void gm_write_signals_ignore(void)
{
}
