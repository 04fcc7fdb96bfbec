#include "roles/broker/billing/credits.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "foundations/base/utf8.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/origin.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/payout.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum {
    POSTINGS_BYTES = 48 << 10, /* One reply carries at most this many bytes of postings. */
    GATHER_LOOK_MS = 500,
};

static bool is_operator(const struct gm_broker *broker)
{
    return gm_key_public_equal(&broker->event->peer, &broker->config.key->public_key);
}

enum gm_status gm_broker_terms_ask(struct gm_broker *broker)
{
    struct gm_message reply = {.type = GM_MESSAGE_TERMS};
    const char *currency = broker->config.currency;
    reply.terms = (struct gm_msg_terms){.price = gm_broker_price(broker),
                                        .fee_ppm = broker->config.fee_ppm,
                                        .currency = {(const uint8_t *)currency, strlen(currency)},
                                        .partition = gm_broker_partition_with_room(broker),
                                        .open = !broker->roster.closed,
                                        .message = broker->config.message,
                                        .contact = broker->config.contact,
                                        .version = broker->config.version,
                                        .version_url = broker->config.version_url};
    if (broker->config.credits_help != NULL)
        reply.terms.help = gm_message_text(broker->config.credits_help);
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&broker->ledger.book.terms),
                              &reply.terms.token));
    GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&broker->ledger.book.terms_next),
                              &reply.terms.next));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* ---- deposits and withdrawals ---- */

enum gm_status gm_broker_credits_lack(struct gm_broker *broker, const struct gm_key_public *key,
                                      uint64_t there_nano, uint64_t wanted_nano)
{
    const struct gm_message *message = broker->event->message;
    /* Another partition may send bought credits, so only all of them are sure to hold the
       earnings. */
    const uint64_t asked_nano = message->type == GM_MESSAGE_CREDIT && message->credit.earnings != 0
                                    ? GM_BROKER_CREDITS_MAX_NANO
                                    : wanted_nano - there_nano;
    bool coming = false;
    if (key != NULL && broker->config.partition_count > 1)
        GM_TRY(gm_broker_remote_credits_request(broker, key, asked_nano, &coming));
    if (coming)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_BUSY, GATHER_LOOK_MS,
                                   "the credits are being transferred from another broker");
    const char *currency = broker->config.currency;
    const enum gm_status status = gm_broker_out_error(
        broker->out, broker->event->handle, GM_REFUSED, 0, "only %s are available, not %s",
        GM_MONEY(there_nano, currency), GM_MONEY(wanted_nano, currency));
    return gm_broker_refused_because(broker, GM_REASON_NEEDS_CREDITS, status);
}

static void note_copy(char out[static GM_POSTING_NOTE_SIZE], struct gm_bytes note)
{
    const size_t most = GM_POSTING_NOTE_SIZE - 1;
    struct gm_bytes view = {note.data, note.size_bytes < most ? note.size_bytes : most};
    while (!gm_utf8_valid(view))
        view.size_bytes--;
    if (view.size_bytes != 0)
        memcpy(out, view.data, view.size_bytes);
    out[view.size_bytes] = '\0';
}

enum gm_status gm_broker_credit(struct gm_broker *broker, const struct gm_msg_credit *credit)
{
    struct gm_key_public key;
    memcpy(key.bytes, credit->key, GM_KEY_BYTES);
    const struct gm_account outside = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL);
    const struct gm_account account = gm_broker_account_free(broker, &key);
    const uint64_t there = credit->earnings != 0 ? gm_broker_unpaid_nano(broker, &key)
                                                 : gm_broker_balance(broker, account);
    bool answered;
    if (!is_operator(broker))
        return gm_broker_refuse(
            broker, GM_REFUSED,
            "only the operator (the broker's own key) may credit or debit an account");
    GM_TRY(
        gm_broker_request_replay(broker, &(struct gm_message){.type = GM_MESSAGE_OK}, &answered));
    if (answered)
        return GM_OK;
    if (credit->out != 0 && there < credit->nano)
        return gm_broker_credits_lack(broker, &key, there, credit->nano);
    if (credit->nano == 0 || (credit->out == 0 && credit->nano > GM_BROKER_CREDITS_MAX_NANO -
                                                                     gm_broker_issued_nano(broker)))
        return gm_broker_refuse(broker, GM_LIMIT,
                                "the amount is zero or exceeds the limit on credits");
    struct gm_posting_token posting = {
        .kind = credit->out != 0 ? GM_POSTING_DEBIT : GM_POSTING_CREDIT,
        .move_count = 1,
        .moves = {{.from = credit->out != 0 ? account : outside,
                   .to = credit->out != 0 ? outside : account,
                   .nano = credit->nano}},
    };
    note_copy(posting.note, credit->note);
    if (gm_broker_note_marks_earnings(posting.note))
        return gm_broker_refuse(
            broker, GM_INVALID,
            "this note is reserved for transfers between partitions: choose another");
    GM_TRY(gm_broker_order_id_record(broker, credit->request));
    GM_TRY(gm_broker_ledger_post(broker, &posting));
    GM_TRY(gm_broker_request_record(broker));
    return gm_broker_ok(broker);
}

