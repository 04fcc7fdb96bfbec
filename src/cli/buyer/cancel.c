/* gradmill cancel: ends a job on a broker. */
#include <stdio.h>

#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/market_options.h"
#include "cli/verb.h"

static enum gm_status cancel_ask(const struct gm_args *args, struct gm_market *market,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_CANCEL};
    struct gm_reply reply;
    char held[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_job_id_parse(args->operands[0], request.cancel.job, err));
    struct gm_job_view before;
    GM_TRY(gm_job_view_get(market, request.cancel.job, &before, err));
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    const bool json = gm_args_has(args, "--json");
    if (json)
        (void)printf("{\"event\":\"cancelled\",\"job\":\"%s\"}\n", args->operands[0]);
    else if (before.state == GM_JOB_RUNNING)
        (void)printf("cancelled %s; gradmill fetch downloads its latest weights\n",
                     args->operands[0]);
    else
        (void)printf("job %s had already ended (%s)%s\n", args->operands[0],
                     gm_job_state_name(before.state),
                     before.rechecking ? "; its recheck is stopped" : "");
    (void)fflush(stdout);
    const uint64_t held_nano = gm_watch_refund_nano(market, request.cancel.job);
    if (held_nano != 0 && !json)
        (void)printf("%s credits stay with the job until the tasks that are under way have ended\n",
                     gm_text_from_credits(held, held_nano));
    return GM_OK;
}

static enum gm_status cancel_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = cancel_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option cancel_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_cancel = {
    .text = {.name = "cancel",
             .usage = "ID --broker ADDRESS --broker-key KEY --key FILE",
             .summary = "cancel a job on a broker",
             .options = cancel_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = cancel_run,
};
