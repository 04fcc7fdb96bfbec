#include "roles/broker/billing/terms.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/money.h"
#include "foundations/base/text.h"
#include "foundations/tlog/assent.h"
#include "foundations/tlog/leaf.h"
#include "foundations/trust/token/token_terms.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"

static struct gm_terms terms_from_options(const struct gm_broker_config *config)
{
    struct gm_terms terms = {
        .price = config->price,
        .moves = config->price_moves,
        .fee_ppm = config->fee_ppm,
        .held_days = GM_BROKER_HELD_DAYS - 1,
        .held_tasks = GM_BROKER_HELD_TASKS,
        .flops_a_byte = GM_COST_FLOPS_A_BYTE,
        .replay_first = config->replay_first,
        .audit_samples = config->audit_samples,
        .audit_full_every = config->audit_full_every,
        .replica_ppm = config->replica_ppm_min,
    };
    (void)snprintf(terms.currency, sizeof terms.currency, "%s", config->currency);
    terms.needed = config->operators_needed;
    terms.operator_count = config->operator_count;
    if (config->operator_count > 0)
        memcpy(terms.operators, config->operators,
               config->operator_count * sizeof *config->operators);
    terms.contract_count = config->contract_count;
    memcpy(terms.contracts, config->contracts, sizeof terms.contracts);
    terms.burn_ppm = config->burn_ppm;
    terms.stake_ppm = config->stake_ppm;
    terms.demand_ppm = config->demand_ppm;
    return terms;
}

void gm_broker_terms_copy(struct gm_broker_config *config, const struct gm_terms *terms,
                          char currency[static GM_TERMS_CURRENCY_SIZE])
{
    memcpy(currency, terms->currency, GM_TERMS_CURRENCY_SIZE);
    config->currency = currency;
    config->price = terms->price;
    config->price_moves = terms->moves != 0;
    config->fee_ppm = (uint32_t)terms->fee_ppm;
    config->replay_first = (uint32_t)terms->replay_first;
    config->audit_samples = (uint32_t)terms->audit_samples;
    config->audit_full_every = (uint32_t)terms->audit_full_every;
    config->replica_ppm_min = (uint32_t)terms->replica_ppm;
    config->contract_count = terms->contract_count;
    memcpy(config->contracts, terms->contracts, sizeof config->contracts);
    config->burn_ppm = (uint32_t)terms->burn_ppm;
    config->stake_ppm = (uint32_t)terms->stake_ppm;
    config->demand_ppm = (uint32_t)terms->demand_ppm;
}

enum gm_status gm_broker_terms_restore(struct gm_broker *broker, struct gm_error *err)
{
    struct gm_terms_token held;
    if (broker->ledger.book.terms.size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_terms_token_open(&held, gm_broker_text_view(&broker->ledger.book.terms), err));
    gm_broker_terms_copy(&broker->config, &held.terms, broker->currency);
    return GM_OK;
}

static enum gm_status terms_append_to_log(struct gm_broker *broker, struct gm_bytes token)
{
    struct gm_buf leaf;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    gm_leaf_put_terms(&leaf, token);
    enum gm_status status = leaf.status;
    if (status == GM_OK)
        status = gm_broker_log_leaf_append(broker, gm_buf_view(&leaf));
    gm_buf_fini(&leaf);
    return status;
}

static enum gm_status terms_sign(const struct gm_broker *broker, const struct gm_terms *terms,
                                 uint64_t from_s, struct gm_buf *out)
{
    const struct gm_terms_token token = {
        .issued_s = broker->event->now.unix_ms / 1000, .from_s = from_s, .terms = *terms};
    gm_buf_init(out, GM_TOKEN_BYTES_MAX);
    return gm_terms_token_sign(&token, broker->config.key, out, NULL);
}

static void operator_approvals_clear(struct gm_broker *broker)
{
    while (broker->ledger.book.assent_count > 0)
        gm_broker_text_fini(&broker->ledger.book.assents[--broker->ledger.book.assent_count]);
    broker->ledger.assent_told = false;
}

/* Signs new terms and adds them to the transparency log, after the signatures of the operators who
   had to approve them. */
static enum gm_status terms_announce(struct gm_broker *broker, const struct gm_terms *terms,
                                     uint64_t from_s)
{
    struct gm_buf token;
    for (size_t i = 0; i < broker->ledger.book.assent_count; i++)
        GM_TRY(terms_append_to_log(broker, gm_broker_text_view(&broker->ledger.book.assents[i])));
    enum gm_status status = terms_sign(broker, terms, from_s, &token);
    if (status == GM_OK)
        status = gm_broker_text_set(&broker->ledger.book.terms_next, gm_buf_view(&token));
    if (status == GM_OK)
        status = terms_append_to_log(broker, gm_buf_view(&token));
    gm_buf_fini(&token);
    operator_approvals_clear(broker);
    return status;
}

