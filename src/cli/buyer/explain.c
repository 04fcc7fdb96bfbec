/* gradmill explain: why a job waits, a lease was not paid, or a worker is idle. */
#include <stdio.h>

#include "cli/buyer/broker_call.h"
#include "cli/json_print.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"

static enum gm_status explanation_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    GM_TRY(
        gm_cli_status(call, gradmill_broker_explain(call->context, buyer->broker, buyer->operand)));
    json_t *text = json_object_get(gradmill_context_result(call->context)->object, "text");
    if (buyer->json)
        return gm_json_print(json_pack("{s:s, s:O}", "event", "explained", "text", text),
                             call->err);
    gm_plain_print_lines(stdout, (struct gm_bytes){(const uint8_t *)json_string_value(text),
                                                   json_string_length(text)});
    return GM_OK;
}

static const struct gm_option explain_options[] = {
    GM_MARKET_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_explain = {
    .text =
        {.name = "explain",
         .usage = "JOB|LEASE|KEY [options]",
         .summary = "explain why a job waits, a lease is unpaid or a worker is idle",
         .details =
             "Buyers may ask about their own jobs and those jobs' leases, workers about themselves "
             "and their leases, and the operator (the broker's own key) about everything.",
         .options = explain_options,
         .operands_min = 1,
         .operands_max = 1},
    .at_broker = explanation_show,
};
