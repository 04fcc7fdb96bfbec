/* The end of the operator's month: lists what each key is owed, and books what a bank has paid. */
#include <stdio.h>
#include <string.h>

#include "features/billing/calls.h"
#include "features/billing/payment_file.h"
#include "features/buying/job_json.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"
#include "roles/client/account/earnings.h"
#include "roles/client/order.h"
#include "roles/client/terms.h"

static const char *const amounts[] = {"free", "unpaid", "held"};
enum { AMOUNT_COUNT = sizeof amounts / sizeof *amounts, DECODED_BYTES_MAX = 8 << 20 };

/* ---- listing ---- */

static uint64_t row_nano(const json_t *row, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(row, name));
}

/* Adds one partition's row to `sums`, which has a row for each key. */
static enum gm_status row_add(json_t *sums, json_t *row, struct gm_error *err)
{
    const char *key = gm_json_text_get(row, "key");
    const json_t *before = json_object_get(sums, key);
    int failed = 0;
    for (size_t i = 0; i < AMOUNT_COUNT; i++)
        failed |=
            json_object_set_new(row, amounts[i],
                                json_integer((json_int_t)gm_u64_saturating_add(
                                    row_nano(row, amounts[i]), row_nano(before, amounts[i]))));
    return failed == 0 && json_object_set(sums, key, row) == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status partition_balances_add(struct gm_market *market, void *sums,
                                             struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BALANCES_ASK};
    for (bool more = true; more;) {
        struct gm_reply reply;
        json_t *rows;
        int line;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_LISTING, &reply, err));
        const struct gm_msg_listing *said = &reply.message.listing;
        enum gm_status status = gm_json_decode(said->rows, 0, DECODED_BYTES_MAX, &rows, &line, err);
        for (size_t i = 0; status == GM_OK && i < json_array_size(rows); i++)
            status = row_add(sums, json_array_get(rows, i), err);
        more = memcmp(said->next, request.balances_ask.first, GM_KEY_BYTES) > 0;
        memcpy(request.balances_ask.first, said->next, GM_KEY_BYTES);
        json_decref(rows);
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status accounts_append(json_t *sums, json_t *accounts, struct gm_error *err)
{
    const char *key;
    json_t *row;
    json_object_foreach(sums, key, row)
    {
        const uint64_t unpaid_nano = row_nano(row, "unpaid");
        const bool on_chain = json_is_true(json_object_get(row, "on_chain"));
        const uint64_t due_nano = on_chain ? 0 : unpaid_nano - unpaid_nano % GM_PAYMENT_CENT_NANO;
        if (row_nano(row, "free") == 0 && row_nano(row, "held") == 0)
            continue;
        for (size_t i = 0; i < AMOUNT_COUNT; i++)
            (void)json_object_set_new(row, amounts[i], gm_credits_json(row_nano(row, amounts[i])));
        (void)json_object_set_new(row, "due", gm_credits_json(due_nano));
        GM_TRY(gm_json_append(accounts, json_incref(row), err));
    }
    return GM_OK;
}

enum gm_status gm_billing_balances_list(struct gm_buyer *buyer, struct gm_error *err)
{
    char day[GM_TEXT_SIZE_CHARS], hex[9], reference[GM_PAYMENT_REFERENCE_SIZE];
    uint8_t drawn[sizeof hex / 2];
    gm_random_fill(drawn, sizeof drawn);
    gm_hex_encode(hex, drawn, sizeof drawn);
    (void)snprintf(reference, sizeof reference, GM_PAYMENT_REFERENCE_BEGINS "%s-%s",
                   gm_text_from_day(day, gm_clock_unix_s() * 1000 / GM_DAY_MS), hex);
    struct gm_market_terms terms;
    GM_TRY(gm_market_terms_get(&buyer->market, &terms, err));
    json_t *accounts = json_array();
    GM_TRY(gm_call_result(buyer->call,
                          json_pack("{s:s, s:o, s:o}", "reference", reference, "currency",
                                    gm_text_json(gm_market_currency(&buyer->market)), "accounts",
                                    accounts),
                          err));
    json_t *sums = json_object();
    enum gm_status status =
        gm_market_partitions_ask(&buyer->market, partition_balances_add, sums, err);
    if (status == GM_OK)
        status = accounts_append(sums, accounts, err);
    json_decref(sums);
    return status;
}

/* ---- booking ---- */

enum outcome { BOOKED, REPEATED, REFUSED, OUTCOME_COUNT };
static const char *const outcomes[OUTCOME_COUNT] = {"booked", "repeated", "refused"};

