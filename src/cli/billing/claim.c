/* gradmill claim: what an address can claim from the smart contract, and the transaction for it. */
#include <stdio.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/verb.h"
#include "foundations/base/mem.h"
#include "foundations/settlement/contract.h"

/* Prints what can be claimed. `data` is the transaction's call data, or NULL if there is nothing to
   claim. */
static enum gm_status claim_print(const struct gm_args *args,
                                  const struct gm_settlement_claim *file,
                                  struct gm_payout_amount paid, const char *data,
                                  struct gm_error *err)
{
    const uint64_t decimals = file->contract.decimals;
    const struct gm_payout_amount due = gm_payout_amount_subtract(file->amount, paid);
    char address[GM_CHAIN_ADDRESS_CHARS], contract[GM_CHAIN_ADDRESS_CHARS], chain[GM_CHAIN_CHARS];
    char all[GM_PAYOUT_AMOUNT_CHARS], claimed[GM_PAYOUT_AMOUNT_CHARS], left[GM_PAYOUT_AMOUNT_CHARS];
    (void)gm_chain_text(chain, file->contract.chain);
    (void)gm_chain_address_text(address, file->contract.chain, file->address);
    (void)gm_chain_address_text(contract, file->contract.chain, file->contract.address);
    (void)gm_payout_amount_text(all, file->amount, decimals);
    (void)gm_payout_amount_text(claimed, paid, decimals);
    (void)gm_payout_amount_text(left, due, decimals);
    if (gm_args_has(args, "--json"))
        return gm_json_print(json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s?}", "event",
                                       "claim", "chain", chain, "address", address, "all", all,
                                       "claimed", claimed, "due", left, "to", contract, "data",
                                       data),
                             err);
    (void)printf("%s on chain %s: %s due, %s in all, %s claimed\n", address, chain, left, all,
                 claimed);
    if (data != NULL)
        (void)printf("  to      %s\n  data    %s\n", contract, data);
    return GM_OK;
}

enum { URL_CHARS = 4096 };

/* An endpoint's URL often holds an API key, which other users could read in an argument. */
static enum gm_status url_read(const struct gm_args *args, char line[static URL_CHARS],
                               const char **url, struct gm_error *err)
{
    GM_TRY(gm_args_required(args, "--rpc", url, err));
    if (strcmp(*url, "-") != 0)
        return GM_OK;
    if (fgets(line, URL_CHARS, stdin) == NULL)
        return gm_error_set(err, GM_USAGE, "--rpc: expected a URL on standard input");
    line[strcspn(line, "\r\n")] = '\0';
    *url = line;
    return GM_OK;
}

static enum gm_status claim_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_settlement_claim file;
    struct gm_payout_amount claimed;
    const char *url;
    char line[URL_CHARS], *data;
    GM_TRY(gm_settlement_read(args->operands[0], &file, err));
    GM_TRY(url_read(args, line, &url, err));
    if (file.contract.chain == GM_CHAIN_SOLANA)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s is a Solana claim: gradmill-solana status shows what the operator "
                            "has sent. If they fund a distributor instead, claim it with Jito's "
                            "merkle-distributor program and the tree.json beside it",
                            args->operands[0]);
    GM_TRY(gm_contract_claim_query(url, &file, &claimed, &data, err));
    const enum gm_status status = claim_print(args, &file, claimed, data, err);
    gm_mem_free(data);
    return status;
}

static const struct gm_option claim_options[] = {
    {"--rpc", "URL", "a JSON-RPC endpoint of the chain; \"-\" reads it from standard input", NULL},
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_claim = {
    .text = {.name = "claim",
             .usage = "FILE --rpc URL",
             .summary = "show what an address can claim, and the transaction for it",
             .details = "FILE is the claim file that the operator's settlement wrote for the "
                        "address. Any wallet can send the printed transaction to the smart "
                        "contract; it pays the address, whoever sends it. For Solana, use "
                        "gradmill-solana status.",
             .options = claim_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = claim_run,
};
