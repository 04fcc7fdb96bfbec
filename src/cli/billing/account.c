/* gradmill account: a key's balance, escrow, earnings and ledger entries. */
#include "cli/billing/account.h"

#include <stdio.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"
#include "features/billing/earnings_view.h"
#include "features/billing/notices.h"
#include "features/billing/payment_file.h"
#include "foundations/base/buf_print.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/trust/token/token_posting.h"

#define BALANCE_ROW "%16s %16s %16s %12s  %s%s%s\n"

struct statement {
    char currency[GM_CURRENCY_CHARS];
    struct gm_buf *csv; /* If this is not NULL, the lines go here as rows. */
    /* The pay and fees for one day's tasks, summed since the last line that was printed. */
    struct {
        char time[GM_TEXT_TIME_CHARS];
        const char *kind;
        unsigned long long task_count;
        int64_t pay_nano, fee_nano;
    } run;
};

static void line_print(const struct statement *statement, const char *time, const char *kind,
                       int64_t nano, const char *job, const char *note)
{
    struct gm_buf *csv = statement->csv;
    char amount[GM_TEXT_SIZE_CHARS], plain[GM_POSTING_NOTE_SIZE];
    if (csv != NULL) {
        gm_plain_copy(plain, sizeof plain, gm_message_text(note));
        gm_buf_print(csv, "%s,%s,%s,", time, kind, gm_text_from_nano(amount, nano));
        gm_buf_csv_cell_append(csv, statement->currency);
        gm_buf_print(csv, ",%s,", job);
        gm_buf_csv_cell_append(csv, plain);
        gm_buf_print(csv, "\n");
        return;
    }
    gm_plain_print(stdout, "%s  %-8s %s%-22s %s%s%s\n", time, kind, nano < 0 ? "-" : " ",
                   GM_MONEY(nano < 0 ? (uint64_t)-nano : (uint64_t)nano, statement->currency), job,
                   job[0] != '\0' && note[0] != '\0' ? "  " : "", note);
}

static void day_sums_print(struct statement *statement)
{
    char tasks[48];
    const unsigned long long count = statement->run.task_count;
    (void)snprintf(tasks, sizeof tasks, "%llu task%s", count, gm_text_s(count));
    if (count > 0)
        line_print(statement, statement->run.time, statement->run.kind, statement->run.pay_nano, "",
                   tasks);
    if (statement->run.fee_nano != 0)
        line_print(statement, statement->run.time, "fee", statement->run.fee_nano, "", "");
    memset(&statement->run, 0, sizeof statement->run);
}

static int64_t entry_change_nano(const gradmill_record *entry)
{
    const char *credits = gradmill_record_text(entry, "credits");
    uint64_t nano;
    if (gm_text_credits("credits", credits + (credits[0] == '-'), &nano, NULL) != GM_OK)
        return 0;
    return credits[0] == '-' ? -(int64_t)nano : (int64_t)nano;
}

/* Prints a ledger entry, or adds it to the day's sums. */
static void entry_print(struct statement *statement, const gradmill_record *entry, bool each)
{
    const char *time = gradmill_record_text(entry, "time"),
               *kind = gradmill_record_text(entry, "item");
    const bool fee = strcmp(kind, "fee") == 0, trusted = strcmp(kind, "house") == 0;
    const bool pay = trusted || strcmp(kind, "pay") == 0, summed = !each && (fee || pay);
    const int64_t change = entry_change_nano(entry);
    if (!summed || strncmp(time, statement->run.time, strcspn(time, "T")) != 0)
        day_sums_print(statement);
    if (summed) {
        (void)snprintf(statement->run.time, sizeof statement->run.time, "%s", time);
        if (pay)
            statement->run.kind = trusted ? "house" : "pay";
        statement->run.task_count += pay;
        *(pay ? &statement->run.pay_nano : &statement->run.fee_nano) += change;
    } else if (!fee || change != 0) {
        line_print(statement, time, kind, change, gradmill_record_text(entry, "job"),
                   gradmill_record_text(entry, "note"));
    }
}

