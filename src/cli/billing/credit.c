/* gradmill credit, gradmill debit: the operator records deposits and withdrawals. */
#include <stdio.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/verb.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static enum gm_status credits_move(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const bool out = call->args->text == &gm_verb_debit.text;
    GM_TRY(gm_cli_status(call, (out ? gradmill_broker_debit : gradmill_broker_credit)(
                                   call->context, buyer->broker, buyer->operand,
                                   call->args->operands[1], call->options)));
    const gradmill_record *moved = gradmill_context_result(call->context);
    if (buyer->json)
        gm_event_print(out ? "debited" : "credited", moved, "key credits");
    else
        (void)printf("%s %s %s\n", GM_FIELD_MONEY(moved, "credits"),
                     out ? "out of the account of" : "for", gradmill_record_text(moved, "key"));
    return GM_OK;
}

static bool payment_show(struct gm_cli_call *call, const gradmill_record *event)
{
    const char *why = gradmill_record_text(event, "why");
    if (!gm_event_is(event, "payment"))
        return false;
    if (gm_args_has(call->args, "--json"))
        gm_record_print(event);
    else
        gm_plain_print(stdout, "line %llu: %s for %.16s %s%s\n", gm_field_count(event, "line"),
                       GM_FIELD_MONEY(event, "credits"), gradmill_record_text(event, "key"),
                       why[0] != '\0' ? "REFUSED: "
                       : strcmp(gradmill_record_text(event, "state"), "booked") == 0
                           ? "booked"
                           : "booked before",
                       why);
    (void)fflush(stdout);
    return true;
}

static enum gm_status payments_book(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    call->show = payment_show;
    GM_TRY(gm_cli_status(
        call, gradmill_broker_debit(call->context, buyer->broker, NULL, NULL, call->options)));
    const gradmill_record *sum = gradmill_context_result(call->context);
    if (buyer->json)
        gm_event_print("payments", sum, "booked repeated credits currency");
    else
        (void)printf("%s booked now in %llu payment%s; %llu had been booked before\n",
                     GM_FIELD_MONEY(sum, "credits"), gm_field_count(sum, "booked"),
                     gm_text_s(gm_field_count(sum, "booked")), gm_field_count(sum, "repeated"));
    return GM_OK;
}

static enum gm_status debit_run(const struct gm_args *args, struct gm_error *err)
{
    const bool from_file = gm_args_given(args, "--from") != NULL;
    if (args->operand_count != (from_file ? 0 : 2))
        return gm_error_set(err, GM_USAGE, "usage: gradmill debit %s", args->text->usage);
    return gm_broker_call_run(args, gm_debit_options, from_file ? payments_book : credits_move,
                              err);
}

static const struct gm_option debit_options[] = {
    GM_MARKET_OPTIONS,
    GM_DEBIT_OPTIONS,
    {"--json", NULL, "print JSON objects", NULL},
    {NULL, NULL, NULL, NULL},
};

static const struct gm_option credit_options[] = {
    GM_MARKET_OPTIONS,
    GM_CREDIT_OPTIONS,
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
    .passed = gm_credit_options,
    .at_broker = credits_move,
};

const struct gm_verb gm_verb_debit = {
    .text = {.name = "debit",
             .usage = "KEY AMOUNT [options], or --from FILE",
             .summary = "take credits from an account after it was paid out",
             .details = "Only available credits can be debited, not those in escrow. With the "
                        "broker's own key as KEY, this debits the operator's account. With --from, "
                        "each row is booked once, however often the command is repeated "
                        "(docs/reference/payments.md).",
             .options = debit_options,
             .operands_min = 0,
             .operands_max = 2},
    .run = debit_run,
};
