/* gradmill submit: sends a job to a broker, and waits for it if asked to. */
#include <stdio.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/buyer/result.h"
#include "cli/buyer/sweep.h"
#include "cli/buyer/watch.h"
#include "cli/json_print.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"
#include "features/buying/buyer.h"
#include "features/buying/settings.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static json_t *text_or_none(const gradmill_record *sent, const char *name)
{
    return gradmill_record_text(sent, name)[0] != '\0' ? json_object_get(sent->object, name) : NULL;
}

static enum gm_status submitted_json(const gradmill_record *sent, struct gm_error *err)
{
    return gm_json_print(json_pack("{s:s, s:s, s:s, s:O*, s:O*, s:O*, s:O*}", "event", "submitted",
                                   "job", gradmill_record_text(sent, "job"), "profile",
                                   gradmill_record_text(sent, "profile"), "devices",
                                   json_object_get(sent->object, "devices"), "native",
                                   json_object_get(sent->object, "native"), "warning",
                                   text_or_none(sent, "warning"), "waits",
                                   text_or_none(sent, "waiting")),
                         err);
}

static void submitted_print(const gradmill_record *sent)
{
    const char *profile = gradmill_record_text(sent, "profile");
    const char *first = gm_profile_name(GM_PROFILE_TENSOR24),
               *second = gm_profile_name(GM_PROFILE_TENSOR25);
    const json_t *native = json_object_get(sent->object, "native");
    const double devices = gradmill_record_number(sent, "devices");
    (void)printf("job %s\nprofile %s%s\n", gradmill_record_text(sent, "job"), profile,
                 gradmill_record_number(sent, "checked") == 1 ? "" : ": gradients are not checked");
    if (devices > 0)
        (void)printf("the broker has %.0f device%s: %.0f with tensor cores for %s, %.0f for %s\n",
                     devices, gm_text_s((uint64_t)devices),
                     json_number_value(json_object_get(native, first)), first,
                     json_number_value(json_object_get(native, second)), second);
}

/* Does what `status --wait`, `fetch` and `verify` do. */
static enum gm_status result_get(struct gm_broker_call *buyer, const char *job)
{
    struct gm_cli_call *call = &buyer->call;
    static const struct gm_option out_only[] = {{"--out", "DIR", "", NULL},
                                                {NULL, NULL, NULL, NULL}};
    struct gm_option_list options;
    GM_TRY(gm_watch(buyer, job, true));
    enum gm_status status = gm_option_list_pick(&options, call->args, out_only, call->err);
    if (status == GM_OK)
        status = gm_cli_weights_fetch(buyer, job, options.list, false);
    gm_option_list_fini(&options);
    GM_TRY(status);
    const bool kept =
        gradmill_record_number(gradmill_context_result(call->context), "doubt_kept") == 1;
    status = gm_cli_job_verify(buyer, job, NULL);
    return kept && status == GM_UNTRUSTED ? GM_OK : status;
}

static enum gm_status result_await(struct gm_broker_call *buyer, const char *submitted,
                                   const struct gm_stop *stop)
{
    char job[GM_JOB_HEX_SIZE]; /* the next call frees the result that has the id */
    struct gm_error *err = buyer->call.err;
    (void)snprintf(job, sizeof job, "%s", submitted);
    const enum gm_status status = result_get(buyer, job);
    if (status == GM_PEER || status == GM_TIMEOUT || status == GM_OUTDATED ||
        (status == GM_CANCELLED && atomic_load(&stop->asked)))
        gm_text_append(err->text, sizeof err->text,
                       "; the broker keeps the job: the same command attaches to it, and gradmill "
                       "cancel %s ends it",
                       job);
    else if (status == GM_CANCELLED)
        gm_text_append(err->text, sizeof err->text,
                       "; a new --id (32 hex digits) starts the job anew");
    return status;
}

static enum gm_status job_submit(struct gm_broker_call *buyer, const struct gm_stop *stop)
{
    struct gm_cli_call *call = &buyer->call;
    buyer->transfer = "sending";
    gm_buyer_queue(buyer->broker);
    GM_TRY(gm_broker_call_status(buyer, gradmill_broker_submit(call->context, buyer->broker,
                                                               buyer->operand, call->options)));
    const gradmill_record *sent = gradmill_context_result(call->context);
    const char *warning = gradmill_record_text(sent, "warning");
    const char *waiting = gradmill_record_text(sent, "waiting");
    if (gm_args_has(call->args, "--dry-run")) {
        if (buyer->json)
            gm_record_print_without(sent, "text");
        else
            (void)printf("%sNothing was submitted.\n", gradmill_record_text(sent, "text"));
        return GM_OK;
    }
    if (buyer->json)
        GM_TRY(submitted_json(sent, call->err));
    else
        submitted_print(sent);
    (void)fflush(stdout);
    if (warning[0] != '\0')
        gm_plain_print(stderr, "gradmill submit: warning: %s\n", warning);
    if (waiting[0] != '\0') {
        (void)fputs("gradmill submit: ", stderr);
        gm_plain_print_lines(stderr, (struct gm_bytes){(const uint8_t *)waiting, strlen(waiting)});
    }
    if (gradmill_record_number(sent, "awaited") == 1)
        return result_await(buyer, gradmill_record_text(sent, "job"), stop);
    if (!gm_args_has(call->args, "--wait"))
        return GM_OK;
    return gm_watch(buyer, gradmill_record_text(sent, "job"), true);
}

/* With --out, Ctrl-C cancels the call, so that the user is told what becomes of the job. */
static enum gm_status submit(struct gm_broker_call *buyer)
{
    const bool attends = gm_args_has(buyer->call.args, "--out");
    struct gm_stop stop = {.asked = false};
    if (attends)
        GM_TRY(gm_cli_stop_start(&buyer->call, &stop));
    const bool sweeps =
        gm_args_has(buyer->call.args, "--sweep") && !gm_args_has(buyer->call.args, "--dry-run");
    const enum gm_status status = sweeps ? gm_cli_sweep_run(buyer) : job_submit(buyer, &stop);
    if (attends)
        gm_stop_end(&stop);
    return status;
}

static const struct gm_option submit_options[] = {
    GM_MARKET_OPTIONS,
    GM_SUBMIT_OPTIONS,
    {"--wait", NULL, "show its progress until it ends", NULL},
    {"--json", NULL, "print one JSON object per line", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_submit = {
    .text = {.name = "submit",
             .usage = "JOB | --state DIR [options]",
             .summary = "submit a training job to a broker",
             .details = "Prints the job's id and profile. Only the key that submits a job may "
                        "fetch its weights.",
             .options = submit_options,
             .operands_min = 0,
             .operands_max = 1},
    .passed = gm_submit_options,
    .at_broker = submit,
};
