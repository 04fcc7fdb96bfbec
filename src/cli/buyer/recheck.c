/* gradmill recheck: recomputes the doubtful steps of a job, or keeps its weights as they are. */
#include "api/market_options.h"
#include "cli/buyer/watch.h"
#include "cli/verb.h"

/* The job's status is printed even after a failure, since weights that are still suspect count as
   one. */
static enum gm_status recheck_order(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const gradmill_status status =
        gradmill_job_recheck(call->context, buyer->broker, buyer->operand, call->options);
    const gradmill_record *job = gradmill_context_result(call->context);
    if (gradmill_record_text(job, "job")[0] != '\0')
        gm_job_print(job, buyer->json);
    return gm_cli_status(call, status);
}

static const struct gm_option recheck_options[] = {
    GM_MARKET_OPTIONS,
    GM_RECHECK_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_recheck = {
    .text = {.name = "recheck",
             .usage = "JOB [options]",
             .summary = "recompute the steps of a job that a cheating worker took part in",
             .details =
                 "For a running or finished job whose weights status calls doubtful or disputed; "
                 "status also says what the recheck costs. If a step proves wrong, all later steps "
                 "are recomputed too. What is left of the budget returns to your account "
                 "when the job ends. It also resumes a job that workers' claims of NaN have ended.",
             .options = recheck_options,
             .operands_min = 1,
             .operands_max = 1},
    .passed = gm_recheck_options,
    .at_broker = recheck_order,
};
