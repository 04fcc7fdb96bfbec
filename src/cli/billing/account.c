/* gradmill account: a key's balance, escrow, earnings and ledger entries. */
#include <stdio.h>
#include <string.h>

#include "api/worker/earnings_view.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/provider/worker_folder.h"
#include "cli/verb.h"
#include "client/members.h"
#include "client/terms.h"
#include "trust/token/token_folder.h"
#include "trust/token/token_posting.h"

struct account {
    struct gm_key_public key;
    bool json;
    bool house;       /* the broker's own key asks about itself */
    const char *keep; /* a folder for the tokens; NULL: nowhere */
    bool each;        /* a line for each task, too */
    const char *currency;
    /* Pay and fees for tasks, summed up since the last line. */
    struct {
        uint64_t last_s, task_count;
        int64_t pay_nano, fee_nano;
    } run;
};

/* What the posting gives the account, less what it takes from there. Held pay is the account's, and
   so for the operator is what the operator has. */
static int64_t change_of(const struct account *account, const struct gm_posting_token *posting)
{
    const struct gm_account own[] = {
        gm_account_make(GM_ACCOUNT_FREE, account->key.bytes),
        gm_account_make(GM_ACCOUNT_HELD, account->key.bytes),
        gm_account_make(GM_ACCOUNT_HOUSE, NULL),
    };
    const size_t first = account->house ? 2 : 0;
    const size_t end = account->house ? 3 : 2;
    int64_t sum = 0;
    for (uint32_t i = 0; i < posting->move_count; i++) {
        const struct gm_posting_move *move = &posting->moves[i];
        for (size_t j = first; j < end; j++) {
            sum += gm_account_compare(&move->to, &own[j]) == 0 ? (int64_t)move->nano : 0;
            sum -= gm_account_compare(&move->from, &own[j]) == 0 ? (int64_t)move->nano : 0;
        }
    }
    return sum;
}

static void line_print(const struct account *account, uint64_t unix_s, const char *kind,
                       int64_t nano, const char *job, const char *note)
{
    char when[GM_TEXT_TIME_CHARS];
    gm_plain_print(stdout, "%s  %-8s %s%-22s %s%s%s\n", gm_text_from_time(when, unix_s), kind,
                   nano < 0 ? "-" : " ",
                   GM_MONEY(nano < 0 ? (uint64_t)-nano : (uint64_t)nano, account->currency), job,
                   job[0] != '\0' && note[0] != '\0' ? "  " : "", note);
}

static void run_print(struct account *account)
{
    char tasks[48];
    const uint64_t count = account->run.task_count;
    (void)snprintf(tasks, sizeof tasks, "%llu task%s", (unsigned long long)count, gm_text_s(count));
    if (count > 0)
        line_print(account, account->run.last_s,
                   gm_posting_kind_name(account->house ? GM_POSTING_HOUSE : GM_POSTING_PAY),
                   account->run.pay_nano, "", tasks);
    if (account->run.fee_nano != 0)
        line_print(account, account->run.last_s, "fee", account->run.fee_nano, "", "");
    memset(&account->run, 0, sizeof account->run);
}

/* A release only moves pay out of escrow, so what it changes is the fee. */
static void posting_show(struct account *account, const struct gm_posting_token *posting,
                         int64_t change, const char *job)
{
    enum { DAY_S = 86400 };
    const bool fee = posting->kind == GM_POSTING_RELEASE;
    const bool pay = posting->kind == GM_POSTING_PAY || posting->kind == GM_POSTING_HOUSE;
    const bool summed = !account->each && (fee || pay);
    if (!summed || posting->issued_s / DAY_S != account->run.last_s / DAY_S)
        run_print(account);
    if (summed) {
        account->run.last_s = posting->issued_s;
        account->run.task_count += pay;
        *(pay ? &account->run.pay_nano : &account->run.fee_nano) += change;
    } else if (!fee || change != 0) {
        line_print(account, posting->issued_s, fee ? "fee" : gm_posting_kind_name(posting->kind),
                   change, job, posting->note);
    }
}

