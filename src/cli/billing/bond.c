/* gradmill bond: puts up or withdraws a worker's stake. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/order.h"
#include "client/terms.h"

static enum gm_status bond_ask(const struct gm_args *args, struct gm_market *market,
                               struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BOND};
    struct gm_order order = {.name = gm_market_id(args), .here = true};
    struct gm_reply reply;
    char amount[GM_TEXT_CREDITS_CHARS];
    GM_TRY(gm_text_credits("AMOUNT", args->operands[0], &request.bond.nano, err));
    request.bond.out = gm_args_has(args, "--back");
    GM_TRY(gm_order_begin(market, &order, err));
    memcpy(request.bond.request, order.id.bytes, GM_ID_BYTES);
    GM_TRY(gm_order_send(market, &order, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    (void)gm_text_from_credits(amount, request.bond.nano);
    if (gm_args_has(args, "--json"))
        (void)printf("{\"event\":\"%s\",\"credits\":\"%s\"}\n",
                     request.bond.out != 0 ? "notice" : "bond", amount);
    else
        (void)printf("%s %s\n", GM_MONEY(request.bond.nano, gm_market_currency(market)),
                     request.bond.out != 0 ? "will be returned in 14 days" : "are staked");
    return GM_OK;
}

static enum gm_status bond_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = bond_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option bond_options[] = {
    GM_MARKET_OPTIONS,
    {"--back", NULL, "unstake: AMOUNT is returned after 14 days; 0 cancels the request", NULL},
    GM_ID_OPTION,
    {"--json", NULL, "print a JSON object", NULL},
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
