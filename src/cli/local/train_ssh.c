#include "cli/local/train_ssh.h"

#include <string.h>

#include "api/local_options.h"
#include "base/plain_text.h"
#include "cli/buyer/result.h"
#include "cli/buyer/sweep.h"
#include "cli/buyer/watch.h"
#include "cli/local/stoppable.h"

struct view {
    bool json;
    struct gm_watch watch;
    struct gm_sweep_view sweep;
    struct gm_amount amount; /* The progress display, whose `what` is NULL between transfers. */
    atomic_bool too_short;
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
    return status;
}

enum gm_status gm_cli_train_over_ssh(const struct gm_args *args, struct gm_error *err)
{
    struct view view = {.json = gm_args_has(args, "--json"), .watch.cost_only = true};
    struct gm_cli_call call = {.args = args, .show = event_show, .ctx = &view};
    gm_progress_init(&view.watch.progress, 0, view.json);
    gm_progress_init(&view.sweep.progress, 0, view.json);
    return gm_cli_call_run(&call, gm_train_options, train_and_print, err);
}
