/* gradmill settle: turns the payouts that are due into a Merkle tree for each smart contract. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "settlement/contract.h"
#include "settlement/payout_list.h"

static_assert((int)GM_PAYOUT_ROW_BYTES == (int)GM_SETTLED_BYTES, "rows are read as they travel");

struct settling {
    const struct gm_args *args;
    struct gm_payout_list payouts;
};

/* The first answer says that all was settled; the others go on with the list, or begin it anew. */
static enum gm_status settled_get(struct gm_market *market, struct gm_payout_list *payouts,
                                  struct gm_error *err)
{
    for (bool more = true; more;) {
        struct gm_message request = {.type = GM_MESSAGE_SETTLE};
        struct gm_reply reply;
        if (payouts->count > 0)
            memcpy(request.settle.after, payouts->list[payouts->count - 1].account.bytes,
                   GM_ACCOUNT_SIZE);
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_SETTLED, &reply, err));
        const struct gm_msg_settled *said = &reply.message.settled;
        const enum gm_status status =
            gm_payout_list_add(payouts, said->day, said->rows, &more, err);
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status tree_print(const struct gm_args *args, uint64_t settled_day,
                                 const struct gm_payout_tree *tree, const char *folder,
                                 struct gm_error *err)
{
    char chain[GM_CHAIN_CHARS], contract[GM_CHAIN_ADDRESS_CHARS], hex[GM_HASH_HEX_SIZE];
    char sum[GM_PAYOUT_AMOUNT_CHARS], day[GM_TEXT_SIZE_CHARS];
    char *data = gm_contract_propose_data(tree, settled_day);
    (void)gm_chain_text(chain, tree->purse.chain);
    (void)gm_chain_address_text(contract, tree->purse.chain, tree->purse.contract);
    (void)gm_payout_amount_text(sum, tree->sum, tree->purse.decimals);
    (void)gm_hash_hex(hex, &tree->root);
    (void)gm_text_from_day(day, settled_day);
    if (gm_args_has(args, "--json")) {
        json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:I, s:s, s:s, s:s, s:s?}", "event",
                                   "settled", "day", day, "chain", chain, "contract", contract,
                                   "addresses", (json_int_t)tree->leaf_count, "sum", sum, "root",
                                   hex, "folder", folder, "data", data);
        gm_mem_free(data);
        return gm_json_print(object, err);
    }
    (void)printf("%s on chain %s by %s: %zu address%s, %s in all\n  root    0x%s\n  files   %s\n",
                 day, chain, contract, tree->leaf_count, tree->leaf_count == 1 ? "" : "es", sum,
                 hex, folder);
    if (data != NULL)
        (void)printf("  to      %s\n  data    %s\n", contract, data);
    gm_mem_free(data);
    return GM_OK;
}

static enum gm_status tree_write(void *ctx, const struct gm_payout_tree *tree, struct gm_error *err)
{
    const struct settling *settling = ctx;
    char *folder;
    GM_TRY(gm_settlement_write(gm_args_value(settling->args, "--out"), settling->payouts.day, tree,
                               &folder, err));
    const enum gm_status status =
        tree_print(settling->args, settling->payouts.day, tree, folder, err);
    gm_mem_free(folder);
    return status;
}

static enum gm_status settle_run(const struct gm_args *args, struct gm_error *err)
{
    struct settling settling = {.args = args};
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = settled_get(&market, &settling.payouts, err);
    gm_market_close(&market);
    if (status == GM_OK)
        status = gm_payout_list_trees(&settling.payouts, GM_PAYOUT_ALL, tree_write, &settling, err);
    if (status == GM_OK && settling.payouts.count == 0 && !gm_args_has(args, "--json"))
        (void)printf("nothing is due on a chain\n");
    gm_payout_list_fini(&settling.payouts);
    return status;
}

static const struct gm_option settle_options[] = {
    GM_MARKET_OPTIONS,
    {"--out", "DIR", "the folder for the Merkle trees and claim files, by day", "settlement"},
    {"--json", NULL, "print a JSON object for each contract", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_settle = {
    .text = {.name = "settle",
             .usage = "[--out DIR] [options]",
             .summary = "settle the payouts that are due on blockchains",
             .details = "Once a day, this moves the available credits of keys that named a payout "
                        "address out of the ledger, and writes what each address may claim. It "
                        "then prints the transaction that posts the Merkle root to the smart "
                        "contract; any wallet can send it. See docs/reference/settlement.md.",
             .options = settle_options},
    .run = settle_run,
};
