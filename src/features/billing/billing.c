/* Requests to a broker that move credits: stakes, the operator's deposits and withdrawals, and
   payouts. */
#include <assert.h>
#include <string.h>

#include "features/billing/calls.h"
#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/settlement/contract.h"
#include "foundations/settlement/payout_list.h"
#include "foundations/trust/token/token_payout.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/client/account/members.h"
#include "roles/client/order.h"
#include "roles/client/terms.h"

static_assert((int)GM_PAYOUT_ROW_BYTES == (int)GM_SETTLED_BYTES, "rows are read as they travel");

enum gm_status gm_billing_stake_change(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    struct gm_message request = {.type = GM_MESSAGE_BOND, .bond.out = gm_args_has(args, "--back")};
    struct gm_order order = {.name = gm_args_given(args, "--id"), .here = true};
    GM_TRY(gm_text_credits("AMOUNT", buyer->value, &request.bond.nano, err));
    GM_TRY(gm_order_begin_and_send(&buyer->market, &order, &request, request.bond.request, err));
    return gm_call_result(buyer->call,
                          json_pack("{s:o, s:o}", "credits", gm_credits_json(request.bond.nano),
                                    "currency", gm_text_json(gm_market_currency(&buyer->market))),
                          err);
}

enum gm_status gm_billing_credits_move(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    const char *note = gm_args_value(args, "--note");
    struct gm_message request = {.type = GM_MESSAGE_CREDIT};
    struct gm_msg_credit *credit = &request.credit;
    struct gm_order order = {.name = gm_args_given(args, "--id"), .credit = credit};
    struct gm_key_public key;
    credit->out = strcmp(args->text->name, "debit") == 0;
    if (credit->out && gm_args_given(args, "--from") != NULL)
        return gm_billing_payments_book(buyer, err);
    if (buyer->operand == NULL)
        return gm_error_set(err, GM_USAGE, "the key is NULL");
    if (note != NULL && strlen(note) >= GM_POSTING_NOTE_SIZE)
        return gm_error_set(err, GM_USAGE, "--note has %zu bytes, and an entry holds %d",
                            strlen(note), GM_POSTING_NOTE_SIZE - 1);
    GM_TRY(gm_market_key_find(&buyer->market, buyer->operand, &key, err));
    GM_TRY(gm_text_credits("AMOUNT", buyer->value, &credit->nano, err));
    memcpy(credit->key, key.bytes, GM_KEY_BYTES);
    credit->note = gm_message_text(note == NULL ? "" : note);
    GM_TRY(gm_order_begin_and_send(&buyer->market, &order, &request, credit->request, err));
    return gm_call_result(buyer->call,
                          json_pack("{s:o, s:o, s:o}", "key", gm_json_hex(key.bytes, GM_KEY_BYTES),
                                    "credits", gm_credits_json(credit->nano), "currency",
                                    gm_text_json(gm_market_currency(&buyer->market))),
                          err);
}

/* ---- payouts on a blockchain ---- */

/* Whether the payout address is one of the contracts or tokens in the broker's terms. Chains with
   the same address size count as one, since a contract's address on one EVM chain is nobody's
   wallet on another either. */
static bool is_broker_contract(const struct gm_terms *terms, const struct gm_payout_token *payout)
{
    const size_t size_bytes = gm_chain_address_bytes(payout->chain);
    for (size_t i = 0; i < terms->contract_count; i++) {
        const struct gm_chain_contract *contract = &terms->contracts[i];
        if (gm_chain_address_bytes(contract->chain) == size_bytes &&
            (memcmp(contract->address, payout->address, size_bytes) == 0 ||
             memcmp(contract->token, payout->address, size_bytes) == 0))
            return true;
    }
    return false;
}

/* Refuses a payout address that is one of the broker's own contracts. The broker publishes those,
   so a user may easily paste one instead of their wallet's address. */
