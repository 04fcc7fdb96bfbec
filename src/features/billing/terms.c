/* Reads a broker's terms, such as its price and fee, and any change that its operators have
   proposed. */
#include "roles/client/terms.h"

#include "features/billing/calls.h"
#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "features/verify/token/token_text.h"
#include "foundations/trust/token/token_terms.h"

static json_t *contracts_json(const struct gm_terms *terms)
{
    char text[GM_CHAIN_CONTRACT_CHARS];
    json_t *contracts = json_array();
    for (size_t i = 0; i < terms->contract_count; i++)
        (void)json_array_append_new(
            contracts, json_string(gm_chain_contract_text(text, &terms->contracts[i])));
    return contracts;
}

static json_t *rules_json(const struct gm_terms *terms)
{
    char chain[GM_CHAIN_CHARS];
    json_t *chains = json_array();
    for (size_t i = 0; i < terms->contract_count; i++)
        (void)json_array_append_new(chains,
                                    json_string(gm_chain_text(chain, terms->contracts[i].chain)));
    return json_pack("{s:I, s:I, s:I, s:I, s:o, s:I, s:I, s:o}", "escrow_days",
                     (json_int_t)terms->held_days, "replay_first", (json_int_t)terms->replay_first,
                     "second_run_ppm", (json_int_t)terms->replica_ppm, "rebate_ppm",
                     (json_int_t)gm_terms_rebate_ppm(terms->stake_ppm, terms->burn_ppm), "chains",
                     chains, "operators", (json_int_t)terms->operator_count, "operators_needed",
                     (json_int_t)terms->needed, "pays_on", contracts_json(terms));
}

static json_t *terms_json(const struct gm_market_terms *terms, const char *currency,
                          uint64_t lacking)
{
    json_t *next = !terms->has_next ? NULL
                                    : json_pack("{s:I, s:o, s:I, s:o, s:o}", "from_unix_s",
                                                (json_int_t)terms->next.from_s, "price",
                                                gm_credits_json(terms->next.terms.price), "fee_ppm",
                                                (json_int_t)terms->next.terms.fee_ppm, "currency",
                                                gm_text_json(terms->next.terms.currency), "pays_on",
                                                contracts_json(&terms->next.terms));
    return json_pack(
        "{s:o, s:o, s:I, s:o?, s:o, s:o?, s:I, s:o?}", "price", gm_credits_json(terms->price),
        "currency", gm_text_json(currency), "fee_ppm", (json_int_t)terms->fee_ppm, "price_moves",
        terms->has_held ? json_boolean(terms->held.terms.moves) : NULL, "credits_help",
        gm_text_json(terms->help), "next", next, "signatures_lacking", (json_int_t)lacking, "rules",
        terms->has_held ? rules_json(&terms->held.terms) : NULL);
}

/* Signs the proposed terms with this key, and sends the signature to the broker as an approval. */
static enum gm_status terms_sign(struct gm_market *market, struct gm_bytes proposed,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ASSENT};
    struct gm_terms_token terms;
    struct gm_buf token;
    GM_TRY(gm_terms_token_open(&terms, proposed, err));
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_terms_token_sign(&terms, &market->key, &token, err);
    request.assent.token = gm_buf_view(&token);
    if (status == GM_OK)
        status = gm_market_send_ok(market, &request, err);
    gm_buf_fini(&token);
    return status;
}

static enum gm_status terms_report(struct gm_buyer *buyer, const struct gm_msg_proposed *proposed,
                                   struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    struct gm_market_terms terms;
    struct gm_token_text text;
    GM_TRY(gm_market_terms_get(market, &terms, err));
    json_t *result = terms_json(&terms, gm_market_currency(market), proposed->lacking);
    GM_TRY(gm_call_result(buyer->call, result, err));
    (void)json_object_update_new(
        result,
        json_pack("{s:b, s:o, s:o, s:o, s:o}", "signed", 0, "message", gm_text_json(terms.message),
                  "contact", gm_text_json(terms.contact), "recommended_version",
                  gm_text_json(terms.version), "recommended_url", gm_text_json(terms.version_url)));
    if (proposed->token.size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_token_text_open(&text, proposed->token, err));
    if (!gm_key_public_equal(&text.signer, &market->broker))
        return gm_error_set(err, GM_UNTRUSTED, "the broker did not sign what it proposes");
    if (json_object_set_new(result, "proposed", gm_token_text_json(&text, true)) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (!gm_args_has(&buyer->call->args, "--sign"))
        return GM_OK;
    GM_TRY(terms_sign(market, proposed->token, err));
    (void)json_object_set_new(result, "signed", json_true());
    return GM_OK;
}

enum gm_status gm_billing_terms_get(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PROPOSED_ASK};
    struct gm_reply reply;
    enum gm_status status =
        gm_market_ask(&buyer->market, &request, GM_MESSAGE_PROPOSED, &reply, err);
    /* A members-only broker tells non-members its price, but not the terms that its operators
       propose. */
    if (status == GM_REFUSED && !gm_args_has(&buyer->call->args, "--sign"))
        return terms_report(buyer, &(struct gm_msg_proposed){.lacking = 0}, err);
    GM_TRY(status);
    status = terms_report(buyer, &reply.message.proposed, err);
    gm_reply_fini(&reply);
    return status;
}
