/* gradmill worker: offers this machine to a broker. */
#include <stdio.h>
#include <string.h>

#include "api/worker_options.h"
#include "cli/call.h"
#include "cli/verb.h"
#include "foundations/base/os/access.h"
#include "foundations/base/os/process.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/text.h"

/* The requests that signals have made. Signals that arrive before the worker runs are remembered,
   and take effect when it starts. */
struct signals {
    pthread_mutex_t lock;
    bool leave, pause;
    gradmill_context *context; /* NULL until the worker runs */
    gradmill_worker *worker;
};

static void signals_pass_on(const struct signals *signals)
{
    if (signals->context == NULL)
        return;
    if (signals->pause)
        gradmill_worker_pause(signals->worker);
    else
        gradmill_worker_resume(signals->worker);
    if (signals->leave)
        gradmill_context_cancel(signals->context);
}

static void on_stop_signal(void *ctx)
{
    struct signals *signals = ctx;
    (void)pthread_mutex_lock(&signals->lock);
    signals->leave = true;
    signals_pass_on(signals);
    (void)pthread_mutex_unlock(&signals->lock);
}

static void on_pause_signal(void *ctx, bool pause)
{
    struct signals *signals = ctx;
    (void)pthread_mutex_lock(&signals->lock);
    signals->pause = pause;
    signals_pass_on(signals);
    (void)pthread_mutex_unlock(&signals->lock);
}

static void on_worker_started(struct gm_cli_call *call)
{
    struct signals *signals = call->ctx;
    (void)pthread_mutex_lock(&signals->lock);
    signals->context = call->context;
    signals_pass_on(signals);
    (void)pthread_mutex_unlock(&signals->lock);
    /* Tell systemd now, since opening the devices may wait until the machine's owner is idle. */
    gm_process_systemd_notify("READY=1");
}

/* ---- printing the worker's events ---- */

static void slot_print(const gradmill_record *slot)
{
    const json_t *profiles = json_object_get(slot->object, "profiles");
    const unsigned threads = (unsigned)gradmill_record_number(slot, "threads");
    (void)printf(
        "  slot %.0f: %s, %s, %u %s%s, %.1f GFLOP/s, ", gradmill_record_number(slot, "slot"),
        gradmill_record_text(slot, "label"), gradmill_record_text(slot, "name"), threads,
        strcmp(gradmill_record_text(slot, "backend"), "cpu") == 0 ? "thread" : "compute unit",
        gm_text_s(threads), gradmill_record_number(slot, "flops_per_s") * 1e-9);
    for (size_t i = 0; i < json_array_size(profiles); i++)
        (void)printf("%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(profiles, i)));
    (void)printf("\n");
}

static void ready_print(const gradmill_record *ready, bool json)
{
    json_t *copy = json_deep_copy(ready->object);
    const json_t *slots = json_object_get(copy, "slots");
    if (!json)
        (void)printf("worker %s\n", gradmill_record_text(ready, "key"));
    for (size_t i = 0; i < json_array_size(slots); i++) {
        json_t *slot = json_array_get(slots, i);
        if (!json)
            slot_print(&(gradmill_record){.object = slot});
        (void)json_object_del(slot, "backend");
        (void)json_object_del(slot, "label");
        (void)json_object_del(slot, "name");
    }
    if (json && json_dumpf(copy, stdout, JSON_COMPACT | JSON_ENSURE_ASCII) == 0)
        (void)printf("\n");
    (void)fflush(stdout);
    json_decref(copy);
}

static void log_print(const gradmill_record *line)
{
    const struct gm_log log = {.stream = stderr, .part = "worker"};
    const char *level = gradmill_record_text(line, "level");
    gm_log(&log,
           strcmp(level, "error") == 0     ? GM_LOG_ERROR
           : strcmp(level, "warning") == 0 ? GM_LOG_WARN
                                           : GM_LOG_INFO,
           "%s", gradmill_record_text(line, "text"));
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    const char *kind = gradmill_record_text(event, "event");
    if (strcmp(kind, "started") == 0)
        on_worker_started(call);
    else if (strcmp(kind, "alive") == 0)
        gm_process_systemd_notify("WATCHDOG=1");
    else if (strcmp(kind, "ready") == 0)
        ready_print(event, gm_args_has(call->args, "--json"));
    else if (gradmill_record_text(event, "part")[0] != '\0')
        log_print(event);
    else
        return false;
    return true;
}

/* ---- the command ---- */

static enum gm_status open_and_run(struct gm_cli_call *call, gradmill_worker **worker)
{
    GM_TRY(gm_cli_status(call, gradmill_worker_open(call->context, NULL, call->options, worker)));
    const char *page = gradmill_record_text(gradmill_context_result(call->context), "page");
    if (page[0] != '\0') {
        gm_access_stream_close(stderr);
        (void)fprintf(stderr, "gradmill worker: status page at %s\n", page);
    }
    return gm_cli_status(call, gradmill_worker_run(call->context, *worker));
}

static enum gm_status worker_run_with_signals(struct gm_cli_call *call)
{
    struct signals *signals = call->ctx;
    const struct gm_stop_calls calls = {
        .heard = on_stop_signal, .pause = on_pause_signal, .ctx = signals};
    struct gm_stop stop;
    GM_TRY(gm_stop_start(&stop, calls, call->err));
    const enum gm_status status = open_and_run(call, &signals->worker);
    gm_stop_end(&stop);
    gradmill_worker_close(signals->worker);
    return status;
}

static enum gm_status worker_run(const struct gm_args *args, struct gm_error *err)
{
    struct signals signals = {.lock = PTHREAD_MUTEX_INITIALIZER};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &signals};
    return gm_cli_call_run(&call, gm_worker_options, worker_run_with_signals, err);
}

static const struct gm_option worker_options[] = {
    GM_WORKER_OPTIONS,
    {"--json", NULL, "print a JSON object when ready", NULL},
    GM_WORKER_MACHINE_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_worker = {
    .text =
        {.name = "worker",
         .usage = "[--join LINE] [options]",
         .summary = "run a worker, which computes a broker's tasks on this machine",
         .details =
             "The worker computes tasks until SIGTERM or Ctrl-C: the first lets the current "
             "task or step finish, and the second exits at once. SIGUSR1 frees the machine and "
             "returns "
             "the lease without penalty; SIGCONT undoes that. No foreign code runs here: a task is "
             "a list of known tensor operations. The broker's signed receipts are kept in "
             "DIR/receipts, and gradmill verify reads them.",
         .options = worker_options,
         .operands_min = 0,
         .operands_max = 0},
    .run = worker_run,
};
