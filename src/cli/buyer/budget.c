/* gradmill budget: adds credits to a job's budget, or changes its spending limits. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/order.h"
#include "client/terms.h"

static enum gm_status budget_ask(const struct gm_args *args, struct gm_market *market,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BUDGET};
    struct gm_order order = {.name = gm_market_id(args), .job = request.budget.job};
    struct gm_reply reply;
    struct gm_job_view view;
    char left[GM_TEXT_CREDITS_CHARS], given[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_market_job_find(market, args->operands[0], GM_JOB_ONLY_RUNNING, request.budget.job,
                              err));
    GM_TRY(gm_text_credits("AMOUNT", args->operands[1], &request.budget.nano, err));
    GM_TRY(gm_budget_price(args, GM_AS_IT_IS, &request.budget.price_max, err));
    GM_TRY(gm_budget_redo(args, GM_AS_IT_IS, &request.budget.redo_ppm, err));
    GM_TRY(gm_order_begin(market, &order, err));
    memcpy(request.budget.request, order.id.bytes, GM_ID_BYTES);
    GM_TRY(gm_order_send(market, &order, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    const enum gm_status status = gm_job_view_get(market, request.budget.job, &view, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the budget is booked, but the job cannot be shown");
    (void)gm_text_from_credits(left, view.left_nano);
    (void)gm_text_from_credits(given, view.given_nano);
    char hex[GM_JOB_HEX_SIZE];
    gm_hex_encode(hex, view.job, GM_ID_BYTES);
    if (gm_args_has(args, "--json"))
        (void)printf("{\"event\":\"budget\",\"job\":\"%s\",\"budget\":\"%s\",\"left\":\"%s\"}\n",
                     hex, given, left);
    else
        (void)printf("%s of %s are left for %s\n", left,
                     GM_MONEY(view.given_nano, gm_market_currency(market)), hex);
    return GM_OK;
}

static enum gm_status budget_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = budget_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option budget_options[] = {
    GM_MARKET_OPTIONS,
    GM_BUDGET_OPTIONS,
    GM_ID_OPTION,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_budget = {
    .text = {.name = "budget",
             .usage = "JOB AMOUNT [options]",
             .summary = "add credits from your account to a job's budget",
             .details =
                 "A job that was waiting for credits resumes. AMOUNT may be 0, to change only the "
                 "limits. When a job ends, what is left of its budget returns to your account.",
             .options = budget_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = budget_run,
};