static void earnings_row_print(void *ctx, const char *name, const char *text)
{
    (void)ctx;
    gm_plain_print(stdout, "  %-8s%s\n", name, text);
}

static void balance_print(struct statement *statement, const gradmill_record *account)
{
    const char *text = gradmill_record_text(account, "text");
    (void)snprintf(statement->currency, sizeof statement->currency, "%s",
                   gradmill_record_text(account, "currency"));
    gm_plain_text(statement->currency);
    if (statement->csv != NULL)
        return;
    (void)printf("%s\n", gradmill_record_text(account, "key"));
    if (gm_field_is_true(account, "operator"))
        (void)printf("  %s available in the operator's account\n", GM_FIELD_MONEY(account, "free"));
    else
        gm_plain_print(stdout, "  %s %s available, %s in escrow, %s earned in all\n",
                       gradmill_record_text(account, "free"), statement->currency,
                       gradmill_record_text(account, "held"),
                       gradmill_record_text(account, "earned"));
    if (gm_field_nano(account, "earned") != 0)
        gm_earnings_rows_emit(json_object_get(account->object, "earnings"), earnings_row_print,
                              NULL);
    else
        gm_earnings_disputed_row_emit(json_object_get(account->object, "earnings"),
                                      earnings_row_print, NULL);
    if (text[0] != '\0')
        gm_plain_print(stdout, "  %s\n", text);
    gm_notices_rows_emit(json_object_get(account->object, "notices"), earnings_row_print, NULL);
}

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (!gm_event_is(event, "account") && !gm_event_is(event, "entry"))
        return false;
    if (gm_args_has(call->args, "--json"))
        gm_record_print(event);
    else if (gm_event_is(event, "account"))
        balance_print(call->ctx, event);
    else
        entry_print(call->ctx, event, gm_args_has(call->args, "--each"));
    if (ferror(stdout) != 0)
        gradmill_context_cancel(call->context);
    return true;
}

static void sum_print(const gradmill_record *sums, const char *name, const char *amount)
{
    gm_plain_print(stdout, "  %-9s%s%s %s\n", name, amount[0] == '-' ? "" : " ", amount,
                   gradmill_record_text(sums, "currency"));
}

static void sums_print(const gradmill_record *sums)
{
    const char *from = gradmill_record_text(sums, "from"), *to = gradmill_record_text(sums, "to");
    const char *item;
    json_t *amount;
    (void)printf("\nFrom %s to %s (UTC), including pay in escrow:\n",
                 from[0] != '\0' ? from : "the beginning", to[0] != '\0' ? to : "now");
    sum_print(sums, "opening", gradmill_record_text(sums, "opening"));
    json_object_foreach(json_object_get(sums->object, "sums"), item, amount)
    {
        sum_print(sums, item, json_string_value(amount));
    }
    sum_print(sums, "closing", gradmill_record_text(sums, "closing"));
}

static void balances_print(const gradmill_record *balances, bool json)
{
    if (!json)
        gm_plain_print(stdout, BALANCE_ROW, "AVAILABLE", "OF THAT EARNED", "IN ESCROW", "DUE",
                       "KEY", "", "");
    for (size_t i = 0; i < gradmill_record_count(balances, "accounts"); i++) {
        const gradmill_record row = gm_field_item(balances, "accounts", i);
        const char *name = gradmill_record_text(&row, "name");
        if (json)
            gm_record_print(&row);
        else
            gm_plain_print(stdout, BALANCE_ROW, gradmill_record_text(&row, "free"),
                           gradmill_record_text(&row, "unpaid"), gradmill_record_text(&row, "held"),
                           gm_field_is_true(&row, "on_chain") ? "on a chain"
                                                              : gradmill_record_text(&row, "due"),
                           gradmill_record_text(&row, "key"), name[0] != '\0' ? "  " : "", name);
    }
}

