#include "roles/broker/report/public.h"

#include "foundations/base/json/json_write.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/model_pay.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/reply.h"

static void pay_terms_write(uint64_t price, uint64_t fee_ppm, const char *currency,
                            struct gm_buf *out)
{
    char text[GM_TEXT_CREDITS_CHARS];
    gm_json_write_text(out, "price", gm_text_from_credits(text, price));
    gm_json_write_u64(out, "fee_ppm", fee_ppm);
    gm_json_write_text(out, "currency", currency);
}

static void terms_write(const struct gm_broker *broker, struct gm_buf *out)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_book *book = &broker->ledger.book;
    struct gm_terms_token held, next;
    pay_terms_write(gm_broker_price(broker), config->fee_ppm, config->currency, out);
    gm_json_write_bool(out, "price_moves", config->price_moves);
    gm_json_write_bool(out, "pays_on_chain", config->contract_count > 0);
    if (book->terms.size_bytes == 0 ||
        gm_terms_token_open(&held, gm_broker_text_view(&book->terms), NULL) != GM_OK)
        return;
    gm_json_write_u64(out, "escrow_days", held.terms.held_days);
    if (book->terms_next.size_bytes == 0 ||
        gm_terms_token_open(&next, gm_broker_text_view(&book->terms_next), NULL) != GM_OK ||
        gm_terms_equal(&next.terms, &held.terms))
        return;
    gm_json_write_open(out, "next", '{');
    gm_json_write_u64(out, "from_unix_s", next.from_s);
    pay_terms_write(next.terms.price, next.terms.fee_ppm, next.terms.currency, out);
    gm_json_write_close(out, '}');
}

static void model_write(const struct gm_broker_model_pay *model, struct gm_buf *out)
{
    char text[GM_TEXT_CREDITS_CHARS];
    const double hours = (double)model->ms / 3600000;
    gm_json_write_open(out, NULL, '{');
    gm_json_write_text(out, "model", model->name);
    gm_json_write_real(out, "hours", hours);
    gm_json_write_text(out, "pay", gm_text_from_credits(text, model->nano));
    gm_json_write_real(out, "pay_per_hour", (double)model->nano / (double)GM_CREDIT_NANO / hours);
    gm_json_write_close(out, '}');
}

void gm_broker_public_write(const struct gm_broker *broker, struct gm_broker_time now,
                            const char *address, struct gm_buf *out)
{
    struct gm_broker_model_pay models[GM_MODEL_PAY_LISTED + 1];
    char contact[GM_NOTICE_BYTES_MAX + 1];
    if (gm_broker_model_pay_sum(broker, now.unix_ms / GM_DAY_MS, models) != GM_OK) {
        out->status = GM_NO_MEMORY;
        return;
    }
    gm_plain_copy(contact, sizeof contact, broker->config.contact);
    gm_json_write_open(out, NULL, '{');
    gm_json_write_hex(out, "broker_key", broker->config.key->public_key.bytes, GM_KEY_SIZE);
    gm_json_write_text(out, "address", address);
    gm_json_write_bool(out, "closed", broker->roster.closed);
    gm_json_write_text(out, "contact", contact);
    terms_write(broker, out);
    gm_json_write_u64(out, "days", GM_MODEL_PAY_DAYS);
    gm_json_write_open(out, "models", '[');
    for (size_t i = 0; i <= GM_MODEL_PAY_LISTED; i++) {
        if (models[i].ms > 0)
            model_write(&models[i], out);
    }
    gm_json_write_close(out, ']');
    gm_json_write_close(out, '}');
}
