/* gradmill recheck: recomputes the doubtful steps of a job, or keeps its weights as they are. */
#include "client/recheck.h"

#include <stdio.h>

#include "base/text.h"
#include "cli/buyer/watch.h"
#include "cli/market_options.h"
#include "cli/verb.h"

static enum gm_status recheck_ask(const struct gm_args *args, struct gm_market *market,
                                  struct gm_error *err)
{
    struct gm_recheck_order choice = {.name = gm_market_id(args),
                                      .keep = gm_args_has(args, "--keep")};
    const char *budget = gm_args_value(args, "--budget");
    const bool wait = gm_args_has(args, "--wait");
    uint8_t id[GM_ID_BYTES];
    struct gm_job_view view;
    GM_TRY(gm_market_job_find(market, args->operands[0], GM_JOB_ONLY, id, err));
    if (choice.keep && (budget != NULL || wait))
        return gm_error_set(err, GM_USAGE, "--keep takes neither --budget nor --wait");
    if (budget != NULL)
        GM_TRY(gm_text_credits("--budget", budget, &choice.budget_nano, err));
    if (budget != NULL && choice.budget_nano == 0)
        return gm_error_set(err, GM_USAGE, "--budget: expected more than 0 credits");
    bool needed;
    GM_TRY(gm_market_recheck(market, id, &choice, &needed, err));
    if (!needed)
        (void)fprintf(stderr, "no step of the job is in doubt, so there is nothing to recheck\n");
    GM_TRY(wait ? gm_watch_recheck(market, id, &view, err)
                : gm_job_view_get(market, id, &view, err));
    gm_job_view_print(&view, gm_args_has(args, "--json"));
    const enum gm_status status = wait ? gm_job_view_clean(&view, err) : GM_OK;
    return status == GM_OK
               ? GM_OK
               : gm_error_at(err, status, "the recheck's budget ran out, or it was stopped");
}

static enum gm_status recheck_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    const enum gm_status status = recheck_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option recheck_options[] = {
    GM_MARKET_OPTIONS,
    {"--budget", "CREDITS",
     "add this much to the job's budget, instead of as much as the recheck can need", NULL},
    {"--keep", NULL, "recompute nothing: keep the weights, marked as doubtful, and go on", NULL},
    {"--wait", NULL, "wait for the end; the exit code is 7 if the weights are still doubtful",
     NULL},
    GM_ID_OPTION,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_recheck = {
    .text = {.name = "recheck",
             .usage = "JOB [options]",
             .summary = "recompute the steps of a job that a cheating worker took part in",
             .details = "For a running or finished job whose weights status calls doubtful; status "
                        "also says what the recheck costs. If a step proves wrong, all later steps "
                        "are recomputed too. What is left of the budget returns to your account "
                        "when the job ends.",
             .options = recheck_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = recheck_run,
};