static void result_print(const struct gm_broker_call *buyer, struct gm_buf *csv)
{
    const struct gm_args *args = buyer->call.args;
    const gradmill_record *result = gradmill_context_result(buyer->call.context);
    const gradmill_record sums = gm_field_record(result, "statement");
    const bool period =
        gm_args_given(args, "--from") != NULL || gm_args_given(args, "--to") != NULL;
    if (csv != NULL && sums.object == NULL)
        gm_payment_file_write(result->object, csv);
    if (csv != NULL)
        (void)fwrite(csv->data, 1, csv->size_bytes, stdout);
    else if (sums.object == NULL)
        balances_print(result, buyer->json);
    else if (buyer->json && period)
        gm_record_print(&sums);
    else if (!buyer->json && (period || gm_field_is_true(result, "operator")))
        sums_print(&sums);
}

/* CSV is printed only once it is complete, so that a failure leaves no plausible file. */
static enum gm_status statement_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    struct gm_buf csv;
    struct statement statement = {.csv = gm_args_has(call->args, "--csv") ? &csv : NULL};
    if (statement.csv != NULL && buyer->json)
        return gm_error_set(call->err, GM_USAGE, "give either --csv or --json");
    gm_buf_init(&csv, SIZE_MAX);
    if (gm_args_given(call->args, "--all") == NULL)
        gm_buf_print(&csv, "time,kind,amount,currency,job,note\n");
    call->show = event_show;
    call->ctx = &statement;
    const gradmill_status status =
        gradmill_broker_ledger(call->context, buyer->broker, buyer->operand, call->options);
    call->ctx = NULL;
    day_sums_print(&statement);
    if (status == GRADMILL_OK)
        result_print(buyer, statement.csv);
    const bool whole = csv.status == GM_OK;
    gm_buf_fini(&csv);
    GM_TRY(gm_stdout_flush(call->err));
    return whole ? gm_cli_status(call, status) : gm_error_no_memory(call->err);
}

static bool balance_show(struct gm_cli_call *call, const gradmill_record *event)
{
    if (!gm_event_is(event, "account"))
        return gm_event_is(event, "entry");
    balance_print(&(struct statement){.currency = ""}, event);
    if (gradmill_record_number(event, "earnings.disputes") == 0)
        (void)printf("  no dispute is open\n");
    /* A non-NULL ctx marks the balance as shown. The ledger entries are not needed. */
    call->ctx = call;
    gradmill_context_cancel(call->context);
    return true;
}

static enum gm_status balance_only_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    call->show = balance_show;
    const gradmill_status status = gradmill_broker_ledger(call->context, buyer->broker, NULL, NULL);
    return call->ctx != NULL ? GM_OK : gm_cli_status(call, status);
}

enum gm_status gm_account_worker_balance_print(const struct gm_args *args, const char *folder,
                                               struct gm_error *err)
{
    struct gm_args completed;
    struct gm_config texts;
    GM_TRY(gm_args_parse(&gm_verb_account.text, 0, NULL, &completed, err));
    completed.program = args->program;
    GM_TRY(gm_args_default(&completed, "--dir", folder, err));
    GM_TRY(gm_worker_folder_defaults_apply(&completed, &texts, err));
    return gm_broker_call_run(&completed, NULL, balance_only_show, err);
}

static enum gm_status account_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_provider_call_run(args, gm_account_options, statement_show, err);
}

static const struct gm_option account_options[] = {
    GM_MARKET_OPTIONS,
    GM_ACCOUNT_OPTIONS,
    GM_WORKER_FOLDER_OPTION,
    {"--each", NULL, "list the pay for each task, instead of a sum for each day", NULL},
    {"--csv", NULL, "print the entries as CSV, or with --all the payments that are due", NULL},
    {"--json", NULL, "print one JSON object for the balance and one for each entry", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_account = {
    .text = {.name = "account",
             .usage = "[KEY] [options], or --dir DIR",
             .summary = "show your balance, escrow, earnings and ledger entries",
             .details = "With the broker's own key, this shows the operator's account, or the "
                        "account of any KEY. --from and --to make a statement for a period, and "
                        "--all lists what the operator owes (docs/reference/payments.md).",
             .options = account_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = account_run,
};
