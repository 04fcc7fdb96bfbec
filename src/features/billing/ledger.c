/* Reads a key's balance, earnings and ledger entries from all of a market's brokers
   (partitions). */
#include <stdio.h>
#include <string.h>

#include "features/billing/calls.h"
#include "features/billing/earnings_view.h"
#include "features/billing/notices.h"
#include "features/billing/statement.h"
#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/trust/token/token_folder.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/client/account/members.h"
#include "roles/client/terms.h"

struct account {
    struct gm_call *call;
    struct gm_statement statement;
    const char *keep; /* the folder in which to save the signed entries, or NULL */
    json_t *balance;  /* The call owns this result. */
};

/* Saves a signed ledger entry as a file of its own, since the transparency log refers to each entry
   separately. */
static enum gm_status posting_save(const struct account *account, uint64_t number,
                                   struct gm_bytes token, struct gm_error *err)
{
    char name[40];
    if (account->keep == NULL)
        return GM_OK;
    (void)snprintf(name, sizeof name, "%llu.cose", (unsigned long long)number);
    char *path = gm_path_join(account->keep, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_file_create(path, 0600, token, err);
    gm_mem_free(path);
    return status;
}

static enum gm_status posting_report(void *ctx, const char *file, struct gm_bytes token,
                                     struct gm_error *err)
{
    static const uint8_t none[GM_TOKEN_ID_BYTES];
    struct account *account = ctx;
    char when[GM_TEXT_TIME_CHARS];
    struct gm_posting_token posting;
    (void)file;
    if (atomic_load(account->call->cancelled))
        return GM_CANCELLED;
    GM_TRY(gm_posting_token_open(&posting, token, err));
    int64_t change_nano;
    if (!gm_statement_add(&account->statement, &posting, &change_nano))
        return GM_OK;
    GM_TRY(posting_save(account, posting.number, token, err));
    const size_t job_bytes = memcmp(posting.job, none, sizeof none) != 0 ? GM_ID_BYTES : 0;
    json_t *entry =
        json_pack("{s:s, s:I, s:s, s:s, s:o, s:o, s:o, s:s}", "event", "entry", "number",
                  (json_int_t)posting.number, "time", gm_text_from_time(when, posting.issued_s),
                  "kind", gm_posting_kind_name(posting.kind), "credits",
                  gm_signed_credits_json(change_nano), "job", gm_json_hex(posting.job, job_bytes),
                  "note", gm_text_json(posting.note), "item", gm_statement_item_of(&posting));
    gm_call_event_emit(account->call, entry);
    return entry != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* Sends an event for each of the account's ledger entries, which the broker returns page by
   page. */
static enum gm_status entries_report(struct gm_market *market, void *ctx, struct gm_error *err)
{
    struct account *account = ctx;
    struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK};
    memcpy(request.account_ask.key, account->statement.key.bytes, GM_KEY_BYTES);
    for (;;) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ACCOUNT, &reply, err));
        const struct gm_msg_account *said = &reply.message.account;
        enum gm_status status =
            gm_token_sequence_read("the account", said->postings, posting_report, account, err);
        const uint64_t next = said->next;
        gm_reply_fini(&reply);
        GM_TRY(status);
        if (next <= request.account_ask.first)
            return GM_OK;
        request.account_ask.first = next;
    }
}

/* Reports the balance, summed over all partitions. If several of them add a remark about the
   account, only the last is kept. */
static enum gm_status balance_report(struct account *account, struct gm_market *market,
                                     struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK, .account_ask.first = UINT64_MAX};
    struct gm_market_tour tour = {0};
    struct gm_earned pay;
    struct gm_market_terms terms;
    uint64_t free_nano = 0;
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    memcpy(request.account_ask.key, account->statement.key.bytes, GM_KEY_BYTES);
    while (gm_market_tour_next(market, &tour)) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ACCOUNT, &reply, err));
        const struct gm_msg_account *said = &reply.message.account;
        free_nano += said->free_nano;
        if (said->text.size_bytes > 0)
            (void)snprintf(text, sizeof text, "%.*s", (int)said->text.size_bytes,
                           (const char *)said->text.data);
        gm_reply_fini(&reply);
    }
    GM_TRY(gm_market_tour_end(&tour, err));
    GM_TRY(gm_market_earnings_get(market, &account->statement.key, &pay, err));
    GM_TRY(gm_market_terms_get(market, &terms, err));
    json_t *balance = json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "event", "account", "key",
        gm_json_hex(account->statement.key.bytes, GM_KEY_BYTES), "free", gm_credits_json(free_nano),
        "held", gm_credits_json(pay.held_nano), "earned", gm_credits_json(pay.total_nano),
        "currency", gm_text_json(pay.currency), "earnings", gm_earnings_json(&pay, ""), "text",
        gm_text_json(text), "notices", gm_notices_json(&terms, pay.currency));
    if (account->statement.is_operator)
        (void)json_object_set_new(balance, "operator", json_true());
    account->balance = balance;
    gm_call_event_emit(account->call, json_incref(balance));
    return gm_call_result(account->call, balance, err);
}

enum gm_status gm_billing_ledger_read(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    const char *from = gm_args_given(args, "--from"), *to = gm_args_given(args, "--to");
    struct gm_market *market = &buyer->market;
    struct account account = {.call = buyer->call,
                              .statement.key = market->key.public_key,
                              .keep = gm_args_value(args, "--keep")};
    struct gm_statement *statement = &account.statement;
    if (gm_args_given(args, "--all") != NULL)
        return buyer->operand == NULL && from == NULL && to == NULL
                   ? gm_billing_balances_list(buyer, err)
                   : gm_error_set(err, GM_USAGE,
                                  "--all lists the present balances of all keys, and takes no KEY, "
                                  "--from or --to");
    GM_TRY(gm_statement_period_set(statement, from, to, err));
    if (buyer->operand != NULL)
        GM_TRY(gm_market_key_find(market, buyer->operand, &statement->key, err));
    statement->is_operator = gm_key_public_equal(&statement->key, &market->broker);
    if (account.keep != NULL)
        GM_TRY(gm_dir_make(account.keep, 0755, err));
    GM_TRY(balance_report(&account, market, err));
    GM_TRY(gm_market_partitions_ask(market, entries_report, &account, err));
    return json_object_set_new(account.balance, "statement",
                               gm_statement_json(statement, gm_market_currency(market))) == 0
               ? GM_OK
               : gm_error_no_memory(err);
}