static enum gm_status terms_activate(struct gm_broker *broker, const struct gm_terms *terms)
{
    struct gm_broker_book *book = &broker->ledger.book;
    char price[GM_TEXT_CREDITS_CHARS];
    gm_broker_text_fini(&book->terms);
    book->terms = book->terms_next;
    book->terms_next = (struct gm_broker_text){0};
    if (!terms->moves || book->price == 0 || !broker->config.price_moves)
        book->price = book->day_price = terms->price;
    book->dirty = true;
    gm_broker_terms_copy(&broker->config, terms, broker->currency);
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "terms: %s %s per TFLOPS-hour%s",
                              gm_text_from_credits(price, book->price), terms->currency,
                              terms->moves ? ", dynamic" : "");
}

/* Decodes a stored token of terms. An empty text gives zeros. */
static enum gm_status terms_read(const struct gm_broker_text *text, struct gm_terms_token *out)
{
    *out = (struct gm_terms_token){0};
    return text->size_bytes == 0 ? GM_OK
                                 : gm_terms_token_open(out, gm_broker_text_view(text), NULL);
}

/* Reads the terms that were announced last, whether or not they are in force yet. */
static enum gm_status newest_terms_read(const struct gm_broker *broker, struct gm_terms_token *out)
{
    const struct gm_broker_book *book = &broker->ledger.book;
    return terms_read(book->terms_next.size_bytes != 0 ? &book->terms_next : &book->terms, out);
}

enum gm_status gm_broker_terms_last_read(const struct gm_broker *broker, struct gm_terms *out,
                                         bool *found, struct gm_error *err)
{
    const struct gm_broker_book *book = &broker->ledger.book;
    struct gm_terms_token last;
    const enum gm_status status = book->terms.size_bytes == 0 ? terms_read(&broker->draft, &last)
                                  : book->assent_count > 0    ? terms_read(&book->assents[0], &last)
                                                              : newest_terms_read(broker, &last);
    *out = last.terms;
    *found = book->terms.size_bytes != 0 || broker->draft.size_bytes != 0;
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "the stored terms are damaged");
}

/* A currency that has been announced already may still take effect. */
enum gm_status gm_broker_currency_check(const struct gm_broker *broker, struct gm_error *err)
{
    const char *wanted = broker->wanted.currency;
    struct gm_terms_token newest;
    if (broker->ledger.book.terms.size_bytes == 0 || broker->ledger.book.next == 0 ||
        strcmp(wanted, broker->config.currency) == 0 ||
        (newest_terms_read(broker, &newest) == GM_OK && strcmp(wanted, newest.terms.currency) == 0))
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "--currency: the ledger has entries in %s, and another name would change "
                        "every past statement; start a new broker for another currency",
                        broker->config.currency);
}

enum gm_status gm_broker_terms_draft(const struct gm_broker *broker,
                                     const struct gm_broker_config *defaults, struct gm_buf *out)
{
    const struct gm_terms_token draft = {.terms = terms_from_options(&broker->wanted)};
    const struct gm_terms usual = terms_from_options(defaults);
    if (broker->ledger.book.terms.size_bytes != 0 || draft.terms.price != 0 ||
        gm_terms_equal(&draft.terms, &usual))
        return GM_OK;
    return gm_terms_token_sign(&draft, broker->config.key, out, NULL);
}

/* Counts the operators' signatures that are still needed before the terms `wanted` can replace
   `newest`. */
static enum gm_status missing_approvals_count(const struct gm_broker *broker,
                                              const struct gm_terms *newest,
                                              const struct gm_terms *wanted, uint64_t *lacking)
{
    struct gm_terms_token signed_by[GM_TERMS_OPERATORS_MAX];
    for (size_t i = 0; i < broker->ledger.book.assent_count; i++)
        GM_TRY(terms_read(&broker->ledger.book.assents[i], &signed_by[i]));
    *lacking =
        gm_tlog_approvals_missing(newest, wanted, signed_by, broker->ledger.book.assent_count);
    return GM_OK;
}

static enum gm_status missing_signatures_warn(struct gm_broker *broker, uint64_t lacking)
{
    if (broker->ledger.assent_told)
        return GM_OK;
    broker->ledger.assent_told = true;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "new terms wait until %llu operator%s signed them: gradmill terms "
                              "--sign",
                              (unsigned long long)lacking, lacking == 1 ? " has" : "s have");
}

static enum gm_status rebate_warn(struct gm_broker *broker, const char *option, uint64_t share_ppm,
                                  uint64_t burn_ppm)
{
    const uint64_t most_ppm = gm_terms_rebate_ppm(share_ppm, burn_ppm);
    if (most_ppm == share_ppm)
        return GM_OK;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "%s rebates only %g %% of the fee, because a rebate never exceeds "
                              "what --burn takes, or what it leaves",
                              option, (double)most_ppm / 10000);
}

