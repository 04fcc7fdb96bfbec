/* gradmill priority: changes which of a buyer's jobs goes first. */
#include <stdio.h>

#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/verb.h"

static enum gm_status priority_set(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    GM_TRY(gm_cli_status(call, gradmill_job_priority(call->context, buyer->broker, buyer->operand,
                                                     call->args->operands[1])));
    const gradmill_record *job = gradmill_context_result(call->context);
    if (buyer->json)
        gm_event_print("priority", job, "job priority");
    else
        (void)printf("%s has priority %llu among its owner's jobs\n", buyer->operand,
                     gm_field_count(job, "priority"));
    return GM_OK;
}

static const struct gm_option priority_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_priority = {
    .text = {.name = "priority",
             .usage = "JOB N [options]",
             .summary = "change which of your jobs goes first",
             .details = "N is from 0, the default, to 1000. Your job with the highest priority "
                        "gets your share of the workers, and the others get what it cannot use. "
                        "Priorities make no difference between buyers.",
             .options = priority_options,
             .operands_min = 2,
             .operands_max = 2},
    .at_broker = priority_set,
};
