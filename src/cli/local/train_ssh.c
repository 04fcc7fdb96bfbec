#include "cli/local/train_ssh.h"

#include <stdlib.h>
#include <string.h>

#include "api/local_options.h"
#include "cli/buyer/result.h"
#include "cli/buyer/sweep.h"
#include "cli/buyer/watch.h"
#include "cli/local/stoppable.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

struct view {
    bool json;
    struct gm_watch watch;
    struct gm_sweep_view sweep;
    struct gm_amount amount; /* The progress display, whose `what` is NULL between transfers. */
    atomic_bool too_short;
    bool is_vouched; /* The user has vouched for the host when asked. */
};

static void transfer_end(struct view *view)
{
    if (view->amount.what != NULL)
        gm_amount_end(&view->amount);
    view->amount.what = NULL;
}

static void transfer_show(struct view *view, const gradmill_record *event)
{
    const uint64_t bytes = gm_field_count(event, "bytes");
    const uint64_t total_bytes = gm_field_count(event, "total_bytes");
    const bool sends = strcmp(gradmill_record_text(event, "what"), "sending") == 0;
    if (bytes < view->amount.done_bytes || total_bytes != view->amount.total_bytes)
        transfer_end(view);
    if (view->amount.what == NULL)
        gm_amount_begin(&view->amount, sends ? "submitting" : "fetching", total_bytes);
    gm_amount_add(&view->amount, bytes - view->amount.done_bytes);
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct view *view = call->ctx;
    gm_cli_shortness_note(&view->too_short, event);
    if (gm_event_is(event, "transfer") && !view->json)
        transfer_show(view, event);
    else if (!gm_event_is(event, "log"))
        transfer_end(view);
    if (gm_event_is(event, "profile")) {
        gm_progress_break(&view->sweep.progress);
        (void)fputs(gradmill_record_text(event, "text"), stderr);
    }
    /* A sweep's job on this machine has no id, so its line omits that column. */
    if (gm_event_is(event, "sweep_job") && !view->json && !gm_args_has(call->args, "--ssh")) {
        gm_progress_break(&view->sweep.progress);
        gm_plain_print(stdout, "job %-9s  %s\n", gradmill_record_text(event, "state"),
                       gradmill_record_text(event, "name"));
        (void)fflush(stdout);
        return true;
    }
    return gm_watch_take(&view->watch, event) || gm_sweep_view_event_show(&view->sweep, event);
}

static void result_print(const struct gm_cli_call *call, bool json)
{
    const gradmill_record *result = gradmill_context_result(call->context);
    const gradmill_record report = gm_field_record(result, "verify");
    if (gradmill_record_text(result, "params")[0] != '\0') {
        gm_cli_weights_print(result, json, false);
        gm_cli_report_print(&report, json);
    } else if (gradmill_record_text(result, "text")[0] != '\0') {
        gm_sweep_text_print(result, json);
    }
}

/* Nothing runs while the question is open, so Ctrl-C can end the process at once. */
static void question_interrupt(void *ctx)
{
    (void)ctx;
    _Exit(gm_status_exit_code(GM_CANCELLED));
}

/* Asks the user at a terminal whether they vouch for the host that the library has refused. */
static bool vouch_ask(const struct gm_cli_call *call)
{
    const char *host =
        gradmill_record_text(gradmill_context_result(call->context), "unvouched_host");
    char answer[16] = "";
    struct gm_stop stop;
    struct gm_error ignored;
    if (host[0] == '\0' || !gm_terminal_is(stdin) || !gm_terminal_is(stderr) ||
        gm_stop_start(&stop, (struct gm_stop_calls){.heard = question_interrupt}, &ignored) !=
            GM_OK)
        return false;
    gm_plain_print(stderr,
                   "No second host would repeat the steps of %s, so it could forge the weights.\n"
                   "Do you vouch for it, as --vouch does? [y/N] ",
                   host);
    (void)fflush(stderr);
    const bool answered = fgets(answer, sizeof answer, stdin) != NULL;
    gm_stop_end(&stop);
    answer[strcspn(answer, "\r\n")] = '\0';
    return answered && answer[0] != '\0' && gm_text_word_find("y Y yes Yes", answer) != NULL;
}

static enum gm_status train_and_print(struct gm_cli_call *call)
{
    struct view *view = call->ctx;
    const enum gm_status status = gm_cli_train_stoppable(call, &view->too_short);
    transfer_end(view);
    if (!view->watch.ended)
        gm_progress_break(&view->watch.progress);
    gm_progress_break(&view->sweep.progress);
    gm_record_fini(&view->watch.job);
    result_print(call, view->json);
    view->is_vouched = status == GM_USAGE && vouch_ask(call);
    return status;
}

enum gm_status gm_cli_train_over_ssh(const struct gm_args *args, struct gm_error *err)
{
    struct view view = {.json = gm_args_has(args, "--json"), .watch.cost_only = true};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &view};
    gm_progress_init(&view.watch.progress, 0, view.json);
    gm_progress_init(&view.sweep.progress, 0, view.json);
    const enum gm_status status = gm_cli_call_run(&call, gm_train_options, train_and_print, err);
    if (!view.is_vouched)
        return status;
    struct gm_args vouching = *args;
    call.args = &vouching;
    GM_TRY(gm_args_default(&vouching, "--vouch", "", err));
    return gm_cli_call_run(&call, gm_train_options, train_and_print, err);
}