static enum gm_status payout_address_check(struct gm_buyer *buyer,
                                           const struct gm_payout_token *payout,
                                           struct gm_error *err)
{
    struct gm_market_terms terms;
    GM_TRY(gm_market_terms_get(&buyer->market, &terms, err));
    if ((terms.has_held && is_broker_contract(&terms.held.terms, payout)) ||
        (terms.has_next && is_broker_contract(&terms.next.terms, payout)))
        return gm_error_set(err, GM_INVALID,
                            "%s: this is the broker's own contract or mint, or its token, where "
                            "the pay would be lost: name your wallet",
                            buyer->value);
    return GM_OK;
}

enum gm_status gm_billing_payout_set(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    struct gm_message request = {.type = GM_MESSAGE_PAYOUT};
    struct gm_payout_token payout = {.audience = gm_key_thumbprint(&market->broker),
                                     .issued_s = gm_clock_unix_s()};
    const char *chain;
    struct gm_buf token;
    char address[GM_CHAIN_ADDRESS_CHARS];
    GM_TRY(gm_args_required(&buyer->call->args, "--chain", &chain, err));
    GM_TRY(gm_chain_parse(chain, &payout.chain, err));
    GM_TRY(gm_chain_address_parse(payout.chain, buyer->value, payout.address, err));
    if (!gm_chain_address_is_wallet(payout.chain, payout.address))
        return gm_error_set(err, GM_INVALID,
                            "%s: not a wallet's address, so nobody could claim the pay",
                            buyer->value);
    GM_TRY(payout_address_check(buyer, &payout, err));
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_payout_token_sign(&payout, &market->key, &token, err);
    request.payout.token = gm_buf_view(&token);
    if (status == GM_OK)
        status = gm_market_send_ok(market, &request, err);
    gm_buf_fini(&token);
    GM_TRY(status);
    return gm_call_result(buyer->call,
                          json_pack("{s:s, s:s}", "chain", chain, "address",
                                    gm_chain_address_text(address, payout.chain, payout.address)),
                          err);
}

struct settling {
    const char *out;
    json_t *trees;
    struct gm_payout_list payouts;
};

/* Fetches the broker's list of payouts page by page. The first reply means that everything has been
   settled. Later replies continue the list, or restart it if the day has changed. */
static enum gm_status payout_list_fetch(struct gm_market *market, struct gm_payout_list *payouts,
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

static enum gm_status tree_write(void *ctx, const struct gm_payout_tree *tree, struct gm_error *err)
{
    const struct settling *settling = ctx;
    const struct gm_chain_contract *contract = &tree->contract;
    char chain[GM_CHAIN_CHARS], address[GM_CHAIN_ADDRESS_CHARS], sum[GM_PAYOUT_AMOUNT_CHARS];
    char day[GM_TEXT_SIZE_CHARS], *folder;
    GM_TRY(gm_settlement_write(settling->out, settling->payouts.day, tree, &folder, err));
    char *data = gm_contract_root_proposal_calldata(tree, settling->payouts.day);
    json_t *object = json_pack("{s:s, s:s, s:s, s:I, s:s, s:o, s:o, s:s?}", "day",
                               gm_text_from_day(day, settling->payouts.day), "chain",
                               gm_chain_text(chain, contract->chain), "contract",
                               gm_chain_address_text(address, contract->chain, contract->address),
                               "addresses", (json_int_t)tree->leaf_count, "sum",
                               gm_payout_amount_text(sum, tree->sum, contract->decimals), "root",
                               gm_json_hex(tree->root.bytes, GM_HASH_SIZE), "folder",
                               gm_text_json(folder), "data", data);
    gm_mem_free(data);
    gm_mem_free(folder);
    return gm_json_append(settling->trees, object, err);
}

enum gm_status gm_billing_payouts_settle(struct gm_buyer *buyer, struct gm_error *err)
{
    struct settling settling = {.out = gm_args_value(&buyer->call->args, "--out"),
                                .trees = json_array()};
    GM_TRY(gm_call_result(buyer->call, json_pack("{s:o}", "settled", settling.trees), err));
    enum gm_status status = payout_list_fetch(&buyer->market, &settling.payouts, err);
    if (status == GM_OK)
        status = gm_payout_list_trees_visit(&settling.payouts, GM_PAYOUT_ALL, tree_write, &settling,
                                            err);
    gm_payout_list_fini(&settling.payouts);
    return status;
}