static enum gm_status posting_print(struct account *account, const struct gm_posting_token *posting,
                                    struct gm_error *err)
{
    static const uint8_t none[GM_TOKEN_ID_BYTES];
    char when[GM_TEXT_TIME_CHARS], amount[GM_TEXT_CREDITS_CHARS], job[GM_JOB_HEX_SIZE] = "";
    const int64_t change = change_of(account, posting);
    const char *sign = change < 0 ? "-" : "";
    (void)gm_text_from_credits(amount, change < 0 ? (uint64_t)-change : (uint64_t)change);
    (void)gm_text_from_time(when, posting->issued_s);
    if (memcmp(posting->job, none, sizeof none) != 0)
        gm_hex_encode(job, posting->job, GM_ID_BYTES);
    if (!account->json) {
        posting_show(account, posting, change, job);
        return GM_OK;
    }
    char text[GM_TEXT_CREDITS_CHARS + 1];
    (void)snprintf(text, sizeof text, "%s%s", sign, amount);
    return gm_json_print(json_pack("{s:s, s:I, s:s, s:s, s:s, s:s, s:o}", "event", "entry",
                                   "number", (json_int_t)posting->number, "time", when, "kind",
                                   gm_posting_kind_name(posting->kind), "credits", text, "job", job,
                                   "note", gm_json_text(posting->note, strlen(posting->note))),
                         err);
}

/* Each token by itself, as the transparency log names it. */
static enum gm_status posting_keep(const struct account *account, uint64_t number,
                                   struct gm_bytes token, struct gm_error *err)
{
    char name[40];
    if (account->keep == NULL)
        return GM_OK;
    (void)snprintf(name, sizeof name, "%llu.cose", (unsigned long long)number);
    char *path = gm_path_join(account->keep, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_file_write(path, 0600, token, err);
    gm_mem_free(path);
    return status;
}

static enum gm_status posting_take(void *ctx, const char *file, struct gm_bytes token,
                                   struct gm_error *err)
{
    struct account *account = ctx;
    (void)file;
    struct gm_posting_token posting;
    GM_TRY(gm_posting_token_open(&posting, token, err));
    GM_TRY(posting_keep(account, posting.number, token, err));
    return posting_print(account, &posting, err);
}

static void earnings_row(void *ctx, const char *name, const char *text)
{
    (void)ctx;
    gm_plain_print(stdout, "  %-8s%s\n", name, text);
}

static enum gm_status sum_print(const struct account *account, const struct gm_msg_account *said,
                                const struct gm_earned *pay, struct gm_error *err)
{
    char there[GM_TEXT_CREDITS_CHARS], held[GM_TEXT_CREDITS_CHARS], earned[GM_TEXT_CREDITS_CHARS];
    char hex[GM_KEY_HEX_SIZE];
    (void)gm_text_from_credits(there, said->free_nano);
    (void)gm_text_from_credits(held, pay->held_nano);
    (void)gm_text_from_credits(earned, pay->total_nano);
    (void)gm_key_public_hex(hex, &account->key);
    if (account->json)
        return gm_json_print(
            json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:o}", "event", "account", "key", hex,
                      "free", there, "held", held, "earned", earned, "currency",
                      gm_json_text(pay->currency, strlen(pay->currency)), "earnings",
                      gm_earnings_json(pay, ""), "text",
                      gm_json_text((const char *)said->text.data, said->text.size_bytes)),
            err);
    (void)printf("%s\n", hex);
    gm_plain_print(stdout, "  %s %s available, %s in escrow, %s earned in all\n", there,
                   pay->currency, held, earned);
    json_t *earnings = pay->total_nano != 0 ? gm_earnings_json(pay, "") : NULL;
    gm_earnings_rows(earnings, earnings_row, NULL);
    json_decref(earnings);
    if (said->text.size_bytes != 0)
        gm_plain_print(stdout, "  %.*s\n", (int)said->text.size_bytes,
                       (const char *)said->text.data);
    return GM_OK;
}

