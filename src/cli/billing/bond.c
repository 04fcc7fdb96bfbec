/* gradmill bond: puts up or withdraws a worker's stake. */
#include <stdio.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"

static enum gm_status stake_change(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const bool back = gm_args_has(call->args, "--back");
    GM_TRY(gm_cli_status(
        call, gradmill_broker_bond(call->context, buyer->broker, buyer->operand, call->options)));
    const gradmill_record *stake = gradmill_context_result(call->context);
    if (buyer->json)
        gm_event_print(back ? "notice" : "bond", stake, "credits");
    else
        (void)printf("%s %s\n", GM_FIELD_MONEY(stake, "credits"),
                     back ? "will be returned in 14 days" : "are staked");
    return GM_OK;
}

static enum gm_status bond_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_provider_call_run(args, gm_bond_options, stake_change, err);
}

static const struct gm_option bond_options[] = {
    GM_MARKET_OPTIONS,        GM_BOND_OPTIONS,
    GM_WORKER_FOLDER_OPTION,  {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_bond = {
    .text = {.name = "bond",
             .usage = "AMOUNT [--back] [options]",
             .summary = "stake credits on your worker's honesty, for a fee rebate",
             .details = "This works where the broker's terms rebate a share of the fee to workers "
                        "with a stake. Proven fraud slashes the stake: it compensates those who "
                        "were harmed, and half of the rest is burned.",
             .options = bond_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = bond_run,
};
