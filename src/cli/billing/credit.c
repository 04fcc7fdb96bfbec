/* gradmill credit, gradmill debit: the operator records deposits and withdrawals. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/members.h"
#include "client/order.h"
#include "client/terms.h"

static enum gm_status credit_ask(const struct gm_args *args, bool out, struct gm_market *market,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_CREDIT};
    struct gm_key_public key;
    struct gm_order order = {.name = gm_market_id(args), .credit = &request.credit};
    struct gm_reply reply;
    char hex[GM_KEY_HEX_SIZE], amount[GM_TEXT_CREDITS_CHARS];
    const char *note = gm_args_value(args, "--note");
    GM_TRY(gm_market_key_find(market, args->operands[0], &key, err));
    GM_TRY(gm_text_credits("AMOUNT", args->operands[1], &request.credit.nano, err));
    memcpy(request.credit.key, key.bytes, GM_KEY_BYTES);
    request.credit.out = out;
    request.credit.note = gm_message_text(note == NULL ? "" : note);
    GM_TRY(gm_order_begin(market, &order, err));
    memcpy(request.credit.request, order.id.bytes, GM_ID_BYTES);
    GM_TRY(gm_order_send(market, &order, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    (void)gm_key_public_hex(hex, &key);
    (void)gm_text_from_credits(amount, request.credit.nano);
    if (gm_args_has(args, "--json"))
        (void)printf("{\"event\":\"%s\",\"key\":\"%s\",\"credits\":\"%s\"}\n",
                     out ? "debited" : "credited", hex, amount);
    else
        (void)printf("%s %s %s\n", GM_MONEY(request.credit.nano, gm_market_currency(market)),
                     out ? "out of the account of" : "for", hex);
    return GM_OK;
}

static enum gm_status credit_do(const struct gm_args *args, bool out, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = credit_ask(args, out, &market, err);
    gm_market_close(&market);
    return status;
}

static enum gm_status credit_run(const struct gm_args *args, struct gm_error *err)
{
    return credit_do(args, false, err);
}

static enum gm_status debit_run(const struct gm_args *args, struct gm_error *err)
{
    return credit_do(args, true, err);
}

static const struct gm_option credit_options[] = {
    GM_MARKET_OPTIONS,
    {"--note", "TEXT", "a note for the ledger entry, such as an invoice number (up to 63 bytes)",
     NULL},
    GM_ID_OPTION,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_credit = {
    .text = {.name = "credit",
             .usage = "KEY AMOUNT [options]",
             .summary = "add credits to an account after a payment came in",
             .details = "Only the operator (the broker's own key) may do this. KEY is a public "
                        "key, as a file or 64 hex digits, or a member's name.",
             .options = credit_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = credit_run,
};

const struct gm_verb gm_verb_debit = {
    .text = {.name = "debit",
             .usage = "KEY AMOUNT [options]",
             .summary = "take credits from an account after it was paid out",
             .details = "Only available credits can be debited, not those in escrow. With the "
                        "broker's own key as KEY, this debits the operator's account.",
             .options = credit_options,
             .operands_min = 2,
             .operands_max = 2},
    .run = debit_run,
};
