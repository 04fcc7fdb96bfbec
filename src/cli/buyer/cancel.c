/* gradmill cancel: ends a job on a broker. */
#include <stdio.h>
#include <string.h>

#include "cli/buyer/watch.h"
#include "cli/market_options.h"
#include "cli/verb.h"

struct cancel {
    struct gm_market market;
    bool json;
    size_t count;
    bool funded; /* a job had credits left */
};

static void cancelled_print(const char *job, const char *was, bool rechecking, bool generates,
                            bool json)
{
    if (json)
        (void)printf("{\"event\":\"cancelled\",\"job\":\"%s\"}\n", job);
    else if (strcmp(was, "running") == 0)
        (void)printf("cancelled %s; %s\n", job,
                     generates ? "its submit writes the answers so far"
                               : "gradmill fetch downloads its latest weights");
    else
        (void)printf("job %s had already ended (%s)%s\n", job, was,
                     rechecking ? "; its recheck is stopped" : "");
    (void)fflush(stdout);
}

static bool cancelled_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (!gm_event_is(event, "cancelled"))
        return false;
    cancelled_print(gradmill_record_text(event, "job"), gradmill_record_text(event, "state"),
                    gradmill_record_number(event, "rechecking") == 1,
                    gradmill_record_number(event, "generates") == 1,
                    gm_args_has(call->args, "--json"));
    return true;
}

static enum gm_status one_cancel(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    call->show = cancelled_show;
    GM_TRY(gm_cli_status(call, gradmill_job_cancel(call->context, buyer->broker, buyer->operand)));
    const gradmill_record *job = gradmill_context_result(call->context);
    const uint64_t held_nano = gm_field_nano(job, "left");
    if (held_nano != 0 && !buyer->json)
        (void)printf("%s stay with the job until the tasks that are under way have ended\n",
                     GM_MONEY(held_nano, gradmill_record_text(job, "currency")));
    return GM_OK;
}

static enum gm_status job_cancel(void *ctx, const struct gm_job_view *job, struct gm_error *err)
{
    struct cancel *cancel = ctx;
    char hex[GM_JOB_HEX_SIZE];
    GM_TRY(gm_market_job_cancel(&cancel->market, job->job, err));
    cancel->count++;
    cancel->funded |= job->left_nano != 0;
    gm_hex_encode(hex, job->job, GM_ID_BYTES);
    cancelled_print(hex, gm_job_state_name(job->state), job->rechecking, job->fed == GM_FED_PROMPTS,
                    cancel->json);
    return GM_OK;
}

static enum gm_status all_cancel(struct cancel *cancel, const char *match, struct gm_error *err)
{
    const struct gm_jobs_filter filter = {.match = match, .running = true, .own = true};
    size_t before;
    do { /* a list has a greatest length */
        before = cancel->count;
        GM_TRY(gm_market_jobs(&cancel->market, &filter, job_cancel, cancel, err));
    } while (cancel->count - before >= GM_JOBS_LISTED_MAX);
    if (cancel->funded)
        (void)fputs(
            "gradmill cancel: tasks that are under way are still delivered and paid for, so a "
            "job's cost and weights are final only when gradmill status shows no credits left\n",
            stderr);
    if (cancel->count == 0 && !cancel->json)
        (void)printf("you have no running jobs%s\n", match != NULL ? " of that name" : "");
    return GM_OK;
}

static enum gm_status cancel_run(const struct gm_args *args, struct gm_error *err)
{
    struct cancel cancel = {.json = gm_args_has(args, "--json")};
    const char *text = args->operand_count > 0 ? args->operands[0] : NULL;
    const bool all = gm_args_has(args, "--all");
    if (text == NULL && !all)
        return gm_error_set(err, GM_USAGE, "usage: gradmill cancel %s", args->text->usage);
    if (!all)
        return gm_broker_call_run(args, NULL, one_cancel, err);
    GM_TRY(gm_market_open(args, &cancel.market, err));
    const enum gm_status status = all_cancel(&cancel, text, err);
    gm_market_close(&cancel.market);
    return status;
}

static const struct gm_option cancel_options[] = {
    GM_MARKET_OPTIONS,
    {"--all", NULL, "cancel all of your own running jobs, or all with the name JOB", NULL},
    {"--json", NULL, "print a JSON object for each job", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_cancel = {
    .text = {.name = "cancel",
             .usage = "JOB [options] | --all [JOB] [options]",
             .summary = "cancel a job on a broker",
             .options = cancel_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = cancel_run,
};
