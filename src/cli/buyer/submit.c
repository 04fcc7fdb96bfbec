/* gradmill submit: sends a job to a broker, and waits for it if asked to. */
#include <stdio.h>
#include <string.h>

#include "api/market/options.h"
#include "api/market/settings.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/json_print.h"
#include "cli/local/stoppable.h"
#include "cli/verb.h"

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

/* Ctrl-C cancels the feeding of a job, so that the library says what becomes of it. */
static enum gm_status job_send(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const bool feeds = gm_args_has(call->args, "--out");
    struct gm_stop stop;
    if (feeds)
        GM_TRY(gm_cli_stop_start(call, &stop));
    buyer->transfer = "sending";
    const gradmill_status status =
        gradmill_broker_submit(call->context, buyer->broker, buyer->operand, call->options);
    if (feeds)
        gm_stop_end(&stop);
    return gm_broker_call_status(buyer, status);
}

static enum gm_status submit(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    GM_TRY(job_send(buyer));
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
    if (!gm_args_has(call->args, "--wait"))
        return GM_OK;
    return gm_watch(buyer, gradmill_record_text(sent, "job"), true);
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
                        "cancel it or fetch "
                        "its weights.",
             .options = submit_options,
             .operands_min = 0,
             .operands_max = 1},
    .passed = gm_submit_options,
    .at_broker = submit,
};
