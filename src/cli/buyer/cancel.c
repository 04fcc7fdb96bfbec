/* gradmill cancel: ends a job on a broker. */
#include <stdio.h>
#include <string.h>

#include "cli/buyer/watch.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/terms.h"

struct cancel {
    struct gm_market market;
    bool json;
    size_t count;
};

static enum gm_status job_cancel(void *ctx, const struct gm_job_view *job, struct gm_error *err)
{
    struct cancel *cancel = ctx;
    struct gm_message request = {.type = GM_MESSAGE_CANCEL};
    struct gm_reply reply;
    char hex[GM_JOB_HEX_SIZE];
    memcpy(request.cancel.job, job->job, GM_ID_BYTES);
    gm_hex_encode(hex, job->job, GM_ID_BYTES);
    GM_TRY(gm_market_ask(&cancel->market, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    cancel->count++;
    if (cancel->json)
        (void)printf("{\"event\":\"cancelled\",\"job\":\"%s\"}\n", hex);
    else if (job->state == GM_JOB_RUNNING)
        (void)printf("cancelled %s; gradmill fetch downloads its latest weights\n", hex);
    else
        (void)printf("job %s had already ended (%s)%s\n", hex, gm_job_state_name(job->state),
                     job->rechecking ? "; its recheck is stopped" : "");
    (void)fflush(stdout);
    return GM_OK;
}

static enum gm_status one_cancel(struct cancel *cancel, const char *text, struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    struct gm_job_view job;
    GM_TRY(gm_market_job_find(&cancel->market, text, GM_JOB_ONLY_RUNNING, id, err));
    GM_TRY(gm_job_view_get(&cancel->market, id, &job, err));
    GM_TRY(job_cancel(cancel, &job, err));
    const uint64_t held_nano = gm_watch_refund_nano(&cancel->market, id);
    if (held_nano != 0 && !cancel->json)
        (void)printf("%s stay with the job until the tasks that are under way have ended\n",
                     GM_MONEY(held_nano, gm_market_currency(&cancel->market)));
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
    GM_TRY(gm_market_open(args, &cancel.market, err));
    const enum gm_status status =
        all ? all_cancel(&cancel, text, err) : one_cancel(&cancel, text, err);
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