/* The broker books each request id once, so the id depends on nothing but the reference and the
   key. Brokers store it, and its derivation must never change. */
static enum gm_status payment_book(struct gm_market *market, const struct gm_payment *payment,
                                   enum outcome *out, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE], name[GM_ORDER_NAME_MAX + 1];
    struct gm_order order = {.name = name, .from_file = true};
    struct gm_message request = {.type = GM_MESSAGE_CREDIT,
                                 .credit = {.nano = payment->nano,
                                            .out = 1,
                                            .earnings = 1,
                                            .note = gm_message_text(payment->reference)}};
    memcpy(request.credit.key, payment->key.bytes, GM_KEY_BYTES);
    (void)snprintf(name, sizeof name, "%s %s", payment->reference,
                   gm_key_public_hex(hex, &payment->key));
    const enum gm_status status =
        gm_order_begin_and_send(market, &order, &request, request.credit.request, err);
    *out = status != GM_OK ? REFUSED : order.repeated ? REPEATED : BOOKED;
    if (status == GM_EXISTS && order.repeated)
        (void)gm_error_set(err, status, "this payment was booked before, with another amount");
    else if (status == GM_REFUSED && err->reason == GM_REASON_NEEDS_CREDITS)
        (void)gm_error_at(err, status, "the key's unpaid earnings do not cover it");
    else
        return status;
    return GM_OK;
}

/* A row that is refused does not hold up the others, which the bank has paid too. */
static enum gm_status payments_book(struct gm_buyer *buyer, const char *path,
                                    const struct gm_payment *payments, size_t count,
                                    struct gm_error *err)
{
    uint64_t counts[OUTCOME_COUNT] = {0}, booked_nano = 0;
    for (size_t i = 0; i < count; i++) {
        const struct gm_payment *payment = &payments[i];
        struct gm_error why = {.text = ""};
        enum outcome outcome;
        const enum gm_status status = payment_book(&buyer->market, payment, &outcome, &why);
        if (status != GM_OK) {
            *err = why;
            return gm_error_at(err, status, "%s:%llu", path, (unsigned long long)payment->line);
        }
        counts[outcome]++;
        booked_nano += outcome == BOOKED ? payment->nano : 0;
        gm_call_event_emit(buyer->call,
                           json_pack("{s:s, s:I, s:o, s:o, s:o, s:s, s:o}", "event", "payment",
                                     "line", (json_int_t)payment->line, "key",
                                     gm_json_hex(payment->key.bytes, GM_KEY_BYTES), "credits",
                                     gm_credits_json(payment->nano), "currency",
                                     gm_text_json(gm_market_currency(&buyer->market)), "state",
                                     outcomes[outcome], "why",
                                     gm_text_json(outcome == REFUSED ? why.text : "")));
    }
    GM_TRY(gm_call_result(
        buyer->call,
        json_pack("{s:I, s:I, s:I, s:o, s:o}", outcomes[BOOKED], (json_int_t)counts[BOOKED],
                  outcomes[REPEATED], (json_int_t)counts[REPEATED], outcomes[REFUSED],
                  (json_int_t)counts[REFUSED], "credits", gm_credits_json(booked_nano), "currency",
                  gm_text_json(gm_market_currency(&buyer->market))),
        err));
    if (counts[REFUSED] == 0)
        return GM_OK;
    return gm_error_set(err, GM_REFUSED,
                        "%s: the broker has refused %llu of %zu payments, and has all others; "
                        "correct or delete the refused rows, and repeat the command",
                        path, (unsigned long long)counts[REFUSED], count);
}

enum gm_status gm_billing_payments_book(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    const char *path = gm_args_given(args, "--from");
    struct gm_buf payments;
    if (buyer->operand != NULL || gm_args_given(args, "--id") != NULL ||
        gm_args_given(args, "--note") != NULL)
        return gm_error_set(err, GM_USAGE,
                            "--from takes no KEY, AMOUNT, --id or --note, since its file has them");
    struct gm_market_terms terms;
    GM_TRY(gm_market_terms_get(&buyer->market, &terms, err));
    gm_buf_init(&payments, SIZE_MAX);
    enum gm_status status =
        gm_payment_file_read(path, gm_market_currency(&buyer->market), &payments, err);
    if (status == GM_OK)
        status = payments_book(buyer, path, (const struct gm_payment *)payments.data,
                               payments.size_bytes / sizeof(struct gm_payment), err);
    gm_buf_fini(&payments);
    return status;
}
