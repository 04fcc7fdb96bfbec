/* gradmill payout: sets the blockchain address that receives a key's pay. */
#include <stdio.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"

static enum gm_status payout_set(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    GM_TRY(gm_cli_status(
        call, gradmill_broker_payout(call->context, buyer->broker, buyer->operand, call->options)));
    const gradmill_record *payout = gradmill_context_result(call->context);
    if (buyer->json)
        gm_event_print("payout", payout, "chain address");
    else
        (void)printf("pay goes to %s on chain %s: gradmill account shows from which day\n",
                     gradmill_record_text(payout, "address"),
                     gradmill_record_text(payout, "chain"));
    return GM_OK;
}

static enum gm_status payout_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_provider_call_run(args, gm_payout_options, payout_set, err);
}

static const struct gm_option payout_options[] = {
    GM_MARKET_OPTIONS,        GM_PAYOUT_OPTIONS,
    GM_WORKER_FOLDER_OPTION,  {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_payout = {
    .text = {.name = "payout",
             .usage = "ADDRESS --chain CHAIN [options]",
             .summary = "set the blockchain address that receives your pay",
             .details = "The first address receives all earnings that were not paid out yet. It "
                        "can be replaced until its first settlement, which waits a day. After a "
                        "later change, the new address receives what is earned from one week "
                        "later on. The transparency log records which address a key has named.",
             .options = payout_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = payout_run,
};
