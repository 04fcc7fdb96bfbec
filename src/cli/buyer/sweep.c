#include "cli/buyer/sweep.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/fields.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

void gm_sweep_text_print(const gradmill_record *record, bool json)
{
    const char *text = gradmill_record_text(record, "text");
    if (json)
        gm_record_print_without(record, "text");
    else
        gm_plain_print_lines(stdout, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
}

static void progress_show(struct gm_sweep_view *view, const gradmill_record *event, bool json)
{
    char note[GM_ERROR_TEXT_SIZE];
    const char *waiting = gradmill_record_text(event, "waiting");
    const unsigned long long step = gm_field_count(event, "step");
    if (json) {
        if (step != view->step)
            gm_record_print(event);
        view->step = step;
        return;
    }
    (void)snprintf(note, sizeof note, "%llu of %llu jobs have ended%s%s",
                   gm_field_count(event, "ended"), gm_field_count(event, "jobs"),
                   waiting[0] != '\0' ? "; " : "", waiting);
    const struct gm_progress_figures figures = {
        .step = (uint32_t)step, .loss = NAN, .loss_validation = NAN, .note = note};
    view->progress.step_count = (uint32_t)gm_field_count(event, "steps");
    gm_progress_show(&view->progress, &figures, false);
}

static void job_print(const gradmill_record *event, bool json)
{
    if (json)
        gm_record_print(event);
    else
        gm_plain_print(stdout, "job %-32s  %-9s  %s\n", gradmill_record_text(event, "job"),
                       gradmill_record_text(event, "state"), gradmill_record_text(event, "name"));
}

bool gm_sweep_view_event_show(struct gm_sweep_view *view, const gradmill_record *event)
{
    const bool json = view->progress.json;
    if (gm_event_is(event, "sweep_progress")) {
        progress_show(view, event, json);
    } else if (gm_event_is(event, "sweep_job")) {
        gm_progress_break(&view->progress);
        view->has_jobs |= gradmill_record_text(event, "job")[0] != '\0';
        job_print(event, json);
    } else if (gm_event_is(event, "quote")) {
        gm_sweep_text_print(event, json);
    } else {
        return false;
    }
    (void)fflush(stdout);
    return true;
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    struct gm_broker_call *buyer = (struct gm_broker_call *)call;
    if (gm_event_is(event, "transfer")) {
        if (gm_field_count(event, "bytes") == 0)
            gm_broker_call_transfer_end(buyer);
        buyer->transfer =
            strcmp(gradmill_record_text(event, "what"), "sending") == 0 ? "sending" : "fetching";
        return gm_broker_call_show(call, event);
    }
    gm_broker_call_transfer_end(buyer);
    return gm_sweep_view_event_show(call->ctx, event);
}

enum gm_status gm_cli_sweep_run(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    struct gm_sweep_view view = {.has_jobs = false};
    gm_progress_init(&view.progress, 0, buyer->json);
    call->show = event_show;
    call->ctx = &view;
    const enum gm_status status = gm_broker_call_status(
        buyer, gradmill_broker_submit(call->context, buyer->broker, buyer->operand, call->options));
    const gradmill_record *result = gradmill_context_result(call->context);
    call->show = NULL;
    call->ctx = NULL;
    gm_progress_break(&view.progress);
    if (gm_event_is(result, "sweep"))
        gm_sweep_text_print(result, buyer->json);
    else if (view.has_jobs)
        gm_text_append(call->err->text, sizeof call->err->text,
                       "; the broker keeps the jobs: the same command goes on with the sweep, and "
                       "gradmill cancel ends a job");
    return status;
}