/* Of all brokers of the market; what one of them has to say about it is enough. */
static enum gm_status sum_show(const struct account *account, struct gm_market *market,
                               struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK,
                                 .account_ask = {.first = UINT64_MAX}};
    struct gm_msg_account sum = {.free_nano = 0};
    struct gm_earned pay;
    char text[GM_WIRE_TEXT_MAX + 1] = "";
    memcpy(request.account_ask.key, account->key.bytes, GM_KEY_BYTES);
    struct gm_market_tour tour = {0};
    while (gm_market_tour_next(market, &tour)) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ACCOUNT, &reply, err));
        const struct gm_msg_account *said = &reply.message.account;
        sum.free_nano += said->free_nano;
        if (said->text.size_bytes > 0)
            (void)snprintf(text, sizeof text, "%.*s", (int)said->text.size_bytes,
                           (const char *)said->text.data);
        gm_reply_fini(&reply);
    }
    GM_TRY(gm_market_tour_end(&tour, err));
    sum.text = (struct gm_bytes){(const uint8_t *)text, strlen(text)};
    GM_TRY(gm_market_earned(market, &account->key, &pay, err));
    return sum_print(account, &sum, &pay, err);
}

/* As many answers as it takes. */
static enum gm_status entries_show(struct account *account, struct gm_market *market,
                                   struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ACCOUNT_ASK};
    memcpy(request.account_ask.key, account->key.bytes, GM_KEY_BYTES);
    for (;;) {
        struct gm_reply reply;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ACCOUNT, &reply, err));
        const struct gm_msg_account *said = &reply.message.account;
        enum gm_status status =
            gm_token_sequence_read("the account", said->postings, posting_take, account, err);
        const uint64_t next = said->next;
        gm_reply_fini(&reply);
        GM_TRY(status);
        if (next <= request.account_ask.first)
            return GM_OK;
        request.account_ask.first = next;
    }
}

static enum gm_status account_open(const struct gm_args *args, struct gm_market *market,
                                   struct gm_error *err)
{
    struct account account = {.key = market->key.public_key,
                              .json = gm_args_has(args, "--json"),
                              .each = gm_args_has(args, "--each"),
                              .currency = gm_market_currency(market),
                              .keep = gm_args_value(args, "--keep")};
    if (args->operand_count > 0)
        GM_TRY(gm_market_key_find(market, args->operands[0], &account.key, err));
    account.house = gm_key_public_equal(&account.key, &market->broker);
    if (account.keep != NULL)
        GM_TRY(gm_dir_make(account.keep, 0755, err));
    GM_TRY(sum_show(&account, market, err));
    struct gm_market_tour tour = {0};
    while (gm_market_tour_next(market, &tour))
        GM_TRY(entries_show(&account, market, err));
    run_print(&account);
    return gm_market_tour_end(&tour, err);
}

static enum gm_status account_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    struct gm_config texts;
    GM_TRY(gm_worker_folder_keys(args, &texts, &market, err));
    GM_TRY(gm_market_dial_telling(args, &market, err));
    enum gm_status status = account_open(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option account_options[] = {
    GM_MARKET_OPTIONS,
    {"--dir", "DIR", "use the broker and the key of the worker in this folder", NULL},
    {"--keep", "DIR",
     "write every entry into DIR as the broker signed it; gradmill log verify --entries finds them "
     "in the transparency log",
     NULL},
    {"--each", NULL, "list the pay for each task, instead of a sum for each day", NULL},
    {"--json", NULL, "print one JSON object for the balance and one for each entry", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_account = {
    .text = {.name = "account",
             .usage = "[KEY] [options], or --dir DIR",
             .summary = "show your balance, escrow, earnings and ledger entries",
             .details = "With the broker's own key, this shows the operator's account, or the "
                        "account of any KEY.",
             .options = account_options,
             .operands_min = 0,
             .operands_max = 1},
    .run = account_run,
};
