/* gradmill terms: shows a broker's terms, and signs a proposed change as an operator. */
#include <stdio.h>

#include "base/text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "cli/verify/verify_print.h"
#include "client/terms.h"
#include "trust/token/token_terms.h"

static double per_cent(uint64_t ppm)
{
    return (double)ppm / 10000;
}

static void rules_print(const struct gm_terms *terms)
{
    (void)printf("escrow   pay is held for up to %llu days, and a proven lie forfeits it\n"
                 "checks   jobs pay for recomputing a new provider's first %llu results, and then "
                 "at least %g %%\n",
                 (unsigned long long)terms->held_days, (unsigned long long)terms->replay_first,
                 per_cent(terms->replica_ppm));
    const uint64_t rebate_ppm = gm_terms_rebate_ppm(terms->bond_ppm, terms->burn_ppm);
    if (rebate_ppm > 0)
        (void)printf("stake    brings back up to %g %% of the fee, and a proven lie slashes it "
                     "(gradmill bond)\n",
                     per_cent(rebate_ppm));
    for (size_t i = 0; i < terms->purse_count; i++)
        (void)printf("payouts  on chain %s (gradmill payout)\n",
                     gm_chain_text((char[GM_CHAIN_CHARS]){0}, terms->purses[i].chain));
    if (terms->needed > 0)
        (void)printf("changes  need the signatures of %llu of %zu operators\n",
                     (unsigned long long)terms->needed, terms->operator_count);
}

static void terms_print(const struct gm_market_terms *terms, const char *currency)
{
    enum { EXAMPLE_TFLOPS = 50 };
    char when[GM_TEXT_TIME_CHARS];
    if (terms->price == 0) {
        (void)printf("price    none: jobs cost nothing here, and providers are not paid\n");
    } else {
        (void)printf("price    %s per TFLOPS-hour%s\n"
                     "         an hour of a GPU that sustains %d TFLOPS costs %s\n"
                     "fee      %g %% of what providers earn; buyers pay nothing on top\n",
                     GM_MONEY(terms->price, currency),
                     terms->has_held && terms->held.terms.moves ? " now; it follows demand" : "",
                     EXAMPLE_TFLOPS,
                     GM_MONEY_ROUNDED((double)terms->price * EXAMPLE_TFLOPS, currency),
                     per_cent(terms->fee_ppm));
        if (terms->has_held)
            rules_print(&terms->held.terms);
        (void)printf("credits  %s\n", terms->help);
    }
    if (terms->has_next)
        (void)printf("next     new terms apply from %s: %s per TFLOPS-hour, and a fee of %g %%\n",
                     gm_text_from_time(when, terms->next.from_s),
                     GM_MONEY(terms->next.terms.price, terms->next.terms.currency),
                     per_cent(terms->next.terms.fee_ppm));
}

static json_t *terms_json(const struct gm_market_terms *terms, const char *currency,
                          uint64_t lacking)
{
    char price[GM_TEXT_CREDITS_CHARS];
    json_t *next = !terms->has_next
                       ? json_null()
                       : json_pack("{s:I, s:s, s:I}", "from_unix_s", (json_int_t)terms->next.from_s,
                                   "price", gm_text_from_credits(price, terms->next.terms.price),
                                   "fee_ppm", (json_int_t)terms->next.terms.fee_ppm);
    return json_pack(
        "{s:s, s:s, s:I, s:o, s:s, s:o, s:I}", "price", gm_text_from_credits(price, terms->price),
        "currency", currency, "fee_ppm", (json_int_t)terms->fee_ppm, "price_moves",
        terms->has_held ? json_boolean(terms->held.terms.moves) : json_null(), "credits_help",
        terms->help, "next", next, "signatures_lacking", (json_int_t)lacking);
}

/* The same terms, by this key. */
static enum gm_status terms_sign(struct gm_market *market, struct gm_bytes proposed,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ASSENT};
    struct gm_terms_token terms;
    struct gm_reply reply;
    struct gm_buf token;
    GM_TRY(gm_terms_token_open(&terms, proposed, err));
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_terms_token_sign(&terms, &market->key, &token, err);
    request.assent.token = gm_buf_view(&token);
    if (status == GM_OK)
        status = gm_market_ask(market, &request, GM_MESSAGE_OK, &reply, err);
    gm_buf_fini(&token);
    GM_TRY(status);
    gm_reply_fini(&reply);
    (void)printf("signed\n");
    return GM_OK;
}

static enum gm_status proposed_show(const struct gm_args *args, struct gm_market *market,
                                    const struct gm_msg_proposed *proposed, struct gm_error *err)
{
    struct gm_token_text text;
    struct gm_market_terms terms;
    const bool signs = gm_args_has(args, "--sign");
    if (!signs) {
        GM_TRY(gm_market_terms_get(market, &terms, err));
        if (gm_args_has(args, "--json"))
            return gm_json_print(terms_json(&terms, gm_market_currency(market), proposed->lacking),
                                 err);
        terms_print(&terms, gm_market_currency(market));
    }
    if (proposed->token.size_bytes == 0) {
        if (signs || (terms.has_held && terms.held.terms.needed > 0))
            (void)printf("no terms wait for a signature\n");
        return GM_OK;
    }
    GM_TRY(gm_token_text_open(&text, proposed->token, err));
    if (!gm_key_public_equal(&text.signer, &market->broker))
        return gm_error_set(err, GM_UNTRUSTED, "the broker did not sign what it proposes");
    if (!signs)
        (void)printf("\nThese terms are proposed:\n");
    gm_token_text_print(&text, true, true);
    (void)printf("%llu more operator%s must sign them\n", (unsigned long long)proposed->lacking,
                 gm_text_s(proposed->lacking));
    return signs ? terms_sign(market, proposed->token, err) : GM_OK;
}

static enum gm_status terms_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PROPOSED_ASK};
    struct gm_market market;
    struct gm_reply reply;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = gm_market_ask(&market, &request, GM_MESSAGE_PROPOSED, &reply, err);
    if (status == GM_OK) {
        status = proposed_show(args, &market, &reply.message.proposed, err);
        gm_reply_fini(&reply);
    } else if (status == GM_REFUSED && !gm_args_has(args, "--sign")) {
        /* A closed broker tells strangers its price, but not what its operators propose. */
        status = proposed_show(args, &market, &(struct gm_msg_proposed){.lacking = 0}, err);
    }
    gm_market_close(&market);
    return status;
}

static const struct gm_option terms_options[] = {
    GM_MARKET_OPTIONS,
    {"--sign", NULL, "sign the proposed terms, as one of the broker's operators", NULL},
    {"--json", NULL, "print the terms as a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_terms = {
    .text =
        {.name = "terms",
         .usage = "[--sign] [options]",
         .summary = "show the broker's price and fee, and how to get credits",
         .details =
             "A broker with several operators (--operator) changes its price, fee or verification "
             "settings only after enough of them have signed (--operators-needed).",
         .options = terms_options},
    .run = terms_run,
};