/* ---- a job's budget ---- */

enum gm_status gm_broker_budget(struct gm_broker *broker, const struct gm_msg_budget *budget)
{
    const struct gm_broker_id id = gm_broker_id_of(budget->job);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    bool answered;
    GM_TRY(
        gm_broker_request_replay(broker, &(struct gm_message){.type = GM_MESSAGE_OK}, &answered));
    if (answered)
        return GM_OK;
    if (job == NULL || !gm_key_public_equal(&job->owner, &broker->event->peer))
        return gm_broker_no_job(broker);
    const uint64_t there = gm_broker_balance(broker, gm_broker_account_free(broker, &job->owner));
    if (job->state != GM_JOB_RUNNING || job->recheck.closing)
        return gm_broker_refuse(broker, GM_STALE, "the job is over");
    if (there < budget->nano)
        return gm_broker_credits_lack(broker, &job->owner, there, budget->nano);
    job->budget.priced = true;
    if (budget->price_max != GM_AS_IT_IS)
        job->budget.price_max = budget->price_max;
    if (budget->redo_ppm != GM_AS_IT_IS)
        job->budget.redo_ppm = budget->redo_ppm;
    job->dirty = true;
    job->news = true;
    GM_TRY(gm_broker_budget_add(broker, job, budget->nano));
    GM_TRY(gm_broker_job_record(broker, job));
    GM_TRY(gm_broker_request_record(broker));
    return gm_broker_ok(broker);
}

/* ---- accounts ---- */

/* Writes notes for a worker's account: why work went unpaid, its payout address and its stake. */
static void account_text(const struct gm_broker *broker, const struct gm_broker_worker *worker,
                         char out[static GM_WIRE_TEXT_MAX])
{
    char count[GM_TEXT_SIZE_CHARS];
    const struct gm_broker_escrow *work = &worker->escrow;
    const uint64_t accepted = gm_broker_escrow_held(work) + work->released;
    out[0] = '\0';
    if (worker->banned)
        (void)snprintf(
            out, GM_WIRE_TEXT_MAX,
            "not paid, because this key is banned: %.400s; its escrow was refunded to the buyers",
            worker->why);
    else if (accepted > worker->pay.paid_flops)
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "not paid: %s operations, because their leases stated no price",
                       gm_text_from_count(count, accepted - worker->pay.paid_flops));
    if (!worker->banned)
        gm_broker_payout_describe(broker, worker, out, GM_WIRE_TEXT_MAX);
    gm_broker_stake_describe(broker, worker, out, GM_WIRE_TEXT_MAX);
}

static enum gm_status postings_read(struct gm_broker *broker, const struct gm_account *account,
                                    uint64_t first, struct gm_msg_account *out)
{
    const struct gm_broker_books *books = &broker->config.books;
    struct gm_buf tokens;
    if (books->read == NULL)
        return GM_OK;
    gm_buf_init(&tokens, POSTINGS_BYTES);
    enum gm_status status =
        books->read(books->ctx, gm_account_owner_id(account), first, &tokens, &out->next);
    if (status == GM_OK)
        status = gm_broker_out_copy(broker->out, gm_buf_view(&tokens), &out->postings);
    gm_buf_fini(&tokens);
    return status;
}

bool gm_broker_account_key_resolve(const struct gm_broker *broker,
                                   const uint8_t named[static GM_KEY_BYTES],
                                   struct gm_key_public *out)
{
    static const uint8_t own[GM_KEY_BYTES];
    *out = broker->event->peer;
    if (memcmp(named, own, GM_KEY_BYTES) != 0)
        memcpy(out->bytes, named, GM_KEY_BYTES);
    return gm_key_public_equal(out, &broker->event->peer) || is_operator(broker);
}

enum gm_status gm_broker_account_ask(struct gm_broker *broker, const struct gm_msg_account_ask *ask)
{
    struct gm_key_public key;
    struct gm_message reply = {.type = GM_MESSAGE_ACCOUNT};
    char text[GM_WIRE_TEXT_MAX] = "";
    if (!gm_broker_account_key_resolve(broker, ask->key, &key))
        return gm_broker_refuse(broker, GM_REFUSED, "this account belongs to another key");
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &key);
    if (worker != NULL) {
        GM_TRY(gm_broker_pay_release(broker, worker));
        gm_broker_payouts_fit(broker, worker);
        account_text(broker, worker, text);
        reply.account.earned_nano =
            gm_broker_escrow_held(&worker->pay.escrow) + worker->pay.escrow.released;
    }
    const struct gm_account account = gm_broker_account_free(broker, &key);
    reply.account.free_nano = gm_broker_balance(broker, account);
    reply.account.held_nano =
        gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_HELD, key.bytes));
    struct gm_bytes view = {(const uint8_t *)text, strlen(text)};
    GM_TRY(gm_broker_out_copy(broker->out, view, &reply.account.text));
    GM_TRY(postings_read(broker, &account, ask->first, &reply.account));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
