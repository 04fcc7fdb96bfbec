/* gradmill payout: sets the blockchain address that receives a key's pay. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "trust/token/token_payout.h"

static enum gm_status payout_ask(const struct gm_args *args, struct gm_market *market,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PAYOUT};
    struct gm_payout_token payout = {.audience = gm_key_thumbprint(&market->broker),
                                     .issued_s = gm_clock_unix_s()};
    const char *chain;
    struct gm_reply reply;
    struct gm_buf token;
    char address[GM_CHAIN_ADDRESS_CHARS];
    GM_TRY(gm_args_required(args, "--chain", &chain, err));
    GM_TRY(gm_chain_parse(chain, &payout.chain, err));
    GM_TRY(gm_chain_address_parse(payout.chain, args->operands[0], payout.address, err));
    if (!gm_chain_address_is_wallet(payout.chain, payout.address))
        return gm_error_set(err, GM_INVALID,
                            "%s: not a wallet's address, so nobody could claim the pay",
                            args->operands[0]);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_payout_token_sign(&payout, &market->key, &token, err);
    request.payout.token = gm_buf_view(&token);
    if (status == GM_OK)
        status = gm_market_ask(market, &request, GM_MESSAGE_OK, &reply, err);
    gm_buf_fini(&token);
    GM_TRY(status);
    gm_reply_fini(&reply);
    (void)gm_chain_address_text(address, payout.chain, payout.address);
    if (gm_args_has(args, "--json"))
        (void)printf("{\"event\":\"payout\",\"chain\":\"%s\",\"address\":\"%s\"}\n", chain,
                     address);
    else
        (void)printf("pay goes to %s on chain %s: gradmill account shows from which day\n", address,
                     chain);
    return GM_OK;
}

static enum gm_status payout_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = payout_ask(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option payout_options[] = {
    GM_MARKET_OPTIONS,
    {"--chain", "CHAIN", "the chain id of an EVM chain (8453 is Base), or solana", NULL},
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_payout = {
    .text = {.name = "payout",
             .usage = "ADDRESS --chain CHAIN [options]",
             .summary = "set the blockchain address that receives your pay",
             .details = "The first address receives everything that the key has earned. After a "
                        "change, the new address receives what is earned from one week later on. "
                        "The transparency log records which address a key has named.",
             .options = payout_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = payout_run,
};