static enum gm_status terms_change(struct gm_broker *broker, const struct gm_terms *wanted,
                                   uint64_t from_s)
{
    const uint64_t now_s = broker->event->now.unix_ms / 1000;
    char wait[GM_TEXT_SIZE_CHARS];
    GM_TRY(terms_announce(broker, wanted, from_s));
    GM_TRY(rebate_warn(broker, "--fee-to-bonds", wanted->stake_ppm, wanted->burn_ppm));
    GM_TRY(rebate_warn(broker, "--fee-to-demand", wanted->demand_ppm, wanted->burn_ppm));
    broker->ledger.book.dirty = true;
    if (from_s <= now_s)
        return GM_OK;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "new terms are announced and take effect in %s: %s per TFLOPS-hour "
                              "and a fee of %g %%, as the options of this start say",
                              gm_text_from_seconds(wait, (double)(from_s - now_s)),
                              GM_MONEY(wanted->price, wanted->currency),
                              (double)wanted->fee_ppm / 1e4);
}

/* Drops the collected signatures if they are for other terms, as after a restart with other
   options. */
static enum gm_status stale_signatures_drop(struct gm_broker *broker, const struct gm_terms *wanted)
{
    struct gm_terms_token first;
    if (broker->ledger.book.assent_count == 0)
        return GM_OK;
    GM_TRY(terms_read(&broker->ledger.book.assents[0], &first));
    if (!gm_terms_equal(&first.terms, wanted)) {
        operator_approvals_clear(broker);
        broker->ledger.book.dirty = true;
    }
    return GM_OK;
}

enum gm_status gm_broker_terms_tick(struct gm_broker *broker)
{
    const uint64_t now_s = broker->event->now.unix_ms / 1000;
    const struct gm_terms wanted = terms_from_options(&broker->wanted);
    const bool begins = broker->ledger.book.terms.size_bytes == 0;
    struct gm_terms_token newest, next;
    uint64_t lacking = 0;
    if (begins && wanted.price == 0)
        return GM_OK;
    GM_TRY(stale_signatures_drop(broker, &wanted));
    GM_TRY(newest_terms_read(broker, &newest));
    const bool changes = begins || !gm_terms_equal(&wanted, &newest.terms);
    if (changes)
        GM_TRY(missing_approvals_count(broker, &newest.terms, &wanted, &lacking));
    if (lacking > 0)
        GM_TRY(missing_signatures_warn(broker, lacking));
    else if (changes)
        GM_TRY(terms_change(broker, &wanted,
                            begins ? now_s
                                   : gm_u64_max(now_s + broker->config.notice_ms / 1000,
                                                broker->promised_unix_ms / 1000)));
    GM_TRY(terms_read(&broker->ledger.book.terms_next, &next));
    return broker->ledger.book.terms_next.size_bytes != 0 && next.from_s <= now_s
               ? terms_activate(broker, &next.terms)
               : GM_OK;
}

/* ---- what operators have to sign ---- */

enum gm_status gm_broker_proposed_ask(struct gm_broker *broker)
{
    const struct gm_terms wanted = terms_from_options(&broker->wanted);
    struct gm_message reply = {.type = GM_MESSAGE_PROPOSED};
    struct gm_terms_token newest;
    struct gm_buf token;
    GM_TRY(newest_terms_read(broker, &newest));
    GM_TRY(missing_approvals_count(broker, &newest.terms, &wanted, &reply.proposed.lacking));
    if (reply.proposed.lacking == 0 || gm_terms_equal(&wanted, &newest.terms))
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    enum gm_status status = terms_sign(broker, &wanted, 0, &token);
    if (status == GM_OK)
        status = gm_broker_out_copy(broker->out, gm_buf_view(&token), &reply.proposed.token);
    gm_buf_fini(&token);
    GM_TRY(status);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static bool is_operator(const struct gm_terms *terms, const struct gm_key_public *key)
{
    return gm_key_public_among(key, terms->operators, terms->operator_count);
}

enum gm_status gm_broker_assent(struct gm_broker *broker, const struct gm_msg_assent *assent)
{
    const struct gm_terms wanted = terms_from_options(&broker->wanted);
    struct gm_terms_token newest, said, other;
    struct gm_error err;
    GM_TRY(newest_terms_read(broker, &newest));
    const enum gm_status status = gm_terms_token_open(&said, assent->token, &err);
    if (status != GM_OK)
        return gm_broker_refuse(broker, status, err.text);
    if (!is_operator(&newest.terms, &said.broker))
        return gm_broker_refuse(broker, GM_REFUSED,
                                "only an operator named in the current terms may sign new ones");
    if (said.from_s != 0 || !gm_terms_equal(&said.terms, &wanted))
        return gm_broker_refuse(broker, GM_STALE, "these are not the terms that are proposed");
    GM_TRY(stale_signatures_drop(broker, &wanted));
    for (size_t i = 0; i < broker->ledger.book.assent_count; i++) {
        GM_TRY(terms_read(&broker->ledger.book.assents[i], &other));
        if (gm_key_public_equal(&other.broker, &said.broker))
            return gm_broker_ok(broker);
    }
    GM_TRY(gm_broker_text_set(&broker->ledger.book.assents[broker->ledger.book.assent_count],
                              assent->token));
    broker->ledger.book.assent_count++;
    broker->ledger.book.dirty = true;
    return gm_broker_ok(broker);
}
